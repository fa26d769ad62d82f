"""Test reclaiming unused chunks on full nodes, and the disk usage breakdown, on both database engines."""

from __future__ import annotations

from dataclasses import asdict, replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.clock import ClockState
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.replication.pool import MIN_COUNTED_CHUNK_BYTES, PoolUsage, compute_excess_bytes, frees_enough_space
from cloudgrpc.errors import DriveRestored
from cloudgrpc.gateway.meta.backups import node_backups, recent_backups
from cloudgrpc.gateway.meta.backups.backup import BackupResult
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, copying
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.monitoring import cluster_totals
from cloudgrpc.gateway.meta.replication import orphans, reclaiming
from cloudgrpc.gateway.meta.replication.models import Chunk
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk
from support.metadata.meta_database import GB, HOUR, KEEP, LIMITS, Meta, plan

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

HOLDS = reclaiming.ChunkRetentionPeriods(transfer_us=0, unsealed_us=0, backup_us=72 * HOUR)
STORED_BYTES = 1 + TAG_BYTES


def free_space(database: Meta, excess: int = GB, holds: reclaiming.ChunkRetentionPeriods = HOLDS) -> set[str]:
    database.run(reclaiming.free_node_space, "pool", excess, holds, 100)
    return set(database.run(orphans.list_pending_deletions, "pool", 100))


def test_only_nearly_full_or_read_only_node_frees_space() -> None:
    assert [compute_excess_bytes(used * GB, 100 * GB, is_read_only=False) for used in (0, 90, 91)] == [0, 0, 11 * GB]
    assert compute_excess_bytes(10 * GB, 100 * GB, is_read_only=True) == 2 * GB


@pytest.mark.parametrize(
    ("used_gb", "spare_gb", "is_enough"), [(91, 2, True), (95, 2, False), (100, 2, True), (200, 2, False)]
)
def test_spare_content_only_goes_if_that_frees_enough_space(used_gb: int, spare_gb: int, is_enough: bool) -> None:
    before, after = ([(used * GB, 100 * GB)] * 2 for used in (used_gb, used_gb - spare_gb))
    assert frees_enough_space(before, after, copies=2) == is_enough


def test_reclaiming_deletes_oldest_unused_chunks_first_and_keeps_needed_ones(database: Meta) -> None:
    alice = database.enroll()
    database.add_node("roomy")
    database.run(changes.trash, alice, database.put(alice, "trashed", 1))
    database.send(database.begin(alice, "running", 1), 0, 1)
    newer, older = (database.orphan(alice, on=("pool", "roomy")) for _ in range(2))
    database.age("chunk", "unreferenced_at", HOUR, f"chunk_id = '{older}'")
    assert not free_space(database, holds=replace(HOLDS, transfer_us=2 * HOUR))
    assert free_space(database, STORED_BYTES) == free_space(database, STORED_BYTES) == {older}
    assert free_space(database) == {older, newer}
    assert database.state(older, "roomy") == "good"


def test_recent_backup_protects_its_chunks_until_admin_reclaims_them(database: Meta) -> None:
    alice = database.enroll()
    before, file_id = database.orphan(alice), database.put(alice, "saved", 1)
    (saved,) = database.chunks_of(file_id)
    backup_id, made_at = database.run(recent_backups.begin), database.run(now)
    database.run(changes.purge, alice, file_id)
    after = database.orphan(alice)
    assert free_space(database) == {before}  # the backup is still being written
    database.run(recent_backups.finish, backup_id, made_at)
    assert free_space(database) == {before, after}
    assert not database.read(reclaiming.estimate_reclaim, None, 0).backups  # as if the backup were already old
    price = database.read(reclaiming.estimate_reclaim, None, HOLDS.backup_us)
    assert (price.disk_bytes, [size for _, size in price.backups]) == (STORED_BYTES, [STORED_BYTES])
    unpriced = database.orphan(alice)
    database.run(reclaiming.reclaim, price.until_at, "boss", 100)
    assert [database.state(chunk_id, "pool") for chunk_id in (saved, unpriced)] == ["doomed", "good"]


def test_reclaiming_is_blocked_while_clock_or_database_is_unconfirmed(database: Meta) -> None:
    chunk_id = database.orphan(database.enroll())
    database.run(Clock.create, name="database", **asdict(ClockState(database.run(now), is_confirmed=False)))
    free_space(database)
    database.sql("DELETE FROM clock")
    database.sql("UPDATE node SET is_collecting = FALSE")
    free_space(database)
    database.sql("UPDATE node SET is_collecting = TRUE")
    database.sql("UPDATE cluster SET restored_at = 1")
    free_space(database)
    with pytest.raises(DriveRestored):
        database.run(reclaiming.reclaim, 1 << 62, "boss", 100)
    assert database.state(chunk_id, "pool") == "good"


def test_disk_usage_counts_each_byte_in_one_category(database: Meta, unsealed: None) -> None:
    alice, both = database.enroll(), ("pool", "other")
    database.add_node("other")
    database.orphan(alice, on=both)
    database.put(alice, "file", 20, on=both)
    file_id, folder_id = database.put(alice, "file", 300, on=both), database.mkdir(alice, "folder")
    database.put(alice, "inside", 4000, parent_id=folder_id)
    database.run(copying.copy, alice, file_id, copying.CopyTarget(folder_id, "twin"), LIMITS, KEEP)
    database.run(changes.trash, alice, folder_id)
    expected = PoolUsage(live_bytes=300, history_bytes=4020, deleted_bytes=2, replica_bytes=320)
    assert database.read(cluster_totals.count, 2).disk == expected


def trim_account(
    database: Meta, account_id: str, allowed: int, holds: reclaiming.ChunkRetentionPeriods = HOLDS
) -> tuple[set[str], int]:
    """Trim the account's unused chunks to `allowed` chunks.

    Return the chunks marked for deletion, and how many are still over the limit. Each of these tiny chunks counts as
    `MIN_COUNTED_CHUNK_BYTES`.
    """
    excess = database.read(reclaiming.find_excess, account_id, allowed * MIN_COUNTED_CHUNK_BYTES, holds, 100)
    database.run(reclaiming.mark_excess, account_id, excess.chunk_ids, holds)
    return set(database.run(orphans.list_pending_deletions, "pool", 100)), excess.rest_bytes // MIN_COUNTED_CHUNK_BYTES


def add_unconfirmed_chunk(database: Meta, person: Caller) -> str:
    """Return the ID of a chunk that was planned by an upload that was then aborted."""
    upload_id, chunk_id = database.begin(person, "never", 1), new_id()
    database.run(plan, upload_id, PlannedChunk(0, chunk_id))
    database.run(uploads.abort, upload_id)
    return chunk_id


def test_trim_deletes_only_accounts_own_excess_starting_with_aborted_uploads(database: Meta) -> None:
    alice, bob = database.enroll(), database.enroll()
    database.orphan(bob)
    database.put(alice, "live", 1)
    older, newer, attempt = database.orphan(alice), database.orphan(alice), add_unconfirmed_chunk(database, alice)
    assert trim_account(database, alice.account_id, 3) == (set(), 0)
    assert trim_account(database, alice.account_id, 0, replace(HOLDS, transfer_us=HOUR)) == (set(), 3)
    assert trim_account(database, alice.account_id, 2) == ({attempt}, 0)
    assert trim_account(database, alice.account_id, 1) == ({attempt, older}, 0)
    assert trim_account(database, alice.account_id, 0) == ({attempt, older, newer}, 0)


def test_backed_up_chunks_are_kept_and_not_counted_against_account(database: Meta) -> None:
    alice = database.enroll()
    file_id = database.put(alice, "saved", 1)
    backup_id, made_at = database.run(recent_backups.begin), database.run(now)
    database.run(changes.purge, alice, file_id)
    database.sweep()
    assert trim_account(database, alice.account_id, 0) == (set(), 1)
    database.run(recent_backups.finish, backup_id, made_at)
    assert trim_account(database, alice.account_id, 0) == (set(), 0)
    assert not database.read(reclaiming.is_freeing_space, HOLDS, HOUR, HOUR)
    database.orphan(alice)
    assert database.read(reclaiming.is_freeing_space, replace(HOLDS, transfer_us=HOUR), HOUR, 0)


def test_older_node_backup_keeps_chunks_until_full_node_has_nothing_else_to_free(database: Meta) -> None:
    def back_up() -> str:
        name, hold_id, made_at = (
            database.run(node_backups.begin).name,
            database.run(recent_backups.begin),
            database.run(now),
        )
        database.run(recent_backups.finish, hold_id, made_at)
        database.run(node_backups.finish, name, hold_id, BackupResult(made_at, {}, 1), ["pool"], is_elsewhere=True)
        return name

    alice = database.enroll()
    file_id = database.put(alice, "saved", 1)
    (saved,), older = database.chunks_of(file_id), back_up()
    database.run(changes.purge, alice, file_id)
    database.sweep()
    newest = back_up()
    assert trim_account(database, alice.account_id, 0) == (set(), 0)
    unsaved = database.orphan(alice)
    assert free_space(database) == {unsaved}
    assert sorted(database.read(node_backups.list_restorable_names, HOUR)) == [older, newest]
    assert free_space(database) == {unsaved, saved}
    assert database.read(node_backups.list_restorable_names, HOUR) == [newest]


def test_backup_started_after_chunks_are_selected_for_trim_protects_them(database: Meta) -> None:
    alice = database.enroll()
    database.orphan(alice)
    chosen = database.read(reclaiming.find_excess, alice.account_id, 0, HOLDS, 100).chunk_ids
    database.run(recent_backups.begin)
    database.age("backup", "began_at", HOUR // 60)
    assert (len(chosen), database.run(reclaiming.mark_excess, alice.account_id, chosen, HOLDS)) == (1, 0)


def test_deleted_chunk_row_is_removed_early_only_after_inventory_of_all_nodes(database: Meta) -> None:
    alice, bob = database.enroll(), database.enroll()
    deleted = [database.orphan(alice), database.orphan(bob)]
    database.run(orphans.confirm_deleted, "pool", sorted(free_space(database)))
    kept = database.orphan(alice)
    database.age("chunk", "unreferenced_at", 2 * HOUR)
    assert database.read(reclaiming.count_deleted, alice.account_id) == 1
    assert not database.run(reclaiming.prune_deleted, alice.account_id, HOUR, 100)
    database.sql(f"UPDATE node SET inventory_at = {database.run(now)}")
    database.run(reclaiming.prune_deleted, alice.account_id, HOUR, 100)
    assert set(database.rows("SELECT chunk_id FROM chunk")) == {(deleted[1],), (kept,)}


def test_trim_is_blocked_while_clock_or_database_is_unconfirmed(database: Meta) -> None:
    alice = database.enroll()
    database.orphan(alice)
    add_unconfirmed_chunk(database, alice)
    database.run(Clock.create, name="database", **asdict(ClockState(database.run(now), is_confirmed=False)))
    assert trim_account(database, alice.account_id, 0) == (set(), 2)
    database.sql("DELETE FROM clock")
    database.sql("UPDATE node SET is_collecting = FALSE")
    trim_account(database, alice.account_id, 0)
    database.sql("UPDATE node SET is_collecting = TRUE")
    database.sql("UPDATE cluster SET restored_at = 1")
    trim_account(database, alice.account_id, 0)
    database.sql("UPDATE cluster SET restored_at = NULL")
    assert not database.run(orphans.list_pending_deletions, "pool", 100)


def test_chunk_being_stored_by_background_encryption_is_never_reclaimed(database: Meta) -> None:
    chunk_id = new_id()
    database.add_node("pool")
    database.run(Chunk.create, chunk_id=chunk_id, length=1, checksum="", created_at=1, unreferenced_at=1)
    database.compare("pool", chunk_id)
    database.run(reclaiming.reclaim, 1 << 62, "boss", 100)
    assert not free_space(database)


def test_reclaiming_keeps_unencrypted_chunk_longer_for_running_downloads(database: Meta, alice: Caller) -> None:
    encrypted, plain = database.orphan(alice), database.orphan(alice)
    database.sql(f"UPDATE chunk SET is_sealed = FALSE WHERE chunk_id = '{plain}'")
    assert free_space(database, holds=replace(HOLDS, unsealed_us=HOUR)) == {encrypted}


def test_reclaiming_keeps_referenced_chunk_even_if_flagged_unused(database: Meta, alice: Caller) -> None:
    database.put(alice, "needed", 1)
    database.sql("UPDATE chunk SET unreferenced_at = 1")
    assert database.run(reclaiming.reclaim, database.run(now), "boss", 100) == 0
    assert not free_space(database)
