"""Mark copies of unused chunks as doomed before their grace period ends: on a full node, or for an operator.

`orphans` explains what follows. The chunks of open uploads are in another table, and so are never touched.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from peewee import SQL, fn

from cloudgrpc.core.units import format_size
from cloudgrpc.errors import DriveRestored
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.database.recent_backups import refers_to_chunk
from cloudgrpc.meta.database.restore_mode import is_restored
from cloudgrpc.meta.db import locked, rows
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import Backup, Chunk, Copy, Extent, Node
from cloudgrpc.meta.replication.spread import NOT_GOOD


@dataclass(frozen=True)
class Holds:
    """How long even a full node keeps an unused chunk."""

    transfer_us: int  # after its last use, for transfers that are still ending
    unsealed_us: int  # the same for an unencrypted one: a download may have begun before encryption replaced it
    backup_us: int  # after a backup that refers to it


@dataclass(frozen=True)
class Price:
    """What deleting the chunks that were unused by `until_at` frees and costs."""

    until_at: int
    disk_bytes: int
    backups: list[tuple[int, int]]  # when each affected backup was made, and the bytes of content that it loses


def relieve(node_id: str, excess_bytes: int, holds: Holds, limit: int) -> int:
    """Mark a node's copies that were unused for longest, until they add up to `excess_bytes`. Return their size."""
    if is_restored():
        return 0
    here, moment = Copy.node == node_id, confirmed_now()
    excess_bytes -= _disk_bytes(here & (Copy.state == "doomed") & NOT_GOOD)
    is_free = (
        (Chunk.unreferenced_at < moment - holds.transfer_us)
        & (Chunk.is_sealed | (Chunk.unreferenced_at < moment - holds.unsealed_us))
        & ~fn.EXISTS(Backup.select(SQL("1")).where(refers_to_chunk(holds.backup_us)))
    )
    chosen = []
    for chunk_id, length in _oldest(is_free, here, limit):
        if excess_bytes <= 0:
            break
        chosen.append(chunk_id)
        excess_bytes -= length
    size = _doom(chosen, here)
    if size:
        words = f"{node_id} is nearly full, so {format_size(size)} of unused chunks are deleted early"
        events.record("chunks.reclaimed", words, node_id=node_id, bytes=size)
    return size


def check_open() -> None:
    """Check that the drive is not waiting to be reconciled after a restore. Raises: DriveRestored."""
    if is_restored():
        raise DriveRestored


def price(until_at: int | None, grace_us: int) -> Price:
    """Return what `reclaim` would do. `until_at`: None for all unused chunks."""
    if until_at is None:
        until_at = int(Chunk.select(fn.MAX(Chunk.unreferenced_at)).scalar() or 0)
    unused = Chunk.unreferenced_at <= until_at
    losses = (
        Backup.select(Backup.began_at, fn.SUM(Chunk.length))
        .join(Chunk, on=refers_to_chunk(grace_us))
        .where(unused & _has_copy(True))
        .group_by(Backup.backup_id, Backup.began_at)
        .order_by(Backup.began_at)
    )
    return Price(until_at, _disk_bytes(unused & _deletable()), [(at, int(size)) for at, size in rows(losses)])


def reclaim(until_at: int, operator: str, limit: int) -> int:
    """Mark all copies of up to `limit` chunks that were unused by `until_at`. Return the number of chunks."""
    check_open()
    chosen = [chunk_id for chunk_id, _ in _oldest(Chunk.unreferenced_at <= until_at, True, limit)]
    if size := _doom(chosen, True):
        words = f"{format_size(size)} of unused chunks are deleted early"
        events.record("chunks.reclaimed", words, by=events.OPERATOR, operator=operator, bytes=size)
    return len(chosen)


def waiting_bytes() -> int:
    """Return the size of the unused copies that their nodes have yet to delete."""
    return _disk_bytes((Copy.state == "doomed") & NOT_GOOD & Chunk.unreferenced_at.is_null(False))


def _deletable() -> Any:
    return (Copy.state != "doomed") & Copy.node.not_in(Node.select(Node.node_id).where(~Node.is_collecting))


def _has_copy(copies: Any) -> Any:
    return fn.EXISTS(Copy.select(SQL("1")).where((Copy.chunk == Chunk.chunk_id) & _deletable() & copies))


def _is_needed(chunk_id: Any) -> Any:
    return fn.EXISTS(Extent.select(SQL("1")).where(Extent.chunk == chunk_id))


def _oldest(chunks: Any, copies: Any, limit: int) -> list[tuple[str, int]]:
    query = Chunk.select(Chunk.chunk_id, Chunk.length).where(chunks & _has_copy(copies) & ~_is_needed(Chunk.chunk_id))
    return rows(locked(query.order_by(Chunk.unreferenced_at).limit(limit)))


def _doom(chunk_ids: list[str], copies: Any) -> int:
    """Mark copies of locked chunks, after checking again that no file needs them. Return their size."""
    chosen = Copy.chunk.in_(chunk_ids) & _deletable() & copies & ~_is_needed(Copy.chunk)
    size = _disk_bytes(chosen)
    Copy.update(state="doomed").where(chosen).execute()
    return size


def _disk_bytes(copies: Any) -> int:
    return int(Copy.select(fn.SUM(Chunk.length)).join(Chunk).where(copies).scalar() or 0)
