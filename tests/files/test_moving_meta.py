"""Moving, renaming and deleting files and folders: what moves with them, what is rejected, and how races are
resolved.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import (
    CloudError,
    FolderCycle,
    FolderNotEmpty,
    Missing,
    NameTaken,
    OtherDrive,
    PathTooLong,
    TooDeep,
    VersionMoved,
)
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, files, folder_lists, trash, tree
from cloudgrpc.gateway.meta.files.changes import DeleteConditions, MoveTarget
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.files.tree import DriveLimits
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

ROUNDS = 6  # repetitions of each race


def move(database: Meta, person: Caller, entry_id: str, *to: Any, limits: DriveLimits = LIMITS) -> str:
    return database.run(changes.move, person, entry_id, MoveTarget(*to), limits)


def get_path(database: Meta, person: Caller, entry_id: str) -> str:
    return database.read(tree.resolve_entry, person, entry_id).path


# Moving


def test_moved_folder_keeps_contents_versions_and_shares(database: Meta, alice: Caller, bob: Caller) -> None:
    outer, target = database.mkdir(alice, "outer"), database.mkdir(alice, "target")
    inner = database.mkdir(alice, "inner", outer)
    file_id = database.put(alice, "file", 5, parent_id=inner)
    database.put(alice, "file", 6, parent_id=inner)
    database.run(sharing.share, alice, inner, bob.email, Terms("read", None))
    assert move(database, alice, outer, target, "new") == "/target/new"
    assert get_path(database, alice, file_id) == "/target/new/inner/file"
    assert get_path(database, bob, file_id) == "/inner/file"
    assert database.read(files.find_file, alice, file_id, 1).size_bytes == 5
    assert database.used(alice.account_id) == (11, 0)
    assert [folder.name for folder in database.read(folder_lists.list_page, alice, "", **LIST_ALL).folders] == [
        "target"
    ]


def test_rename_can_change_only_unicode_normalisation(database: Meta, alice: Caller) -> None:
    composed, decomposed = "\u00e9", "e\u0301"
    file_id = database.put(alice, composed, 1)
    assert move(database, alice, file_id, None, decomposed) == f"/{decomposed}"
    assert move(database, alice, file_id, "", decomposed) == f"/{decomposed}"
    with pytest.raises(NameTaken):
        move(database, alice, database.put(alice, "other", 1), None, composed)


def test_move_updates_modified_time_of_folders_but_not_files(database: Meta, alice: Caller) -> None:
    folder, target = database.mkdir(alice, "folder"), database.mkdir(alice, "target")
    file_id = database.put(alice, "file", 1)
    before = {entry_id: database.run(Entry.get_by_id, entry_id).modified_at for entry_id in (folder, file_id)}
    for entry_id in before:
        move(database, alice, entry_id, target)
    assert database.run(Entry.get_by_id, folder).modified_at > before[folder]
    assert database.run(Entry.get_by_id, file_id).modified_at == before[file_id]


def test_rejected_move_changes_nothing(database: Meta, alice: Caller, bob: Caller) -> None:
    outer = database.mkdir(alice, "outer")
    inner = database.mkdir(alice, "inner", outer)
    file_id = database.put(alice, "file", 1)
    taken = database.put(alice, "file", 1, parent_id=inner)
    theirs = database.mkdir(bob, "theirs")
    database.run(sharing.share, bob, theirs, alice.email, Terms("write", None))
    digest_before = database.digest()
    cases: list[tuple[type[CloudError], str, MoveTarget]] = [
        (FolderCycle, outer, MoveTarget(inner)),
        (FolderCycle, outer, MoveTarget(outer)),
        (NameTaken, file_id, MoveTarget(inner)),
        (NameTaken, outer, MoveTarget("", "file")),
        (OtherDrive, file_id, MoveTarget(theirs)),
        (VersionMoved, file_id, MoveTarget(outer, expected_version=2)),
        (Missing, file_id, MoveTarget(taken)),
        (PathTooLong, outer, MoveTarget(None, "x" * 40)),
        (TooDeep, outer, MoveTarget(database.mkdir(alice, "deeper", database.mkdir(alice, "deep")))),
    ]
    digest_before = database.digest()
    for error, entry_id, to in cases:
        with pytest.raises(error):
            database.run(changes.move, alice, entry_id, to, DriveLimits(max_depth=3, max_path_bytes=50))
        assert database.digest() == digest_before


def test_move_applies_limits_to_deepest_and_longest_descendant(database: Meta, alice: Caller) -> None:
    top, target = database.mkdir(alice, "top"), database.mkdir(alice, "target")
    database.mkdir(alice, "y", database.mkdir(alice, "y", database.mkdir(alice, "y", top)))
    database.mkdir(alice, "\u00e9" * 10, top)
    fits = DriveLimits(max_depth=4, max_path_bytes=len("/target/top/") + 20)
    for limits, error in (
        (DriveLimits(3, fits.max_path_bytes), TooDeep),
        (DriveLimits(fits.max_depth, fits.max_path_bytes - 1), PathTooLong),
    ):
        with pytest.raises(error):
            move(database, alice, top, target, limits=limits)
    assert move(database, alice, top, target, limits=fits) == "/target/top"


def test_entry_beyond_lowered_depth_limit_can_be_moved_up(database: Meta, alice: Caller) -> None:
    deep = database.mkdir(alice, "c", database.mkdir(alice, "b", database.mkdir(alice, "a")))
    inner = database.put(alice, "file", 1, parent_id=deep)
    assert move(database, alice, inner, "", limits=DriveLimits(0, 10)) == "/file"


def test_move_checks_depth_even_when_path_gets_shorter(database: Meta, alice: Caller) -> None:
    top, target = database.mkdir(alice, "x" * 50), database.mkdir(alice, "u", database.mkdir(alice, "t"))
    database.put(alice, "file", 1, parent_id=top)
    with pytest.raises(TooDeep):
        move(database, alice, top, target, "x", limits=DriveLimits(2, 100))
    assert move(database, alice, top, target, "x", limits=DriveLimits(3, 100)) == "/t/u/x"


@pytest.mark.both_databases
def test_concurrent_moves_that_would_form_cycle_let_one_succeed(database: Meta, alice: Caller) -> None:
    for number in range(ROUNDS):
        a_id, b_id = database.mkdir(alice, f"one{number}"), database.mkdir(alice, f"two{number}")
        results = database.race(
            [
                partial(changes.move, alice, a_id, MoveTarget(b_id), LIMITS),
                partial(changes.move, alice, b_id, MoveTarget(a_id), LIMITS),
            ]
        )
        assert sorted(isinstance(result, FolderCycle) for result in results) == [False, True]
        assert {get_path(database, alice, a_id), get_path(database, alice, b_id)} in (
            {f"/two{number}", f"/two{number}/one{number}"},
            {f"/one{number}", f"/one{number}/two{number}"},
        )


@pytest.mark.both_databases
def test_three_concurrent_circular_moves_leave_all_folders_reachable(database: Meta, alice: Caller) -> None:
    for number in range(ROUNDS):
        ids = [database.mkdir(alice, f"{name}{number}") for name in "abc"]
        circle = [partial(changes.move, alice, ids[n], MoveTarget(ids[n - 1]), LIMITS) for n in range(3)]
        assert sum(isinstance(result, FolderCycle) for result in database.race(circle)) == 1
        for folder_id in ids:
            get_path(database, alice, folder_id)


@pytest.mark.both_databases
def test_move_racing_with_target_deletion_either_fails_or_ends_in_trash(database: Meta, alice: Caller) -> None:
    for number in range(ROUNDS):
        target, file_id = database.mkdir(alice, "target"), database.put(alice, f"file{number}", 1)
        moved, trashed = database.race(
            [partial(changes.move, alice, file_id, MoveTarget(target), LIMITS), partial(changes.trash, alice, target)]
        )
        assert trashed is True
        if isinstance(moved, Missing):
            assert get_path(database, alice, file_id) == f"/file{number}"
        else:
            assert moved == f"/target/file{number}"
            assert database.read(tree.find_trashed_root, alice, file_id) == target
        database.run(changes.purge, alice, target)
    database.check_consistency(alice)


@pytest.mark.both_databases
def test_concurrent_renames_to_same_name_let_one_succeed(database: Meta, alice: Caller) -> None:
    ids = [database.put(alice, f"file{n}", 1) for n in range(4)]
    results = database.race(
        [partial(changes.move, alice, file_id, MoveTarget(None, "name"), LIMITS) for file_id in ids]
    )
    assert sorted(isinstance(result, NameTaken) for result in results) == [False, True, True, True]


# Deleting


def test_delete_preconditions_apply_to_live_and_trashed_entries(database: Meta, alice: Caller) -> None:
    file_id, folder = database.put(alice, "file", 1), database.mkdir(alice, "folder")
    database.put(alice, "inner", 1, parent_id=folder)
    cases = [
        (VersionMoved, file_id, DeleteConditions(expected_version=2)),
        (Missing, file_id, DeleteConditions(is_of_folder=True)),
        (FolderNotEmpty, folder, DeleteConditions(is_of_folder=True, only_empty=True)),
    ]
    for delete in (changes.trash, changes.purge):
        for error, entry_id, removal in cases:
            with pytest.raises(error):
                database.run(delete, alice, entry_id, removal)
    for entry_id in (file_id, folder):
        database.run(changes.trash, alice, entry_id)
    for error, entry_id, removal in cases:
        with pytest.raises(error):
            database.run(changes.purge, alice, entry_id, removal)
    database.run(changes.purge, alice, file_id, DeleteConditions(expected_version=1))
    database.run(changes.purge, alice, folder, DeleteConditions(is_of_folder=True))
    database.run(
        changes.trash, alice, database.mkdir(alice, "empty"), DeleteConditions(is_of_folder=True, only_empty=True)
    )
    assert database.used(alice.account_id) == (0, 0)


def test_folder_with_only_trashed_entries_counts_as_empty(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    file_id = database.put(alice, "file", 1, parent_id=folder)
    database.run(changes.trash, alice, file_id)
    database.run(changes.trash, alice, folder, DeleteConditions(is_of_folder=True, only_empty=True))
    assert len(database.read(trash.list_page, alice, None, 10)[0]) == 2


def test_delete_by_grantee_goes_to_owners_trash_and_records_actor(database: Meta, alice: Caller, bob: Caller) -> None:
    secret = database.mkdir(alice, "secret")
    folder = database.mkdir(alice, "shared", secret)
    file_id = database.put(alice, "file", 1, parent_id=folder)
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    database.run(changes.trash, bob, file_id)
    assert [item.path for item in database.read(trash.list_page, alice, None, 10)[0]] == ["/secret/shared/file"]
    assert [item.path for item in database.read(trash.list_page, bob, None, 10)[0]] == [
        f"shared:{alice.email}/shared/file"
    ]
    event = database.run(lambda: Event.get(Event.kind == "entry.trashed"))
    assert (event.account_id, event.actor_id) == (alice.account_id, bob.account_id)
    assert event.message == "/secret/shared/file was moved to the trash"


@pytest.mark.both_databases
def test_concurrent_purges_free_bytes_once(database: Meta, alice: Caller) -> None:
    for number in range(ROUNDS):
        folder = database.mkdir(alice, f"folder{number}")
        file_id = database.put(alice, "file", 10, parent_id=folder)
        results = database.race(
            [
                partial(changes.purge, alice, file_id),
                partial(changes.purge, alice, folder),
                partial(changes.trash, alice, folder),
            ]
        )
        assert all(isinstance(result, int | None | Missing) for result in results)
        database.check_consistency(alice)
        assert database.used(alice.account_id) == (0, 0)


LIST_ALL: dict[str, Any] = {"with_trash": False, "after": None, "limit": 1000}
