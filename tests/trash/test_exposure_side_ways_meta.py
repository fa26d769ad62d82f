"""Editors' saves, displaced items and clock repairs also bring things back, and mustn't show them to new people."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.exposure import Consent
from cloudgrpc.errors import PlacePublished
from cloudgrpc.gateway.meta.accounts import access_key_auth, access_keys
from cloudgrpc.gateway.meta.clock.timestamp_repair import MaxDurations, TimestampRepair
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, files, saves, scratch_files, trash, tree
from cloudgrpc.gateway.meta.sharing import exposure
from support.metadata.meta_database import LIMITS
from trash.test_exposure_meta import DRAFT, FINAL, add_public_folder, move, share
from trash.test_rewind_audiences_meta import ANYWHERE, publish, visible_sizes
from trash.test_rewind_meta import read_tree, rewind

pytestmark = pytest.mark.quick


@pytest.fixture
def editor(database, alice):
    """A program that works on a mounted drive."""
    database.run(access_keys.create, alice.account_id, AccessKeyOptions("mount"), "digest", LIMITS)
    return database.read(access_key_auth.find, "digest")


def read_sizes(database, owner, folder_id):
    file_ids = {path: entry_id for path, (entry_id, version_id) in read_tree(database, folder_id).items() if version_id}
    return {path: database.read(files.find_file, owner, file_id).size_bytes for path, file_id in file_ids.items()}


def reserve_name(database, owner, editor, folder_id, name):
    """Create an empty file, as a mounted drive does before it writes one."""
    file_id = database.put(owner, name, parent_id=folder_id)
    return database.run(saves.reconcile_version, editor, owner.account_id, file_id, saves.VersionWrite(None, True))[0]


def test_empty_file_does_not_bring_back_a_document_that_left_its_share(database, alice, bob, editor):
    folder_id = database.mkdir(alice, "shared")
    share(database, alice, folder_id, bob)
    file_id = database.put(alice, "pay", DRAFT, parent_id=folder_id)
    database.run(saves.move, editor, file_id, changes.MoveTarget("", "pay.old"), LIMITS)
    reserve_name(database, alice, editor, folder_id, "pay")
    assert read_sizes(database, alice, folder_id) == {"/pay": 0}

    # If it was a save after all, it still ends with the document in its place.
    database.put(editor, "pay", FINAL, parent_id=folder_id)
    assert visible_sizes(database, bob, file_id) == [FINAL]


def test_empty_file_brings_back_a_document_that_was_set_aside_in_its_share(database, alice, bob, editor):
    folder_id = database.mkdir(alice, "shared")
    share(database, alice, folder_id, bob)
    file_id = database.put(alice, "pay", DRAFT, parent_id=folder_id)
    database.run(saves.move, editor, file_id, changes.MoveTarget(None, "pay.old"), LIMITS)
    assert reserve_name(database, alice, editor, folder_id, "pay") == file_id


@pytest.mark.parametrize("is_written", [False, True])
def test_save_does_not_show_a_document_that_was_deleted_before_the_share(database, alice, bob, editor, is_written):
    folder_id = database.mkdir(alice, "shared")
    file_id = database.put(alice, "pay", DRAFT, parent_id=folder_id)
    if is_written:
        carrier_id = database.put(editor, "pay.tmp", FINAL, parent_id=folder_id)
    else:
        carrier_id = database.put(editor, "pay.tmp", parent_id=folder_id)
        version_id = database.read(tree.resolve_file, alice, carrier_id).version_id
        database.run(scratch_files.mark, editor, carrier_id, "pay.tmp", version_id)
    database.run(saves.delete, editor, file_id, changes.NO_CONDITIONS, LIMITS)
    share(database, alice, folder_id, bob)
    database.run(saves.move, editor, carrier_id, changes.MoveTarget(None, "pay"), LIMITS)
    shown_id, _ = read_tree(database, folder_id)["/pay"]
    assert (shown_id, visible_sizes(database, bob, shown_id)) == (
        (file_id, [FINAL]) if is_written else (carrier_id, [0])
    )


def test_displaced_file_does_not_follow_its_folder_into_a_link_after_a_rewind_changed_it(database, alice):
    folder_id = database.mkdir(alice, "work")
    file_id = database.put(alice, "plan", DRAFT, parent_id=folder_id)
    restore_point = database.run(now)
    database.put(alice, "plan", FINAL, parent_id=folder_id)
    publish(database, alice, folder_id)
    for entry_id in (file_id, folder_id):
        database.run(changes.trash, alice, entry_id)
    database.run(trash.restore, alice, file_id, ANYWHERE, LIMITS)
    rewind(database, alice, "", restore_point)
    assert read_sizes(database, alice, alice.root_id) == {"/plan": DRAFT}
    database.run(changes.trash, alice, folder_id)
    database.run(trash.restore, alice, folder_id, ANYWHERE, LIMITS)
    assert read_sizes(database, alice, folder_id) == {}


@pytest.mark.parametrize("way", ["link", "move"])
def test_what_went_away_while_the_clock_was_ahead_stays_hidden_from_later_readers(database, alice, way):
    public_id = add_public_folder(database, alice)
    folder_id = database.mkdir(alice, "work")
    deleted_id, renamed_id = (database.put(alice, name, 1, parent_id=folder_id) for name in ("secret", "rude"))
    jumped_at = database.run(now)
    database.run(changes.trash, alice, deleted_id)
    move(database, alice, renamed_id, None, "polite")
    if way == "link":
        publish(database, alice, folder_id)
    else:
        move(database, alice, folder_id, public_id)
    columns = {"entry": "trashed_at", "former_state": "ended_at", "link": "created_at", "arrival": "arrived_at"}
    for table, column in columns.items():
        database.sql(f"UPDATE {table} SET {column} = {column} + {DAY_US} WHERE {column} >= {jumped_at}")

    repair, moment = TimestampRepair(MaxDurations(*[DAY_US] * 9)), database.run(now)
    database.run(repair.limit, moment, is_confirmed=True)
    database.run(repair.clamp_promised, moment)
    old_name = exposure.Comeback(renamed_id, Consent.NONE, names=("polite", "rude"))
    with pytest.raises(PlacePublished):
        database.run(trash.restore, alice, deleted_id, trash.RestoreTarget(None), LIMITS)
    assert database.read(exposure.would_reveal, alice.account_id, old_name)
