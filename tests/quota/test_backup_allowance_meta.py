"""A backup key can store a bounded number of small files on a full drive, and no one else can."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts.backup_allowance import LOCK_RESERVE_BYTES, MAX_FILE_BYTES, MIN_FILE_BYTES, TOTAL_BYTES
from cloudgrpc.errors import QuotaExceeded, TooManyEntries
from cloudgrpc.gateway.meta.files import auto_free, changes
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import upload_start
from support.metadata.backup_keys import add_backup_key
from support.metadata.meta_database import HOUR, LIMITS, upload_request

pytestmark = pytest.mark.quick

MIB = 1 << 20
STORED_BYTES = 40 * MIB
INDEXES_THAT_FIT = (TOTAL_BYTES - LOCK_RESERVE_BYTES) // MIB


@pytest.fixture
def key(database, alice):
    database.put(alice, "stored", *[MIB] * (STORED_BYTES // MIB))
    return add_backup_key(database, alice)


def set_quota(database, person, quota_bytes):
    database.sql(f"UPDATE account SET quota_bytes = {quota_bytes} WHERE account_id = '{person.account_id}'")


def store_indexes(database, key):
    """Store files of 1 MiB until one is rejected, and return their IDs."""
    file_ids = [database.put(key, new_id(), MIB) for _ in range(INDEXES_THAT_FIT)]
    with pytest.raises(QuotaExceeded):
        database.put(key, "one too many", MIB)
    return file_ids


@pytest.mark.parametrize("quota_bytes", [STORED_BYTES, 0], ids=["full", "expired"])
def test_allowance_is_bounded_keeps_room_for_a_lock_and_returns_on_deletion(database, alice, key, quota_bytes):
    set_quota(database, alice, quota_bytes)
    with pytest.raises(QuotaExceeded):
        database.begin(key, "pack", MAX_FILE_BYTES + 1)
    trashed_id, deleted_id, *_ = store_indexes(database, key)
    database.put(key, "lock", 200)

    # Neither another key nor the trash gives any more room.
    database.run(changes.trash, alice, trashed_id)
    with pytest.raises(QuotaExceeded):
        database.put(add_backup_key(database, alice), "index", MIN_FILE_BYTES + 1)
    database.run(changes.trash, key, deleted_id)
    database.put(key, "index", MIB - MIN_FILE_BYTES)
    database.check_consistency(alice)


def test_unfinished_uploads_and_batches_share_the_allowance(database, alice, key):
    set_quota(database, alice, 0)
    database.begin(key, "unfinished", MIB)
    batch = [upload_start.PlannedUpload(new_id(), upload_request(key, new_id(), MIB)) for _ in range(INDEXES_THAT_FIT)]
    outcomes = database.run(upload_start.begin_all, batch, HOUR, LIMITS)
    assert [isinstance(outcome, QuotaExceeded) for outcome in outcomes] == [False] * (INDEXES_THAT_FIT - 1) + [True]


def test_allowance_is_whole_again_after_the_drive_was_within_its_quota(database, alice, key):
    set_quota(database, alice, 0)
    store_indexes(database, key)
    set_quota(database, alice, 2 * STORED_BYTES)
    database.put(key, "nightly", MIB)
    set_quota(database, alice, 0)
    store_indexes(database, key)


def test_only_owners_backup_key_has_the_allowance(database, alice, bob, key):
    folder_id = database.mkdir(alice, "shared")
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    set_quota(database, alice, STORED_BYTES)
    for person in (alice, add_backup_key(database, bob)):
        with pytest.raises(QuotaExceeded):
            database.put(person, "lock", 200, parent_id=folder_id)


def test_lock_fits_when_an_expired_plan_has_also_lowered_the_item_limit(database, alice, key):
    database.sql("UPDATE account SET entry_count = 9000000, version_count = 9000000")
    with pytest.raises(TooManyEntries):
        database.put(key, "lock", 200)
    set_quota(database, alice, 0)
    database.put(key, "lock", 200)


def test_allowance_does_not_suspend_automatic_freeing(database, alice, key):
    old_id = database.put(alice, "old", MIB)
    set_quota(database, alice, STORED_BYTES + MIB)
    database.run(auto_free.set_enabled, alice, is_on=True)
    database.put(key, "snapshot", 200)
    database.run(changes.trash, alice, old_id)
    database.put(alice, "new", 1000)
    assert database.used(alice.account_id) == (STORED_BYTES + 1200, 0)
