"""A copied file shares the original's chunks, keeps them alive, and counts against the quota of the target folder's
owner.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import (
    CloudError,
    CopyTooLarge,
    FolderCycle,
    InvalidField,
    Missing,
    NameTaken,
    PathTooLong,
    QuotaExceeded,
    ReadOnlyShare,
    TooDeep,
    VersionMoved,
)
from cloudgrpc.gateway.meta.files import (
    changes,
    chunk_lists,
    copying,
    files,
    folder_copies,
    folder_lists,
    new_versions,
    purging,
    tree,
    versions,
)
from cloudgrpc.gateway.meta.files.copying import CopyTarget, EntryCopyResult
from cloudgrpc.gateway.meta.files.tree import DriveLimits
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from support.metadata.meta_database import KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

ROUNDS = 6  # repetitions of each race
READ, WRITE = Terms("read", None), Terms("write", None)


@pytest.fixture
def alice(database: Meta) -> Caller:
    return database.enroll(quota=1000)


@pytest.fixture
def bob(database: Meta) -> Caller:
    return database.enroll(quota=1000)


def copy(
    database: Meta, person: Caller, entry_id: str, to: CopyTarget, limits: DriveLimits = LIMITS, keep: int = KEEP
) -> EntryCopyResult:
    return database.run(copying.copy, person, entry_id, to, limits, keep)


def listing(database: Meta, person: Caller, folder_id: str) -> dict[str, Any]:
    """Return a folder's contents by name: (version, size) for a file, and a dictionary for a subfolder."""
    page = database.read(folder_lists.list_page, person, folder_id, with_trash=False, after=None, limit=1000)
    files_by_name: dict[str, Any] = {file.name: (file.version, file.size_bytes) for file in page.files}
    return files_by_name | {folder.name: listing(database, person, folder.folder_id) for folder in page.folders}


def test_copied_file_is_independent_but_shares_chunks(database: Meta, alice: Caller) -> None:
    file_id, folder = database.put(alice, "file", 10, 20), database.mkdir(alice, "folder")
    chunks = database.chunks_of(file_id)
    copied = copy(database, alice, file_id, CopyTarget(folder))
    assert copied == EntryCopyResult(copied.entry_id, 1, 0, 30)
    new_file, original = (database.read(files.find_file, alice, id_) for id_ in (copied.entry_id, file_id))
    assert (new_file.name, new_file.digest, new_file.mime_type, new_file.version) == (
        "file",
        original.digest,
        original.mime_type,
        1,
    )
    assert new_file.created_at > original.created_at
    assert database.chunks_of(copied.entry_id) == chunks
    assert database.read(versions.list_page, alice, copied.entry_id, None, 9)[0][0].made_by == alice.email
    database.put(alice, "file", 5)
    assert database.read(files.find_file, alice, copied.entry_id).size_bytes == 30
    assert database.used(alice.account_id) == (65, 0)
    database.run(changes.purge, alice, file_id)
    database.check_consistency(alice)
    assert database.chunks_of(copied.entry_id) == chunks


@pytest.mark.lengthy
def test_folder_copy_is_recursive_and_takes_only_latest_versions(database: Meta, alice: Caller) -> None:
    top = database.mkdir(alice, "top")
    inner = database.mkdir(alice, "inner", top)
    database.mkdir(alice, "empty", inner)
    for number in range(new_versions.COPY_BATCH_SIZE + 1):
        database.put(alice, f"file{number}", 1, parent_id=inner)
    for size in (7, 8):
        database.put(alice, "two", size, parent_id=top)
    database.put(alice, "nothing", parent_id=top)
    gone = database.put(alice, "gone", 50, parent_id=top)
    database.run(changes.trash, alice, gone)
    database.run(sharing.share, alice, inner, "somebody@example.org", READ)
    copied = copy(database, alice, top, CopyTarget("", "copy"))
    file_count = new_versions.COPY_BATCH_SIZE + 1
    assert copied == EntryCopyResult(copied.entry_id, file_count + 2, 3, file_count + 8)
    contents = listing(database, alice, copied.entry_id)
    assert contents["two"] == (1, 8)
    assert contents == listing(database, alice, top) | {"two": (1, 8)}
    assert database.run(lambda: sharing.list_owned(alice, "", None, 10)[0][0].path) == "/top/inner", (
        "shares stay behind"
    )
    assert database.used(alice.account_id) == (2 * file_count + 15 + 50 + 8, 0)
    database.check_consistency(alice)


def test_copy_over_existing_file_adds_new_version(database: Meta, alice: Caller) -> None:
    source, target = database.put(alice, "source", 10), database.put(alice, "target", 5)
    database.put(alice, "target", 6)
    copied = copy(database, alice, source, CopyTarget("", "target", replace=True, expected_version=2), keep=2)
    assert copied == EntryCopyResult(target, 1, 0, 10)
    history, _ = database.read(versions.list_page, alice, target, None, 9)
    assert [(item.version, item.size_bytes) for item in history] == [(3, 10), (2, 6), (1, 5)]
    assert database.used(alice.account_id) == (26, 0)
    database.check_consistency(alice)


def test_viewer_can_copy_shared_folder_and_owns_the_copy(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    file_id = database.put(alice, "file", 10, parent_id=folder)
    database.run(sharing.share, alice, folder, bob.email, READ)
    copied = copy(database, bob, folder, CopyTarget(""))
    assert listing(database, bob, copied.entry_id) == {"file": (1, 10)}
    assert (database.used(alice.account_id), database.used(bob.account_id)) == ((10, 0), (10, 0))
    database.run(changes.purge, alice, folder)
    database.sweep()
    (mine,) = database.read(folder_lists.list_page, bob, copied.entry_id, with_trash=False, after=None, limit=9).files
    assert mine.file_id != file_id
    assert len(database.read(chunk_lists.list_chunks, mine.version_id, -1, 9)) == 1
    database.check_consistency(alice, bob)


def test_copy_into_shared_folder_belongs_to_owner_and_uses_their_quota(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    shared, mine = database.mkdir(alice, "shared"), database.put(bob, "mine", 10)
    database.run(sharing.share, alice, shared, bob.email, WRITE)
    copied = copy(database, bob, mine, CopyTarget(shared))
    assert database.read(tree.resolve_entry, alice, copied.entry_id).permission == "own"
    assert (database.used(alice.account_id), database.used(bob.account_id)) == ((10, 0), (10, 0))
    assert database.read(versions.list_page, alice, copied.entry_id, None, 9)[0][0].made_by == bob.email
    database.check_consistency(alice, bob)


@pytest.mark.lengthy
def test_rejected_copy_changes_nothing(
    database: Meta, alice: Caller, bob: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(folder_copies, "MAX_ENTRIES", 3)
    top = database.mkdir(alice, "top")
    inner = database.mkdir(alice, "inner", top)
    file_id, taken = database.put(alice, "file", 10, parent_id=top), database.put(alice, "taken", 5)
    large = database.mkdir(alice, "large")
    for number in range(4):
        database.put(alice, f"file{number}", 1, parent_id=large)
    readable, theirs = database.mkdir(bob, "readable"), database.put(bob, "theirs", 1)
    database.run(sharing.share, bob, readable, alice.email, READ)
    database.put(alice, "filler", 900)
    big = database.put(bob, "big", 90)
    database.run(sharing.share, bob, big, alice.email, READ)
    cases: list[tuple[type[CloudError], str, CopyTarget]] = [
        (FolderCycle, top, CopyTarget(inner)),
        (FolderCycle, top, CopyTarget(top, "again")),
        (FolderCycle, alice.root_id, CopyTarget(top, "everything")),
        (NameTaken, top, CopyTarget("")),
        (NameTaken, file_id, CopyTarget("", "taken")),
        (NameTaken, file_id, CopyTarget("", "top", replace=True)),
        (NameTaken, top, CopyTarget("", "taken", replace=True)),
        (NameTaken, taken, CopyTarget("", "taken", replace=True)),
        (VersionMoved, file_id, CopyTarget("", "taken", replace=True, expected_version=0)),
        (VersionMoved, file_id, CopyTarget("", "new", expected_version=1)),
        (Missing, theirs, CopyTarget("")),
        (Missing, file_id, CopyTarget(taken)),
        (ReadOnlyShare, file_id, CopyTarget(readable)),
        (QuotaExceeded, big, CopyTarget("")),
        (QuotaExceeded, big, CopyTarget("", "taken", replace=True)),
        (CopyTooLarge, large, CopyTarget("", "copy")),
        (TooDeep, top, CopyTarget(large, "copy")),
        (PathTooLong, file_id, CopyTarget("", "x" * 30)),
    ]
    digest_before = database.digest()
    for error, entry_id, to in cases:
        with pytest.raises(error):
            copy(database, alice, entry_id, to, DriveLimits(max_depth=1, max_path_bytes=30))
        assert database.digest() == digest_before
    with pytest.raises(InvalidField):
        copy(database, bob, bob.root_id, CopyTarget(_create_writable_share(database, alice, bob)))


def _create_writable_share(database: Meta, owner: Caller, grantee: Caller) -> str:
    folder = database.mkdir(owner, "writable")
    database.run(sharing.share, owner, folder, grantee.email, WRITE)
    return folder


@pytest.mark.both_databases
def test_concurrent_copies_enforce_quota_exactly(database: Meta) -> None:
    carol = database.enroll(quota=100)
    folder = database.mkdir(carol, "folder")
    database.put(carol, "file", 30, parent_id=folder)
    tasks = [partial(copying.copy, carol, folder, CopyTarget("", f"copy{n}"), LIMITS, KEEP) for n in range(4)]
    results = database.race(tasks)
    assert sorted(isinstance(result, QuotaExceeded) for result in results) == [False, False, True, True]
    assert database.used(carol.account_id) == (90, 0)
    database.check_consistency(carol)


# Races that could delete a chunk that a new copy needs


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_copy_racing_with_purge_and_sweep_is_complete_or_fails(database: Meta, alice: Caller, bob: Caller) -> None:
    for number in range(ROUNDS):
        folder = database.mkdir(alice, f"folder{number}")
        for name in ("one", "two"):
            database.put(alice, name, 10, parent_id=folder)
        database.run(sharing.share, alice, folder, bob.email, READ)
        copied, purged, *_ = database.race(
            [
                partial(copying.copy, bob, folder, CopyTarget("", f"copy{number}"), LIMITS, KEEP),
                partial(_purge_and_sweep, alice, folder),
                partial(purging.sweep, 2),
            ]
        )
        assert purged == 20
        assert isinstance(copied, Missing) or copied.size_bytes == 20
        database.check_consistency(alice, bob)


def _purge_and_sweep(person: Caller, entry_id: str) -> int:
    size = changes.purge(person, entry_id)
    while purging.sweep(1):
        pass
    return size


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_copy_racing_with_version_pruning_is_complete(database: Meta, alice: Caller, bob: Caller) -> None:
    for number in range(ROUNDS):
        name = f"file{number}"
        file_id, beside = database.put(alice, name, 10), database.put(alice, f"beside{number}", 1)
        database.run(sharing.share, alice, file_id, bob.email, READ)
        copied, replaced, *_ = database.race(
            [
                partial(copying.copy, bob, file_id, CopyTarget(""), LIMITS, KEEP),
                partial(copying.copy, alice, beside, CopyTarget("", name, replace=True), LIMITS, 1),
                partial(purging.sweep, 10),
                partial(purging.sweep, 10),
            ]
        )
        assert (copied.size_bytes, replaced.size_bytes) in ((10, 1), (1, 1))
        database.check_consistency(alice, bob)


@pytest.mark.both_databases
def test_concurrent_copies_between_two_drives_do_not_deadlock(database: Meta, alice: Caller, bob: Caller) -> None:
    his, hers = database.mkdir(bob, "his"), database.mkdir(alice, "hers")
    database.run(sharing.share, bob, his, alice.email, WRITE)
    database.run(sharing.share, alice, hers, bob.email, WRITE)
    mine, theirs = database.put(alice, "mine", 1), database.put(bob, "theirs", 1)
    for number in range(ROUNDS):
        results = database.race(
            [
                partial(copying.copy, person, entry_id, CopyTarget(folder, f"{number} of {entry_id}"), LIMITS, KEEP)
                for person, entry_id, folder in ((alice, mine, his), (bob, theirs, hers)) * 2
            ]
        )
        assert sum(isinstance(result, EntryCopyResult) for result in results) == 2
        assert sum(isinstance(result, NameTaken) for result in results) == 2
    database.check_consistency(alice, bob)
