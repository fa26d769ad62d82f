"""Test that a rewind keeps a backup key's changes, and that the owner is told if such a key deletes older files."""

from __future__ import annotations

import asyncio
import random

import pytest

from access.test_credentials_meta import add_key
from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.backup_keys import version_sizes
from support.metadata.meta_database import LIMITS
from trash.test_rewind_meta import make_random_change, make_rewinds, preview_and_rewind, read_tree, rewind

pytestmark = pytest.mark.quick


def add_backup_key(database, person, path=""):
    options = AccessKeyOptions("restic", folder=tuple(path.split("/")[1:]), is_for_backups=True)
    return add_key(database, person, options)


def back_up_and_prune(database, app, repository_id):
    """Fill a repository, and then replace its packs after a restore point. Return that point."""
    data = database.mkdir(app, "data", repository_id)
    old_pack = database.put(app, "old pack", 5, parent_id=data)
    database.put(app, "index", 1, parent_id=repository_id)
    restore_point = database.run(now)
    database.put(app, "new pack", 7, parent_id=database.mkdir(app, "ab", data))
    database.put(app, "index", 2, parent_id=repository_id)
    database.run(changes.trash, app, old_pack)
    database.run(changes.trash, app, database.put(app, "lock", 1, parent_id=repository_id))
    return restore_point


@pytest.mark.parametrize("key_folder", ["/restic", ""], ids=["folder key", "whole-drive key"])
def test_whole_drive_rewind_keeps_backup_changes_and_lists_them(database, alice, key_folder):
    repository = database.mkdir(alice, "restic")
    database.put(alice, "essay", 1)
    restore_point = back_up_and_prune(database, add_backup_key(database, alice, key_folder), repository)
    database.put(alice, "essay", 2)
    pruned = read_tree(database, repository)

    preview = preview_and_rewind(database, alice, "", restore_point)
    assert [(change.action, change.path) for change in preview.changes] == [
        ("reverted", "/essay"),
        ("backup", "/restic"),
    ]
    assert preview.amounts["backup"].file_count == 3
    assert read_tree(database, repository) == pruned
    rewind(database, alice, "", None)
    assert read_tree(database, repository) == pruned
    database.check_consistency(alice)


@pytest.mark.parametrize(
    ("key_folder", "rewound", "is_undone"),
    [("/restic", "/restic", True), ("/restic", "/restic/data", False), ("", "/restic", False)],
)
def test_backup_changes_are_only_undone_by_rewinding_the_keys_folder(database, alice, key_folder, rewound, is_undone):
    repository = database.mkdir(alice, "restic")
    restore_point = back_up_and_prune(database, add_backup_key(database, alice, key_folder), repository)
    listed = rewind(database, alice, read_tree(database, alice.root_id)[rewound][0], restore_point)
    assert ("backup" not in listed, "/data/ab/new pack" not in read_tree(database, repository)) == (is_undone,) * 2


def test_rewind_undoes_ransomware_in_files_that_backup_key_wrote_after_restore_point(database, alice):
    repository = database.mkdir(alice, "restic")
    restore_point = back_up_and_prune(database, add_backup_key(database, alice, "/restic"), repository)
    pruned = read_tree(database, repository)
    folder_id = pruned["/data/ab"][0]
    database.put(alice, "new pack", 9, parent_id=folder_id)
    database.put(alice, "ransom note", 1, parent_id=folder_id)
    database.run(changes.move, alice, pruned["/index"][0], changes.MoveTarget(None, "index.locked"), LIMITS)

    rewind(database, alice, "", restore_point)
    assert read_tree(database, repository) == pruned


def test_rewind_keeps_owners_new_folder_that_has_a_backup_in_it(database, alice):
    restore_point = database.run(now)
    repository = database.mkdir(alice, "restic", database.mkdir(alice, "Backups"))
    back_up_and_prune(database, add_backup_key(database, alice, "/Backups/restic"), repository)
    drive = read_tree(database, alice.root_id)
    assert rewind(database, alice, "", restore_point) == {"backup": ["/Backups"]}
    assert read_tree(database, alice.root_id) == drive


def test_rewind_keeps_file_that_left_a_folder_before_backup_key_deleted_it(database, alice):
    folder_id = database.mkdir(alice, "old")
    moved_id = database.put(alice, "moved", 1, parent_id=folder_id)
    database.put(alice, "edited", 1, parent_id=folder_id)
    restore_point = database.run(now)
    database.put(alice, "edited", 2, parent_id=folder_id)
    database.run(changes.move, alice, moved_id, changes.MoveTarget("", "moved"), LIMITS)
    database.run(changes.trash, add_backup_key(database, alice), folder_id)

    assert rewind(database, alice, "", restore_point) == {"backup": ["/old"]}
    assert list(read_tree(database, alice.root_id)) == ["/moved"]


def test_rewind_leaves_what_was_moved_into_a_folder_that_backup_key_deleted(database, alice):
    folder_id = database.mkdir(alice, "old")
    moved_id = database.put(alice, "moved", 1)
    restore_point = database.run(now)
    database.run(changes.move, alice, moved_id, changes.MoveTarget(folder_id, "moved"), LIMITS)
    database.run(changes.trash, add_backup_key(database, alice), folder_id)
    assert rewind(database, alice, "", restore_point) == {"backup": ["/moved", "/old"]}


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.lengthy
def test_rewind_after_random_changes_by_backup_key_changes_nothing(database, alice, seed):
    rng = random.Random(seed)
    for _ in range(20):
        make_random_change(database, alice, rng, "pppfff")
    restore_point = database.run(now)
    app = add_backup_key(database, alice)
    for _ in range(40):
        make_random_change(database, app, rng, "pppffmmmd")
    drive = read_tree(database, alice.root_id)
    assert list(rewind(database, alice, "", restore_point)) == ["backup"]
    assert read_tree(database, alice.root_id) == drive


@pytest.mark.parametrize("deleted", ["/Photos/a.jpg", "/Photos"])
def test_owner_is_emailed_once_when_backup_key_deletes_older_files(database, alice, deleted):
    database.put(alice, "a.jpg", 1, parent_id=database.mkdir(alice, "Photos"))
    other_id = database.put(alice, "b.jpg", 1)
    empty_id = database.mkdir(alice, "Empty")
    app = add_backup_key(database, alice)

    def list_emails():
        return database.rows("SELECT line FROM notice WHERE kind = 'backup_key_deleted_older_files'")

    database.run(changes.trash, app, database.put(app, "lock", 1))
    database.run(changes.trash, app, empty_id)
    assert list_emails() == []
    database.run(changes.trash, app, read_tree(database, alice.root_id)[deleted][0])
    database.run(changes.trash, app, other_id)
    assert list_emails() == [(f"restic: deleted or replaced {deleted}, and possibly other files",)]


def test_rewind_lists_file_that_comes_back_from_the_trash_with_backup_keys_content(database, alice):
    file_id = database.put(alice, "index", 1)
    restore_point = database.run(now)
    database.put(add_backup_key(database, alice), "index", 2)
    database.run(changes.trash, alice, file_id)
    assert rewind(database, alice, "", restore_point) == {"restored": ["/index"], "backup": ["/index"]}


@pytest.mark.parametrize("cause", ["erased", "no room"])
def test_rewind_of_keys_folder_keeps_new_files_if_old_ones_cannot_all_return(database, alice, cause):
    repository = database.mkdir(alice, "restic")
    restore_point = back_up_and_prune(database, add_backup_key(database, alice, "/restic"), repository)
    if cause == "erased":
        ((pack_id,),) = database.rows("SELECT entry_id FROM entry WHERE name = 'old pack'")
        database.run(changes.purge, alice, pack_id)
    else:
        database.sql("UPDATE account SET quota_bytes = used_bytes + 1")

    outcome = asyncio.run(make_rewinds(database).rewind(alice, repository, restore_point))
    assert outcome.left_count == (cause == "no room")
    tree = read_tree(database, repository)
    assert sorted(tree) == ["/data", "/data/ab", "/data/ab/new pack", "/index"]
    assert version_sizes(database, alice, tree["/index"][0])[-1] == 1


def test_rewind_undoes_what_a_members_backup_key_did(database, alice, bob):
    folder_id = database.mkdir(alice, "team")
    file_id = database.put(alice, "plan", 1, parent_id=folder_id)
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    drive, restore_point = read_tree(database, alice.root_id), database.run(now)
    app = add_backup_key(database, bob)
    database.run(changes.trash, app, file_id)
    database.put(app, "new", 1, parent_id=folder_id)
    rewind(database, alice, "", restore_point)
    assert read_tree(database, alice.root_id) == drive
