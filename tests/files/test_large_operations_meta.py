"""Operations on many items run in steps. `support.metadata.row_limit` checks the size of each step."""

from __future__ import annotations

import asyncio
import itertools
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import config
from cloudgrpc.errors import CopyInterrupted, Missing, NameTaken, QuotaExceeded
from cloudgrpc.gateway.actions.files.trash import Trash
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.actions.large_operations import LargeOperations
from cloudgrpc.gateway.actions.photos.hidden_photos import HiddenPhotos
from cloudgrpc.gateway.meta.accounts import account_admin, closed_accounts, email_change, exports
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import (
    auto_free,
    changes,
    copying,
    cross_drive_moves,
    displaced_entries,
    favourites,
    file_search,
    folder_copies,
    large_deletions,
    purging,
    storage_use,
    trash,
    tree,
)
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.contents import VersionFinder
from cloudgrpc.gateway.meta.files.copying import CopyTarget, EntryCopyResult
from cloudgrpc.gateway.meta.files.folder_copies import ENTRIES_PER_STEP
from cloudgrpc.gateway.meta.jobs.continuations import ITEMS_PER_STEP
from cloudgrpc.gateway.meta.models import ROWS_PER_STEP
from cloudgrpc.gateway.meta.photos.imported_metadata import ImportedMetadata
from cloudgrpc.gateway.meta.replication import consistency
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata import large_folder, row_limit
from support.metadata.meta_database import HOUR, KEEP, LIMITS, Meta, visitor

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

TWO_STEPS = ENTRIES_PER_STEP + 10

# Copying this many files in one transaction would exceed the row limit.
MANY = large_deletions.MAX_COUNTED_BY_WRITER + 100


class Interrupted:
    """A database that calls `meanwhile` once, after the first step of a copy."""

    def __init__(self, database: Meta, meanwhile: Callable[[], object] | None) -> None:
        self._database = database.database
        self._meanwhile = meanwhile
        self.read = self._database.read

    async def run(self, function: Callable[..., Any], *args: Any) -> Any:
        result = await self._database.run(function, *args)
        if function is folder_copies.take_step and self._meanwhile:
            meanwhile, self._meanwhile = self._meanwhile, None
            await asyncio.to_thread(meanwhile)
        return result


def make_folder(database: Meta, owner: Caller, count: int, parent_id: str = "") -> str:
    """Create a folder named "large" with `count` one-byte files. "inner/last.jpg" is copied in the last step."""
    folder_id = database.mkdir(owner, "large", parent_id)
    file_id = database.put(owner, "last.jpg", 1, parent_id=database.mkdir(owner, "inner", folder_id))
    for statement in large_folder.clone_statements(file_id, [folder_id], count - 1):
        database.sql(statement)
    return folder_id


def find(database: Meta, folder_id: str, *names: str) -> str:
    for name in names:
        folder_id = database.run(tree.find_live_child, folder_id, name).entry_id
    return folder_id


def copy(
    database: Meta, person: Caller, folder_id: str, meanwhile: Callable[[], object] | None = None
) -> EntryCopyResult:
    operations = LargeOperations(Interrupted(database, meanwhile), LIMITS, Jobs(database.database))
    return asyncio.run(
        operations.run_copying(
            lambda draft: copying.copy(person, folder_id, CopyTarget("", "copy", draft=draft), LIMITS, KEEP)
        )
    )


def run_maintenance(database: Meta) -> None:
    asyncio.run(LargeOperations(database.database, LIMITS, Jobs(database.database)).round())


def check_ledger(database: Meta, person: Caller, used_bytes: int) -> None:
    assert database.used(person.account_id) == (used_bytes, 0)
    assert not database.run(consistency.check_accounts, "").faults
    database.check_totals()


def count(database: Meta, source: str) -> int:
    return database.rows(f"SELECT COUNT(*) FROM {source}")[0][0]


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_row_limit_rejects_oversized_transaction(database: Meta, alice: Caller) -> None:
    if database.is_postgres:
        pytest.skip("only SQLite counts rows")
    source = database.run(tree.resolve_entry, alice, make_folder(database, alice, MANY))
    request = folder_copies.FolderCopy(alice, source, source, "copy", False, 0, 0, 0)
    originals = [one for batch in database.read(folder_copies.list_originals, source).batches() for one in batch]
    with pytest.raises(row_limit.TooManyRowsChanged):
        database.run(folder_copies.fill, folder_copies.Draft(request, database.mkdir(alice, "copy")), originals)
    assert "folder_copies.fill" in row_limit.take_violations()


@pytest.mark.lengthy
def test_large_copy_is_invisible_until_complete(database: Meta, alice: Caller, bob: Caller) -> None:
    folder_id = make_folder(database, alice, MANY)
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("read", None))

    def check_invisible() -> None:
        assert database.run(tree.find_live_child, bob.root_id, "copy") is None
        assert database.read(file_search.list_recent, bob, None, 9)[0] == []
        assert database.read(trash.list_page, bob, None, 9)[0] == []
        assert database.read(storage_use.get_breakdown, bob).total_files == 0
        assert [entry["id"] for entry in database.read(exports.list_entries, bob, None, MANY)[0]] == [bob.root_id]
        assert database.read(exports.list_versions, bob, None, MANY)[0] == []
        assert database.read(VersionFinder(bob).find_by_size, 1) == []
        assert database.used(bob.account_id)[0] > 0
        assert not database.run(consistency.check_accounts, "").faults
        database.check_totals()

    copied = copy(database, bob, folder_id, check_invisible)
    assert copied == EntryCopyResult(find(database, bob.root_id, "copy"), MANY, 2, MANY)
    usage = database.read(storage_use.get_breakdown, bob)
    assert (usage.total_files, usage.live_bytes) == (MANY, MANY)
    assert database.chunks_of(find(database, copied.entry_id, "inner", "last.jpg"))
    assert count(database, "job WHERE kind = 'copy'") == 0
    check_ledger(database, bob, MANY)


def test_large_copy_shows_folder_as_it_was_at_start(database: Meta, alice: Caller) -> None:
    folder_id = make_folder(database, alice, TWO_STEPS)
    inner_id = find(database, folder_id, "inner")
    deleted_id = database.put(alice, "deleted", 100, parent_id=inner_id)

    def change_source() -> None:
        database.put(alice, "last.jpg", 7, parent_id=inner_id)
        database.run(changes.move, alice, find(database, inner_id, "last.jpg"), MoveTarget("", "renamed"), LIMITS)
        database.run(changes.purge, alice, deleted_id)

    copied = copy(database, alice, folder_id, change_source)
    assert (copied.files, copied.size_bytes) == (TWO_STEPS, TWO_STEPS)
    assert find(database, copied.entry_id, "inner", "last.jpg")
    check_ledger(database, alice, 2 * TWO_STEPS + 7)


@pytest.mark.lengthy
@pytest.mark.parametrize("error", [NameTaken, Missing, QuotaExceeded, CopyInterrupted])
def test_failed_large_copy_is_refunded(database: Meta, alice: Caller, bob: Caller, error: type[Exception]) -> None:
    folder_id = make_folder(database, alice, TWO_STEPS)
    share_id = database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("read", None))

    def prune_original() -> None:
        database.put(alice, "last.jpg", 1, parent_id=find(database, folder_id, "inner"))
        database.run(changes.delete_versions, alice.account_id, [version_id])

    version_id = database.run(tree.find_live_child, find(database, folder_id, "inner"), "last.jpg").version_id
    causes = {
        NameTaken: partial(database.mkdir, bob, "copy"),
        Missing: partial(database.run, sharing.unshare, alice, share_id),
        QuotaExceeded: partial(database.sql, f"UPDATE account SET quota_bytes = {ENTRIES_PER_STEP}"),
        CopyInterrupted: prune_original,
    }
    with pytest.raises(error):
        copy(database, bob, folder_id, causes[error])
    check_ledger(database, bob, 0)
    database.sweep()
    assert count(database, f"version WHERE owner_id = '{bob.account_id}'") == 0


def test_queued_copy_cannot_overdraw_quota_that_filled_up(database: Meta, alice: Caller) -> None:
    owner = database.enroll(quota=TWO_STEPS)
    shared_id = database.mkdir(owner, "team")
    database.run(sharing.share, owner, shared_id, alice.email, sharing.Terms("write", None))
    folder_id = make_folder(database, alice, TWO_STEPS)

    def check_within_quota() -> None:
        assert database.used(owner.account_id)[0] <= TWO_STEPS

    steps = Interrupted(database, check_within_quota)

    async def fill_quota_and_read(function: Callable[..., Any], *args: Any) -> Any:
        if function is folder_copies.list_originals:
            await asyncio.to_thread(database.put, owner, "meanwhile", TWO_STEPS)
        return await database.database.read(function, *args)

    steps.read = fill_quota_and_read
    copying_to_owner = LargeOperations(steps, LIMITS, Jobs(database.database)).run_copying(
        lambda draft: copying.copy(alice, folder_id, CopyTarget(shared_id, draft=draft), LIMITS, KEEP)
    )
    with pytest.raises(QuotaExceeded):
        asyncio.run(copying_to_owner)
    check_ledger(database, owner, TWO_STEPS)


def test_large_copy_makes_room_with_auto_free(database: Meta) -> None:
    owner = database.enroll(quota=2 * TWO_STEPS)
    database.run(auto_free.set_enabled, owner, is_on=True)
    database.run(changes.trash, owner, database.put(owner, "old", TWO_STEPS))
    copy(database, owner, make_folder(database, owner, TWO_STEPS))
    assert database.read(trash.list_page, owner, None, 9)[0] == []
    check_ledger(database, owner, 2 * TWO_STEPS)


def test_stalled_copy_is_discarded_and_cannot_continue(database: Meta, alice: Caller) -> None:
    folder_id = make_folder(database, alice, TWO_STEPS)

    def stall() -> None:
        run_maintenance(database)
        assert database.used(alice.account_id)[0] > TWO_STEPS
        database.age("job", "due_at", HOUR, "kind = 'copy'")
        run_maintenance(database)
        assert database.used(alice.account_id)[0] == TWO_STEPS

    with pytest.raises(CopyInterrupted):
        copy(database, alice, folder_id, stall)
    check_ledger(database, alice, TWO_STEPS)


def test_removing_account_during_copy_leaves_no_rows(database: Meta, alice: Caller) -> None:
    remove = partial(
        database.run, account_admin.remove, alice.email, alice.email, "admin", visitor(), is_permanent=True
    )
    with pytest.raises(Missing):
        copy(database, alice, make_folder(database, alice, TWO_STEPS), remove)
    database.sweep()
    assert count(database, "entry") == 0


@pytest.mark.lengthy
def test_large_deletion_frees_quota_immediately_and_counts_later(database: Meta, alice: Caller) -> None:
    assert database.run(changes.purge, alice, make_folder(database, alice, MANY)) == MANY
    # This is the state after a crash. The sweep must not delete rows that haven't been counted yet.
    assert database.run(purging.sweep, 100) == 0
    assert database.read(storage_use.get_breakdown, alice).total_files == 0
    check_ledger(database, alice, 0)

    asyncio.run(Trash(database.database, config.Drive()).sweep())
    assert database.run(Account.get_by_id, alice.account_id).entry_count == 0
    assert count(database, "version") == 0
    check_ledger(database, alice, 0)


def test_copied_entries_share_index_pages(database: Meta, alice: Caller) -> None:
    copy(database, alice, make_folder(database, alice, 50))
    folder_id = find(database, alice.root_id, "copy")
    ids = database.rows(f"SELECT entry_id, version_id FROM entry WHERE parent_id = '{folder_id}' AND kind = 'file'")
    assert len({(entry_id[:4], version_id[:4]) for entry_id, version_id in ids}) == 1


def test_copied_entries_have_different_short_ids(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The shell's trash and a folder's history identify an entry by the start of its ID."""
    source_id = make_folder(database, alice, 50)
    numbers = itertools.count()
    # The worst luck: random values only differ in their last digits.
    monkeypatch.setattr("secrets.token_hex", lambda size: f"{next(numbers):0{2 * size}x}")
    copy(database, alice, source_id)
    ids = database.rows(f"SELECT entry_id FROM entry WHERE parent_id = '{find(database, alice.root_id, 'copy')}'")
    assert len({entry_id[:8] for (entry_id,) in ids}) == len(ids) > 1


@pytest.mark.lengthy
def test_sweep_pauses_but_continues_while_trash_is_emptied(
    database: Meta, alice: Caller, bob: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    database.run(changes.drop_entries, bob.account_id, [make_folder(database, bob, 600)])
    later_id = database.put(bob, "later", 5)
    database.sql(large_folder.trash_each_statement(make_folder(database, alice, MANY)))
    is_emptying, is_swept, pauses = asyncio.Event(), asyncio.Event(), []

    async def run(function: Callable[..., Any], *args: Any) -> Any:
        if function is trash.empty:
            is_emptying.set()
            await is_swept.wait()
        return await database.database.run(function, *args)

    async def pause(seconds: float) -> None:
        pauses.append(seconds)

    async def scenario() -> None:
        actions = Trash(SimpleNamespace(run=run, read=database.database.read), config.Drive())
        emptying = asyncio.create_task(actions.empty(alice))
        await is_emptying.wait()
        # Bob's upload may be waiting for this.
        await actions.sweep(bob.account_id)
        assert not pauses
        database.run(changes.drop_entries, bob.account_id, [later_id])
        await actions.sweep_in_background()
        is_swept.set()
        assert pauses
        assert (await emptying).entries >= MANY - 1
        pauses.clear()
        await actions.sweep_in_background()
        assert not pauses

    monkeypatch.setattr(asyncio, "sleep", pause)
    asyncio.run(scenario())
    assert count(database, "entry WHERE purged_at IS NOT NULL OR trashed_at IS NOT NULL") == 0


def test_emptying_trash_with_large_folder_updates_counts_before_it_returns(database: Meta, alice: Caller) -> None:
    for entry_id in (database.put(alice, "a", 5), make_folder(database, alice, MANY), database.put(alice, "b", 5)):
        database.run(changes.trash, alice, entry_id)
    assert asyncio.run(Trash(database.database, config.Drive()).empty(alice)) == trash.EmptyTrashResult(3, MANY + 10)
    assert database.run(Account.get_by_id, alice.account_id).entry_count == 0


@pytest.mark.lengthy
def test_removed_account_with_large_trash_is_erased_in_steps(database: Meta, alice: Caller) -> None:
    database.sql(large_folder.trash_each_statement(make_folder(database, alice, 2 * ROWS_PER_STEP)))
    database.sql(
        """INSERT INTO former_state (entry_id, ended_at, account_id, name, created_at)
        SELECT entry_id, 1, account_id, name, 1 FROM entry"""
    )
    database.run(account_admin.remove, alice.email, alice.email, "admin", visitor(), is_permanent=True)
    assert count(database, "entry WHERE trashed_at IS NOT NULL") == ROWS_PER_STEP
    run_maintenance(database)
    database.sweep()
    assert database.run(closed_accounts.delete_emptied, 10)
    while database.run(closed_accounts.delete_emptied, 10):
        pass
    assert [count(database, table) for table in ("entry", "account", "job WHERE kind <> 'mail'")] == [0, 0, 0]


def test_address_change_updates_authors_in_steps_but_spares_next_owner(database: Meta, alice: Caller) -> None:
    make_folder(database, alice, ROWS_PER_STEP + 5)
    marker_id = database.put(alice, ".nomedia", 1)
    database.run(lambda: email_change.move(Account.get_by_id(alice.account_id), "new@example.org"))
    assert count(database, f"version WHERE made_by = '{alice.email}'") == 5
    assert database.rows(f"SELECT made_by FROM version WHERE entry_id = '{marker_id}'") == [("new@example.org",)]
    later_id = database.put(database.enroll(), "later", 1)
    database.sql(
        f"UPDATE version SET made_by = '{alice.email}', created_at = {database.run(now) + HOUR}"
        f" WHERE entry_id = '{later_id}'"
    )
    run_maintenance(database)
    assert database.rows(f"SELECT entry_id FROM version WHERE made_by = '{alice.email}'") == [(later_id,)]


@pytest.mark.lengthy
def start_auto_free(database: Meta, size: int) -> Caller:
    """Fill a drive with one-byte items in the trash, and upload a file that needs all but ten of them deleted."""
    owner = database.enroll(quota=size)
    database.run(auto_free.set_enabled, owner, is_on=True)
    database.sql(large_folder.trash_each_statement(make_folder(database, owner, size)))
    database.put(owner, "new", size - 10)
    assert database.used(owner.account_id)[0] > size
    return owner


@pytest.mark.parametrize("change", ["auto_free = FALSE", "quota_bytes = 2 * quota_bytes"])
def test_auto_free_stops_between_steps_if_turned_off_or_no_longer_needed(database: Meta, change: str) -> None:
    start_auto_free(database, 2 * ITEMS_PER_STEP)
    trashed_count = count(database, "entry WHERE trashed_at IS NOT NULL")
    database.sql(f"UPDATE account SET {change}")
    run_maintenance(database)
    assert count(database, "entry WHERE trashed_at IS NOT NULL") == trashed_count


def test_auto_free_deletes_no_extra_items_if_quota_shrinks_between_steps(database: Meta) -> None:
    start_auto_free(database, 2 * ITEMS_PER_STEP)
    database.sql("UPDATE account SET quota_bytes = quota_bytes - 5")
    run_maintenance(database)
    assert count(database, "entry WHERE trashed_at IS NOT NULL") in {10, 11}


def test_auto_free_deletes_many_items_in_steps(database: Meta) -> None:
    size = 3 * ITEMS_PER_STEP
    owner = start_auto_free(database, size)
    run_maintenance(database)
    check_ledger(database, owner, size)
    assert count(database, "entry WHERE trashed_at IS NOT NULL") in {10, 11}


@pytest.mark.lengthy
def test_many_displaced_files_follow_their_restored_folder(database: Meta, alice: Caller) -> None:
    folder_id = database.mkdir(alice, "folder")
    file_count = displaced_entries.FOLLOWERS_PER_STEP + 2
    file_ids = [database.put(alice, f"{number}", 1, parent_id=folder_id) for number in range(file_count)]
    for entry_id in (*file_ids, folder_id):
        database.run(changes.trash, alice, entry_id)
    for entry_id in (*file_ids, folder_id):
        database.run(trash.restore, alice, entry_id, trash.RestoreTarget(None, resolves_conflicts=True), LIMITS)
    assert count(database, f"entry WHERE parent_id = '{folder_id}'") == displaced_entries.FOLLOWERS_PER_STEP
    run_maintenance(database)
    assert count(database, f"entry WHERE parent_id = '{folder_id}'") == file_count


def test_imported_mark_hides_all_copies_in_steps(database: Meta, alice: Caller) -> None:
    photo_id = find(database, make_folder(database, alice, 256), "inner", "last.jpg")
    applied = asyncio.run(
        HiddenPhotos(database.database).import_marks(alice, [ImportedMetadata(photo_id, is_hidden=True)])
    )
    assert len(applied.hidden_ids) == count(database, "entry WHERE is_hidden") == 256


def move_into_share(
    database: Meta, person: Caller, folder_id: str, meanwhile: Callable[[], object] | None = None
) -> str:
    """Move a folder into a folder that a new account shares with `person`, and return the copy's ID."""
    owner = database.enroll()
    shared_id = database.mkdir(owner, "shared")
    database.run(sharing.share, owner, shared_id, person.email, sharing.Terms("write", None))
    operations = LargeOperations(Interrupted(database, meanwhile), LIMITS, Jobs(database.database))
    move = partial(cross_drive_moves.move, person, folder_id, MoveTarget(shared_id, ""), LIMITS)
    return asyncio.run(operations.run_copying(move))[0]


@pytest.mark.parametrize("change", ["add", "trash file", "trash folder", "purge", "move away"])
def test_move_between_drives_is_cancelled_if_contents_change_during_its_copy(
    database: Meta, alice: Caller, change: str
) -> None:
    folder_id = make_folder(database, alice, TWO_STEPS)
    inner_id = find(database, folder_id, "inner")
    file_id = find(database, inner_id, "last.jpg")

    def purge_copied_file() -> None:
        copied_names = f"SELECT name FROM entry WHERE kind = 'file' AND account_id <> '{alice.account_id}'"
        originals = f"SELECT entry_id FROM entry WHERE parent_id = '{folder_id}' AND name IN ({copied_names})"
        database.run(changes.purge, alice, database.rows(originals)[0][0])

    meanwhile = {
        "add": partial(database.put, alice, "new", 1, parent_id=inner_id),
        "trash file": partial(database.run, changes.trash, alice, file_id),
        "trash folder": partial(database.run, changes.trash, alice, inner_id),
        "purge": purge_copied_file,
        "move away": partial(database.run, changes.move, alice, file_id, MoveTarget("", ""), LIMITS),
    }[change]
    with pytest.raises(CopyInterrupted):
        move_into_share(database, alice, folder_id, meanwhile)
    assert count(database, "entry WHERE name = 'large' AND parent_id IS NOT NULL") == 1
    assert find(database, alice.root_id, "large") == folder_id


def test_large_move_between_drives_keeps_favourites_and_ignores_other_changes(database: Meta, alice: Caller) -> None:
    folder_id = make_folder(database, alice, TWO_STEPS)
    for entry_id in (folder_id, find(database, folder_id, "inner", "last.jpg")):
        database.run(favourites.mark, alice, entry_id, is_favourite=True)
    rename = partial(database.run, changes.move, alice, folder_id, MoveTarget(None, "renamed"), LIMITS)
    copy_id = move_into_share(database, alice, folder_id, rename)
    starred, _ = database.read(favourites.list_accessible, alice, "", 10)
    assert {entry.entry_id for entry in starred} == {copy_id, find(database, copy_id, "inner", "last.jpg")}
