"""Keep the cluster's chunk counts (tallies) up to date by recounting one range of IDs at a time.

Each range has its own tallies, which add up to the totals. A change to a chunk's copies adds an audit note, a row that
asks for the chunk's range to be recounted soon. Healthy uploads and deletions don't add a note, and are counted when
their range next comes up. Counting is read-only; a second transaction stores the result.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import (
    EXCLUDED,
    ColumnBase,
    Expression,
    ModelDelete,
    ModelInsert,
    ModelSelect,
    ModelUpdate,
    Select,
    chunked,
    fn,
)

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.replication.placement import count_target_copies
from cloudgrpc.core.replication.tally import EMPTY_TALLY, NO_HOLDERS, TALLY_FIELDS, ChunkTally
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.models import Cluster, new_id
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.prepared import batch_inserts
from cloudgrpc.gateway.meta.replication import tallies
from cloudgrpc.gateway.meta.replication.models import AuditNote, AuditRange, RangeTally, TotalTally
from cloudgrpc.gateway.meta.replication.tallies import ALL, IdSpan, SpanTallies, find_split_id, within

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# The target number of chunks, extents or entries per range. A range is split when it has more than twice as many.
RANGE_ROWS = 2500

# An upper bound that's larger than any length or timestamp.
UNBOUNDED = 1 << 62

# Maps (range, holders) to (length of the shortest chunk, tally).
_Tallies = dict[tuple[str, str], tuple[int | None, ChunkTally]]


@dataclass(frozen=True)
class RangeRecount:
    """The result of recounting a span, and the rows that it replaces."""

    span: IdSpan
    # The ranges to replace, as (`after_id`, `counted_at`) pairs.
    ranges: list[tuple[str, int]]
    # The audit notes to delete, as (`note_id`, `chunk_id`) pairs.
    notes: list[tuple[str, str]]
    # The new ranges. Empty for a small cluster.
    counted: list[SpanTallies]
    counted_at: int

    @property
    def changes_rows(self) -> bool:
        return bool(self.ranges or self.notes or self.counted)


def request_recount(chunk_ids: Iterable[str]) -> None:
    """Add audit notes for chunks that are under-replicated or whose copies have changed."""
    note_id = new_id()
    for batch in chunked(set(chunk_ids), 256):
        _insert_note.insert_all([(chunk_id, note_id) for chunk_id in batch])


def find_changed_range(after: str) -> IdSpan | None:
    """Return the first range with an audit note after the given ID, wrapping around at the end."""
    chunk_id = _find_first_changed_chunk(after) or _find_first_changed_chunk("")
    return _to_span(_find_range_containing(chunk_id)) if chunk_id else None


def find_range_with_loss(after: str) -> IdSpan | None:
    """Return the first range from the given ID onwards that had lost chunks, wrapping around at the end.

    These ranges are recounted out of turn, so that the alert clears soon after the damaged files are deleted.
    """
    # Check the total first. Otherwise PostgreSQL may read a row for every range just to find that none has lost chunks.
    if not any(_count_lost_chunks()):
        return None
    spans = (span for first in (after, "") for span in tallies.find_spans(NO_HOLDERS, UNBOUNDED, first))
    return next((span for span in spans if span != ALL), None)


def find_oldest_range() -> IdSpan:
    """Return the least recently counted range."""
    return _to_span(_find_oldest_range(UNBOUNDED))


def is_up_to_date(idle_since_at: int) -> bool:
    """Return whether every range has been counted since the cluster last changed, and within the last day."""
    return _find_oldest_range(max(idle_since_at, now() - DAY_US)) is None


def find_overdue_range() -> IdSpan | None:
    """Return a range that hasn't been counted since a node left or an admin requested an immediate repair.

    The range may have newer chunks on that node that don't appear in any tally yet.
    """
    timestamp_rows = [*_select_departure_times(), *_repair_requested_at()]
    current_time = now()
    causes = []
    for timestamps in timestamp_rows:
        # Ignore timestamps in the future, which come from a clock that was ahead.
        causes += [at for at in timestamps if at and at <= current_time]
    if not causes:
        return None
    counted_before_last_cause = _find_oldest_range(max(causes))
    return IdSpan(*counted_before_last_cause) if counted_before_last_cause else None


def recount(span: IdSpan) -> RangeRecount:
    """Recount a range, splitting it if it has grown or merging it with the next if it has shrunk.

    This is read-only. The result lists the stored ranges and audit notes that were read, so that `store` can detect a
    concurrent recount and delete only those notes. `find_split_id` returns None if a span has no more than the given
    number of rows.
    """
    counted_at = now()
    # Reload the range, because it may have changed since the caller chose it.
    span = _to_span(_find_range_from(span.after))
    following = _find_range_from(span.last)
    if following and following[0] == span.last and not find_split_id(IdSpan(span.after, following[1]), RANGE_ROWS):
        span = IdSpan(span.after, following[1])
    pieces = []
    rest = span
    while find_split_id(rest, 2 * RANGE_ROWS):
        last = find_split_id(rest, RANGE_ROWS)
        if not last:
            break
        pieces.append(IdSpan(rest.after, last))
        rest = IdSpan(last, span.last)
    # `ALL` covers every ID. A cluster small enough to fit in one range stores no ranges and is counted on demand.
    counted = [tallies.count(piece) for piece in (*pieces, rest) if piece != ALL]
    return RangeRecount(span, _list_ranges_in(*span), _list_notes_in(*span), counted, counted_at)


def store(result: RangeRecount, factor: int) -> None:
    """Replace a span's ranges and update the totals, unless another gateway has done so since the recount.

    `factor` is the configured replication factor. `holders` is a single string that lists the nodes with a good copy of
    a chunk.
    """
    if not _lock_cluster():
        # A prepared statement that had to wait for a restore only sees the deleted row.
        _lock_cluster()
    if _list_ranges_in(*result.span) != result.ranges:
        return
    before = {row[:2]: (row[2], ChunkTally(*row[3:])) for row in _list_tallies_in(*result.span)}
    after = {
        (counted.span.after, holders): (counted.shortest_bytes.get(holders), tally)
        for counted in result.counted
        for holders, tally in counted.tallies.items()
    }
    _replace_tallies(before, after)
    _delete_ranges(*result.span)
    for counted in result.counted:
        prepared.insert_row(
            AuditRange, after_id=counted.span.after, last_id=counted.span.last, counted_at=result.counted_at
        )
    _delete_notes(result.notes)
    # From now on, an upload with fewer copies than this adds an audit note. A small cluster has no ranges, so it needs
    # no notes.
    _set_expected_copies(count_target_copies(factor, tallies.count_staying_nodes()) if result.counted else 0)


def _replace_tallies(before: _Tallies, after: _Tallies) -> None:
    """Write the tally rows that changed, keyed by range and holders, and apply the differences to the totals."""
    changes: defaultdict[str, ChunkTally] = defaultdict(ChunkTally)
    for (after_id, holders), row in before.items() if before != after else ():
        if row != after.get((after_id, holders)):
            _delete_tally(after_id, holders)
            changes[holders] -= row[1]
    with batch_inserts(_insert_tally):
        for (after_id, holders), row in after.items():
            if row != before.get((after_id, holders)):
                _insert_tally(after_id, holders, row[0], *vars(row[1]).values())
                changes[holders] += row[1]
    for holders, change in changes.items():
        if change != EMPTY_TALLY:
            _add_to_total(holders, *vars(change).values())
    if changes:
        _delete_empty_totals()


def _delete_notes(notes: Sequence[tuple[str, str]]) -> None:
    by_note: defaultdict[str, list[str]] = defaultdict(list)
    for note_id, chunk_id in notes:
        by_note[note_id].append(chunk_id)
    for note_id, chunk_ids in by_note.items():
        _delete_note_rows(note_id, chunk_ids)


def _to_span(row: tuple[str, str] | None) -> IdSpan:
    return IdSpan(*row) if row else ALL


def _starts_in_span(after_id: ColumnBase, after: str, last: str) -> Expression:
    return (after_id >= after) & (after_id < last)


@prepared.exists
def _lock_cluster() -> Select:
    return locked(Cluster.select(Cluster.cluster_id))


def _select_range() -> ModelSelect[AuditRange]:
    return AuditRange.select(AuditRange.after_id, AuditRange.last_id).limit(1)


@prepared.change
def _add_to_total(holders: str, *change: int) -> ModelInsert:
    sums = {getattr(TotalTally, name): getattr(TotalTally, name) + getattr(EXCLUDED, name) for name in TALLY_FIELDS}
    query = TotalTally.insert(holders=holders, **dict(zip(TALLY_FIELDS, change, strict=True)))
    return query.on_conflict(conflict_target=[TotalTally.holders], update=sums)


@prepared.row(tuple[str, str])
def _find_range_containing(chunk_id: str) -> ModelSelect[AuditRange]:
    return _select_range().where(AuditRange.after_id < chunk_id).order_by(AuditRange.after_id.desc())


@prepared.row(tuple[str, str])
def _find_range_from(after: str) -> ModelSelect[AuditRange]:
    return _select_range().where(AuditRange.after_id <= after).order_by(AuditRange.after_id.desc())


@prepared.row(tuple[str, str])
def _find_oldest_range(before: int) -> ModelSelect[AuditRange]:
    return _select_range().where(AuditRange.counted_at < before).order_by(AuditRange.counted_at)


@prepared.rows(tuple[str, int])
def _list_ranges_in(after: str, last: str) -> ModelSelect[AuditRange]:
    query = AuditRange.select(AuditRange.after_id, AuditRange.counted_at)
    return query.where(_starts_in_span(AuditRange.after_id, after, last)).order_by(AuditRange.after_id)


@prepared.rows(tuple[str, str, int | None, *tuple[int, ...]])
def _list_tallies_in(after: str, last: str) -> ModelSelect[RangeTally]:
    columns = (getattr(RangeTally, name) for name in ("after_id", "holders", "shortest_bytes", *TALLY_FIELDS))
    return RangeTally.select(*columns).where(_starts_in_span(RangeTally.after_id, after, last))


@prepared.change
def _insert_tally(after_id: str, holders: str, shortest_bytes: int | None, *sums: int) -> ModelInsert:
    named = dict(zip(TALLY_FIELDS, sums, strict=True))
    return RangeTally.insert(after_id=after_id, holders=holders, shortest_bytes=shortest_bytes, **named)


@prepared.change
def _delete_tally(after_id: str, holders: str) -> ModelDelete:
    return RangeTally.delete().where(RangeTally.after_id == after_id, RangeTally.holders == holders)


@prepared.change
def _insert_note(chunk_id: str, note_id: str) -> ModelInsert:
    return AuditNote.insert(chunk_id=chunk_id, note_id=note_id)


@prepared.rows(tuple[str, str])
def _list_notes_in(after: str, last: str) -> ModelSelect[AuditNote]:
    return AuditNote.select(AuditNote.note_id, AuditNote.chunk_id).where(within(AuditNote.chunk_id, after, last))


@prepared.change
def _delete_note_rows(note_id: str, ids: Sequence[str]) -> ModelDelete:
    return AuditNote.delete().where(AuditNote.chunk_id.in_(ids), AuditNote.note_id == note_id)


@prepared.change
def _set_expected_copies(copies: int) -> ModelUpdate:
    return Cluster.update(copies_expected=copies).where(Cluster.copies_expected != copies)


@prepared.row(str | None)
def _find_first_changed_chunk(after: str) -> ModelSelect[AuditNote]:
    return AuditNote.select(fn.MIN(AuditNote.chunk_id)).where(AuditNote.chunk_id > after)


@prepared.rows(int)
def _count_lost_chunks() -> ModelSelect[TotalTally]:
    return TotalTally.select(TotalTally.chunks).where(TotalTally.holders == NO_HOLDERS)


@prepared.rows(tuple[int | None, int | None, int | None])
def _select_departure_times() -> ModelSelect[Node]:
    return Node.select(Node.offline_since_at, Node.draining_at, Node.distrusted_at)


@prepared.rows(tuple[int])
def _repair_requested_at() -> ModelSelect[Cluster]:
    return Cluster.select(Cluster.repair_asked_at)


@prepared.change
def _delete_ranges(after: str, last: str) -> ModelDelete:
    return AuditRange.delete().where(_starts_in_span(AuditRange.after_id, after, last))


@prepared.change
def _delete_empty_totals() -> ModelDelete:
    return TotalTally.delete().where(*(getattr(TotalTally, name) == 0 for name in TALLY_FIELDS))
