"""Test the migration of kept items that have several versions of a file, or lack the one that was replaced."""

from __future__ import annotations

import pytest

from backups.test_revocations_meta import make_link
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, entry_updates, holds, kept_restores
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.links import links
from support.metadata.backup_keys import add_backup_key, list_kept, version_sizes
from support.metadata.meta_database import LIMITS
from support.metadata.migrations import run_fill

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

DRAFT, FINAL, BY_KEY = 10, 20, 5


@pytest.fixture
def ada(database):
    return database.enroll(quota=1000)


@pytest.fixture
def key(database, ada):
    return add_backup_key(database, ada)


@pytest.fixture
def file_id(database, ada, key):
    """A photo that still has all three versions. Its folder's link has never shown the draft."""
    folder_id = database.mkdir(ada, "f")
    for size in (DRAFT, FINAL):
        database.put(ada, "a.jpg", size, parent_id=folder_id)
    make_link(database, ada, links.LinkTarget(folder_id))
    database.run(lambda: holds.add_for_rewind(ada.account_id, now(), now() + DAY_US))
    file_id = database.put(key, "a.jpg", BY_KEY, parent_id=folder_id)
    database.sql("DELETE FROM media")
    database.sql("DELETE FROM drive_total WHERE kind = 'month'")
    database.sql(
        """INSERT INTO media (version_id, account_id, kind, taken_at, changed_at, state)
        SELECT version_id, owner_id, 'picture', -1, created_at, 'ready' FROM version"""
    )
    return file_id


def keep_versions(database, owner, file_id, numbers):
    """Make a kept item as 0.10.0 did."""
    ids = dict(database.rows(f"SELECT number, version_id FROM version WHERE entry_id = '{file_id}'"))
    database.run(changes.delete_versions, owner.account_id, [ids[number] for number in numbers], is_kept=True)


def migrate(database, owner):
    used = database.used(owner.account_id)
    run_fill(database, "0049_kept_versions")
    assert database.used(owner.account_id) == used
    database.check_consistency(owner)


def restore_newest(database, owner):
    target = RestoreTarget(None, resolves_conflicts=True)
    path = database.run(kept_restores.restore, owner, list_kept(database, owner)[0].entry_id, target, LIMITS)
    database.check_consistency(owner)
    return path


def test_earlier_versions_return_to_their_file_and_replaced_one_stays_kept(database, ada, file_id):
    keep_versions(database, ada, file_id, [2, 1])
    migrate(database, ada)
    assert version_sizes(database, ada, file_id) == [DRAFT, BY_KEY]
    assert restore_newest(database, ada) == "/f/a.jpg"
    assert version_sizes(database, ada, file_id) == [DRAFT, BY_KEY, FINAL]


def test_item_without_the_replaced_version_returns_whole_and_leaves_the_current_one(database, ada, file_id):
    keep_versions(database, ada, file_id, [1])
    migrate(database, ada)
    assert (version_sizes(database, ada, file_id), list_kept(database, ada)) == ([DRAFT, FINAL, BY_KEY], [])


def test_item_with_only_the_replaced_version_is_unchanged(database, ada, file_id):
    keep_versions(database, ada, file_id, [2])
    before = database.digest()
    run_fill(database, "0049_kept_versions")
    assert database.digest() == before


def test_earlier_versions_return_to_a_file_that_is_itself_kept(database, ada, key, file_id):
    keep_versions(database, ada, file_id, [2, 1])
    database.run(changes.purge, key, file_id, is_kept=True)
    migrate(database, ada)
    assert [restore_newest(database, ada) for _ in range(2)] == ["/f/a.jpg"] * 2
    assert version_sizes(database, ada, file_id) == [DRAFT, BY_KEY, FINAL]


@pytest.mark.parametrize("is_swept", [False, True])
@pytest.mark.parametrize(("numbers", "path", "sizes"), [([2, 1], "/f/a.jpg", [DRAFT, FINAL]), ([1], "/a.jpg", [DRAFT])])
def test_item_whose_file_is_gone_restores_whole_but_never_publishes_a_draft(
    database, ada, file_id, numbers, path, sizes, is_swept
):
    keep_versions(database, ada, file_id, numbers)
    database.run(entry_updates.apply, [entry_updates.DropEntries(ada.account_id, [file_id])])
    if is_swept:
        database.sweep()
    migrate(database, ada)
    (item,) = list_kept(database, ada)
    assert restore_newest(database, ada) == path
    assert version_sizes(database, ada, item.entry_id) == sizes


def test_item_whose_version_number_was_used_again_restores_as_a_separate_file(database, ada, file_id):
    keep_versions(database, ada, file_id, [2, 1])
    database.sql(f"UPDATE version SET number = 1 WHERE entry_id = '{file_id}'")
    migrate(database, ada)
    (item,) = list_kept(database, ada)
    restore_newest(database, ada)
    assert version_sizes(database, ada, item.entry_id) == [DRAFT, FINAL]
    assert version_sizes(database, ada, file_id) == [BY_KEY]
