"""Test the limits on items that take up database space. They scale with the quota, and a drive that exceeds them keeps
working.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.actions.events.trimming import Trimming
from cloudgrpc.core.accounts import items
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS
from cloudgrpc.core.webdav.locks import LockTerms
from cloudgrpc.errors import (
    PropertiesFull,
    TooManyEntries,
    TooManyLocks,
    TooManyShares,
    TooManyUploads,
    TooManyVersions,
)
from cloudgrpc.meta.accounts import quota
from cloudgrpc.meta.files import changes, copying, trash, versions
from cloudgrpc.meta.sharing import sharing
from cloudgrpc.meta.sharing.sharing import Terms
from cloudgrpc.meta.transfers import uploads
from cloudgrpc.meta.transfers.beginning import Opened
from cloudgrpc.meta.webdav import writing
from cloudgrpc.meta.webdav.places import DavRequest
from support.metadata.meta_database import KEEP, LIMITS, MIME, Meta
from uploads.test_small_uploads_meta import begin, kinds, wanted

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

QUOTA = 1 << 20
SERIES = "(WITH RECURSIVE series(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM series WHERE n < {}) SELECT n FROM series)"


@pytest.fixture
def alice(database: Meta) -> Caller:
    return database.enroll(quota=QUOTA)


def dav(person: Caller, *names: str) -> DavRequest:
    return DavRequest(person, names, NO_CONDITIONS)


def double(database: Meta, person: Caller, times: int) -> None:
    """Repeatedly copy the folder `f` into itself, via a temporary folder."""
    for turn in range(times):
        database.run_copying(
            lambda draft: writing.copy(dav(person, "f"), writing.Destination(("g",), False, MIME, draft=draft), LIMITS)
        )
        database.run(writing.move, dav(person, "g"), writing.Destination(("f", f"{turn}"), False, MIME), LIMITS)


def leave_entries(database: Meta, count: int) -> None:
    database.sql(f"UPDATE account SET entry_count = {items.ENTRIES.of(QUOTA) - count}")


def test_a_folder_with_properties_cannot_be_doubled_again_and_again(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "f")
    database.run(writing.patch, dav(alice, "f"), {"{x}big": "é" * 4000}, None, None)
    with pytest.raises(PropertiesFull):
        double(database, alice, 13)
    ((stored,),) = database.rows("SELECT SUM(LENGTH(content)) FROM dav_properties")
    assert stored < 5 * QUOTA
    database.check_books(alice)
    database.run(changes.purge, alice, folder)
    assert database.rows("SELECT entry_count, property_bytes FROM account") == [(0, 0)]


def test_nor_can_a_bare_folder_until_the_quota_grows(database: Meta, alice: Caller) -> None:
    database.mkdir(alice, "f")
    leave_entries(database, 100)
    with pytest.raises(TooManyEntries, match="10512 files and folders"):
        double(database, alice, 8)
    database.sql(f"UPDATE account SET quota_bytes = {2 * QUOTA}")
    database.run(writing.copy, dav(alice, "f"), writing.Destination(("g",), False, MIME), LIMITS)


@pytest.mark.lengthy
def test_copies_that_are_deleted_again_do_not_pile_up_until_upkeep_removes_them(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "f")
    double(database, alice, 9)
    for _ in range(8):
        copied = database.run_copying(
            lambda draft: copying.copy(alice, folder, copying.CopyTo("", "twin", draft=draft), LIMITS, KEEP)
        )
        database.run(changes.purge, alice, copied.entry_id)
    assert database.rows("SELECT COUNT(*) FROM entry")[0][0] <= 3 * 2**9
    database.check_books(alice)


def test_a_drive_above_the_limit_takes_nothing_new_but_everything_else_works(database: Meta, alice: Caller) -> None:
    folder, file_id, other = database.mkdir(alice, "f"), database.put(alice, "a", 1), database.put(alice, "b", 1)
    leave_entries(database, -1)
    with pytest.raises(TooManyEntries):
        database.mkdir(alice, "new")
    with pytest.raises(TooManyEntries):
        database.begin(alice, "new", 0)
    with pytest.raises(TooManyEntries):
        database.run(copying.copy, alice, file_id, copying.CopyTo("", "new"), LIMITS, KEEP)
    with pytest.raises(TooManyEntries):
        database.run(writing.lock, dav(alice, "new"), LockTerms(True, False, "", 60), MIME, LIMITS)
    database.put(alice, "a", 2)
    database.run(changes.move, alice, file_id, changes.Move(folder), LIMITS)
    database.run(changes.trash, alice, other)
    database.run(trash.restore, alice, other, trash.RestoreTarget(None), LIMITS)
    database.run(changes.purge, alice, folder)
    database.mkdir(alice, "new")


def test_a_batch_takes_the_files_that_still_fit(database: Meta, alice: Caller) -> None:
    database.put(alice, "old", 1)
    leave_entries(database, 2)
    begun = begin(database, *(wanted(alice, name) for name in ("a", "b", "c", "old")))
    assert kinds(begun) == [Opened, Opened, TooManyEntries, Opened]


def test_an_overwrite_that_has_become_a_new_file_counts_as_one(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a")
    leave_entries(database, 0)
    upload_id = database.begin(alice, "a", 0)
    database.run(changes.move, alice, file_id, changes.Move(None, "b"), LIMITS)
    with pytest.raises(TooManyEntries):
        database.commit(upload_id)


def test_at_the_limit_of_older_versions_a_new_one_must_push_out_an_old_one(database: Meta, alice: Caller) -> None:
    young, (old, *_) = database.put(alice, "young", 1), [database.put(alice, "old", 1) for _ in range(KEEP)]
    database.sql(f"UPDATE account SET version_count = entry_count + {items.OLDER_VERSIONS.of(QUOTA)}")
    with pytest.raises(TooManyVersions):
        database.put(alice, "young", 1)
    with pytest.raises(TooManyVersions):
        database.run(copying.copy, alice, old, copying.CopyTo("", "young", replace=True), LIMITS, KEEP)
    database.put(alice, "old", 1)
    database.put(alice, "new", 1)
    database.run(versions.delete, alice, old, 5)
    assert database.put(alice, "young", 1) == young


def test_unfinished_uploads_are_limited_although_they_are_empty(database: Meta, alice: Caller) -> None:
    limit = items.UPLOADS.of(QUOTA)
    database.sql(
        "INSERT INTO upload (upload_id, account_id, actor_id, parent_id, name, mime_type, size_bytes, state, "
        f"lease_until_at, created_at) SELECT n, '{alice.account_id}', '{alice.account_id}', '', '', '', 0, 'open', "
        f"0, 0 FROM {SERIES.format(limit - 1)} s"
    )
    last = database.begin(alice, "last", 0)
    with pytest.raises(TooManyUploads):
        database.begin(alice, "more", 0)
    database.run(uploads.abandon, last)
    database.put(alice, "more")


def test_shares_are_limited_and_so_are_the_names_of_ended_ones(database: Meta, alice: Caller) -> None:
    folder, limit, terms = database.mkdir(alice, "f"), items.SHARES.of(QUOTA), Terms("read", None)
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


def test_guests_together_have_as_many_locks_as_the_owner(database: Meta, alice: Caller) -> None:
    bob, folder, terms = database.enroll(), database.mkdir(alice, "f"), LockTerms(True, False, "", 60)
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    series = SERIES.format(items.LOCKS.of(QUOTA))
    database.sql(
        "INSERT INTO dav_lock (token, account_id, holder_id, path, is_exclusive, is_deep, owner_xml, until_at) "
        f"SELECT n, '{alice.account_id}', n, n, TRUE, FALSE, '', {1 << 60} FROM {series} s"
    )
    with pytest.raises(TooManyLocks):
        database.run(writing.lock, dav(bob, "shared", alice.email, "f", "a"), terms, MIME, LIMITS)
    database.run(writing.lock, dav(alice, "f", "a"), terms, MIME, LIMITS)


def test_older_data_gets_its_counters(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "f")
    for name in ("a", "a", "trashed", "purged"):
        file_id = database.put(alice, name, 1, parent_id=folder)
        if name != "a":
            database.run(changes.trash if name == "trashed" else changes.purge, alice, file_id)
    database.run(writing.patch, dav(alice, "f", "a"), {"{x}p": "é"}, None, None)
    database.sql("UPDATE account SET entry_count = 0, version_count = 0, property_bytes = 0")
    database.run(quota.recount_items)
    counters = database.rows("SELECT entry_count, version_count, property_bytes FROM account")
    assert counters == [(3, 3, len('{"{x}p": "é"}'.encode()))]


def test_of_very_many_records_the_oldest_go_but_none_about_access_or_of_others(database: Meta, alice: Caller) -> None:
    bob, limit, trimming = database.enroll(), items.RECORDS.of(QUOTA), Trimming(database.database)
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
    assert database.run(uploads.abandon, unfinished)
