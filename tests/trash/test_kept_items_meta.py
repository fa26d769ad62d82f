"""Test how what a backup key deletes or replaces is kept, restored and erased."""

from __future__ import annotations

import pytest

from backups.test_revocations_meta import make_link, moderate_link
from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.errors import AccessKeyConfined, Missing, NotInTrash, PlacePublished, PreconditionFailed, QuotaExceeded
from cloudgrpc.gateway.meta.accounts import closed_accounts, exports
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import (
    auto_free,
    changes,
    copying,
    kept_items,
    kept_restores,
    large_deletions,
    losses,
    rewinding,
    spare_space,
    trash,
    tree,
    versions,
)
from cloudgrpc.gateway.meta.files.changes import DeleteConditions, MoveTarget
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.replication import consistency
from cloudgrpc.gateway.meta.sharing import members, sharing
from support.metadata import large_folder
from support.metadata.backup_keys import (
    add_backup_key,
    free_spare_space,
    kept_paths,
    list_kept,
    restore_kept_since,
    version_sizes,
)
from support.metadata.meta_database import KEEP, LIMITS

pytestmark = pytest.mark.quick

ORIGINAL_PLACE = RestoreTarget(None)


@pytest.fixture
def ada(database):
    return database.enroll(quota=100)


@pytest.fixture
def key(database, ada):
    return add_backup_key(database, ada)


def restore(database, owner, entry_id, target=ORIGINAL_PLACE):
    return database.run(kept_restores.restore, owner, entry_id, target, LIMITS)


def put_and_delete(database, key, name, size):
    file_id = database.put(key, name, size)
    database.run(changes.trash, key, file_id)
    return file_id


def test_kept_folder_is_outside_quota_trash_and_export_until_restored(database, ada, key):
    folder = database.mkdir(ada, "photos")
    inner = database.mkdir(ada, "2026", folder)
    for size in (10, 20):
        file_id = database.put(ada, "a.jpg", size, parent_id=inner)
    token = database.read(losses.preview_trash, ada).change_token

    assert database.run(changes.trash, key, folder) is False
    database.check_consistency(ada)
    assert database.used(ada.account_id) == (0, 0)
    assert database.rows("SELECT entry_count, version_count FROM account") == [(0, 0)]
    assert database.read(trash.list_page, ada, None, 9)[0] == []
    assert database.read(losses.preview_trash, ada).change_token == token
    assert [entry["name"] for entry in database.read(exports.list_entries, ada, None, 99)[0]] == [""]
    assert kept_paths(database, ada) == ["/photos"]

    assert restore(database, ada, folder) == "/photos"
    assert (version_sizes(database, ada, file_id), database.used(ada.account_id)) == ([10, 20], (30, 0))
    assert kept_paths(database, ada) == []
    database.check_consistency(ada)


def test_replaced_file_can_be_restored_under_another_name(database, ada, key):
    for size in (10, 20):
        file_id = database.put(ada, "a", size)
    database.put(key, "a", 5)
    (item,) = list_kept(database, ada)
    assert restore(database, ada, item.entry_id, RestoreTarget(None, "old")) == "/old"
    assert (version_sizes(database, ada, file_id), version_sizes(database, ada, item.entry_id)) == ([10, 5], [20])
    database.check_consistency(ada)


def test_daily_version_stays_outside_quota_when_its_file_is_restored(database, ada, key):
    for size in (10, 20):
        database.age("version", "created_at", DAY_US)
        file_id = database.put(ada, "a", size)
    database.put(ada, "a", 30)
    database.run(versions.prune, ada.account_id, file_id, "/a", 3, 2)
    database.put(key, "a", 5)
    restore(database, ada, list_kept(database, ada)[0].entry_id)
    assert (version_sizes(database, ada, file_id), database.used(ada.account_id)) == ([10, 20, 5, 30], (55, 0))
    database.check_consistency(ada)


def test_restore_since_undoes_several_replacements_and_a_deletion(database, ada, key):
    folder = database.mkdir(ada, "f")
    file_id = database.put(ada, "a", 10, parent_id=folder)
    for size in (1, 2):
        database.put(key, "a", size, parent_id=folder)
    for entry_id in (file_id, folder):
        database.run(changes.trash, key, entry_id)
    result = restore_kept_since(database, ada, 0)
    assert (result.entries, result.displaced, result.failed) == (3, 0, 0)
    assert database.read(tree.resolve_file, ada, file_id).path == "/f/a"
    assert version_sizes(database, ada, file_id)[-1] == 10
    database.check_consistency(ada)


def test_restore_that_does_not_fit_changes_nothing(database, ada, key):
    file_id = put_and_delete(database, key, "a", 60)
    database.put(ada, "b", 50)
    before = database.digest()
    with pytest.raises(QuotaExceeded):
        restore(database, ada, file_id)
    assert restore_kept_since(database, ada, 0).failed == 1
    assert database.digest() == before


def test_replaced_content_is_not_restored_into_a_newer_share(database, ada, key, bob):
    folder = database.mkdir(ada, "f")
    database.put(ada, "a", 10, parent_id=folder)
    database.put(key, "a", 5, parent_id=folder)
    database.run(sharing.share, ada, folder, bob.email, sharing.Terms("read", None))
    with pytest.raises(PlacePublished):
        restore(database, ada, list_kept(database, ada)[0].entry_id)
    assert kept_paths(database, ada) == ["/f/a"]


def test_only_the_owner_can_reach_kept_items(database, ada, key, bob):
    file_id = put_and_delete(database, key, "a", 10)
    confined = add_backup_key(database, ada, database.mkdir(ada, "restic"))
    with pytest.raises(NotInTrash):
        restore(database, bob, file_id)
    with pytest.raises(AccessKeyConfined):
        restore(database, confined, file_id)
    for person in (bob, confined):
        with pytest.raises(Missing):
            database.run(changes.purge, person, file_id)
    assert (kept_paths(database, ada), kept_paths(database, bob)) == (["/a"], [])


@pytest.mark.parametrize("is_counted", [False, True])
def test_large_folder_is_restored_before_or_after_it_has_been_counted(database, is_counted):
    ada = database.enroll()
    folder = database.mkdir(ada, "large")
    file_id = database.put(ada, "first.jpg", 1, parent_id=folder)
    for statement in large_folder.clone_statements(file_id, [folder], large_deletions.MAX_COUNTED_BY_WRITER + 50):
        database.sql(statement)
    database.run(changes.trash, add_backup_key(database, ada), folder)
    contents = database.read(large_deletions.count_next)
    if is_counted:
        database.run(large_deletions.finish, contents)
        assert database.read(kept_items.get_usage, ada.account_id).entry_count == contents.items.entries
    restore(database, ada, folder)
    database.run(large_deletions.finish, contents)
    assert not database.run(consistency.check_accounts, "").faults
    database.check_totals()


def test_kept_items_go_oldest_first_and_before_daily_versions(database, ada, key):
    for size in (10, 11, 12):
        file_id = database.put(ada, "daily", size)
        database.age("version", "created_at", DAY_US)
    database.run(versions.prune, ada.account_id, file_id, "/daily", 3, 2)
    for name in ("old", "new"):
        put_and_delete(database, key, name, 30)
    assert database.read(spare_space.sum_first_to_go, 31, 9) == {ada.account_id: 60}

    # 23 bytes are used, 10 are a daily version and 60 are kept.
    for name, size, paths, sizes in (
        ("fits", 7, ["/new", "/old"], [10, 11, 12]),
        ("b", 1, ["/new"], [10, 11, 12]),
        ("c", 59, [], [10, 11, 12]),
        ("d", 1, [], [11, 12]),
    ):
        database.put(ada, name, size)
        free_spare_space(database)
        assert (kept_paths(database, ada), version_sizes(database, ada, file_id)) == (paths, sizes)
    database.check_consistency(ada)


def test_kept_items_stay_within_the_item_limit(database, ada, key):
    first, _, _ = (put_and_delete(database, key, name, 1) for name in "abc")
    for entry_count, paths in ((item_limits.ENTRIES.base - 2, 3), (item_limits.ENTRIES.base - 1, 2)):
        database.sql(f"UPDATE entry SET kept_entries = {entry_count} WHERE entry_id = '{first}'")
        free_spare_space(database)
        assert kept_paths(database, ada) == ["/c", "/b", "/a"][:paths]


def test_kept_items_expire_and_their_grace_period_counts_from_the_deletion(database, ada, key):
    folder = database.mkdir(ada, "f")
    file_ids = [database.put(ada, "a", 1, parent_id=parent) for parent in (folder, database.mkdir(ada, "g", folder))]
    file_ids.append(database.put(ada, "replaced", 1))
    chunk_ids = [chunk_id for file_id in file_ids for chunk_id in database.chunks_of(file_id)]
    database.run(changes.trash, key, folder)
    database.put(key, "replaced", 2)
    database.age("entry", "kept_at", 7 * DAY_US)
    put_and_delete(database, key, "recent", 1)
    database.sweep()
    assert [database.unreferenced_at(chunk_id) for chunk_id in chunk_ids] == [None] * 3

    assert database.read(kept_items.find_expired_owners, 8 * DAY_US) == []
    assert database.read(kept_items.find_expired_owners, 7 * DAY_US) == [ada.account_id]
    database.run(kept_items.erase_expired, ada.account_id, 7 * DAY_US)
    database.check_consistency(ada)
    assert kept_paths(database, ada) == ["/recent"]
    assert all(database.unreferenced_at(chunk_id) < database.run(now) - 7 * DAY_US for chunk_id in chunk_ids)


def test_chunk_shared_with_a_copy_gets_its_grace_period_from_the_copys_deletion(database, ada, key):
    file_id = database.put(ada, "a", 1)
    (chunk_id,) = database.chunks_of(file_id)
    copied = database.run(copying.copy, ada, file_id, copying.CopyTarget("", "b"), LIMITS, KEEP)
    database.run(changes.trash, key, file_id)
    database.age("entry", "kept_at", 7 * DAY_US)
    copy_deleted_at = database.run(now)
    database.run(changes.purge, ada, copied.entry_id)
    database.sweep()
    database.run(kept_items.erase_expired, ada.account_id, 7 * DAY_US)
    database.sweep()
    assert database.unreferenced_at(chunk_id) >= copy_deleted_at


def test_database_restore_erases_kept_items_that_lost_chunks_and_restarts_the_grace_period(database, ada, key):
    (lost_id,), (chunk_id,) = (database.chunks_of(put_and_delete(database, key, name, 1)) for name in ("lost", "a"))
    database.age("entry", "kept_at", 7 * DAY_US)
    database.mark_copy_bad(lost_id, "pool")
    restored_at = database.run(now)
    database.sql(f"UPDATE cluster SET restored_at = {restored_at}, backup_made_at = 1")
    database.run(restore_mode.allow_writes, "boss", grace_us=0, sells=False, force=True)
    assert kept_paths(database, ada) == ["/a"]
    database.run(kept_items.erase_expired, ada.account_id, 7 * DAY_US)
    database.sweep()
    assert database.unreferenced_at(chunk_id) >= restored_at


def test_permanent_deletion_erases_a_kept_item_and_a_files_replaced_versions(database, ada, key):
    folder = database.mkdir(ada, "f")
    for name, parent_id in (("inside", folder), ("outside", "")):
        database.put(ada, name, 1, parent_id=parent_id)
        database.put(key, name, 2, parent_id=parent_id)
    file_id = put_and_delete(database, key, "deleted", 1)
    database.run(changes.purge, key, database.put(key, "erased", 1))
    database.run(changes.purge, ada, folder)
    assert kept_paths(database, ada) == ["/deleted", "/outside"]

    token = list_kept(database, ada)[0].change_token
    assert database.read(losses.preview_entries, ada, [file_id])[0].change_token == token
    with pytest.raises(PreconditionFailed):
        database.run(changes.purge, ada, file_id, DeleteConditions(if_match="stale"))
    database.run(changes.purge, ada, file_id, DeleteConditions(if_match=token))
    assert kept_paths(database, ada) == ["/outside"]
    database.check_consistency(ada)


def test_erasing_an_account_erases_its_kept_items(database, ada, key):
    put_and_delete(database, key, "a", 1)
    database.run(closed_accounts.erase_contents, ada.account_id, ada.root_id)
    database.sweep()
    assert database.rows("SELECT 1 FROM entry UNION ALL SELECT 1 FROM extent") == []


def test_rewind_of_the_keys_folder_restores_kept_items(database, ada):
    folder = database.mkdir(ada, "restic")
    key = add_backup_key(database, ada, folder)
    pack, index = (database.put(key, name, 10, parent_id=folder) for name in ("pack", "index"))
    moment = database.run(now)
    database.put(key, "pack", 4, parent_id=folder)
    database.put(key, "index", 5, parent_id=folder)
    database.run(changes.trash, key, pack)
    database.sweep()

    plan = database.read(lambda: rewinding.plan(rewinding.prepare_job(ada, folder, moment)))
    assert not database.run(rewinding.apply_steps, plan, plan.steps, LIMITS).needs_new_plan
    assert [version_sizes(database, ada, file_id)[-1] for file_id in (pack, index)] == [10, 10]
    database.check_consistency(ada)


def test_backup_key_marks_what_it_creates_and_changes(database, ada):
    folder = database.mkdir(ada, "restic")
    key = add_backup_key(database, ada, folder)
    own_id = database.put(ada, "own", 1, parent_id=folder)
    made = database.mkdir(key, "made", folder)
    database.put(key, "uploaded", 1, parent_id=made)
    database.run(copying.copy, key, made, copying.CopyTarget(folder, "copied"), LIMITS, KEEP)
    database.run(changes.move, key, own_id, MoveTarget(None, "by key"), LIMITS)
    database.run(changes.move, ada, own_id, MoveTarget(None, "by owner"), LIMITS)
    marked = f"WHERE backup_folder_id = '{folder}' ORDER BY name"
    assert database.rows(f"SELECT name FROM entry {marked}") == [("copied",), ("made",), ("uploaded",), ("uploaded",)]
    assert database.rows(f"SELECT name FROM former_state {marked}") == [("own",)]


def test_links_and_shares_of_a_kept_folder_can_be_ended_before_it_is_restored(database, ada, key, bob):
    folder = database.mkdir(ada, "f")
    inner = database.mkdir(ada, "inner", folder)
    link_id = make_link(database, ada, links.LinkTarget(inner))
    database.run(sharing.share, ada, inner, bob.email, sharing.Terms("read", None))
    database.run(changes.trash, key, folder)

    def list_access():
        return (
            [link.state for link in database.read(links.list_own, ada, "", None, 9)[0]],
            [share.path for share in database.read(sharing.list_owned, ada, "", None, 9)[0]],
            [member.email for member in database.read(members.list_page, ada, "", 9)[0]],
        )

    assert list_access() == (["trashed"], [""], [bob.email])
    assert len(database.read(members.plan_removal, ada, bob.email, "").removed) == 1
    database.run(links.disable, ada, link_id)
    assert list_access()[0] == []
    database.run(changes.purge, ada, folder)
    assert list_access() == ([], [], [])


def test_takedown_blocks_what_a_link_showed_before_a_backup_key_replaced_it(database, ada, key):
    for size in (10, 11):
        file_id = database.put(key, "a", size)
    link_id = make_link(database, ada, links.LinkTarget(file_id))
    for size in (12, 13):
        database.put(key, "a", size)
    moderate_link(database, link_id, "take_down")
    assert database.rows("SELECT size_bytes FROM taken_down ORDER BY 1") == [(11,), (12,), (13,)]


def test_restore_never_exceeds_the_quota_even_with_automatic_freeing(database, ada, key):
    database.run(auto_free.set_enabled, ada, is_on=True)
    file_id = put_and_delete(database, key, "a", 60)
    database.run(changes.trash, ada, database.put(ada, "in the trash", 50))
    with pytest.raises(QuotaExceeded):
        restore(database, ada, file_id)


def test_pool_only_counts_on_chunks_that_no_other_version_uses(database, ada, key):
    for size in (1, 2, 3):
        file_id = database.put(ada, "extra", size)
    database.run(versions.prune, ada.account_id, file_id, "/extra", 3, 2)
    folder = database.mkdir(ada, "f")
    for name, size, copy_folder in (("copied", 10, ""), ("twice", 20, folder)):
        file_id = database.put(ada, name, size, parent_id=folder)
        database.run(copying.copy, ada, file_id, copying.CopyTarget(copy_folder, "copy"), LIMITS, KEEP)
    database.run(changes.trash, key, folder)
    assert database.read(spare_space.sum_bytes_by_node) == {"pool": 1 + 20 + 2 * TAG_BYTES}
