"""Mark unused chunks for deletion before their grace period expires.

This happens when a node is full, when an account has too many unused chunks, or when an admin requests it. See
`orphans` for the steps that follow. Chunks from open uploads are in a separate table, so they're never affected.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL, Case, Expression, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.replication.pool import MIN_COUNTED_CHUNK_BYTES
from cloudgrpc.errors import DriveRestored
from cloudgrpc.gateway.meta.backups.models import Backup
from cloudgrpc.gateway.meta.backups.recent_backups import holds_kept_timeline, refers_to_chunk, was_used_in_backup
from cloudgrpc.gateway.meta.backups.restore_mode import is_read_only, is_restored
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files.models import Extent
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication import orphans
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.gateway.meta.replication.spread import NOT_GOOD

if TYPE_CHECKING:
    from collections.abc import Sequence

_IS_UNUSED = Chunk.unreferenced_at.is_null(False)

# Chunks with no acknowledgement to say where they're stored, or whether they were sent at all.
_IS_UNCONFIRMED = Chunk.checksum == ""

# Chunks that belong to an account. A chunk with no account may be one that background encryption is storing right now.
_HAS_ACCOUNT = Chunk.account_id.is_null(False)


@dataclass(frozen=True)
class ChunkRetentionPeriods:
    """How long an unused chunk is kept, unless an admin deletes it."""

    # How long a chunk is kept after its last use, so that transfers in progress can finish.
    transfer_us: int
    # How long an unencrypted chunk is kept, because a download may have started before encryption replaced it.
    unsealed_us: int
    # How long a chunk is kept after a backup that refers to it.
    backup_us: int


@dataclass(frozen=True)
class ReclaimEstimate:
    """The space freed, and the backup data lost, by deleting the chunks that were unused as of `until_at`."""

    until_at: int
    disk_bytes: int
    # The part of the freed space that belongs to unacknowledged chunks, counting each chunk once.
    unconfirmed_bytes: int
    # For each affected backup, when it was made and how many bytes of content it would lose.
    backups: list[tuple[int, int]]


@dataclass(frozen=True)
class ExcessUnusedChunks:
    """An account's unused chunks beyond its limit."""

    # The chunks to delete now.
    chunk_ids: list[str]
    # The bytes still over the limit after those chunks are deleted.
    rest_bytes: int


def free_node_space(node_id: str, excess_bytes: int, retention_periods: ChunkRetentionPeriods, limit: int) -> int:
    """Mark a node's longest-unused copies for deletion until they total `excess_bytes`. Return their size.

    This lets a node that's too full delete copies before their grace period expires. Copies that are already marked
    count towards `excess_bytes`. `retention_periods` specifies how long transfers and backups still protect an unused
    chunk.
    """
    if is_read_only():
        return 0
    this_node = Node.node_id == node_id
    excess_bytes -= _sum_copy_bytes((Copy.node == node_id) & (Copy.state == "doomed") & NOT_GOOD)
    # Only delete chunks that older backups refer to if there's nothing else left.
    chunks = _lock_deletable(_is_unprotected(retention_periods, confirmed_now()), this_node, limit)
    chunks = chunks or _lock_deletable(
        _is_unprotected(retention_periods, confirmed_now(), is_full=True), this_node, limit
    )
    size = _mark_for_deletion(_take_bytes(chunks, excess_bytes), this_node)
    if size:
        events.record(kinds.NodeSpaceReclaimed(node_id=node_id, bytes=size))
    return size


def find_excess(
    account_id: str, allowed_bytes: int, retention_periods: ChunkRetentionPeriods, limit: int
) -> ExcessUnusedChunks:
    """Choose up to `limit` of an account's unused chunks to delete, so that the rest fit in `allowed_bytes`.

    Each chunk is counted once. Chunks kept for a finished backup aren't counted, because the account has no control
    over that. This reads all of the account's unused chunks, so it must not run in a transaction that blocks others.
    """
    backups = Backup.select(SQL("1")).where(
        refers_to_chunk(retention_periods.backup_us) & Backup.made_at.is_null(False)
    )
    is_unused = _is_unused_in_account(account_id)
    # Small chunks are counted at a minimum size, because each one still uses a disk block and database rows.
    weight = Case(None, [(Chunk.length < MIN_COUNTED_CHUNK_BYTES, MIN_COUNTED_CHUNK_BYTES)], Chunk.length)
    counted_bytes = Chunk.select(fn.SUM(weight)).where(is_unused & _has_file(True) & ~fn.EXISTS(backups)).scalar()
    excess_bytes = int(counted_bytes or 0) - allowed_bytes
    if excess_bytes <= 0:
        return ExcessUnusedChunks([], 0)
    # Delete chunks that never belonged to a file first, so that failed uploads don't shorten the grace period of
    # deleted files.
    order = (Chunk.created_at == Chunk.unreferenced_at).desc(), Chunk.unreferenced_at
    deletable = Chunk.select(Chunk.chunk_id, weight).where(
        is_unused & _is_unprotected(retention_periods, confirmed_now()) & _has_file(True)
    )
    chosen = _take_bytes(dict(rows(deletable.order_by(*order).limit(limit))), excess_bytes)
    return ExcessUnusedChunks(list(chosen), max(0, excess_bytes - sum(chosen.values())))


def mark_excess(account_id: str, chunk_ids: Sequence[str], retention_periods: ChunkRetentionPeriods) -> int:
    """Mark the chunks chosen by `find_excess` for deletion, unless they're now protected. Return the number marked."""
    if is_read_only():
        return 0
    chosen = _lock_deletable(
        Chunk.chunk_id.in_(chunk_ids) & _is_unprotected(retention_periods, confirmed_now()), True, len(chunk_ids)
    )
    if size := _mark_for_deletion(chosen, True):
        events.record(kinds.AccountSpaceReclaimed(owner_id=account_id, bytes=size))
    return len(chosen)


def count_deleted(account_id: str) -> int:
    """Count the rows for an account's unused chunks that have no files left to mark for deletion on any node."""
    return int(Chunk.select().where(_is_unused_in_account(account_id) & ~_has_file(True)).count())


def prune_deleted(account_id: str, age_us: int, limit: int) -> int:
    """Delete up to `limit` of the rows that `count_deleted` counts. Return the number deleted.

    A row is only deleted once every node has had an inventory at least `age_us` after the chunk's last use.
    """
    return orphans.prune_matching_chunk_rows(_is_unused_in_account(account_id), age_us, limit)


def is_freeing_space(retention_periods: ChunkRetentionPeriods, within_us: int, report_us: int) -> bool:
    """Return whether a full node can delete a chunk within `within_us`, or did so in the last `report_us`."""
    if is_read_only():
        return False
    is_due = _is_unprotected(retention_periods, confirmed_now() + within_us, is_full=True) & _has_file(Node.is_online)
    doomed = Copy.select().where(
        (Copy.state == "doomed") & NOT_GOOD & Copy.node.in_(_list_collecting_nodes(Node.is_online))
    )
    deleted = Event.select().where(Event.at.between(now() - report_us, now()) & (Event.kind == "chunks.collected"))
    return bool(Chunk.select().where(is_due).exists() or doomed.exists() or deleted.exists())


def check_reconciled() -> None:
    """Check that the cluster isn't waiting to be reconciled after a restore. Raises: DriveRestored."""
    if is_restored():
        raise DriveRestored


def estimate_reclaim(until_at: int | None, grace_us: int) -> ReclaimEstimate:
    """Return how much disk space `reclaim` would free, and how many bytes each recent backup would lose.

    This covers the chunks that were unused as of `until_at`, or all unused chunks if it's None. A backup counts as
    recent for `grace_us`. An unconfirmed chunk comes from an aborted upload and may not be on any node.
    """
    if until_at is None:
        until_at = int(Chunk.select(fn.MAX(Chunk.unreferenced_at)).scalar() or 0)
    unused = _is_reclaimable(until_at)
    losses = (
        Backup.select(Backup.began_at, fn.SUM(Chunk.length))
        .join(Chunk, on=refers_to_chunk(grace_us))
        .where(unused & _has_row(Copy.chunk, _is_unmarked_copy(True)))
        .group_by(Backup.backup_id, Backup.began_at)
        .order_by(Backup.began_at)
    )
    unconfirmed = _sum_chunk_bytes(unused & _IS_UNCONFIRMED & _has_stray(True))
    disk_bytes = _sum_copy_bytes(unused & _is_unmarked_copy(True)) + unconfirmed
    return ReclaimEstimate(until_at, disk_bytes, unconfirmed, [(at, int(size)) for at, size in rows(losses)])


def reclaim(until_at: int, operator: str, limit: int) -> int:
    """Mark all copies of up to `limit` chunks unused as of `until_at` for deletion. Return the chunk count."""
    check_reconciled()
    chosen = _lock_deletable(_is_reclaimable(until_at), True, limit)
    if size := _mark_for_deletion(chosen, True):
        events.record(kinds.SpaceReclaimed(bytes=size), operator=operator)
    return len(chosen)


def sum_unused_bytes(node_id: str) -> int:
    """Return the total size of the copies on a node that no file needs."""
    return _sum_chunk_bytes(_IS_UNUSED & _has_row(Copy.chunk, Copy.node.concat("") == node_id))


def sum_pending_bytes() -> int:
    """Return the total size of the unused copies that are marked for deletion but haven't been deleted yet."""
    return _sum_copy_bytes((Copy.state == "doomed") & NOT_GOOD & _IS_UNUSED)


def _is_reclaimable(until_at: int) -> Expression:
    kept_timelines = Backup.select(SQL("1")).where(holds_kept_timeline() & was_used_in_backup())
    return (Chunk.unreferenced_at <= until_at) & ~fn.EXISTS(kept_timelines)


def _is_unused_in_account(account_id: str) -> Expression:
    return (Chunk.account_id == account_id) & _IS_UNUSED


def _is_unprotected(retention_periods: ChunkRetentionPeriods, moment: int, *, is_full: bool = False) -> Expression:
    """Build the SQL condition that none of the `retention_periods` covers a chunk at `moment`.

    Set `is_full` when freeing space on a full node. Backups that let full nodes delete their chunks
    (`Backup.is_yielding`) are then ignored.
    """
    keeps = refers_to_chunk(retention_periods.backup_us)
    return (
        (Chunk.unreferenced_at < moment - retention_periods.transfer_us)
        & (Chunk.is_sealed | (Chunk.unreferenced_at < moment - retention_periods.unsealed_us))
        & ~fn.EXISTS(Backup.select(SQL("1")).where(keeps & ~Backup.is_yielding if is_full else keeps))
    )


def _list_collecting_nodes(nodes: Any) -> ModelSelect[Node]:
    return Node.select(Node.node_id).where(Node.is_collecting & nodes)


def _is_unmarked_copy(nodes: Any) -> Expression:
    # The concatenation stops the database from reading every row for these nodes instead of just the few for one chunk.
    return (Copy.state != "doomed") & Copy.node.concat("").in_(_list_collecting_nodes(nodes))


def _is_unmarked_stray(nodes: Any) -> Expression:
    return Stray.doomed_at.is_null() & Stray.node.concat("").in_(_list_collecting_nodes(nodes))


def _has_row(column: Any, which: Any = True) -> Expression:
    """Build the SQL condition that some row refers to the chunk.

    This avoids EXISTS, which might make PostgreSQL scan the whole table.
    """
    return Expression(column.model.select(fn.COUNT(SQL("*"))).where((column == Chunk.chunk_id) & which), ">", 0)


def _has_stray(nodes: Any) -> Expression:
    return _HAS_ACCOUNT & _has_row(Stray.chunk_id, _is_unmarked_stray(nodes))


def _has_file(nodes: Any) -> Expression:
    """Build the SQL condition that one of these nodes may have a chunk file that can be marked for deletion."""
    return _has_row(Copy.chunk, _is_unmarked_copy(nodes)) | _has_stray(nodes)


def _lock_deletable(chunks: Any, nodes: Any, limit: int) -> dict[str, int]:
    """Lock chunks that no file needs, and return their lengths by ID, oldest first."""
    query = Chunk.select(Chunk.chunk_id, Chunk.length).where(chunks & _has_file(nodes) & ~_has_row(Extent.chunk))
    return dict(rows(locked(query.order_by(Chunk.unreferenced_at).limit(limit))))


def _take_bytes(lengths: dict[str, int], total_bytes: int) -> dict[str, int]:
    """Take chunks in order until their lengths add up to at least `total_bytes`."""
    chosen = {}
    for chunk_id, length in lengths.items():
        if total_bytes <= 0:
            break
        chosen[chunk_id] = length
        total_bytes -= length
    return chosen


def _mark_for_deletion(chunks: dict[str, int], nodes: Any) -> int:
    """Mark the copies and strays of locked chunks for deletion, and return their total size.

    This first rechecks that no file needs the chunks. `nodes` is an SQL condition that selects the nodes, or True for
    all nodes. Any backup that refers to one of the chunks is marked as broken, because it can no longer be fully
    restored.
    """
    unneeded = Chunk.chunk_id.in_(list(chunks)) & ~_has_row(Extent.chunk)
    size = _sum_copy_bytes(unneeded & _is_unmarked_copy(nodes)) + _sum_chunk_bytes(
        unneeded & _IS_UNCONFIRMED & _has_stray(nodes)
    )
    ids = Chunk.select(Chunk.chunk_id).where(unneeded)
    loses_chunk = fn.EXISTS(ids.where(was_used_in_backup(), _has_row(Copy.chunk)))
    Backup.update(is_broken=True).where(~Backup.is_broken, loses_chunk).execute()
    Copy.update(state="doomed").where(Copy.chunk.in_(ids) & _is_unmarked_copy(nodes)).execute()
    Stray.update(doomed_at=now()).where(
        Stray.chunk_id.in_(ids.where(_HAS_ACCOUNT)) & _is_unmarked_stray(nodes)
    ).execute()
    return size


def _sum_copy_bytes(copies: Any) -> int:
    return int(Copy.select(fn.SUM(Chunk.length)).join(Chunk).where(copies).scalar() or 0)


def _sum_chunk_bytes(chunks: Any) -> int:
    return int(Chunk.select(fn.SUM(Chunk.length)).where(chunks).scalar() or 0)
