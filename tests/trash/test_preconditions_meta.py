"""An irreversible action with a change token destroys only what its preview or list showed."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.errors import PreconditionFailed, UserUnknown
from cloudgrpc.gateway.actions.files.rewinds import Rewinds
from cloudgrpc.gateway.actions.files.trash import Trash
from cloudgrpc.gateway.actions.files.versions import FileVersions
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.meta.accounts import account_admin, users
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, losses, rewinding, trash, tree, versions
from cloudgrpc.gateway.meta.files.changes import DeleteConditions
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.links import albums, links
from support.metadata.meta_database import LIMITS, Meta, visitor

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

BACK = RestoreTarget(None)


def listed_token(database: Meta, person: Caller) -> str:
    (trashed,), _ = database.read(trash.list_page, person, None, 10)
    return trashed.change_token


def previewed_token(database: Meta, person: Caller, entry_id: str) -> str:
    (loss,) = database.read(losses.preview_entries, person, [entry_id])
    return loss.change_token


def test_preview_counts_contents_and_skips_unreachable_entries(database: Meta, alice: Caller, bob: Caller) -> None:
    folder_id = database.mkdir(alice, "work")
    inner_id = database.mkdir(alice, "inner", folder_id)
    database.put(alice, "a", 10, parent_id=inner_id)
    database.put(alice, "a", 20, parent_id=inner_id)
    database.put(alice, "b", 5, parent_id=folder_id)
    (loss,) = database.read(losses.preview_entries, alice, [folder_id, database.put(bob, "his", 1), "f" * 32])
    assert (loss.file_count, loss.folder_count, loss.size_bytes) == (2, 2, 35)
    previous = database.read(losses.preview_previous_versions, alice, "")
    assert (previous.version_count, previous.size_bytes) == (1, 10)

    database.run(changes.trash, alice, folder_id)
    in_trash = database.read(losses.preview_trash, alice)
    assert (in_trash.file_count, in_trash.folder_count, in_trash.size_bytes) == (2, 2, 35)
    assert previewed_token(database, alice, folder_id) == listed_token(database, alice)


@pytest.mark.parametrize("is_trashed_again", [False, True])
def test_purge_rejects_folder_restored_since_listing(database: Meta, alice: Caller, is_trashed_again: bool) -> None:
    folder_id = database.mkdir(alice, "work")
    database.run(changes.trash, alice, folder_id)
    stale = DeleteConditions(if_match=listed_token(database, alice))
    database.run(trash.restore, alice, folder_id, BACK, LIMITS)
    file_id = database.put(alice, "a day's work", 10, parent_id=folder_id)
    if is_trashed_again:
        database.run(changes.trash, alice, folder_id)

    with pytest.raises(PreconditionFailed):
        database.run(changes.purge, alice, folder_id, stale)
    assert database.read(tree.is_retained, file_id)
    assert database.run(
        changes.purge, alice, folder_id, DeleteConditions(if_match=previewed_token(database, alice, folder_id))
    )


def test_purge_rejects_file_restored_with_its_folder(database: Meta, alice: Caller) -> None:
    folder_id = database.mkdir(alice, "work")
    file_id = database.put(alice, "a", 10, parent_id=folder_id)
    database.run(changes.trash, alice, folder_id)
    stale = DeleteConditions(if_match=previewed_token(database, alice, file_id))
    database.run(trash.restore, alice, folder_id, BACK, LIMITS)
    with pytest.raises(PreconditionFailed):
        database.run(changes.purge, alice, file_id, stale)


def test_purge_of_live_folder_rejects_only_changes_inside_it(database: Meta, alice: Caller) -> None:
    folder_id = database.mkdir(alice, "work")
    inner_id = database.mkdir(alice, "inner", folder_id)
    stale = DeleteConditions(if_match=previewed_token(database, alice, folder_id))
    database.put(alice, "deep", 10, parent_id=inner_id)
    with pytest.raises(PreconditionFailed):
        database.run(changes.purge, alice, folder_id, stale)

    current = DeleteConditions(if_match=previewed_token(database, alice, folder_id))
    database.put(alice, "elsewhere", 1)
    assert database.run(changes.purge, alice, folder_id, current) == 10


@pytest.mark.both_databases
def test_concurrent_restore_and_purge_never_both_succeed(database: Meta, alice: Caller) -> None:
    for number in range(5):
        file_id = database.put(alice, f"file {number}", 1)
        database.run(changes.trash, alice, file_id)
        purge = partial(changes.purge, alice, file_id, DeleteConditions(if_match=listed_token(database, alice)))
        results = database.race([partial(trash.restore, alice, file_id, BACK, LIMITS), purge])
        assert sum(isinstance(result, Exception) for result in results) == 1


def test_empty_trash_rejects_items_trashed_since_preview(database: Meta, alice: Caller) -> None:
    actions = Trash(database.database, config.Drive())
    database.run(changes.trash, alice, database.put(alice, "seen", 1))
    stale = database.read(losses.preview_trash, alice)
    database.run(changes.trash, alice, database.put(alice, "unseen", 2))
    with pytest.raises(PreconditionFailed):
        asyncio.run(actions.empty(alice, stale.change_token))

    current = database.read(losses.preview_trash, alice)
    database.put(alice, "live", 4)
    assert asyncio.run(actions.empty(alice, current.change_token)).size_bytes == current.size_bytes == 3


def test_empty_trash_spares_item_trashed_again_after_check(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 1)
    database.run(changes.trash, alice, file_id)
    until = database.read(trash.get_last_trashed_at, alice, database.read(losses.preview_trash, alice).change_token)
    database.run(trash.restore, alice, file_id, BACK, LIMITS)
    database.run(changes.trash, alice, file_id)
    assert database.run(trash.empty, alice, until, 10).entries == 0


def test_delete_version_rejects_file_overwritten_since_listing(database: Meta, alice: Caller) -> None:
    def token_of_first() -> str:
        return database.read(versions.list_page, alice, file_id, None, 10)[0][-1].change_token

    file_id = database.put(alice, "plan", 10)
    database.put(alice, "plan", 20)
    stale = token_of_first()
    database.put(alice, "plan", 1)
    with pytest.raises(PreconditionFailed):
        database.run(versions.delete, alice, file_id, 1, stale)
    database.run(versions.delete, alice, file_id, 1, token_of_first())
    assert database.used(alice.account_id)[0] == 21


@pytest.mark.parametrize("change", ["overwrite", "restore"])
def test_delete_previous_versions_rejects_unseen_versions(database: Meta, alice: Caller, change: str) -> None:
    actions = FileVersions(database.database, config.Drive())
    database.put(alice, "trashed", 1)
    trashed_id = database.put(alice, "trashed", 2)
    database.run(changes.trash, alice, trashed_id)
    database.put(alice, "plan", 10)
    database.put(alice, "plan", 20)
    stale = database.read(losses.preview_previous_versions, alice, "")
    if change == "overwrite":
        database.put(alice, "plan", 1)
    else:
        database.run(trash.restore, alice, trashed_id, BACK, LIMITS)
    with pytest.raises(PreconditionFailed):
        asyncio.run(actions.delete_previous(alice, "", stale.change_token))

    current = database.read(losses.preview_previous_versions, alice, "")
    database.put(alice, "new file", 1)
    deleted = asyncio.run(actions.delete_previous(alice, "", current.change_token))
    assert (deleted.versions, deleted.freed_bytes) == (2, current.size_bytes)


def test_delete_previous_versions_spares_file_overwritten_after_check(database: Meta, alice: Caller) -> None:
    for name in ("busy", "busy", "idle", "idle"):
        database.put(alice, name, 10)
    files = database.read(versions.find_files_with_previous, alice, "")
    database.put(alice, "busy", 1)
    assert database.run(versions.delete_previous, alice, "", files) == versions.VersionDeletionResult(1, 10)


@pytest.mark.lengthy
@pytest.mark.parametrize("name", ["reverted", "trashed", "unseen"])
def test_rewind_rejects_file_written_since_preview(database: Meta, alice: Caller, name: str) -> None:
    rewinds = Rewinds(database.database, config.Drive(), Jobs(database.database))
    folder_id = database.mkdir(alice, "work")
    database.put(alice, "reverted", 1, parent_id=folder_id)
    moment = database.run(now)
    database.put(alice, "reverted", 2, parent_id=folder_id)
    database.put(alice, "trashed", 2, parent_id=folder_id)
    stale = asyncio.run(rewinds.preview(alice, folder_id, moment))
    database.put(alice, name, 2, parent_id=folder_id)
    with pytest.raises(PreconditionFailed):
        asyncio.run(rewinds.rewind(alice, folder_id, moment, if_match=stale.change_token))
    assert database.read(rewinding.get_last_start_time, alice) == 0

    current = asyncio.run(rewinds.preview(alice, folder_id, moment))
    database.put(alice, "elsewhere", 1)
    outcome = asyncio.run(rewinds.rewind(alice, folder_id, moment, if_match=current.change_token))
    assert (outcome.is_finished, outcome.left_count) == (True, 0)


def test_interrupted_rewind_continues_with_its_first_token(database: Meta, alice: Caller) -> None:
    rewinds = Rewinds(database.database, config.Drive(), Jobs(database.database))
    moment = database.run(now)
    database.put(alice, "a", 1)
    database.put(alice, "b", 1)
    preview = asyncio.run(rewinds.preview(alice, "", moment))
    plan = database.read(rewinding.plan, preview.job)
    database.run(rewinding.apply_steps, plan, plan.steps[:1], LIMITS)
    assert asyncio.run(rewinds.rewind(alice, "", moment, if_match=preview.change_token)).is_finished
    assert database.read(losses.preview_trash, alice).file_count == 2


def test_album_deletion_rejects_album_changed_since_view(database: Meta, alice: Caller) -> None:
    stale = database.run(albums.create, alice, "Wedding", [database.put(alice, "a", 1)])
    current = database.run(albums.change, alice, stale.album_id, "", [database.put(alice, "b", 1)], [])
    with pytest.raises(PreconditionFailed):
        database.run(links.delete_album, alice, stale.album_id, stale.change_token)
    database.run(links.delete_album, alice, stale.album_id, current.change_token)
    assert database.read(albums.list_page, alice, None, 10) == ([], None)


@pytest.mark.parametrize("change", ["folder", "quota"])
def test_account_removal_rejects_account_changed_since_view(database: Meta, alice: Caller, change: str) -> None:
    remove = partial(database.run, account_admin.remove, alice.email, alice.email, "boss", visitor(), is_permanent=True)
    stale = database.read(users.get_user, alice.account_id)
    if change == "folder":
        database.mkdir(alice, "work")
    else:
        database.run(account_admin.set_quota, alice.email, 12345, None, "boss", visitor())
    with pytest.raises(PreconditionFailed):
        remove(stale.change_token)

    remove(database.read(users.get_user, alice.account_id).change_token)
    with pytest.raises(UserUnknown):
        database.read(users.find, alice.email)


@pytest.mark.both_databases
@pytest.mark.parametrize("target", ["folder", "account"])
def test_deletion_notices_change_earlier_in_same_commit(database: Meta, alice: Caller, target: str) -> None:
    if database.is_postgres:
        pytest.skip("only SQLite commits several requests together")
    folder_id = database.mkdir(alice, "work")
    if target == "folder":
        delete = partial(
            changes.purge, alice, folder_id, DeleteConditions(if_match=previewed_token(database, alice, folder_id))
        )
    else:
        token = database.read(users.get_user, alice.account_id).change_token
        delete = partial(account_admin.remove, alice.email, alice.email, "boss", visitor(), token, is_permanent=True)

    def change_and_delete() -> None:
        changes.make_folder(alice, folder_id, "unseen", LIMITS)
        delete()

    with pytest.raises(PreconditionFailed):
        database.run(change_and_delete)


def test_delete_previous_versions_spares_file_moved_out_after_check(database: Meta, alice: Caller) -> None:
    folder_id = database.mkdir(alice, "work")
    database.put(alice, "plan", 10, parent_id=folder_id)
    file_id = database.put(alice, "plan", 20, parent_id=folder_id)
    files = database.read(versions.find_files_with_previous, alice, folder_id)
    database.run(changes.move, alice, file_id, changes.MoveTarget("", "plan"), LIMITS)
    assert database.run(versions.delete_previous, alice, folder_id, files).versions == 0


def test_empty_trash_rejects_folder_that_was_restored_filled_and_trashed_again(database: Meta, alice: Caller) -> None:
    folder_id = database.mkdir(alice, "work")
    database.run(changes.trash, alice, folder_id)
    stale = database.read(losses.preview_trash, alice)
    database.run(trash.restore, alice, folder_id, BACK, LIMITS)
    database.put(alice, "unseen", 1, parent_id=folder_id)
    database.run(changes.trash, alice, folder_id)
    with pytest.raises(PreconditionFailed):
        asyncio.run(Trash(database.database, config.Drive()).empty(alice, stale.change_token))


@pytest.mark.parametrize("column", ["last_login_at", "disabled_at", "closes_at"])
def test_account_removal_rejects_status_change_since_view(database: Meta, alice: Caller, column: str) -> None:
    stale = database.read(users.get_user, alice.account_id)
    database.sql(f"UPDATE account SET {column} = {database.run(now)}")
    with pytest.raises(PreconditionFailed):
        database.run(
            account_admin.remove, alice.email, alice.email, "boss", visitor(), stale.change_token, is_permanent=True
        )
