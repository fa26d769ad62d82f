"""Request inventories ahead of schedule, and find listed files that may be a chunk's last readable copy."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.core.replication.scrub import ExpectedChunk
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.files.tree import split_batches
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication import copies
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray

if TYPE_CHECKING:
    from collections.abc import Sequence


def request_all() -> None:
    """Request an inventory of every node. An offline node gets one when it returns."""
    _request(condition=True)


def request_where_copies_may_be(except_node_id: str) -> None:
    """Request an inventory of the nodes with strays that a file needs, because they could replace missing copies."""
    needed = Stray.select().join(Chunk, on=Chunk.chunk_id == Stray.chunk_id).where(Chunk.unreferenced_at.is_null())
    has_needed_stray = fn.EXISTS(needed.where(Stray.node == Node.node_id, Stray.doomed_at.is_null()))
    _request(has_needed_stray & (Node.node_id != except_node_id))


def list_unchecked_nodes() -> list[str]:
    """Return the online nodes whose requested inventory hasn't finished."""
    query = Node.select(Node.node_id).where(Node.is_online, Node.inventory_asked_at.is_null(False))
    return [node_id for (node_id,) in rows(query.order_by(Node.node_id))]


def find_unreadable(chunk_ids: Sequence[str]) -> list[ExpectedChunk]:
    """Return the given chunks that a file needs, but that have no good copy on an online node."""
    readable = Copy.select().join(Node).where(Copy.chunk == Chunk.chunk_id, Copy.state == "good", Node.is_online)
    return find_needed(chunk_ids, ~fn.EXISTS(readable))


def find_needed(chunk_ids: Sequence[str], *conditions: Any) -> list[ExpectedChunk]:
    """Return the given chunks that a file needs."""
    query = Chunk.select(Chunk.chunk_id, Chunk.checksum, Chunk.length).where(
        Chunk.unreferenced_at.is_null(), *conditions
    )
    return [
        ExpectedChunk(*row)
        for batch in split_batches(chunk_ids)
        for row in rows(query.where(Chunk.chunk_id.in_(batch)))
    ]


def record_found(node_id: str, chunk_ids: Sequence[str]) -> None:
    """Record that a node has verified its copies of these chunks."""
    for chunk_id in sorted(chunk_ids):
        copies.record_good_copy(chunk_id, node_id)


def _request(condition: Any) -> None:
    # Lock the nodes in the same order as a drain does.
    node_ids = [
        node_id for (node_id,) in rows(locked(Node.select(Node.node_id).where(condition).order_by(Node.node_id)))
    ]
    Node.update(inventory_asked_at=now()).where(Node.node_id.in_(node_ids)).execute()
