"""A batch of new files takes a short way, which must leave the same rows as the general one."""

from __future__ import annotations

import re

import pytest

from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.files import changes, files
from cloudgrpc.meta.models import DATABASE, new_id
from cloudgrpc.meta.tables import TABLES
from cloudgrpc.meta.transfers import new_files, uploads
from cloudgrpc.meta.transfers.small_uploads import PlannedUpload
from contract.meta_fixture import HOUR, KEEP, LIMITS, wish_for
from contract.test_meta_small_uploads import begin, sent, wanted

RANDOM = {"wrapped_key", "digest", "event_id", "at"}


def stored():
    """Return all rows as text, with names for the new IDs, and without moments and random values."""
    versions = DATABASE.execute_sql("SELECT entry_id, version_id, name FROM entry WHERE kind = 'file'").fetchall()
    names = {row[place]: f"{row[2]} {place}" for row in versions for place in (0, 1)}
    return sorted(
        re.sub(r"\w{32}", lambda found: names.get(found[0], found[0]), repr((table, comparable(row))))
        for table in TABLES
        for row in table.select().dicts()
    )


def comparable(row):
    return {key: bool(value) if key in RANDOM or key.endswith("_at") else value for key, value in row.items()}


@pytest.mark.parametrize("is_sealed", [True, False])
def test_both_ways_leave_the_same_rows(database, is_sealed):
    if not is_sealed:
        sealing.bind(None)
    alice = database.enroll()
    database.add_node("second")
    database.put(alice, "earlier", 1)
    batch = [
        wanted(alice, "Cafe\u0301", request_id="r", expected_version=0),
        wanted(alice, "b", parent_id=database.mkdir(alice, "folder"), attributes=Attributes(5, 0o600)),
        PlannedUpload(new_id(), wish_for(alice, "empty", 0), []),
    ]
    receipts = [sent(one, ("pool", "second"), 2) for one in batch]

    def trial(opening, committing):
        with DATABASE.atomic() as savepoint:
            assert opening()
            begun = stored()
            digests = [files.find_file(alice, answer.file_id).digest for answer in committing()]
            found = {*(f"begun {row}" for row in begun), *stored(), *enumerate(digests)}
            savepoint.rollback()
        return found

    short = database.run(trial, lambda: new_files.begin(batch, HOUR, LIMITS), lambda: new_files.commit(receipts))
    assert short == database.run(
        trial,
        lambda: [uploads.begin(one.upload_id, one.wish, one.planned, HOUR, LIMITS) for one in batch],
        lambda: [uploads.commit(one.upload_id, one.stored, one.digest, one.quorum, KEEP) for one in receipts],
    )


@pytest.mark.parametrize("change", ["name", "folder", "account", "lease", "node", "quorum"])
def test_after_a_change_meanwhile_the_short_way_does_nothing(database, change):
    alice = database.enroll()
    database.add_node("second")
    folder = database.mkdir(alice, "folder")
    batch = [wanted(alice, "a"), wanted(alice, "Cafe\u0301", parent_id=folder)]
    begin(database, *batch)
    match change:
        case "name":
            database.mkdir(alice, "Café", folder)
        case "folder":
            database.run(changes.purge, alice, folder)
        case "account":
            database.sql("UPDATE account SET disabled_at = 1")
        case "lease":
            database.age("upload", "lease_until_at", 2 * HOUR, "name = 'a'")
        case "node":
            database.sql("DELETE FROM node WHERE node_id = 'second'")
    before = database.digest()
    receipts = [sent(one, ("pool", "second"), 3 if change == "quorum" else 2) for one in batch]
    assert database.run(new_files.commit, receipts) is None
    assert database.digest() == before
