"""Find out how copies are distributed across the nodes, and mark surplus copies for deletion.

Chunks whose good copies are on the same set of nodes form a group. `take_survey` builds the groups from the audit
totals. `find_chunks` then returns a group's individual chunks by searching the ranges that contain any.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.nodes import absences
from cloudgrpc.core.replication.placement import count_target_copies, zone_key
from cloudgrpc.core.replication.spread import ChunkGroup, CopyDistribution, ReplicaNode
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import locked, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.nodes.nodes import NodeState, list_nodes
from cloudgrpc.gateway.meta.replication import audit, tallies
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

# The maximum number of ranges that one search takes chunks from, because the audit has to recount each of them
# afterwards.
MAX_RANGES_PER_SEARCH = 32

# This must exactly match the condition of the partial index on copies that aren't good, or SQLite won't use the index.
NOT_GOOD = Copy.state != SQL("'good'")


@dataclass(frozen=True)
class ChunkLocations:
    """A chunk and the nodes with good copies of it."""

    chunk_id: str
    length: int
    checksum: str
    holders: tuple[str, ...]


@dataclass(frozen=True)
class SurplusCopy:
    """A surplus copy. `verified` is the nodes whose copies of the chunk have just been read and found intact."""

    chunk_id: str
    node_id: str
    verified: Collection[str]


def take_survey(factor: int, delay_us: int, takers: Collection[str] | None = None) -> CopyDistribution:
    """Return the distribution of all copies.

    A node's copies still count until it has been offline for `delay_us`. `takers` is the nodes that accept new copies,
    or None for all online, writable nodes.
    """
    members = load_members(delay_us, takers)
    wanted = count_target_copies(factor, sum(node.is_staying for node in members.values()))
    totals = sorted(tallies.get_totals().tallies.items())
    return CopyDistribution(
        [ChunkGroup(key, tally.chunks, tally.size_bytes) for key, tally in totals if key and tally.chunks],
        members,
        wanted,
    )


def find_chunks(
    wanted: Iterable[tuple[Sequence[ChunkGroup], int]], limit: int, skipped: Collection[str] = ()
) -> list[ChunkLocations]:
    """Return up to `limit` referenced chunks from the given groups.

    Each item in `wanted` pairs a list of groups with a maximum chunk length. The tallies only indicate where to search;
    the chunks and their holders are read from their own rows.
    """
    chunks: list[ChunkLocations] = []
    matched_spans: set[tallies.IdSpan] = set()
    for span, span_chunks in _search(wanted):
        if new := [chunk for chunk in span_chunks if chunk.chunk_id not in skipped]:
            chunks += new
            matched_spans.add(span)
        if len(chunks) >= limit or len(matched_spans) >= MAX_RANGES_PER_SEARCH:
            break
    return chunks[:limit]


def find_unreferenced_on(node_id: str, limit: int) -> list[ChunkLocations]:
    """Return unreferenced chunks with a copy on this node, which will be deleted after the grace period.

    Only chunks that have a good copy on some node are returned, each with all the nodes that have one. Chunks with no
    checksum are excluded, because their copies can't be verified.
    """
    copy_here = Copy.select(Copy.chunk).where((Copy.node == node_id) & (Copy.state != "doomed"))
    good = Copy.alias()
    any_good_copy = good.select(SQL("1")).where((good.chunk == Chunk.chunk_id) & (good.state == "good"))
    query = Chunk.select(Chunk.chunk_id, Chunk.length, Chunk.checksum, tallies.chunk_holders_sql()).where(
        Chunk.unreferenced_at.is_null(False)
        & (Chunk.checksum != "")
        & fn.EXISTS(copy_here.where(Copy.chunk == Chunk.chunk_id))
        & fn.EXISTS(any_good_copy)
    )
    return [
        ChunkLocations(chunk_id, length, checksum, tuple(holders.split(",")))
        for chunk_id, length, checksum, holders in rows(query.limit(limit))
    ]


def mark_surplus_for_deletion(surplus_copies: Sequence[SurplusCopy], factor: int) -> list[str]:
    """Recheck surplus copies, mark the unneeded ones for deletion, and return their chunk IDs.

    Enough verified copies must remain: the target number, or one if no file needs the chunk. Copies on offline nodes
    are kept, because they can't be deleted now and may be needed by the time the node returns. A bad copy is only
    marked for deletion if no file needs its chunk. Otherwise, repair replaces it.
    """
    marked_by_node: Counter[str] = Counter()
    chunk_ids = []
    staying = {node_id for (node_id,) in rows(Node.select(Node.node_id).where(Node.draining_at.is_null()))}
    wanted = count_target_copies(factor, len(staying))
    # Lock all the rows together and always in the same order, so that two of these transactions can't deadlock.
    ids = sorted({surplus_copy.chunk_id for surplus_copy in surplus_copies})
    is_needed = {
        chunk.chunk_id: chunk.unreferenced_at is None
        for chunk in locked(Chunk.select().where(Chunk.chunk_id.in_(ids)).order_by(Chunk.chunk_id))
    }
    # Maps chunk ID to node ID to the state of that copy.
    states_by_chunk: dict[str, dict[str, str]] = {chunk_id: {} for chunk_id in ids}
    # Lock the copies too, so that none can be marked as bad while it's being counted as good here.
    copies = Copy.select(Copy.chunk, Copy.node, Copy.state).where(Copy.chunk.in_(ids) & (Copy.state != "doomed"))
    for chunk_id, node_id, state in rows(locked(copies.order_by(Copy.chunk, Copy.node))):
        states_by_chunk[chunk_id][node_id] = state
    online = {node_id for (node_id,) in rows(Node.select(Node.node_id).where(Node.is_online))}
    trusted = {node_id for (node_id,) in rows(Node.select(Node.node_id).where(Node.distrusted_at.is_null()))}
    for surplus_copy in surplus_copies:
        states = states_by_chunk[surplus_copy.chunk_id]
        good = {node_id for node_id, state in states.items() if state == "good"}
        # A node may have gone offline since its copy was read.
        keepers = (good & staying & online & trusted & set(surplus_copy.verified)) - {surplus_copy.node_id}
        # `deletable` is the nodes whose copy can be marked for deletion, and `min_keepers` is how many verified copies
        # must remain on other nodes.
        deletable, min_keepers = (good, wanted) if is_needed.get(surplus_copy.chunk_id, True) else (states.keys(), 1)
        if surplus_copy.node_id not in deletable & online or len(keepers) < min_keepers:
            continue
        Copy.update(state="doomed").where(
            (Copy.chunk == surplus_copy.chunk_id) & (Copy.node == surplus_copy.node_id)
        ).execute()
        del states[surplus_copy.node_id]
        marked_by_node[surplus_copy.node_id] += 1
        chunk_ids.append(surplus_copy.chunk_id)
    audit.request_recount(chunk_ids)
    for node_id, count in sorted(marked_by_node.items()):
        events.record(kinds.CopiesMarkedForDeletion(node_id=node_id, copies=count))
    return chunk_ids


def load_members(delay_us: int = 0, takers: Collection[str] | None = None) -> dict[str, ReplicaNode]:
    """Return all nodes, keyed by ID. See `take_survey` for the arguments."""
    repair_asked_at = _repair_requested_at()
    return {node.node_id: _build_member(node, delay_us, repair_asked_at, takers) for node in list_nodes()}


def _build_member(node: NodeState, delay_us: int, repair_asked_at: int, takers: Collection[str] | None) -> ReplicaNode:
    """Build the description of a node that repair and rebalancing base their decisions on.

    An offline node's copies still count for `delay_us`, unless an admin has requested an immediate repair since it went
    offline. `takers` is the nodes that accept new copies, or None for all online, writable nodes.
    """

    def has_left_within(span_us: int) -> bool:
        """Return whether the node left recently enough for repair to wait. An admin can skip the wait."""
        return (node.offline_since_at or 0) > max(node.read_at - span_us, repair_asked_at)

    is_staying = node.draining_at is None
    is_trusted = node.distrusted_at is None
    is_relied_on = is_staying and is_trusted
    is_often_away = absences.is_often_away(node.absence_ended_at, node.read_at)
    return ReplicaNode(
        node_id=node.node_id,
        zone=zone_key(node.node_id, node.failure_zone),
        is_online=node.is_online,
        is_staying=is_staying,
        counts=is_relied_on and (node.is_online or has_left_within(delay_us)),
        takes=node.is_online and not node.exclusion_reason and (takers is None or node.node_id in takers),
        free_bytes=max(0, node.capacity_bytes - node.used_bytes),
        used_bytes=node.used_bytes,
        capacity_bytes=node.capacity_bytes,
        is_trusted=is_trusted,
        is_often_away=is_often_away,
        is_expected_back=is_relied_on and is_often_away and has_left_within(absences.EXPECTED_BACK_US),
        registered_at=node.registered_at,
        size_bytes=node.size_bytes,
    )


def _search(
    wanted: Iterable[tuple[Sequence[ChunkGroup], int]],
) -> Iterator[tuple[tallies.IdSpan, list[ChunkLocations]]]:
    """Yield the chunks in the given groups, one range at a time.

    Each item in `wanted` pairs a list of groups with a maximum chunk length. The stored tallies only indicate which
    ranges to read. They may be out of date, so each chunk's holders are reread and compared with the groups.
    """
    for groups, max_length in wanted:
        keys = {group.key for group in groups}
        seen = set()
        for candidate in (span for group in groups for span in tallies.find_spans(group.key, max_length)):
            if candidate in seen:
                continue
            seen.add(candidate)
            for span in tallies.split_span(candidate):
                chunks = [
                    ChunkLocations(chunk_id, length, checksum, tuple(key.split(",")))
                    for chunk_id, length, checksum, joined in _list_referenced_chunks_in(*span)
                    if length <= max_length
                    if (key := tallies.sort_holders(joined)) in keys
                ]
                yield span, chunks


@prepared.rows(tuple[str, int, str, str | None])
def _list_referenced_chunks_in(after: str, last: str) -> ModelSelect[Chunk]:
    return (
        Chunk.select(Chunk.chunk_id, Chunk.length, Chunk.checksum, tallies.chunk_holders_sql())
        .where(tallies.within(Chunk.chunk_id, after, last), Chunk.unreferenced_at.is_null())
        .order_by(Chunk.chunk_id)
    )


@prepared.number
def _repair_requested_at() -> ModelSelect[Cluster]:
    return Cluster.select(fn.COALESCE(fn.MAX(Cluster.repair_asked_at), 0))
