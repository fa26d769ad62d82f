"""Test the limits on items that take up database space. They scale with the quota, and a drive that exceeds them keeps
working.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS
from cloudgrpc.core.webdav.locks import LockOptions
from cloudgrpc.errors import (
    PropertiesFull,
    TooManyEntries,
    TooManyLocks,
    TooManyShares,
    TooManyUploads,
    TooManyVersions,
)
from cloudgrpc.gateway.actions.events.trimming import RecordTrimmer
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.files import changes, copying, trash, versions
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.upload_start import StartedUpload
from cloudgrpc.gateway.meta.webdav import write_operations
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from support.metadata.meta_database import KEEP, LIMITS, MIME, Meta
from uploads.test_small_uploads_meta import begin, outcome_types, plan_upload

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

QUOTA = 1 << 20
SERIES = "(WITH RECURSIVE series(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM series WHERE n < {}) SELECT n FROM series)"


@pytest.fixture
def alice(database: Meta) -> Caller:
    return database.enroll(quota=QUOTA)


def dav(person: Caller, *names: str) -> DavRequest:
    return DavRequest(person, names, NO_CONDITIONS)


def double_folder(database: Meta, person: Caller, times: int) -> None:
    """Repeatedly copy the folder `f` into itself, via a temporary folder."""
    for turn in range(times):
        database.run_copying(
            lambda draft: write_operations.copy(
                dav(person, "f"), write_operations.DavDestination(("g",), False, draft=draft), LIMITS
            )
        )
        database.run(
            write_operations.move,
            dav(person, "g"),
            write_operations.DavDestination(("f", f"{turn}"), False),
            LIMITS,
        )


def set_entries_left(database: Meta, count: int) -> None:
    database.sql(f"UPDATE account SET entry_count = {item_limits.ENTRIES.for_quota(QUOTA) - count}")


@pytest.mark.lengthy
def test_property_limit_stops_repeated_doubling_of_folder(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "f")
    database.run(write_operations.patch, dav(alice, "f"), {"{x}big": "é" * 4000}, None, None)
    with pytest.raises(PropertiesFull):
        double_folder(database, alice, 13)
    ((stored,),) = database.rows("SELECT SUM(LENGTH(content)) FROM dav_properties")
    assert stored < 5 * QUOTA
    database.check_consistency(alice)
    database.run(changes.purge, alice, folder)
    assert database.rows("SELECT entry_count, property_bytes FROM account") == [(0, 0)]


def test_entry_limit_stops_doubling_of_folder_until_quota_grows(database: Meta, alice: Caller) -> None:
    database.mkdir(alice, "f")
    set_entries_left(database, 100)
    with pytest.raises(TooManyEntries, match="10512 files and folders"):
        double_folder(database, alice, 8)
    database.sql(f"UPDATE account SET quota_bytes = {2 * QUOTA}")
    database.run(write_operations.copy, dav(alice, "f"), write_operations.DavDestination(("g",), False), LIMITS)


@pytest.mark.lengthy
def test_deleted_copies_do_not_pile_up_between_maintenance_runs(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "f")
    double_folder(database, alice, 9)
    for _ in range(8):
        copied = database.run_copying(
            lambda draft: copying.copy(alice, folder, copying.CopyTarget("", "twin", draft=draft), LIMITS, KEEP)
        )
        database.run(changes.purge, alice, copied.entry_id)
    assert database.rows("SELECT COUNT(*) FROM entry")[0][0] <= 3 * 2**9
    database.check_consistency(alice)


def test_drive_over_entry_limit_rejects_only_new_entries(database: Meta, alice: Caller) -> None:
    folder, file_id, other = database.mkdir(alice, "f"), database.put(alice, "a", 1), database.put(alice, "b", 1)
    set_entries_left(database, -1)
    with pytest.raises(TooManyEntries):
        database.mkdir(alice, "new")
    with pytest.raises(TooManyEntries):
        database.begin(alice, "new", 0)
    with pytest.raises(TooManyEntries):
        database.run(copying.copy, alice, file_id, copying.CopyTarget("", "new"), LIMITS, KEEP)
    with pytest.raises(TooManyEntries):
        database.run(write_operations.lock, dav(alice, "new"), LockOptions(True, False, "", 60), MIME, LIMITS)
    database.put(alice, "a", 2)
    database.run(changes.move, alice, file_id, changes.MoveTarget(folder), LIMITS)
    database.run(changes.trash, alice, other)
    database.run(trash.restore, alice, other, trash.RestoreTarget(None), LIMITS)
    database.run(changes.purge, alice, folder)
    database.mkdir(alice, "new")


def test_batch_upload_accepts_files_up_to_entry_limit(database: Meta, alice: Caller) -> None:
    database.put(alice, "old", 1)
    set_entries_left(database, 2)
    begun = begin(database, *(plan_upload(alice, name) for name in ("a", "b", "c", "old")))
    assert outcome_types(begun) == [StartedUpload, StartedUpload, TooManyEntries, StartedUpload]


def test_overwrite_that_becomes_new_file_counts_towards_entry_limit(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a")
    set_entries_left(database, 0)
    upload_id = database.begin(alice, "a", 0)
    database.run(changes.move, alice, file_id, changes.MoveTarget(None, "b"), LIMITS)
    with pytest.raises(TooManyEntries):
        database.commit(upload_id)


def test_new_version_at_version_limit_must_evict_old_version(database: Meta, alice: Caller) -> None:
    young, (old, *_) = database.put(alice, "young", 1), [database.put(alice, "old", 1) for _ in range(KEEP)]
    database.sql(f"UPDATE account SET version_count = entry_count + {item_limits.PREVIOUS_VERSIONS.for_quota(QUOTA)}")
    with pytest.raises(TooManyVersions):
        database.put(alice, "young", 1)
    with pytest.raises(TooManyVersions):
        database.run(copying.copy, alice, old, copying.CopyTarget("", "young", replace=True), LIMITS, KEEP)
    database.put(alice, "old", 1)
    database.put(alice, "new", 1)
    database.run(versions.delete, alice, old, 5)
    assert database.put(alice, "young", 1) == young


def test_unfinished_uploads_are_limited_even_if_empty(database: Meta, alice: Caller) -> None:
    limit = item_limits.UPLOADS.for_quota(QUOTA)
    database.sql(
        "INSERT INTO upload (upload_id, account_id, actor_id, parent_id, name, mime_type, size_bytes, state, "
        f"lease_until_at, created_at) SELECT n, '{alice.account_id}', '{alice.account_id}', '', '', '', 0, 'open', "
        f"0, 0 FROM {SERIES.format(limit - 1)} s"
    )
    last = database.begin(alice, "last", 0)
    with pytest.raises(TooManyUploads):
        database.begin(alice, "more", 0)
    database.run(uploads.abort, last)
    database.put(alice, "more")


def test_shares_and_names_of_former_shares_are_limited(database: Meta, alice: Caller) -> None:
    folder, limit, terms = database.mkdir(alice, "f"), item_limits.SHARES.for_quota(QUOTA), Terms("read", None)
    database.sql(
        "INSERT INTO share (share_id, entry_id, account_id, email, permission, created_at) "
        f"SELECT n, '{folder}', '{alice.account_id}', n, 'read', 0 FROM {SERIES.format(limit - 1)} s"
    )
    last = database.run(sharing.share, alice, folder, "last@example.org", terms)
    with pytest.raises(TooManyShares):
        database.run(sharing.share, alice, folder, "more@example.org", terms)
    database.run(sharing.share, alice, folder, "last@example.org", Terms("write", None))
    database.run(sharing.unshare, alice, last)
    database.run(sharing.unshare, alice, database.run(sharing.share, alice, folder, "more@example.org", terms))
    database.sql(
        "INSERT INTO share_name (email, owner, entry_id, name, loose_key, check_at, is_unused) "
        f"SELECT n, '{alice.email}', '{folder}', 'f', 'f', 0, FALSE FROM {SERIES.format(2 * limit)} s"
    )
    with pytest.raises(TooManyShares):
        database.run(sharing.share, alice, folder, "another@example.org", terms)


def test_guests_share_one_lock_limit_separate_from_owner(database: Meta, alice: Caller) -> None:
    bob, folder, terms = database.enroll(), database.mkdir(alice, "f"), LockOptions(True, False, "", 60)
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    series = SERIES.format(item_limits.LOCKS.for_quota(QUOTA))
    database.sql(
        "INSERT INTO dav_lock (token, account_id, holder_id, path, is_exclusive, is_deep, owner_xml, until_at) "
        f"SELECT n, '{alice.account_id}', n, n, TRUE, FALSE, '', {1 << 60} FROM {series} s"
    )
    with pytest.raises(TooManyLocks):
        database.run(write_operations.lock, dav(bob, "shared", alice.email, "f", "a"), terms, MIME, LIMITS)
    database.run(write_operations.lock, dav(alice, "f", "a"), terms, MIME, LIMITS)


def test_recount_fills_in_item_counters_for_existing_data(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "f")
    for name in ("a", "a", "trashed", "purged"):
        file_id = database.put(alice, name, 1, parent_id=folder)
        if name != "a":
            database.run(changes.trash if name == "trashed" else changes.purge, alice, file_id)
    database.run(write_operations.patch, dav(alice, "f", "a"), {"{x}p": "é"}, None, None)
    database.sql("UPDATE account SET entry_count = 0, version_count = 0, property_bytes = 0")
    database.run(quota.recount_items)
    counters = database.rows("SELECT entry_count, version_count, property_bytes FROM account")
    assert counters == [(3, 3, len('{"{x}p": "é"}'.encode()))]


def test_trimming_drops_oldest_records_but_keeps_access_events_and_other_accounts(
    database: Meta, alice: Caller
) -> None:
    bob, limit, trimming = database.enroll(), item_limits.RECORDS.for_quota(QUOTA), RecordTrimmer(database.database)
    database.put(bob, "a")
    unfinished, series = database.begin(alice, "a", 1), SERIES.format(limit + 700)
    database.sql("UPDATE event SET number = -event_id")
    database.sql("UPDATE upload SET lease_until_at = 0")
    asyncio.run(trimming.round())
    database.sql(
        "INSERT INTO event (number, at, kind, account_id, node_id, message) "
        f"SELECT n, n, 'entry.moved', '{alice.account_id}', '', '' FROM {series} s ORDER BY n"
    )
    database.sql(
        "INSERT INTO upload (upload_id, account_id, parent_id, name, mime_type, size_bytes, state, lease_until_at, "
        f"created_at) SELECT n, '{alice.account_id}', '', '', '', 0, 'committed', n, 0 FROM {series} s"
    )
    asyncio.run(trimming.round())
    assert database.rows("SELECT COUNT(*), MIN(at) FROM event WHERE kind = 'entry.moved'") == [(limit, 701)]
    assert database.rows("SELECT COUNT(*), MIN(lease_until_at) FROM upload WHERE created_at = 0") == [(limit, 701)]
    assert (database.events("account.enrolled"), database.events("file.uploaded")) == (2, 1)
    assert database.rows("SELECT COUNT(*) FROM upload WHERE created_at > 0") == [(2,)]
    assert database.run(uploads.abort, unfinished)
