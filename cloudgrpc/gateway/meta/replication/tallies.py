"""Count the chunks and files in an ID range, and read the totals that the audit maintains."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING, Any, NamedTuple

from peewee import SQL, Case, ColumnBase, Expression, Field, ModelSelect, fn

from cloudgrpc.core.replication.tally import EMPTY_TALLY, NO_HOLDERS, TALLY_FIELDS, ChunkTally
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import is_postgres, now
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication.models import AuditRange, Chunk, Copy, RangeTally, TotalTally

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

# A sentinel that sorts after every ID.
END = "z" * 33

RANGES_PER_PAGE = 16

# The batch size for reading a cluster that has no ranges yet, since its rows might not all fit in memory.
ROWS_AT_ONCE = 10_000


class IdSpan(NamedTuple):
    """The IDs after `after`, up to and including `last`."""

    after: str
    last: str


ALL = IdSpan("", END)


@dataclass(frozen=True)
class SpanTallies:
    """The counts for a span. Both mappings are keyed by holders."""

    span: IdSpan
    tallies: dict[str, ChunkTally]
    # The length of the shortest referenced chunk.
    shortest_bytes: dict[str, int]


@dataclass(frozen=True)
class AuditTotals:
    """The tallies for the whole cluster, keyed by holders, and when the oldest range in them was counted."""

    tallies: dict[str, ChunkTally]
    counted_at: int


def get_totals() -> AuditTotals:
    """Return the stored totals, or count them now if there aren't any, as in a small cluster."""
    oldest_at = _get_oldest_counted_at()
    if oldest_at is None:
        sums: defaultdict[str, ChunkTally] = defaultdict(ChunkTally)
        for part in split_span(ALL):
            for holders, tally in count(part).tallies.items():
                sums[holders] += tally
        return AuditTotals(dict(sums), now())
    return AuditTotals({row[0]: ChunkTally(*row[1:]) for row in _list_totals()}, oldest_at)


def count(span: IdSpan) -> SpanTallies:
    """Count a span by reading its chunk and entry rows.

    The totals are grouped by holders (the nodes with a good copy). A referenced chunk is live if it's used by the
    latest version of a file outside the trash, and otherwise counts as history. An unused chunk only counts towards
    `deleted_bytes`, once for each copy on disk.
    """
    newest = _list_chunk_folders_in(*span)
    files = [folder_id for folder_id, kind in _list_entries_in(*span) if kind == "file"]
    live_folders = _find_live_folders({*files, *(folder_id for _, folder_id in newest)})
    live = {chunk_id for chunk_id, folder_id in newest if folder_id in live_folders}
    previews = set(_list_previews_in(*span))
    sums: defaultdict[str, Counter[str]] = defaultdict(Counter)
    shortest: dict[str, int] = {}
    for chunk_id, length, saved_bytes, is_sealed, joined, unused_copies in _list_chunks_in(*span):
        holders = sort_holders(joined)
        counter = sums[holders]
        if unused_copies is not None:
            counter["deleted_bytes"] += length * unused_copies
            continue
        shortest[holders] = min(length, shortest.get(holders, length))
        counter["chunks"] += 1
        counter["size_bytes"] += length
        counter["saved_bytes"] += saved_bytes
        if chunk_id in previews:
            counter["previews"] += 1
        if chunk_id not in live:
            counter["history_bytes"] += length
        if not is_sealed:
            counter.update(unsealed=1, bytes_unsealed=length)
    # Files have no holders, so the file count goes in the tally with the empty key.
    sums[NO_HOLDERS]["files"] = sum(folder_id in live_folders for folder_id in files)
    tallies = {holders: replace(EMPTY_TALLY, **counter) for holders, counter in sums.items() if counter.total()}
    return SpanTallies(span, tallies, shortest)


def find_split_id(span: IdSpan, rows: int) -> str | None:
    """Return the ID at which a span first reaches `rows` rows in any table, or None if no table has more."""
    pairs = [query(*span, rows - 1) for query in _ROWS_AFTER]
    return min((pair[0] for pair in pairs if pair[1:] and pair[0] != span.last), default=None)


def split_span(span: IdSpan) -> Iterator[IdSpan]:
    """Yield a single range unchanged, or split the full ID space into parts that fit in memory."""
    if span == ALL:
        while last := find_split_id(span, ROWS_AT_ONCE):
            yield IdSpan(span.after, last)
            span = IdSpan(last, span.last)
    yield span


def find_spans(holders: str, max_bytes: int, first: str = "") -> Iterator[IdSpan]:
    """Yield the spans that, when last counted, had referenced chunks of up to `max_bytes` with these holders."""
    if not _has_ranges():
        yield ALL
        return
    while page := _find_ranges_with(holders, max_bytes, first):
        yield from (IdSpan(*row) for row in page)
        first = page[-1][1]


@prepared.number
def count_staying_nodes() -> ModelSelect[Node]:
    """Return the number of nodes that aren't draining, including offline nodes."""
    return Node.select(fn.COUNT(Node.node_id)).where(Node.draining_at.is_null())


def chunk_holders_sql() -> ModelSelect[Copy]:
    """Build an SQL expression that joins the IDs of the nodes with a good copy of a `Chunk`, in any order."""
    joined = fn.STRING_AGG(Copy.node, SQL("','")) if is_postgres() else fn.GROUP_CONCAT(Copy.node)
    return Copy.select(fn.COALESCE(joined, NO_HOLDERS)).where(Copy.chunk == Chunk.chunk_id, Copy.state == "good")


@lru_cache(maxsize=1 << 16)
def sort_holders(holders: str) -> str:
    """Sort the result of `chunk_holders_sql`, so that a group has the same key on any engine and in any locale."""
    return ",".join(sorted(holders.split(",")))


def within(column: ColumnBase, after: str, last: str) -> Expression:
    """Build the SQL condition that a column is in the span from `after` (exclusive) to `last` (inclusive)."""
    return (column > after) & (column <= last)


def _find_live_folders(folder_ids: Iterable[str | None]) -> set[str]:
    """Return these folders and their ancestors, excluding any that are deleted or inside a deleted folder."""
    children: defaultdict[str | None, list[str]] = defaultdict(list)
    seen = set[str]()
    todo = {folder_id for folder_id in folder_ids if folder_id}
    while todo:
        seen |= todo
        parent_rows = _list_parents(sorted(todo))
        undeleted = [(entry_id, parent_id) for entry_id, parent_id, deleted_at in parent_rows if deleted_at is None]
        for entry_id, parent_id in undeleted:
            children[parent_id].append(entry_id)
        todo = {parent_id for _, parent_id in undeleted if parent_id} - seen
    live = children[None]
    # Breadth-first traversal: the list grows during the loop, so the loop visits the whole tree.
    for entry_id in live:
        live.extend(children[entry_id])
    return set(live)


# These queries use a lookup per row, because with a join PostgreSQL may scan the whole of the other table.
@prepared.rows(tuple[str, int, int, int, str | None, int | None])
def _list_chunks_in(after: str, last: str) -> ModelSelect[Chunk]:
    on_disk = Copy.select(fn.COUNT(SQL("*"))).where(Copy.chunk == Chunk.chunk_id, Copy.state != "bad")
    unused_copies = Case(None, [(Chunk.unreferenced_at.is_null(False), on_disk)])
    columns = Chunk.chunk_id, Chunk.length, Chunk.saved_bytes, Chunk.is_sealed, chunk_holders_sql(), unused_copies
    return Chunk.select(*columns).where(within(Chunk.chunk_id, after, last))


@prepared.rows(tuple[str, str | None])
def _list_chunk_folders_in(after: str, last: str) -> ModelSelect[Extent]:
    """Return each extent's chunk, along with its file's folder if the extent belongs to the latest version."""
    if_newest = Case(None, [(Entry.version_id == Version.version_id, Entry.parent)])
    folder = Entry.select(if_newest).where(Entry.entry_id == Version.entry)
    version_folder = Version.select(folder).where(Version.version_id == Extent.version)
    return Extent.select(Extent.chunk, version_folder).where(within(Extent.chunk, after, last))


@prepared.rows(tuple[str, str])
def _find_ranges_with(holders: str, max_bytes: int, first: str) -> ModelSelect[RangeTally]:
    last_id = AuditRange.select(AuditRange.last_id).where(AuditRange.after_id == RangeTally.after_id)
    return (
        RangeTally.select(RangeTally.after_id, last_id)
        .where(RangeTally.holders == holders, RangeTally.after_id >= first)
        .where(RangeTally.shortest_bytes <= max_bytes)
        .order_by(RangeTally.after_id)
        .limit(RANGES_PER_PAGE)
    )


def _prepare_rows_after(column: Field[Any]) -> prepared.PreparedQuery[[str, str, int], list[str]]:
    @prepared.rows(str)
    def build(after: str, last: str, skipped: int) -> Any:
        return column.model.select(column).where(within(column, after, last)).order_by(column).limit(2).offset(skipped)

    return build


_ROWS_AFTER = [_prepare_rows_after(column) for column in (Chunk.chunk_id, Extent.chunk, Entry.entry_id)]


@prepared.rows(tuple[str, *tuple[int, ...]])
def _list_totals() -> ModelSelect[TotalTally]:
    return TotalTally.select(TotalTally.holders, *(getattr(TotalTally, name) for name in TALLY_FIELDS))


# SQLite only uses the partial index if the condition has no bound parameters.
@prepared.rows(str)
def _list_previews_in(after: str, last: str) -> ModelSelect[Extent]:
    return Extent.select(Extent.chunk).where(SQL("position < 0"), within(Extent.chunk, after, last))


@prepared.rows(tuple[str | None, str])
def _list_entries_in(after: str, last: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.parent, Entry.kind).where(within(Entry.entry_id, after, last))


@prepared.rows(tuple[str, str | None, int | None])
def _list_parents(ids: Sequence[str]) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.parent, fn.COALESCE(Entry.trashed_at, Entry.purged_at))
    return query.where(Entry.entry_id.in_(ids))


@prepared.row(int | None)
def _get_oldest_counted_at() -> ModelSelect[AuditRange]:
    return AuditRange.select(fn.MIN(AuditRange.counted_at))


@prepared.exists
def _has_ranges() -> ModelSelect[AuditRange]:
    return AuditRange.select(AuditRange.after_id).where(AuditRange.after_id == "")
