"""Count files, payments, and chunks with all, some or none of their copies.

This reads whole tables, so it is too slow to run for each request.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from peewee import JOIN, SQL, Case, fn

from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.core.replication.placement import wanted_copies
from cloudgrpc.core.replication.pool import DiskUse
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.encryption import plain_data
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.models import IS_CONTENT, Chunk, Copy, Entry, Extent, Node, Version
from cloudgrpc.meta.payment_models import Payment
from cloudgrpc.meta.replication.copies import staying_nodes
from cloudgrpc.meta.replication.spread import NOT_GOOD

# This must be written exactly as in the partial index of files. Otherwise SQLite would read every entry.
IS_FILE = SQL("kind = 'file'")


@dataclass(frozen=True)
class Count:
    """The totals at one moment. `counted_at` is by the database's clock, in microseconds since 1970."""

    whole: int  # chunks that files need and that have all wanted copies on online nodes
    missing: int  # needed chunks with fewer copies
    unreachable: int  # those of them whose good copies are all on offline nodes
    lost: int  # needed chunks without a good copy on any node
    copies_missing: int
    bytes_missing: int
    copies_wanted: int
    unsealed: int  # chunks that files need and that are not encrypted
    bytes_unsealed: int
    files: int  # without those in the trash
    payments: dict[str, int]  # by status
    revenue_xaf: int  # from completed payments
    counted_at: int
    disk: DiskUse

    @property
    def chunks(self) -> int:
        return self.whole + self.missing + self.lost


def count(factor: int) -> Count:
    wanted = wanted_copies(factor, staying_nodes())
    chunks, whole, lost, unreachable, copies_missing, bytes_missing, first_bytes, all_bytes = _tally(wanted)
    if lost or unreachable:  # every file can be read without its previews, and lost ones are made again
        previews = Chunk.chunk_id.in_(Extent.select(Extent.chunk).where(~IS_CONTENT))
        _, _, gone, offline, *_ = map(int, rows(counted(wanted, _online(), previews, Copy.state == "good"))[0])
        chunks, lost, unreachable = chunks - gone, lost - gone, unreachable - offline
    history_bytes = _history_bytes()
    unsealed_chunks, bytes_unsealed = plain_data.count()
    payments, revenue = _payments()
    return Count(
        whole=whole,
        missing=chunks - whole - lost,
        unreachable=unreachable,
        lost=lost,
        copies_missing=copies_missing,
        bytes_missing=bytes_missing,
        copies_wanted=wanted,
        unsealed=unsealed_chunks,
        bytes_unsealed=bytes_unsealed,
        files=_files() - _files_below(Entry.trashed_at.is_null(False) | Entry.purged_at.is_null(False)),
        payments=payments,
        revenue_xaf=revenue,
        counted_at=now(),
        disk=DiskUse(first_bytes - history_bytes, history_bytes, _deleted_bytes(), all_bytes - first_bytes),
    )


def _tally(wanted: int) -> tuple[int, ...]:
    """Return the numbers of needed, complete, lost and unreachable chunks and of missing copies, and the missing bytes.

    The last two numbers are the bytes of one copy of each needed chunk, and of all their copies.

    The index of copies by chunk does not contain their state, and reading the rows is slow. So all copies are first
    counted as good. The few chunks with a copy that is not good are then counted again, to correct the result.
    """
    online = _online()
    doubtful = Chunk.chunk_id.in_(Copy.select(Copy.chunk).where(NOT_GOOD))
    of_doubtful = (counted(wanted, online, doubtful), counted(wanted, online, doubtful, Copy.state == "good"))
    all_copies, doubtful_all, doubtful_good = (rows(query)[0] for query in (counted(wanted, online), *of_doubtful))
    return tuple(
        int(total) - int(wrong) + int(right)
        for total, wrong, right in zip(all_copies, doubtful_all, doubtful_good, strict=True)
    )


def _online() -> list[str]:
    return [node_id for (node_id,) in rows(Node.select(Node.node_id).where(Node.is_online))]


def counted(wanted: int, online: list[str], chunks: Any = True, copies: Any = True) -> Any:
    """Return the query for the numbers of `_tally`, limited by conditions on Chunk and Copy."""
    here = fn.SUM(Case(None, [(Copy.node.in_(online), 1)], 0))
    copies_by_chunk = (
        Chunk.select(Chunk.length.alias("length"), here.alias("here"), fn.COUNT(Copy.node).alias("anywhere"))
        .join(Copy, JOIN.LEFT_OUTER, on=(Copy.chunk == Chunk.chunk_id) & copies)
        .where(Chunk.unreferenced_at.is_null() & chunks)
        .group_by(Chunk.chunk_id)
        .alias("held")
    )
    is_there = copies_by_chunk.c.anywhere > 0
    lacking = Case(None, [(is_there & (copies_by_chunk.c.here < wanted), wanted - copies_by_chunk.c.here)], 0)
    return copies_by_chunk.select_from(
        fn.COUNT(SQL("*")),
        _sum(Case(None, [(is_there & (copies_by_chunk.c.here >= wanted), 1)], 0)),
        _sum(Case(None, [(is_there, 0)], 1)),
        _sum(Case(None, [(is_there & (copies_by_chunk.c.here == 0), 1)], 0)),
        _sum(lacking),
        _sum(lacking * copies_by_chunk.c.length),
        _sum(Case(None, [(is_there, copies_by_chunk.c.length)], 0)),
        _sum(copies_by_chunk.c.anywhere * copies_by_chunk.c.length),
    )


def _history_bytes() -> int:
    """Return the size of the stored chunks that only older versions and deleted entries use."""
    found = tree.below(Entry.trashed_at.is_null(False) | Entry.purged_at.is_null(False))
    older = Version.select(Version.version_id) - Entry.select(Entry.version_id)
    deleted = Entry.select(Entry.version_id).where(Entry.entry_id.in_(found.select(found.c.entry_id)))
    every = Extent.alias()
    uses = every.select(fn.COUNT(SQL("*"))).where(every.chunk == Extent.chunk)
    # These are look-ups for each chunk. As joins, PostgreSQL expects one row of them and takes quadratic time.
    good = Copy.select(_sum(Case(None, [(Copy.state == "good", 1)], 0))).where(Copy.chunk == Extent.chunk)
    length = Chunk.select(Chunk.length).where(Chunk.chunk_id == Extent.chunk)
    only_theirs = (
        Extent.select(Case(None, [(good > 0, length)], 0).alias("length"))
        .where(Extent.version.in_(older | deleted))
        .group_by(Extent.chunk)
        .having(fn.COUNT(SQL("*")) == uses)
        .alias("history")
    )
    return int(only_theirs.select_from(_sum(only_theirs.c.length)).with_cte(found).scalar())


def _deleted_bytes() -> int:
    copies = Copy.select(fn.COUNT(SQL("*"))).where((Copy.chunk == Chunk.chunk_id) & (Copy.state != "bad"))
    return int(Chunk.select(_sum(Chunk.length * copies)).where(Chunk.unreferenced_at.is_null(False)).scalar())


def _sum(of: Any) -> Any:
    return fn.COALESCE(fn.SUM(of), 0)


def _files() -> int:
    return int(Entry.select(fn.COUNT(SQL("*"))).where(IS_FILE).scalar())


def _files_below(tops: Any) -> int:
    found = tree.below(tops)
    query = tree.entries_of(found, fn.COUNT(SQL("*")))
    return int(query.where(found.c.kind == "file").scalar())


def _payments() -> tuple[dict[str, int], int]:
    query = Payment.select(Payment.state, fn.COUNT(Payment.payment_id), fn.SUM(Payment.amount_xaf))
    found = rows(query.group_by(Payment.state))
    amounts = {state: int(amount) for state, _, amount in found}
    return {state: count for state, count, _ in found}, amounts.get(State.COMPLETED, 0)
