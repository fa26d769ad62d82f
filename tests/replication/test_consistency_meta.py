"""Test that the consistency check finds every kind of metadata fault, and reports nothing for healthy metadata."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.meta.files import changes, copying, purging
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.replication import consistency
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk
from support.metadata.backups import find_faults
from support.metadata.meta_database import KEEP, LIMITS, Meta, plan

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


@pytest.fixture
def alice(database: Meta) -> Caller:
    """Create a user with live, copied, trashed and deleted entries, and unfinished uploads."""
    alice = database.enroll()
    folder = database.mkdir(alice, "folder")
    database.put(alice, "a.txt", 10, 20, parent_id=folder)
    database.put(alice, "a.txt", 5, parent_id=folder)
    database.put(alice, "empty")
    database.run(copying.copy, alice, folder, CopyTarget("", "twin"), LIMITS, KEEP)
    database.run(changes.trash, alice, database.put(alice, "trashed", 3))
    database.run(changes.trash, alice, database.mkdir(alice, "trashed folder"))
    database.orphan(database.enroll())
    gone = database.mkdir(alice, "gone")
    database.put(alice, "in it", 7, parent_id=gone)
    database.run(changes.purge, alice, gone)  # its rows still exist until the next sweep
    upload_id = database.begin(alice, "half", 50)
    database.send(upload_id, 0, 20)
    database.run(uploads.abort, database.begin(alice, "given up", 50))
    return alice


def test_consistent_metadata_has_no_faults(database: Meta, alice: Caller) -> None:
    assert database.used(alice.account_id)[1] == 50
    assert find_faults(database) == []
    assert find_faults(database, limit=2) == []
    database.sweep()
    assert find_faults(database) == []


FAULTS = {
    "used": ("UPDATE account SET used_bytes = used_bytes + 1", "the recorded usage is"),
    "reserved": ("UPDATE account SET reserved_bytes = reserved_bytes - 1 WHERE reserved_bytes > 0", "reserve 50"),
    "root": ("UPDATE account SET root_id = 'nowhere'", "root folder nowhere"),
    "no version": ("UPDATE entry SET version_id = 'none' WHERE name = 'empty'", "/empty: refers to version none"),
    "another's version": (
        "UPDATE entry SET version_id = (SELECT version_id FROM entry WHERE name = 'trashed') WHERE name = 'empty'",
        "doesn't belong to it",
    ),
    "a folder's version": ("UPDATE entry SET version_id = 'v' WHERE name = 'twin'", "is a folder but has a version"),
    "in a file": (
        "UPDATE entry SET parent_id = (SELECT entry_id FROM entry WHERE name = 'trashed') WHERE name = 'empty'",
        "which isn't a folder",
    ),
    "adrift": (
        "UPDATE entry SET parent_id = NULL WHERE name = 'empty'",
        "1 of its files and folders are unreachable",
    ),
    "in itself": (
        "UPDATE entry SET parent_id = entry_id WHERE name = 'folder'",
        "2 of its files and folders are unreachable",
    ),
    "a gap": ("UPDATE extent SET position = 2 WHERE position = 1", "is 30 bytes"),
    "too few": ("DELETE FROM extent WHERE length = 20", "its 1 chunks add up to 10"),
    "too long": ("UPDATE version SET size_bytes = 6 WHERE size_bytes = 5", "is 6 bytes"),
    "other length": ("UPDATE chunk SET length = length + 1 WHERE length = 26", "or a chunk is missing"),
    "aging": ("UPDATE chunk SET unreferenced_at = 1 WHERE length = 21", "is used by a file"),
    "not as sealed": ("UPDATE chunk SET is_sealed = FALSE WHERE length = 26", "or a chunk is missing"),
    "no key": (
        "UPDATE version SET wrapped_key = '' WHERE size_bytes = 30",
        "are encrypted, but the version has no key",
    ),
    "another's key": (
        "UPDATE version SET wrapped_key = (SELECT MIN(wrapped_key) FROM version) WHERE size_bytes <> 30",
        "can't be decrypted",
    ),
    "the account's key": ("UPDATE account SET wrapped_key = ''", "can't be decrypted"),
    "ageless": ("UPDATE chunk SET unreferenced_at = NULL", "isn't marked as unused"),
}


@pytest.mark.lengthy
@pytest.mark.parametrize("name", FAULTS)
def test_each_metadata_fault_is_detected(database: Meta, alice: Caller, name: str) -> None:
    statement, expected = FAULTS[name]
    database.sql(statement)
    assert [result for result in find_faults(database) if expected in result], find_faults(database)


def test_expected_chunks_are_read_range_by_range(database: Meta, alice: Caller) -> None:
    chunks = {chunk_id for (chunk_id,) in database.rows("SELECT chunk_id FROM chunk")}
    planned = sorted(new_id() for _ in range(5))
    upload_id = database.begin(alice, "coming", 5)
    for position, chunk_id in enumerate(planned):
        database.run(plan, upload_id, PlannedChunk(position, chunk_id))
    database.compare("pool", *chunks, *planned, new_id())
    seen: list[str] = []
    in_flight: set[str] = set()
    for limit in (2, 1000):
        seen.clear()
        after = ""
        while True:
            part = database.read(consistency.read_range, after, "", limit)
            assert all(after < chunk_id and (not part.last or chunk_id <= part.last) for chunk_id in part.chunks)
            assert len(part.chunks) <= limit
            seen += sorted(part.chunks)
            in_flight |= part.uploading_ids
            if not part.last:
                break
            after = part.last
        assert seen == sorted(chunks)
        assert set(planned) <= in_flight
    ended = database.read(consistency.read_range, "", seen[1], 1000)
    assert (sorted(ended.chunks), ended.last) == (seen[:2], seen[1])
    assert (
        database.read(consistency.read_ids, seen).chunks == database.read(consistency.read_range, "", "", 1000).chunks
    )


def test_lost_files_are_listed_with_their_owner(database: Meta, alice: Caller) -> None:
    assert database.read(consistency.find_lost, 100) == consistency.LostDataSummary(0, 0, [])
    existing = {name: file_id for file_id, name in database.rows("SELECT entry_id, name FROM entry")}
    lost = [database.chunks_of(existing[name])[0] for name in ("trashed", "in it")]
    (newest,) = database.rows("SELECT chunk_id FROM extent WHERE length = 5")[:1]
    (older,) = database.rows("SELECT DISTINCT chunk_id FROM extent WHERE length = 20")
    for chunk_id in [*lost, newest[0], older[0]]:
        database.mark_copy_bad(chunk_id, "pool")
    result = database.read(consistency.find_lost, 100)
    paths = {f"{alice.email}: /folder/a.txt", f"{alice.email}: /twin/a.txt", f"{alice.email}: /trashed"}
    assert {line.removesuffix(" (previous version)") for line in result.some} == paths
    assert (result.chunks, result.files) == (3, 3)  # the fourth lost chunk belongs to a permanently deleted file
    assert len(database.read(consistency.find_lost, 1).some) == 1
    assert database.read(consistency.list_files_using, older[0]) == [f"{alice.email}: /folder/a.txt (previous version)"]
    assert database.read(consistency.list_files_using, lost[1]) == []


def test_dropped_versions_and_partly_swept_files_are_not_faults(database: Meta) -> None:
    person = database.enroll()
    for _ in range(KEEP + 1):
        database.put(person, "often replaced", 1)
    assert find_faults(database) == []
    folder = database.mkdir(person, "gone")
    database.put(person, "long", 1, 2, 3, parent_id=folder)
    database.run(changes.purge, person, folder)
    while database.run(purging.sweep, 1):
        assert find_faults(database) == []
