"""Decide which chunks nodes can delete, and when. A mistake here loses data.

An orphan is a chunk with no extent. Its grace period starts at `unreferenced_at`. A stray is a file on a node that has
no copy row. Its grace period starts when an inventory first records it.

After the grace period, a single transaction rechecks that nothing needs the copy and marks it for deletion (the
"doomed" state). From then on, repair and uploads don't use that copy. The node is then told to delete it, and the rows
are deleted once the node confirms. After a restore from backup, nothing is deleted until an admin has reconciled the
database.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import ColumnBase, Expression, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.clock import TOLERANCE_US
from cloudgrpc.core.replication.placement import count_target_copies
from cloudgrpc.errors import NodeUnknown
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups.abandoned_timelines import get_deletion_cutoff
from cloudgrpc.gateway.meta.backups.restore_mode import is_read_only
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files.models import Extent
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication import audit
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.gateway.meta.replication.spread import NOT_GOOD
from cloudgrpc.gateway.meta.replication.tallies import END, count_staying_nodes, within
from cloudgrpc.gateway.meta.transfers.models import UploadChunk

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

# The maximum number of IDs per statement.
BATCH = 400

# If more copies than this are missing from a page, they're reported in a single event.
MAX_SEPARATE_EVENTS = 10


@dataclass(frozen=True)
class InventoryFindings:
    """The result of comparing one page of a node's inventory (its list of files) with the database."""

    # The number of files that aren't in any table. A high number suggests that this is the wrong database.
    unknown: int
    # The number of copies that are recorded as good but whose files are missing.
    missing: int


@dataclass(frozen=True)
class InventoryDifferences:
    """The chunk IDs that differ between one page of a node's inventory and the database."""

    # Good copies whose files are missing.
    missing: list[str]
    strays_gone: set[str]
    new_strays: set[str]
    # Files that have no copy row, but whose chunks are referenced and under-replicated.
    rescued: set[str]
    # See `InventoryFindings`.
    unknown: int

    @property
    def changes_rows(self) -> bool:
        return bool(self.missing or self.strays_gone or self.new_strays or self.rescued)


@dataclass(frozen=True)
class DueStray:
    """A stray whose grace period has expired.

    `keepers` lists the reliable nodes with good copies of the same chunk, which must be verified before the stray is
    deleted. It's empty if no file needs the chunk.
    """

    chunk_id: str
    checksum: str
    keepers: tuple[str, ...]


def mark_orphans_for_deletion(grace_us: int, limit: int) -> int:
    """Mark copies for deletion if no file has used their chunk for the grace period. Return the number marked."""
    if is_read_only() or not _has_orphan_older_than(grace_us):
        return 0
    due = [
        chunk.chunk_id
        for chunk in locked(
            Chunk.select(Chunk.chunk_id)
            .where(Chunk.unreferenced_at < get_deletion_cutoff(grace_us))
            .where(fn.EXISTS(Copy.select().where((Copy.chunk == Chunk.chunk_id) & (Copy.state != "doomed"))))
            .limit(limit)
        )
    ]
    # Extents link files to chunks. Check them too, so that a wrong `unreferenced_at` can't delete a chunk in use.
    referenced = {chunk_id for (chunk_id,) in rows(Extent.select(Extent.chunk).where(Extent.chunk.in_(due)))}
    deletable = [chunk_id for chunk_id in due if chunk_id not in referenced]
    return int(Copy.update(state="doomed").where(Copy.chunk.in_(deletable) & (Copy.state != "doomed")).execute())


def list_pending_deletions(node_id: str, limit: int) -> list[str]:
    """Return the chunk IDs of the copies and strays (files with no copy row) that a node must delete.

    The list is empty while garbage collection is stopped on the node.
    """
    if not _is_collecting(node_id) or is_read_only():
        return []
    return [*_list_copies_to_delete(node_id, limit), *_list_strays_to_delete(node_id, limit)][:limit]


def confirm_deleted(node_id: str, chunk_ids: Sequence[str]) -> None:
    """Delete the rows for copies and strays (files with no copy row) that the node has confirmed it deleted."""
    for start in range(0, len(chunk_ids), BATCH):
        batch = list(chunk_ids[start : start + BATCH])
        Copy.delete().where((Copy.node == node_id) & Copy.chunk.in_(batch) & (Copy.state == "doomed")).execute()
        Stray.delete().where(
            (Stray.node == node_id) & Stray.chunk_id.in_(batch) & Stray.doomed_at.is_null(False)
        ).execute()
    if chunk_ids:
        events.record(kinds.ChunksCollected(node_id=node_id, chunks=len(chunk_ids)))


def prune_chunk_rows(grace_us: int, limit: int) -> int:
    """Delete the rows for unreferenced chunks that have no copies. Return the number deleted.

    A crashed upload may have sent copies that were never recorded. When the node next lists its files, the chunk's row
    stops them from being counted as unknown, which would suggest that this is the wrong database. The row is therefore
    kept until every node has listed its files at least two grace periods after the chunk became unreferenced. This is
    safe even if nodes or gateways have been offline for a long time.
    """
    age_us = 2 * grace_us
    if not _has_orphan_older_than(age_us):
        return 0
    return prune_matching_chunk_rows(condition=True, age_us=age_us, limit=limit)


def prune_matching_chunk_rows(condition: ColumnBase | bool, age_us: int, limit: int) -> int:
    """Delete the rows for unreferenced chunks that match `condition` and have no copies. Return the number deleted.

    A row is kept until every node has listed its files at least `age_us` after the chunk became unreferenced, so that
    files left by a crashed upload aren't counted as unknown.
    """
    if is_read_only():
        return 0
    # A node that has never listed its files counts as time 0, so nothing is old enough to delete.
    oldest_inventory_at = Node.select(fn.MIN(fn.COALESCE(Node.inventory_at, 0))).scalar() or 0
    unused = [
        chunk.chunk_id
        for chunk in Chunk.select(Chunk.chunk_id)
        .where(Chunk.unreferenced_at < min(oldest_inventory_at, confirmed_now()) - age_us, condition)
        .where(~fn.EXISTS(Copy.select().where(Copy.chunk == Chunk.chunk_id)))
        .where(~fn.EXISTS(Stray.select().where(Stray.chunk_id == Chunk.chunk_id)))
        .limit(limit)
    ]
    # Extents link files to chunks. Check them too, in case `unreferenced_at` is wrong.
    referenced = {chunk_id for (chunk_id,) in rows(Extent.select(Extent.chunk).where(Extent.chunk.in_(unused)))}
    deletable = [chunk_id for chunk_id in unused if chunk_id not in referenced]
    return int(Chunk.delete().where(Chunk.chunk_id.in_(deletable)).execute())


def find_unknown_or_expired(chunk_ids: Sequence[str], grace_us: int) -> set[str]:
    """Return the given chunks (up to `BATCH`) that a cache can discard. This is read-only.

    These chunks aren't part of an upload, and are either unknown or have been unreferenced for the grace period.
    """
    is_kept = Chunk.unreferenced_at.is_null() | (Chunk.unreferenced_at > now() - grace_us)
    kept = Chunk.select(Chunk.chunk_id).where(Chunk.chunk_id.in_(list(chunk_ids)), is_kept)
    uploading = UploadChunk.select(UploadChunk.chunk_id).where(UploadChunk.chunk_id.in_(list(chunk_ids)))
    return set(chunk_ids) - {chunk_id for (chunk_id,) in rows(uploading + kept)}


def begin_page(node_id: str, after: str, max_copies: int) -> tuple[int, str]:
    """Return the database time, and the last chunk ID for the next page of a node's file list ("" for no limit).

    The page covers up to `max_copies` recorded copies. Without that limit, an emptied node would return a single page,
    and all its copies would be updated in one transaction. The time identifies copies that are too new to be listed.
    """
    last = _chunk_id_at_offset(node_id, after, skipped=max_copies - 1)
    return now(), last or ""


def find_differences(
    node_id: str, listed: Sequence[str], span: tuple[str, str], listed_at: int, wanted: int
) -> InventoryDifferences:
    """Compare one page of a node's inventory with the database, in both directions. This is read-only.

    The page covers the IDs after `span[0]` up to `span[1]`, or to the end if `span[1]` is "". `listed` is the IDs of
    the node's files. `listed_at` is the database time just before the list was requested, so copies recorded after that
    may not be in the list. `wanted` is the target number of copies per chunk.

    A file with no copy row is a stray. It's rescued (kept as a copy) if its chunk is referenced and has too few good
    copies, unless the file is marked for deletion.

    Raises: NodeUnknown if the node was removed in the meantime.
    """
    if not _node_exists(node_id):
        raise NodeUnknown(node_id=node_id)
    on_node = set(listed)
    page = (node_id, span[0], span[1] or END)
    copies = set(_copies_in_range(*page))
    stray_deletion_flags = dict(_strays_in_range(*page))
    # Reread the copies after reading the upload chunks. That way, a chunk whose upload is committed in between appears
    # in at least one of the results.
    unrecorded = on_node - copies
    unrecorded -= _find_ids_in(UploadChunk.chunk_id, unrecorded)
    unrecorded -= _find_ids_in(Copy.chunk, unrecorded, Copy.node == node_id)
    good_counts = _count_good_copies(unrecorded)
    rescued = {
        chunk_id
        for chunk_id in _find_ids_in(Extent.chunk, unrecorded)
        if good_counts.get(chunk_id, 0) < wanted and not stray_deletion_flags.get(chunk_id)
    }
    absent = copies - on_node
    return InventoryDifferences(
        missing=sorted(_find_ids_in(Copy.chunk, absent, _build_good_copy_condition(node_id, listed_at)))
        if absent
        else [],
        strays_gone=stray_deletion_flags.keys() - on_node,
        new_strays=unrecorded - rescued - stray_deletion_flags.keys(),
        rescued=rescued,
        unknown=len(unrecorded - _find_ids_in(Chunk.chunk_id, unrecorded)),
    )


def record_differences(
    node_id: str, listed: Sequence[str], span: tuple[str, str], listed_at: int, wanted: int
) -> InventoryFindings:
    """Update the database to match one page of a node's inventory (its list of files).

    Most files with no copy row become strays, to be deleted later. However, if the chunk is referenced and
    under-replicated, its file is recorded as a bad copy instead, unless it's marked for deletion. Bad copies are tried
    before any data is considered lost, and repair replaces them. These are the `rescued` files.

    `listed` is the chunk IDs that the node reported in the ID range `span`, when asked at `listed_at`. `wanted` is the
    target number of copies per chunk.
    """
    diff = find_differences(node_id, listed, span, listed_at, wanted)
    timestamp = now()
    for batch in _iter_batches(diff.rescued):
        Copy.insert_many(
            [{"chunk": chunk_id, "node": node_id, "state": "bad", "created_at": timestamp} for chunk_id in batch]
        ).on_conflict_ignore().execute()
    for batch in _iter_batches(diff.rescued | diff.strays_gone):
        Stray.delete().where((Stray.node == node_id) & Stray.chunk_id.in_(batch)).execute()
    for batch in _iter_batches(diff.new_strays):
        Stray.insert_many(
            [{"node": node_id, "chunk_id": chunk_id, "first_seen_at": timestamp} for chunk_id in batch]
        ).on_conflict_ignore().execute()
    return InventoryFindings(diff.unknown, record_missing(node_id, set(diff.missing), listed_at))


def find_due_strays(node_id: str, grace_us: int, factor: int, limit: int) -> list[DueStray]:
    """Return a node's strays (files with no copy row) whose grace period has expired.

    The list is empty while garbage collection is stopped on the node. Strays whose chunks have too few good copies are
    excluded.

    `factor` is the configured replication factor. If a file needs the chunk, the caller must verify the good copies on
    `keepers` before marking the stray for deletion.
    """
    if not _has_strays(node_id) or not _is_collecting(node_id):
        return []
    wanted = count_target_copies(factor, count_staying_nodes())
    is_needed = fn.EXISTS(Extent.select().where(Extent.chunk == Stray.chunk_id))
    good_copy_count = Copy.select(fn.COUNT(Copy.node)).where(Copy.chunk == Stray.chunk_id, _is_reliable_copy())
    query = (
        Stray.select(Stray.chunk_id, is_needed)
        .where(
            (Stray.node == node_id) & Stray.doomed_at.is_null() & (Stray.first_seen_at < get_deletion_cutoff(grace_us))
        )
        .where(~is_needed | (good_copy_count >= wanted))
    )
    due = []
    for chunk_id, is_referenced in rows(query.limit(limit)):
        if not is_referenced:
            due.append(DueStray(chunk_id, checksum="", keepers=()))
            continue
        checksum = Chunk.get_by_id(chunk_id).checksum
        due.append(DueStray(chunk_id, checksum, _list_keepers(chunk_id)))
    return due


def mark_stray_for_deletion(node_id: str, chunk_id: str, grace_us: int, verified: Iterable[str], factor: int) -> bool:
    """Recheck that a stray can be deleted, and mark it for deletion. Return False if it must be kept.

    A stray is a chunk file with no copy row for its node.

    It's kept if it has become a copy, belongs to an upload in progress, or is still in its grace period. It's
    also kept if a file needs the chunk and too few good copies were verified. `verified` is the nodes whose good copies
    have just been read. `factor` is the configured replication factor.
    """
    stray = locked(Stray.select().where((Stray.node == node_id) & (Stray.chunk_id == chunk_id))).first()
    # `record_good_copy` takes this lock too, so it can't turn the stray into a copy during these checks.
    locked(Chunk.select().where(Chunk.chunk_id == chunk_id)).execute()
    if (
        stray is None
        or stray.doomed_at is not None
        or stray.first_seen_at >= get_deletion_cutoff(grace_us)
        or is_read_only()
    ):
        return False
    # Check for an upload chunk before checking for a copy. A commit turns the first into the second, so in the opposite
    # order both checks could miss it.
    if UploadChunk.get_or_none(UploadChunk.chunk_id == chunk_id) is not None:
        return False
    if Copy.get_or_none((Copy.chunk == chunk_id) & (Copy.node == node_id)) is not None:
        return False
    if _is_referenced(chunk_id):
        keepers = set(_list_keepers(chunk_id))
        if len(keepers & set(verified)) < count_target_copies(factor, count_staying_nodes()):
            return False
    Stray.update(doomed_at=now()).where((Stray.node == node_id) & (Stray.chunk_id == chunk_id)).execute()
    return True


def _is_reliable_copy() -> Expression:
    """Return the condition that `Copy` is good, and that its node is trusted and isn't being drained."""
    reliable_nodes = Node.select(Node.node_id).where(Node.distrusted_at.is_null(), Node.draining_at.is_null())
    # The concatenation stops the database from using the node index, which would read all of a node's copies.
    return (Copy.state == "good") & Copy.node.concat("").in_(reliable_nodes)


def _list_keepers(chunk_id: str) -> tuple[str, ...]:
    return tuple(
        node_id for (node_id,) in rows(Copy.select(Copy.node).where(Copy.chunk == chunk_id, _is_reliable_copy()))
    )


def _has_orphan_older_than(age_us: int) -> bool:
    """Return whether any chunk has been unreferenced for this long. Most runs stop at this check."""
    return _has_chunk_unreferenced_before(confirmed_now() - age_us)


def _build_good_copy_condition(node_id: str, listed_at: int) -> Expression:
    """Build the SQL condition for a node's good copies that were recorded before it listed its files."""
    # A timestamp in the future comes from a clock that was ahead, so it doesn't make a copy count as newer than the
    # list.
    is_newer = Copy.created_at.between(listed_at, now() + TOLERANCE_US)
    return (Copy.node == node_id) & (Copy.state == "good") & ~is_newer


def record_missing(node_id: str, ids: set[str], listed_at: int) -> int:
    """Mark copies as bad because they were absent from the node's file list. Return the number marked.

    Skip any that are no longer good, or were recorded after the list was requested at `listed_at`.
    """
    missing: list[str] = []
    for batch in _iter_batches(ids):
        query = Copy.select(Copy.chunk).where(Copy.chunk.in_(batch), _build_good_copy_condition(node_id, listed_at))
        unchanged = [chunk_id for (chunk_id,) in rows(locked(query.order_by(Copy.chunk)))]
        Copy.update(state="bad").where(Copy.chunk.in_(unchanged), Copy.node == node_id).execute()
        missing += unchanged
    audit.request_recount(missing)
    if len(missing) > MAX_SEPARATE_EVENTS:
        events.record(kinds.CopiesMissing(node_id=node_id, chunk_id=missing[0], copies=len(missing)))
    else:
        for chunk_id in missing:
            events.record(kinds.CopyMissing(node_id=node_id, chunk_id=chunk_id))
    return len(missing)


def _is_referenced(chunk_id: str) -> bool:
    return Extent.get_or_none(Extent.chunk == chunk_id) is not None


def _count_good_copies(ids: set[str]) -> dict[str, int]:
    """Return the number of good copies of each chunk that has any."""
    counts = Copy.select(Copy.chunk, fn.COUNT(Copy.node)).where(Copy.state == "good").group_by(Copy.chunk)
    return dict(pair for batch in _iter_batches(ids) for pair in rows(counts.where(Copy.chunk.in_(batch))))


def _find_ids_in(column: Any, ids: set[str], condition: Any = True) -> set[str]:
    """Return the given IDs that appear in `column`, considering only rows that match `condition`."""
    query = column.model.select(column).where(condition)
    return {chunk_id for batch in _iter_batches(ids) for (chunk_id,) in rows(query.where(column.in_(batch)))}


def _iter_batches(ids: set[str]) -> Iterator[list[str]]:
    """Yield the IDs in sorted batches that fit in a single statement on both database engines."""
    ordered = sorted(ids)
    for start in range(0, len(ordered), BATCH):
        yield ordered[start : start + BATCH]


# These queries are executed for every node in every maintenance run.
@prepared.rows(str)
def _copies_in_range(node_id: str, after: str, last: str) -> ModelSelect[Copy]:
    return Copy.select(Copy.chunk).where(Copy.node == node_id, within(Copy.chunk, after, last))


@prepared.row(str)
def _chunk_id_at_offset(node_id: str, after: str, skipped: int) -> ModelSelect[Copy]:
    query = Copy.select(Copy.chunk).where(Copy.node == node_id, Copy.chunk > after)
    return query.order_by(Copy.chunk).limit(1).offset(skipped)


@prepared.rows(tuple[str, int])
def _strays_in_range(node_id: str, after: str, last: str) -> ModelSelect[Stray]:
    """Select each stray's chunk ID and whether it's marked for deletion."""
    query = Stray.select(Stray.chunk_id, Stray.doomed_at.is_null(False))
    return query.where(Stray.node == node_id, within(Stray.chunk_id, after, last))


@prepared.exists
def _is_collecting(node_id: str) -> ModelSelect[Node]:
    """Check whether garbage collection is enabled on the node."""
    return Node.select(Node.node_id).where((Node.node_id == node_id) & Node.is_collecting)


@prepared.exists
def _has_strays(node_id: str) -> ModelSelect[Stray]:
    return Stray.select(Stray.chunk_id).where(Stray.node == node_id).limit(1)


@prepared.rows(str)
def _list_copies_to_delete(node_id: str, limit: int) -> ModelSelect[Copy]:
    # `NOT_GOOD` looks redundant, but SQLite needs it to use the partial index.
    return Copy.select(Copy.chunk).where((Copy.node == node_id) & (Copy.state == "doomed") & NOT_GOOD).limit(limit)


@prepared.rows(str)
def _list_strays_to_delete(node_id: str, limit: int) -> ModelSelect[Stray]:
    return Stray.select(Stray.chunk_id).where((Stray.node == node_id) & Stray.doomed_at.is_null(False)).limit(limit)


@prepared.exists
def _node_exists(node_id: str) -> ModelSelect[Node]:
    return Node.select(Node.node_id).where(Node.node_id == node_id)


@prepared.exists
def _has_chunk_unreferenced_before(before: int) -> ModelSelect[Chunk]:
    return Chunk.select(Chunk.chunk_id).where(Chunk.unreferenced_at < before).limit(1)
