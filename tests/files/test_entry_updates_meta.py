"""Updating an entry has the same side effects, whichever operation performs the update."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.gateway.meta.accounts import access_key_auth, access_keys
from cloudgrpc.gateway.meta.files import changes, copying, saves, trash, tree
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.photos import hidden_photos
from cloudgrpc.gateway.meta.sharing import sharing
from photos.test_hidden_photos_meta import hidden_paths, shown
from support.metadata.meta_database import KEEP, LIMITS, Meta
from trash.test_rewind_audiences_meta import create_link, visible_sizes

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


@pytest.fixture
def mount(database: Meta, alice: Caller) -> Caller:
    """Alice's WebDAV client, which uses an access key."""
    database.run(access_keys.create, alice.account_id, AccessKeyOptions("mount"), "digest", LIMITS)
    return database.read(access_key_auth.find, "digest")


def overwrite(database: Meta, person: Caller, source_id: str, target_id: str, *, is_move: bool = True) -> None:
    source = database.read(tree.resolve_entry, person, source_id)
    target = database.read(tree.resolve_entry, person, target_id)
    database.run(saves.overwrite, person, source, target, LIMITS, is_move=is_move)


def link_revocations(database: Meta) -> list[tuple[str, str]]:
    return database.rows("SELECT subject, entry_id FROM revocation WHERE kind = 'linked_file'")


@pytest.mark.lengthy
@pytest.mark.parametrize("operation", ["move a new file", "move a file with versions", "copy", "copy by RPC"])
@pytest.mark.parametrize("is_hidden", [True, False])
def test_hidden_flag_follows_content_that_overwrites_another_photo(
    database: Meta, alice: Caller, mount: Caller, operation: str, is_hidden: bool
) -> None:
    target_id = database.put(alice, "target.jpg", 1)
    source_id = database.put(mount, "source.jpg", 2)
    if operation == "move a file with versions":
        database.put(mount, "source.jpg", 3)
    database.run(hidden_photos.set_hidden, alice, [source_id], is_hidden=is_hidden)

    if operation == "copy by RPC":
        database.run(copying.copy, alice, source_id, copying.CopyTarget("", "target.jpg", replace=True), LIMITS, KEEP)
    else:
        overwrite(database, mount, source_id, target_id, is_move=operation != "copy")

    assert ("/target.jpg" in shown(database, alice)) is not is_hidden
    assert ("/target.jpg" in hidden_paths(database, alice)) is is_hidden
    database.check_consistency(alice)


def test_hidden_photo_stays_hidden_when_visible_photo_overwrites_it(
    database: Meta, alice: Caller, mount: Caller
) -> None:
    target_id = database.put(alice, "target.jpg", 1)
    source_id = database.put(mount, "source.jpg", 2)
    database.run(hidden_photos.set_hidden, alice, [target_id], is_hidden=True)
    database.run(hidden_photos.set_hidden, alice, [source_id], is_hidden=False)
    overwrite(database, mount, source_id, target_id)
    assert shown(database, alice) == []


def test_overwrite_by_member_carries_owners_hidden_flag_but_not_their_own(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    folder_id = database.mkdir(alice, "Photos")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    for owner, name, parent_id in ((alice, "alice.jpg", folder_id), (bob, "bob.jpg", "")):
        target_id = database.put(alice, f"from {name}", 1, parent_id=folder_id)
        source_id = database.put(owner, name, 2, parent_id=parent_id)
        database.run(hidden_photos.set_hidden, owner, [source_id], is_hidden=True)
        overwrite(database, bob, source_id, target_id)
    assert shown(database, alice) == ["/Photos/from bob.jpg"]


def test_restoring_from_trash_under_photo_name_adds_file_to_timeline(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "scan", 1)
    database.run(changes.trash, alice, file_id)
    database.run(trash.restore, alice, file_id, trash.RestoreTarget(None, "scan.jpg"), LIMITS)
    assert shown(database, alice) == ["/scan.jpg"]


def test_saving_identical_content_after_rename_adds_file_to_timeline(
    database: Meta, alice: Caller, mount: Caller
) -> None:
    file_id = database.put(mount, "scan", 1)
    database.put(mount, "scan")
    database.run(changes.move, mount, file_id, changes.MoveTarget(None, "scan.jpg"), LIMITS)
    overwrite(database, mount, database.put(mount, "scan.tmp", 1), file_id)
    assert visible_sizes(database, alice, file_id) == [1]
    assert shown(database, alice) == ["/scan.jpg"]


def test_moving_file_onto_another_outside_linked_folder_revokes_link_access(
    database: Meta, alice: Caller, mount: Caller
) -> None:
    folder_id = database.mkdir(alice, "Public")
    link_id = create_link(database, alice, links.LinkTarget(folder_id))
    for target_folder_id in (folder_id, ""):
        target_id = database.put(alice, "report.txt", 1, parent_id=target_folder_id)
        source_id = database.put(mount, "draft.txt", 2, parent_id=folder_id)
        overwrite(database, mount, source_id, target_id)
    assert link_revocations(database) == [(link_id, source_id)]


def test_save_hides_the_version_that_was_deleted_before_the_folder_was_shared(
    database: Meta, alice: Caller, mount: Caller, bob: Caller
) -> None:
    folder_id = database.mkdir(alice, "Team")
    file_id = database.put(alice, "report.txt", 1, parent_id=folder_id)
    database.run(saves.delete, mount, file_id, changes.NO_CONDITIONS, LIMITS, is_retry=True)
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("read", None))
    assert database.put(mount, "report.txt", 2, parent_id=folder_id) == file_id
    assert visible_sizes(database, bob, file_id) == [2]


def test_save_that_returns_file_to_share_hides_versions_written_elsewhere(
    database: Meta, alice: Caller, mount: Caller, bob: Caller
) -> None:
    folder_id = database.mkdir(alice, "Team")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("read", None))
    file_id = database.put(alice, "report.txt", 1, parent_id=folder_id)
    database.run(saves.move, mount, file_id, changes.MoveTarget("", "report.txt~"), LIMITS)
    database.put(mount, "report.txt~", 2)
    database.put(mount, "report.txt~", 3)

    assert database.put(mount, "report.txt", 4, parent_id=folder_id) == file_id
    assert visible_sizes(database, bob, file_id) == [4]
    assert visible_sizes(database, alice, file_id) == [4, 3, 2, 1]
    database.check_consistency(alice)


def test_save_that_deletes_the_document_in_another_folder_hides_what_was_written_there(
    database: Meta, alice: Caller, mount: Caller, bob: Caller
) -> None:
    # Without room for a copy of the document, the save only finishes when the editor deletes it.
    database.sql(f"UPDATE account SET quota_bytes = 35 WHERE account_id = '{alice.account_id}'")
    folder_id = database.mkdir(alice, "Team")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("read", None))
    file_id = database.put(alice, "report.txt", 10, parent_id=folder_id)
    database.run(saves.move, mount, file_id, changes.MoveTarget("", "report.txt~"), LIMITS)
    database.put(mount, "report.txt~", 11)
    assert database.put(mount, "report.txt", 12, parent_id=folder_id) != file_id
    database.run(saves.delete, mount, file_id, changes.NO_CONDITIONS, LIMITS)
    assert visible_sizes(database, bob, file_id) == [12]
