"""Test which version is kept when a backup key replaces a file, and which version a restore returns the file to."""

from __future__ import annotations

import pytest

from backups.test_revocations_meta import make_link
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import copying, holds, kept_items, kept_restores, saves, tree, versions
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.backup_keys import add_backup_key, list_kept, restore_kept_since, version_sizes
from support.metadata.meta_database import KEEP, LIMITS

pytestmark = pytest.mark.quick

DRAFT, FINAL = 10, 20
ORIGINAL_PLACE = RestoreTarget(None)


@pytest.fixture
def ada(database):
    return database.enroll(quota=1000)


@pytest.fixture
def file_id(database, ada):
    """A file "a" with a draft, which the file's link has never shown, and a final version."""
    database.put(ada, "a", DRAFT)
    file_id = database.put(ada, "a", FINAL)
    make_link(database, ada, links.LinkTarget(file_id))
    return file_id


@pytest.fixture
def key(database, ada, file_id):
    return add_backup_key(database, ada)


def kept_sizes(database, owner):
    return sorted(item.size_bytes for item in list_kept(database, owner))


def restore_newest(database, owner, target=ORIGINAL_PLACE):
    return database.run(kept_restores.restore, owner, list_kept(database, owner)[0].entry_id, target, LIMITS)


def hold_now(database, owner):
    database.run(lambda: holds.add_for_rewind(owner.account_id, now(), now() + DAY_US))


@pytest.mark.parametrize("way", ["upload", "copy", "webdav copy", "version restore"])
def test_kept_overwrite_is_only_the_replaced_version(database, ada, file_id, key, way):
    source_id = database.put(ada, "source", DRAFT)
    if way == "upload":
        database.put(key, "a", DRAFT)
    elif way == "copy":
        database.run(saves.copy, key, source_id, copying.CopyTarget("", "a", replace=True), LIMITS)
    elif way == "webdav copy":
        source, target = (database.read(tree.resolve_file, key, entry_id) for entry_id in (source_id, file_id))
        database.run(saves.overwrite, key, source, target, LIMITS, is_move=False)
    else:
        database.sql("UPDATE version SET digest = version_id")
        database.run(versions.restore, key, file_id, 1, None, KEEP, reveals=True)
    assert (version_sizes(database, ada, file_id), kept_sizes(database, ada)) == ([DRAFT, DRAFT], [FINAL])
    assert database.used(ada.account_id) == (3 * DRAFT, 0)
    database.check_consistency(ada)

    assert restore_newest(database, ada) == "/a"
    assert version_sizes(database, ada, file_id) == [DRAFT, DRAFT, FINAL]
    database.check_consistency(ada)


def test_nothing_is_kept_if_a_hold_protects_the_replaced_version(database, ada, file_id, key):
    hold_now(database, ada)
    database.put(key, "a", 5)
    assert (version_sizes(database, ada, file_id), kept_sizes(database, ada)) == ([DRAFT, FINAL, 5], [])


def test_nothing_is_kept_after_a_repeated_upload(database, ada, file_id, key):
    upload_id = database.begin(key, "a", FINAL)
    database.sql("UPDATE upload SET only_if_changed = TRUE")
    database.send(upload_id, 0, FINAL)
    assert database.commit(upload_id).version == 2
    assert (version_sizes(database, ada, file_id), kept_sizes(database, ada)) == ([DRAFT, FINAL], [])


@pytest.mark.parametrize("restores_all", [False, True])
def test_restore_after_twelve_overwrites_loses_no_save_and_can_be_repeated(database, ada, file_id, key, restores_all):
    since = 0 if restores_all else database.run(now)
    for size in range(31, 43):
        database.put(key, "a", size)
    result = restore_kept_since(database, ada, since)
    assert (result.entries, result.failed) == (1, 0)
    assert version_sizes(database, ada, file_id) == [DRAFT, 42, FINAL]
    assert kept_sizes(database, ada) == list(range(31, 42))

    for _ in range(2):
        before = database.digest()
        result = restore_kept_since(database, ada, since)
        assert (result.entries, result.failed, database.digest()) == (0, 0, before)
        # A repeat doesn't undo the owner's later work either.
        database.put(ada, "a", 7)
    database.check_consistency(ada)


def test_restore_can_be_repeated_with_another_time(database, ada, file_id, key):
    moments = {}
    for current, size in ((FINAL, 31), (31, 32), (32, 33)):
        moments[current] = database.run(now)
        database.put(key, "a", size)
    for size in (31, FINAL, 32, FINAL):
        restore_kept_since(database, ada, moments[size])
        assert version_sizes(database, ada, file_id)[-1] == size


@pytest.mark.parametrize("overwrite_count", [1, 2])
@pytest.mark.parametrize("cause", ["hold", "member", "later save"])
def test_restore_returns_to_a_version_that_was_not_kept(database, ada, bob, file_id, key, cause, overwrite_count):
    if cause == "hold":
        hold_now(database, ada)
    if cause == "member":
        database.run(sharing.share, ada, file_id, bob.email, sharing.Terms("write", None))
        database.sql(f"UPDATE version SET made_by = '{bob.email}' WHERE size_bytes = {FINAL}")
    since = database.run(now)
    later = [30] if cause == "later save" else []
    for size in later:
        database.put(ada, "a", size)
    for size in range(31, 31 + overwrite_count):
        later.append(size)
        database.put(key, "a", size)
    assert restore_kept_since(database, ada, since).entries == 1
    sizes = version_sizes(database, ada, file_id)
    assert (sizes[-1], sorted(sizes + kept_sizes(database, ada))) == (FINAL, [DRAFT, FINAL, *later])


@pytest.mark.parametrize("restores_all", [False, True])
def test_restore_leaves_the_file_and_fails_if_its_version_is_gone(database, ada, file_id, key, restores_all):
    since = 0 if restores_all else database.run(now)
    for size in (31, 32):
        database.put(key, "a", size)
    database.run(kept_items.erase, [list_kept(database, ada)[-1].entry_id])
    before = database.digest()
    result = restore_kept_since(database, ada, since)
    assert (result.entries, result.failed, database.digest()) == (0, 1, before)


def test_restoring_everything_ignores_overwrites_that_have_expired(database, ada, file_id, key):
    database.put(key, "a", 31)
    database.run(kept_items.erase_until, ada.account_id, None)
    database.age("former_state", "ended_at", 8 * DAY_US)
    database.put(key, "a", 32)
    assert restore_kept_since(database, ada, 0).failed == 0
    assert version_sizes(database, ada, file_id)[-1] == 31


@pytest.mark.parametrize("is_kept", [False, True])
def test_restore_never_puts_a_version_behind_a_link_that_has_not_shown_it(database, ada, is_kept):
    file_id = database.put(ada, "a", DRAFT)
    key = add_backup_key(database, ada)
    since = database.run(now)
    database.put(key if is_kept else ada, "a", FINAL)
    make_link(database, ada, links.LinkTarget(file_id))
    database.put(key, "a", 5)
    result = restore_kept_since(database, ada, since)
    assert version_sizes(database, ada, file_id)[-1] == 5
    # A kept version comes back as a separate file, once.
    assert (result.displaced, result.failed) == ((1, 0) if is_kept else (0, 1))
    result = restore_kept_since(database, ada, since)
    assert (result.entries, result.failed) == (0, int(not is_kept))


def test_owner_is_emailed_once_when_backup_key_replaces_older_files(database, ada, file_id, key):
    emails = "SELECT 1 FROM notice WHERE kind = 'backup_key_deleted_older_files'"
    for name, size, count in (("index", 1, 0), ("index", 2, 0), ("a", 1, 1), ("a", 2, 1)):
        database.put(key, name, size)
        assert len(database.rows(emails)) == count
