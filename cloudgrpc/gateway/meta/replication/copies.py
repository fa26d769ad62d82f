"""Record the copies of chunks on nodes, and find under-replicated chunks. `orphans` decides what can be deleted."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import Expression, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.replication.placement import count_target_copies
from cloudgrpc.core.replication.repair import UnderReplicatedChunk
from cloudgrpc.core.replication.spread import find_shortfall
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files.chunk_lists import ChunkReplica
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.prepared import fetch_records
from cloudgrpc.gateway.meta.replication import audit, spread
from cloudgrpc.gateway.meta.replication.models import IS_BAD, Chunk, Copy, Stray
from cloudgrpc.gateway.meta.replication.tallies import ALL, END, IdSpan, count_staying_nodes
from cloudgrpc.gateway.meta.transfers.models import Receipt

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from cloudgrpc.core.replication.repair import CopyOrder
    from cloudgrpc.core.replication.spread import ChunkGroup, CopyDeficit, CopyDistribution, ReplicaNode
    from cloudgrpc.gateway.meta.replication.spread import ChunkLocations


@dataclass(frozen=True)
class SuspectCopy:
    """A bad copy that's worth rechecking: its node is online, and no online node has a good copy."""

    chunk_id: str
    checksum: str
    node_id: str


def get_holders(chunk_ids: Sequence[str]) -> dict[str, list[ChunkReplica]]:
    """Return the nodes that store each chunk, good copies first. Copies marked for deletion are excluded."""
    query = (
        Copy.select(Copy.chunk, Copy.node, Copy.state)
        .where(Copy.chunk.in_(list(chunk_ids)) & (Copy.state != "doomed"))
        .order_by(Copy.state.desc())  # "good" before "bad"
    )
    by_chunk: dict[str, list[ChunkReplica]] = {chunk_id: [] for chunk_id in chunk_ids}
    for chunk_id, node_id, state in rows(query):
        by_chunk[chunk_id].append(ChunkReplica(node_id, state == "good"))
    return by_chunk


def mark_bad(chunk_id: str, node_id: str, reason: str) -> bool:
    """Record that a copy is missing or damaged. Return False if that was already known.

    A chunk whose upload is still in progress has no copy rows yet, only acknowledgements (`Receipt`) from the nodes
    that stored it. In that case, this node's acknowledgement is deleted.
    """
    changed = (
        Copy.update(state="bad")
        .where((Copy.chunk == chunk_id) & (Copy.node == node_id) & (Copy.state == "good"))
        .execute()
    )
    deleted_acks = Receipt.delete().where((Receipt.chunk == chunk_id) & (Receipt.node_id == node_id)).execute()
    if changed:
        audit.request_recount([chunk_id])
    if changed or deleted_acks:
        events.record(kinds.BadCopyFound(node_id=node_id, chunk_id=chunk_id, reason=reason))
    return bool(changed or deleted_acks)


def record_good_copy(chunk_id: str, node_id: str) -> bool:
    """Record that a node now has a verified copy.

    Return False without recording anything if the copy is marked for deletion, the chunk is no longer needed, or the
    node has been removed. A copy or stray (a file with no copy row) that's marked for deletion ("doomed") is rejected
    because the request to delete that file may already be on its way to the node.
    """
    chunk = locked(Chunk.select().where((Chunk.chunk_id == chunk_id) & Chunk.unreferenced_at.is_null())).first()
    marked_stray = Stray.get_or_none(
        (Stray.node == node_id) & (Stray.chunk_id == chunk_id) & Stray.doomed_at.is_null(False)
    )
    existing = Copy.get_or_none((Copy.chunk == chunk_id) & (Copy.node == node_id))
    is_marked_for_deletion = marked_stray is not None or (existing is not None and existing.state == "doomed")
    if chunk is None or is_marked_for_deletion:
        return False
    if Node.get_or_none(Node.node_id == node_id) is None:
        return False
    Stray.delete().where((Stray.node == node_id) & (Stray.chunk_id == chunk_id)).execute()
    if existing is None:
        Copy.create(chunk=chunk_id, node=node_id, state="good", created_at=now())
    else:
        Copy.update(state="good", created_at=now()).where((Copy.chunk == chunk_id) & (Copy.node == node_id)).execute()
    audit.request_recount([chunk_id])
    return True


def record_copy_events(orders: Sequence[CopyOrder]) -> None:
    """Record one event for each node that received copies in a batch."""
    for node_id in sorted({order.target for order in orders}):
        node_orders = [order for order in orders if order.target == node_id]
        kind = kinds.ChunksCopied if len(node_orders) > 1 else kinds.ChunkCopied
        size = sum(order.length for order in node_orders)
        events.record(kind(node_id=node_id, chunk_id=node_orders[0].chunk_id, copies=len(node_orders), bytes=size))


def find_shortages(
    distribution: CopyDistribution, limit: int, delayed_ids: Collection[str] = frozenset()
) -> list[UnderReplicatedChunk]:
    """Return referenced chunks that have too few good copies, or whose copies could span more zones.

    Urgent chunks come first, then those with the fewest copies. Every chunk returned has a copy on an online node, and
    there's another node that can store a new copy. Chunks that can't be repaired right now and chunks in `delayed_ids`
    are excluded, as they would otherwise fill the list and block the rest.

    A copy counts if its node isn't draining and is either online or only briefly offline.
    """
    # A group is all the chunks whose good copies are on the same nodes, its holders.
    deficit_by_group = {
        group: find_shortfall(group.holders, distribution.members, distribution.wanted) for group in distribution.groups
    }
    deficit_by_holders = {group.holders: deficit for group, deficit in deficit_by_group.items() if deficit}
    groups_by_priority: dict[tuple[bool, int, int], list[ChunkGroup]] = {}
    for group, deficit in deficit_by_group.items():
        if deficit:
            priority = (not deficit.is_urgent, deficit.counted, -deficit.max_free_bytes)
            groups_by_priority.setdefault(priority, []).append(group)
    # Only search for chunks that fit on some node.
    searches = []
    for priority in sorted(groups_by_priority):
        _, _, negated_free_bytes = priority
        max_chunk_bytes = -negated_free_bytes
        searches.append((groups_by_priority[priority], max_chunk_bytes))
    chosen = spread.find_chunks(searches, limit, delayed_ids)
    excluded_ids = _find_nodes_with_pending_deletion([chunk.chunk_id for chunk in chosen]) if chosen else {}
    return [
        _build_shortage(
            chunk,
            deficit_by_holders[frozenset(chunk.holders)],
            distribution.members,
            excluded_ids.get(chunk.chunk_id, frozenset()),
        )
        for chunk in chosen
        # A chunk's holders may have changed since the groups were counted.
        if frozenset(chunk.holders) in deficit_by_holders
    ]


def _build_shortage(
    chunk: ChunkLocations, deficit: CopyDeficit, members: Mapping[str, ReplicaNode], excluded_ids: frozenset[str]
) -> UnderReplicatedChunk:
    """Combine a chunk with its group's shortfall to build the input for repair planning.

    `excluded_ids` is the nodes that can't receive a new copy because they still have to delete their old one. `spread`
    is the number of missing copies that are only needed to cover more zones. `counted` is the nodes whose copies count
    as replicas: those that are trusted, not draining, and online or only briefly offline.
    """
    return UnderReplicatedChunk(
        chunk_id=chunk.chunk_id,
        length=chunk.length,
        checksum=chunk.checksum,
        holders=chunk.holders,
        excluded_ids=excluded_ids | deficit.too_full,
        missing=deficit.missing,
        spread=deficit.missing - deficit.copies,
        counted=tuple(node_id for node_id in chunk.holders if node_id in members and members[node_id].counts),
        is_urgent=deficit.is_urgent,
    )


def find_next_bad_span(after: str, limit: int) -> IdSpan | None:
    """Return the range of chunk IDs that covers the next `limit` bad copies, or None if there are no bad copies.

    Replacing a disk leaves millions of bad copies, so each run only examines some of them. The search wraps around at
    the end.
    """
    if ids := _bad_chunk_ids_after(after, limit):
        return IdSpan(after, ids[-1] if len(ids) == limit else END)
    return find_next_bad_span("", limit) if after else None


def find_recheck_candidates(limit: int, span: IdSpan = ALL) -> list[SuspectCopy]:
    """Return bad copies that are worth rechecking because no online node has a good copy of the chunk.

    The order is random, so that copies that stay bad don't crowd out the rest.
    """
    other = Copy.alias()
    other_node = Node.alias()
    readable = (
        other.select()
        .join(other_node, on=(other_node.node_id == other.node))
        .where((other.chunk == Copy.chunk) & (other.state == "good") & other_node.is_online)
    )
    query = (
        Copy.select(Copy.chunk, Chunk.checksum, Copy.node)
        .join(Chunk)
        .switch(Copy)
        .join(Node)
        .where(_is_bad_in(span), Node.is_online, Chunk.unreferenced_at.is_null(), ~fn.EXISTS(readable))
        .order_by(fn.RANDOM())
        .limit(limit)
    )
    return fetch_records(SuspectCopy, query)


def find_replaced_bad_copies(factor: int, limit: int, span: IdSpan = ALL) -> list[tuple[str, str]]:
    """Return (chunk ID, node ID) pairs for bad copies whose chunks have enough good copies again."""
    bad = Copy.select(Copy.chunk, Copy.node).where(_is_bad_in(span))
    return rows(bad.where(_has_enough_copies(factor)).limit(limit))


def delete_bad_copies(pairs: Sequence[tuple[str, str]], factor: int) -> None:
    """Delete the rows for these bad copies, provided that their chunks still have enough good copies.

    `factor` is the replication factor. If a node still has the file, the next listing of its files records it as a
    stray (a file with no copy row), for garbage collection.
    """
    has_enough = _has_enough_copies(factor)
    for chunk_id, node_id in pairs:
        is_bad_copy = (Copy.chunk == chunk_id) & (Copy.node == node_id) & (Copy.state == "bad")
        Copy.delete().where(is_bad_copy & has_enough).execute()


def _is_bad_in(span: IdSpan) -> Expression:
    return IS_BAD & (Copy.chunk > span.after) & (Copy.chunk <= span.last)


def _has_enough_copies(factor: int) -> Expression:
    """Build the SQL condition that a copy's chunk has at least the target number of good copies."""
    good = Copy.alias()
    count = good.select(fn.COUNT(good.node)).where((good.chunk == Copy.chunk) & (good.state == "good"))
    return count >= count_target_copies(factor, count_staying_nodes())


def _find_nodes_with_pending_deletion(chunk_ids: Sequence[str]) -> dict[str, frozenset[str]]:
    """Map each chunk to the nodes that still have to delete their copy of it."""
    # "Doomed" means marked for deletion. A stray is a chunk file with no copy row for its node.
    doomed = Copy.select(Copy.chunk, Copy.node).where(Copy.chunk.in_(list(chunk_ids)) & (Copy.state == "doomed"))
    strays = Stray.select(Stray.chunk_id, Stray.node).where(
        Stray.chunk_id.in_(list(chunk_ids)) & Stray.doomed_at.is_null(False)
    )
    excluded_ids: dict[str, frozenset[str]] = {}
    for chunk_id, node_id in [*rows(doomed), *rows(strays)]:
        excluded_ids[chunk_id] = excluded_ids.get(chunk_id, frozenset()) | {node_id}
    return excluded_ids


@prepared.rows(str)
def _bad_chunk_ids_after(after: str, limit: int) -> ModelSelect[Copy]:
    return Copy.select(Copy.chunk).where(IS_BAD, Copy.chunk > after).order_by(Copy.chunk).limit(limit)
