"""The file tree: names, listings, deletion, and isolation from other users."""

from __future__ import annotations

import functools
from collections import Counter
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from cloudgrpc.errors import InvalidField, Missing, NameTaken
from cloudgrpc.gateway.meta.files import (
    changes,
    chunk_lists,
    copying,
    files,
    folder_lists,
    storage_use,
    trash,
    versions,
)
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.descriptions import File, Folder
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.replication import orphans
from support.metadata.meta_database import HOUR, INVALID_IDS, KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.folder_lists import FolderPage

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

NAMES = st.text("aAäz0 .-", min_size=1, max_size=3)


@pytest.fixture
def alice(database: Meta) -> Caller:
    return database.enroll(quota=10_000)


def make_folder(database: Meta, person: Caller, name: str, parent_id: str = "") -> str:
    return database.run(changes.make_folder, person, parent_id, name, LIMITS).folder_id


def list_all(database: Meta, person: Caller, folder_id: str = "", *, with_trash: bool = False) -> FolderPage:
    return database.read(folder_lists.list_page, person, folder_id, with_trash=with_trash, after=None, limit=1000)


def trashed_ids() -> list[str]:
    return [entry.entry_id for entry in Entry.select().where(Entry.trashed_at.is_null(False))]


# Lists


@pytest.mark.lengthy
@settings(max_examples=10, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(
    st.lists(st.tuples(st.sampled_from(["file", "folder"]), NAMES, st.booleans()), max_size=14),
    st.integers(1, 6),
    st.booleans(),
)
def test_pages_of_any_size_add_up_to_full_listing(
    database: Meta, made: list[tuple[str, str, bool]], page_size: int, with_trash: bool
) -> None:
    person = database.enroll()
    existing: dict[str, str] = {}
    expected: Counter[tuple[str, str, bool]] = Counter()
    for kind, name, is_trashed in made:
        if name in existing:
            continue
        entry_id = database.put(person, name) if kind == "file" else make_folder(database, person, name)
        if is_trashed:
            database.run(changes.trash, person, entry_id)
        else:
            existing[name] = entry_id
        if with_trash or not is_trashed:
            expected[kind, name, is_trashed] += 1

    listed: list[tuple[str, Any]] = []
    after, pages = None, 0
    while pages == 0 or after is not None:
        page = database.read(folder_lists.list_page, person, "", with_trash=with_trash, after=after, limit=page_size)
        assert len(page.folders) + len(page.files) <= page_size
        listed += [("folder", folder) for folder in page.folders] + [("file", file) for file in page.files]
        after, pages = page.last, pages + 1
        assert pages <= len(made) + 1

    assert Counter((kind, item.name, item.is_trashed) for kind, item in listed) == expected
    everything = list_all(database, person, with_trash=with_trash)
    assert [item for _, item in listed] == [*everything.folders, *everything.files]
    assert [kind for kind, _ in listed] == sorted((kind for kind, _ in listed), reverse=True)
    for kind in ("folder", "file"):
        names = [item.name for item_kind, item in listed if item_kind == kind]
        assert names == sorted(names)


@pytest.mark.parametrize("kind", ["file", "folder"])
def test_same_name_entries_across_page_boundary_are_each_listed_once(database: Meta, alice: Caller, kind: str) -> None:
    made = set()
    for _ in range(5):
        made.add(database.put(alice, "same") if kind == "file" else make_folder(database, alice, "same"))
        database.run(changes.trash, alice, max(made - set(database.run(trashed_ids))))
    listed: list[str] = []
    after = None
    for _ in range(3):
        page = database.read(folder_lists.list_page, alice, "", with_trash=True, after=after, limit=2)
        listed += [file.file_id for file in page.files] + [folder.folder_id for folder in page.folders]
        after = page.last
    assert after is None
    assert listed == sorted(made)


def test_paging_continues_after_last_listed_entry_is_deleted(database: Meta, alice: Caller) -> None:
    ids = [database.put(alice, f"file{n}") for n in range(4)]
    page = database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=2)
    database.run(changes.purge, alice, ids[1])
    rest = database.read(folder_lists.list_page, alice, "", with_trash=False, after=page.last, limit=2)
    assert [file.file_id for file in rest.files] == ids[2:]
    assert rest.last is None


def test_folder_file_count_includes_only_live_files(database: Meta, alice: Caller) -> None:
    folder = make_folder(database, alice, "folder")
    make_folder(database, alice, "inner", folder)
    ids = [database.put(alice, f"file{n}", parent_id=folder) for n in range(3)]
    database.run(changes.trash, alice, ids[0])
    assert [(item.name, item.file_count) for item in list_all(database, alice).folders] == [("folder", 2)]
    resolved = database.read(files.resolve, alice, "", ["folder"]).entry
    assert isinstance(resolved, Folder)
    assert resolved.file_count == 2


# Lookup by path


def test_path_resolves_through_nested_folders(database: Meta, alice: Caller) -> None:
    outer = make_folder(database, alice, "outer")
    inner = make_folder(database, alice, "inne\u0301r", outer)
    file_id = database.put(alice, "file", 1, parent_id=inner)
    resolved = database.read(files.resolve, alice, "", ["outer", "inn\u00e9r", "file"])
    assert isinstance(resolved.entry, File)
    assert resolved.entry.file_id == file_id
    assert resolved.reached.path == "/outer/inne\u0301r/file"
    assert database.read(files.resolve, alice, outer, ["inn\u00e9r", "file"]) == resolved
    root = database.read(files.resolve, alice, "", [])
    assert isinstance(root.entry, Folder)
    assert (root.entry.folder_id, root.reached.path) == (alice.root_id, "/")


@pytest.mark.parametrize("path", [["none"], ["outer", "none"], ["file", "below"], ["outer", "OUTER"]])
def test_missing_path_error_names_the_path_walked(database: Meta, alice: Caller, path: list[str]) -> None:
    make_folder(database, alice, "outer")
    database.put(alice, "file", 1)
    with pytest.raises(Missing, match=f"^/{'/'.join(path)} doesn't exist"):
        database.read(files.resolve, alice, "", path)


def test_file_pieces_can_be_read_from_any_position(database: Meta, alice: Caller) -> None:
    file = database.read(files.find_file, alice, database.put(alice, "file", *[10] * 7))
    for after in range(-1, 7):
        for limit in (1, 3, 10):
            pieces = database.read(chunk_lists.list_chunks, file.version_id, after, limit)
            assert [piece.position for piece in pieces] == list(range(after + 1, min(7, after + 1 + limit)))


# Access by others


@pytest.mark.lengthy
@pytest.mark.parametrize("foreign", ["file", "folder", "trashed", "root", *INVALID_IDS])
def test_other_users_entries_and_invalid_ids_are_not_found(database: Meta, alice: Caller, foreign: str) -> None:
    bob = database.enroll()
    bobs_ids = {
        "file": database.put(bob, "file", 1),
        "folder": make_folder(database, bob, "folder"),
        "trashed": database.put(bob, "trashed", 1),
        "root": bob.root_id,
    }
    database.run(changes.trash, bob, bobs_ids["trashed"])
    entry_id, mine = bobs_ids.get(foreign, foreign), database.put(alice, "mine", 1)
    digest_before = database.digest()
    for operation in (
        functools.partial(files.find_file, alice, entry_id),
        functools.partial(files.find_including_trash, alice, entry_id),
        functools.partial(changes.trash, alice, entry_id),
        functools.partial(changes.purge, alice, entry_id),
        functools.partial(changes.move, alice, entry_id, MoveTarget(""), LIMITS),
        functools.partial(copying.copy, alice, entry_id, CopyTarget("", "mine"), LIMITS, KEEP),
        functools.partial(trash.restore, alice, entry_id, RestoreTarget("", resolves_conflicts=True), LIMITS),
        functools.partial(versions.list_page, alice, entry_id, None, 10),
        functools.partial(versions.restore, alice, entry_id, 1, None, KEEP),
        functools.partial(versions.delete, alice, entry_id, 1),
        functools.partial(changes.make_folder, alice, entry_id, "in there", LIMITS),
        functools.partial(changes.move, alice, mine, MoveTarget(entry_id), LIMITS),
        functools.partial(copying.copy, alice, mine, CopyTarget(entry_id), LIMITS, KEEP),
        functools.partial(folder_lists.list_page, alice, entry_id, with_trash=False, after=None, limit=1),
    ):
        with pytest.raises(Missing):
            database.run(operation)
    assert database.digest() == digest_before


def test_file_and_folder_operations_reject_wrong_type(database: Meta, alice: Caller) -> None:
    file_id, folder_id = database.put(alice, "file", 1), make_folder(database, alice, "folder")
    with pytest.raises(Missing):
        list_all(database, alice, file_id)
    with pytest.raises(Missing):
        make_folder(database, alice, "inside", file_id)
    with pytest.raises(Missing):
        database.read(files.find_file, alice, folder_id)


# Folders


def test_concurrent_mkdir_with_same_name_creates_one_folder(database: Meta, alice: Caller) -> None:
    results = database.race([functools.partial(changes.make_folder, alice, "", "new", LIMITS)] * 6)
    assert sum(isinstance(result, Folder) for result in results) == 1
    assert sum(isinstance(result, NameTaken) for result in results) == 5


def test_new_folder_can_reuse_name_of_trashed_entry_but_not_live_entry(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "name", 1)
    with pytest.raises(NameTaken):
        make_folder(database, alice, "name")
    database.run(changes.trash, alice, file_id)
    folder_id = make_folder(database, alice, "name")
    with pytest.raises(NameTaken):
        make_folder(database, alice, "name")
    make_folder(database, alice, "name", folder_id)


def test_root_folder_cannot_be_deleted(database: Meta, alice: Caller) -> None:
    for delete in (changes.trash, changes.purge):
        with pytest.raises(InvalidField):
            database.run(delete, alice, alice.root_id)


@pytest.mark.parametrize("way", [changes.trash, changes.purge])
def test_mkdir_racing_with_parent_deletion_leaves_no_live_entries(database: Meta, alice: Caller, way: Any) -> None:
    for attempt in range(4):
        folder = make_folder(database, alice, f"folder{attempt}")
        inner = make_folder(database, alice, "inner", folder)
        made = [functools.partial(changes.make_folder, alice, inner, f"new{n}", LIMITS) for n in range(4)]
        deleted, *results = database.race([functools.partial(way, alice, folder), *made])
        assert not isinstance(deleted, Exception)
        assert all(isinstance(result, Folder | Missing) for result in results)
        assert list_all(database, alice).folders == []
        with pytest.raises(Missing):
            list_all(database, alice, inner)


# Deleting


def test_trashed_file_is_hidden_but_kept_and_counts_against_quota(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "file", 10)
    database.run(changes.trash, alice, file_id)
    with pytest.raises(Missing):
        database.read(files.find_file, alice, file_id)
    assert list_all(database, alice).files == []
    assert [file.is_trashed for file in list_all(database, alice, with_trash=True).files] == [True]
    assert database.read(files.find_including_trash, alice, file_id).is_trashed
    assert database.used(alice.account_id) == (10, 0)
    (chunk_id,) = database.chunks_of(file_id)
    assert database.unreferenced_at(chunk_id) is None
    usage = database.read(storage_use.get_breakdown, alice)
    assert (usage.trash_bytes, usage.live_bytes, usage.total_files, usage.by_type) == (10, 0, 0, {"text/plain": 10})


def test_second_delete_is_not_found(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "file", 10)
    database.run(changes.trash, alice, file_id)
    with pytest.raises(Missing):
        database.run(changes.trash, alice, file_id)
    database.run(changes.purge, alice, file_id)
    for delete in (changes.trash, changes.purge):
        with pytest.raises(Missing):
            database.run(delete, alice, file_id)
    assert [database.events(kind) for kind in ("entry.trashed", "entry.purged")] == [1, 1]


@pytest.mark.parametrize("way", [changes.trash, changes.purge])
def test_concurrent_deletes_let_exactly_one_succeed(database: Meta, alice: Caller, way: Any) -> None:
    file_id = database.put(alice, "file", 10)
    results = database.race([functools.partial(way, alice, file_id)] * 6)
    assert sum(isinstance(result, Missing) for result in results) == 5
    assert database.used(alice.account_id) == database.recount_usage(alice.account_id)


def test_purge_frees_all_versions_immediately_and_sweep_starts_grace_period(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "file", 10, 20)
    database.put(alice, "file", 5)
    other = database.put(alice, "other", 7)
    chunks = database.chunks_of(file_id)
    database.run(changes.purge, alice, file_id)
    assert database.used(alice.account_id) == (7, 0)
    database.sweep()
    assert len(chunks) == 3
    assert all(database.unreferenced_at(chunk) is not None for chunk in chunks)
    assert all(database.state(chunk, "pool") == "good" for chunk in chunks)
    (kept,) = database.chunks_of(other)
    assert database.unreferenced_at(kept) is None
    assert database.run(Version.select().count) == 1
    assert database.run(orphans.mark_orphans_for_deletion, HOUR, 100) == 0  # the grace period hasn't expired yet


def test_deleting_folder_deletes_contents_but_not_siblings(database: Meta, alice: Caller) -> None:
    folder, sibling = make_folder(database, alice, "folder"), make_folder(database, alice, "beside")
    inner = make_folder(database, alice, "inner", folder)
    ids = [database.put(alice, "file", 10, parent_id=parent) for parent in (folder, inner, sibling, "")]
    database.run(changes.trash, alice, folder)
    shown = [database.read(files.find_including_trash, alice, item).is_trashed for item in ids]
    assert shown == [True, True, False, False]
    for hidden in (folder, inner):
        with pytest.raises(Missing):
            list_all(database, alice, hidden)
    database.run(changes.purge, alice, folder)
    assert database.used(alice.account_id) == (20, 0) == database.recount_usage(alice.account_id)
    for gone in ids[:2]:
        with pytest.raises(Missing):
            database.read(files.find_including_trash, alice, gone)
    database.sweep()
    assert database.run(Entry.select().count) == 4  # the root, the folder "beside", and two files


def test_file_trashed_before_its_folder_is_separate_trash_entry(database: Meta, alice: Caller) -> None:
    folder = make_folder(database, alice, "folder")
    file_id = database.put(alice, "file", 10, parent_id=folder)
    database.run(changes.trash, alice, file_id)
    database.run(changes.trash, alice, folder)
    assert sorted(database.run(trashed_ids)) == sorted([file_id, folder])
    database.run(changes.purge, alice, folder)
    assert database.used(alice.account_id) == (10, 0) == database.recount_usage(alice.account_id)
    database.sweep()
    assert database.read(files.find_including_trash, alice, file_id).is_trashed
