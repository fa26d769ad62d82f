"""Tests for listing, restoring from and emptying the trash, and for trash expiry."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core import paging
from cloudgrpc.errors import (
    CloudError,
    Missing,
    NameTaken,
    NotInTrash,
    OtherDrive,
    PathTooLong,
    PlaceGone,
    TooDeep,
)
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, copying, files, trash, tree
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.trash import RestoreTarget, TrashRecord
from cloudgrpc.gateway.meta.files.tree import DriveLimits
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from support.metadata.meta_database import HOUR, KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

ROUNDS = 6  # repetitions of each race
ORIGINAL_FOLDER = RestoreTarget(None)
RESOLVE_CONFLICTS = RestoreTarget(None, resolves_conflicts=True)


def put_in_trash(database: Meta, person: Caller, name: str, *lengths: int, parent_id: str = "") -> str:
    file_id = database.put(person, name, *lengths, parent_id=parent_id)
    database.run(changes.trash, person, file_id)
    return file_id


def restore(
    database: Meta, person: Caller, entry_id: str, target: RestoreTarget = ORIGINAL_FOLDER, limits: DriveLimits = LIMITS
) -> str:
    return database.run(trash.restore, person, entry_id, target, limits)


def read_pages(database: Meta, person: Caller, limit: int) -> list[list[TrashRecord]]:
    page, after = database.read(trash.list_page, person, None, limit)
    all_pages = [page]
    while after is not None:
        page, after = database.read(trash.list_page, person, after, limit)
        all_pages.append(page)
    return all_pages


# Listing


@pytest.mark.lengthy
@pytest.mark.parametrize("limit", [1, 2, 3, 100])
def test_trash_pagination_lists_everything_newest_first(database: Meta, alice: Caller, bob: Caller, limit: int) -> None:
    folder = database.mkdir(alice, "folder")
    ids = [put_in_trash(database, alice, f"file{n}", n, parent_id=folder) for n in range(4)]
    database.run(changes.trash, alice, folder)
    trashed_at = database.rows(f"SELECT trashed_at FROM entry WHERE entry_id = '{ids[1]}'")[0][0]
    database.sql(f"UPDATE entry SET trashed_at = {trashed_at} WHERE entry_id = '{ids[2]}'")
    database.put(alice, "live", 1)
    put_in_trash(database, bob, "bobs", 1)
    all_pages = read_pages(database, alice, limit)
    assert all(len(page) <= limit for page in all_pages)
    listed = [entry for page in all_pages for entry in page]
    assert [entry.entry_id for entry in listed] == [folder, ids[3], *sorted(ids[1:3], reverse=True), ids[0]]
    assert {(entry.name, entry.path, entry.is_folder, entry.size_bytes) for entry in listed} == {
        ("folder", "/folder", True, 0),
        *((f"file{n}", f"/folder/file{n}", False, n) for n in range(4)),
    }


def test_trash_page_with_long_paths_stays_within_message_size(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(paging, "PAGE_BYTES", 25)
    for _ in range(5):
        put_in_trash(database, alice, "ten bytes", 1)
    assert [len(page) for page in read_pages(database, alice, 100)] == [2, 2, 1]


# Restoring


def test_restore_brings_back_original_path_versions_and_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    inner = database.mkdir(alice, "inner", folder)
    file_id = database.put(alice, "file", 5, parent_id=inner)
    database.put(alice, "file", 6, parent_id=inner)
    database.run(sharing.share, alice, inner, bob.email, Terms("read", None))

    def stored() -> list[object]:
        database.sql("UPDATE entry SET stamp = 0")  # change tokens never revert to an earlier value
        return [rows for name, rows in database.digest().items() if name in ("entry", "version", "extent", "share")]

    before = stored()
    database.run(changes.trash, alice, inner)
    with pytest.raises(Missing):
        database.read(files.find_file, bob, file_id)
    assert database.read(sharing.list_received, bob, None, 10)[0] == []
    assert restore(database, alice, inner) == "/folder/inner"
    assert stored() == before
    assert database.read(files.find_file, bob, file_id).size_bytes == 6
    assert database.events("entry.restored") == 1


@pytest.mark.parametrize("is_folder_deleted", [False, True], ids=["live folder", "deleted folder"])
def test_member_sees_and_restores_deleted_files_only_with_edit_permission(
    database: Meta, alice: Caller, bob: Caller, is_folder_deleted: bool
) -> None:
    share_id = database.mkdir(alice, "shared")
    folder_id = database.mkdir(alice, "folder", share_id)
    file_id = database.put(alice, "file", 5, parent_id=folder_id)
    database.run(sharing.share, alice, share_id, bob.email, Terms("write", None))
    deleted_ids = [file_id, folder_id] if is_folder_deleted else [file_id]
    for entry_id in deleted_ids:
        database.run(changes.trash, bob, entry_id)

    def listed_ids(person: Caller) -> set[str]:
        return {entry.entry_id for entry in database.read(trash.list_page, person, None, 10)[0]}

    database.run(sharing.share, alice, share_id, bob.email, Terms("read", None))
    assert listed_ids(bob) == set()
    for entry_id in deleted_ids:
        with pytest.raises(NotInTrash):
            restore(database, bob, entry_id, RESOLVE_CONFLICTS)
    assert listed_ids(alice) == set(deleted_ids)

    database.run(sharing.share, alice, share_id, bob.email, Terms("write", None))
    assert listed_ids(bob) == set(deleted_ids)
    for entry_id in reversed(deleted_ids):
        restore(database, bob, entry_id)
    assert database.read(tree.resolve_entry, alice, file_id).owner_path == "/shared/folder/file"


def test_restore_follows_moved_or_renamed_parent_folder(database: Meta, alice: Caller) -> None:
    folder, target = database.mkdir(alice, "folder"), database.mkdir(alice, "target")
    file_id = put_in_trash(database, alice, "file", 1, parent_id=folder)
    database.run(changes.move, alice, folder, MoveTarget(target, "renamed"), LIMITS)
    assert restore(database, alice, file_id) == "/target/renamed/file"


@pytest.mark.parametrize("way", [changes.trash, changes.purge])
def test_restore_needs_new_target_when_parent_folder_is_deleted(database: Meta, alice: Caller, way: Any) -> None:
    folder, target = database.mkdir(alice, "folder"), database.mkdir(alice, "target")
    ids = [put_in_trash(database, alice, f"file{n}", 1, parent_id=folder) for n in range(4)]
    database.run(way, alice, folder)
    database.mkdir(alice, "folder")  # same name, but a different folder
    with pytest.raises(PlaceGone):
        restore(database, alice, ids[0])
    assert restore(database, alice, ids[0], RestoreTarget("")) == "/file0"
    assert restore(database, alice, ids[1], RestoreTarget(target, "named")) == "/target/named"
    assert restore(database, alice, ids[2], RESOLVE_CONFLICTS) == "/file2"
    if way is changes.trash:
        restore(database, alice, folder, RestoreTarget(None, "again"))
        assert restore(database, alice, ids[3]) == "/again/file3"
    database.check_consistency(alice)


def test_restore_of_single_item_from_deleted_folder(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    inner = database.mkdir(alice, "inner", folder)
    file_id, other = (database.put(alice, name, 1, parent_id=inner) for name in ("file", "other"))
    database.run(changes.trash, alice, folder)
    with pytest.raises(PlaceGone):
        restore(database, alice, file_id)
    assert restore(database, alice, file_id, RESOLVE_CONFLICTS) == "/file"
    assert restore(database, alice, inner, RestoreTarget("")) == "/inner"
    assert database.read(tree.resolve_entry, alice, other).path == "/inner/other"
    assert [entry.entry_id for entry in database.read(trash.list_page, alice, None, 10)[0]] == [folder]
    database.run(changes.purge, alice, folder)
    assert database.used(alice.account_id) == (2, 0)
    database.check_consistency(alice)


def test_restore_name_conflict_fails_or_picks_free_name(database: Meta, alice: Caller) -> None:
    ids = [put_in_trash(database, alice, "a.jpg", 1) for _ in range(4)]
    folder = database.mkdir(alice, "a")
    database.run(changes.trash, alice, folder)
    database.put(alice, "a.jpg", 1)
    database.mkdir(alice, "a")
    with pytest.raises(NameTaken):
        restore(database, alice, ids[0])
    with pytest.raises(NameTaken):
        restore(database, alice, ids[0], RestoreTarget(None, "a"))
    assert [restore(database, alice, file_id, RESOLVE_CONFLICTS) for file_id in ids[:3]] == [
        f"/a ({n}).jpg" for n in (2, 3, 4)
    ]
    assert restore(database, alice, ids[3], RestoreTarget(None, "a", resolves_conflicts=True)) == "/a (2)"
    assert restore(database, alice, folder, RESOLVE_CONFLICTS) == "/a (3)"


def test_restore_truncates_numbered_name_to_maximum_length(database: Meta, alice: Caller) -> None:
    name = "\u00e9" * 125 + ".jpeg"
    file_id = put_in_trash(database, alice, name, 1)
    database.put(alice, name, 1)
    assert restore(database, alice, file_id, RESOLVE_CONFLICTS) == "/" + "\u00e9" * 123 + " (2).jpeg"


@pytest.mark.lengthy
def test_failed_restore_leaves_trash_unchanged(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    inner = database.mkdir(alice, "inner", folder)
    trashed_folder = database.mkdir(alice, "gone")
    database.mkdir(alice, "deep", trashed_folder)
    database.run(changes.trash, alice, trashed_folder)
    file_id = put_in_trash(database, alice, "file", 1)
    live = database.put(alice, "live", 1)
    theirs = database.mkdir(bob, "theirs")
    database.run(sharing.share, bob, theirs, alice.email, Terms("write", None))
    cases: list[tuple[type[CloudError], str, RestoreTarget]] = [
        (NotInTrash, live, ORIGINAL_FOLDER),
        (NotInTrash, alice.root_id, ORIGINAL_FOLDER),
        (NotInTrash, put_in_trash(database, bob, "bobs", 1), RESOLVE_CONFLICTS),
        (OtherDrive, file_id, RestoreTarget(theirs)),
        (Missing, file_id, RestoreTarget(trashed_folder, resolves_conflicts=True)),
        (Missing, file_id, RestoreTarget(live)),
        (TooDeep, trashed_folder, RestoreTarget(inner)),
        (PathTooLong, file_id, RestoreTarget(None, "x" * 60)),
    ]
    before = database.digest()
    for error, entry_id, target in cases:
        with pytest.raises(error):
            restore(database, alice, entry_id, target, DriveLimits(max_depth=2, max_path_bytes=60))
        assert database.digest() == before


# Races


@pytest.mark.both_databases
def test_concurrent_restore_and_purge_leave_entry_purged(database: Meta, alice: Caller) -> None:
    for _ in range(ROUNDS):
        folder = database.mkdir(alice, "folder")
        database.put(alice, "file", 10, parent_id=folder)
        database.run(changes.trash, alice, folder)
        restored, purged = database.race(
            [partial(trash.restore, alice, folder, ORIGINAL_FOLDER, LIMITS), partial(changes.purge, alice, folder)]
        )
        assert purged == 10, "live or in the trash"
        assert restored == "/folder" or isinstance(restored, NotInTrash)
        assert database.used(alice.account_id) == (0, 0)
        database.check_consistency(alice)


@pytest.mark.both_databases
def test_restore_while_emptying_trash_leaves_file_live_or_deleted(database: Meta, alice: Caller) -> None:
    for _ in range(ROUNDS):
        file_id = put_in_trash(database, alice, "file", 10)
        until = database.run(now)
        due = [(file_id, alice.account_id)]
        restored, emptied, expired = database.race(
            [
                partial(trash.restore, alice, file_id, ORIGINAL_FOLDER, LIMITS),
                partial(trash.empty, alice, until, 10),
                partial(trash.purge_expired, due, -HOUR),
            ]
        )
        is_live = restored == "/file"
        assert is_live is not isinstance(restored, NotInTrash)
        assert emptied.entries + expired == (0 if is_live else 1)
        assert database.used(alice.account_id) == (10 if is_live else 0, 0)
        if is_live:
            database.run(changes.purge, alice, file_id)
        database.check_consistency(alice)


@pytest.mark.both_databases
def test_concurrent_restores_of_same_name_get_distinct_names(database: Meta, alice: Caller) -> None:
    ids = [put_in_trash(database, alice, "file", 1) for _ in range(4)]
    paths = database.race([partial(trash.restore, alice, file_id, RESOLVE_CONFLICTS, LIMITS) for file_id in ids])
    assert sorted(paths) == ["/file", "/file (2)", "/file (3)", "/file (4)"]


# Emptying and expiry


def test_emptying_trash_deletes_in_batches_and_spares_later_items(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    database.put(alice, "file", 10, parent_id=folder)
    database.run(changes.trash, alice, folder)
    for number in range(4):
        put_in_trash(database, alice, f"file{number}", 1)
    until = database.run(now)
    later = put_in_trash(database, alice, "later", 1)
    put_in_trash(database, bob, "bobs", 1)
    emptied = [database.run(trash.empty, alice, until, 2) for _ in range(4)]
    assert [item.entries for item in emptied] == [2, 2, 1, 0]
    assert sum(item.size_bytes for item in emptied) == 14
    assert [item.entry_id for item in database.read(trash.list_page, alice, None, 10)[0]] == [later]
    assert database.events("trash.emptied") == 3
    database.check_consistency(alice, bob)


def test_expired_trash_is_deleted_with_one_event_per_item(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    file_id = put_in_trash(database, alice, "file", 10, 5, parent_id=folder)
    database.run(changes.trash, alice, folder)
    theirs = put_in_trash(database, bob, "bobs", 1)
    database.age("entry", "trashed_at", 2 * HOUR, "trashed_at IS NOT NULL")
    put_in_trash(database, alice, "young", 3)
    due = database.run(trash.find_expired, HOUR, 10)
    assert {item for item, _ in due} == {file_id, folder, theirs}
    restore(database, bob, theirs)  # after `trash.find_expired` has listed it, but before `trash.purge_expired` runs
    assert database.run(trash.purge_expired, due, HOUR) == 2
    assert database.run(trash.find_expired, HOUR, 10) == []
    messages = database.run(lambda: {item.message for item in Event.select().where(Event.kind == "trash.ended")})
    assert messages == {
        f"{path} expired in the trash and was permanently deleted" for path in ("/folder", "/folder/file")
    }
    assert database.used(alice.account_id) == (3, 0)
    database.check_consistency(alice, bob)


def test_copy_keeps_its_chunks_when_source_is_purged(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "file", 10)
    copied = database.run(copying.copy, alice, file_id, CopyTarget("", "copy"), LIMITS, KEEP)
    (chunk_id,) = database.chunks_of(file_id)
    database.run(changes.purge, alice, file_id)
    database.check_consistency(alice)
    assert database.chunks_of(copied.entry_id) == [chunk_id]
    assert database.unreferenced_at(chunk_id) is None
    database.run(changes.purge, alice, copied.entry_id)
    database.check_consistency(alice)
    assert database.unreferenced_at(chunk_id) is not None


def test_trash_expiry_spares_item_restored_and_trashed_again_after_listing(database: Meta, alice: Caller) -> None:
    file_id = put_in_trash(database, alice, "file", 1)
    database.age("entry", "trashed_at", 2 * HOUR)
    (due,) = database.run(trash.find_expired, HOUR, 10)
    restore(database, alice, file_id)
    database.run(changes.trash, alice, file_id)
    assert database.run(trash.purge_expired, [due], HOUR) == 0
    assert restore(database, alice, file_id) == "/file"


def test_deleting_from_trash_spares_restored_item_even_without_change_token(database: Meta, alice: Caller) -> None:
    file_id = put_in_trash(database, alice, "file", 1)
    restore(database, alice, file_id)
    with pytest.raises(NotInTrash):
        database.run(trash.purge, alice, file_id)
