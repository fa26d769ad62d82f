"""Record the copies of chunks on nodes, and find chunks with too few copies. `orphans` decides what may be deleted."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import SQL, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.replication.placement import wanted_copies
from cloudgrpc.core.replication.repair import Shortage
from cloudgrpc.core.replication.spread import lacking
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import locked, now, rows
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files.chunk_lists import Holder
from cloudgrpc.meta.nodes.models import Node
from cloudgrpc.meta.prepared import records
from cloudgrpc.meta.replication import audit, spread
from cloudgrpc.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.meta.replication.tallies import ALL, END, Span, staying_nodes
from cloudgrpc.meta.transfers.models import Receipt

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from cloudgrpc.core.replication.repair import CopyOrder
    from cloudgrpc.core.replication.spread import Group, Lack, Member, Survey
    from cloudgrpc.meta.replication.spread import Held

# This must be written exactly as in the partial index of bad copies. Otherwise SQLite does not use it.
IS_BAD = Copy.state == SQL("'bad'")


@dataclass(frozen=True)
class Doubt:
    """A bad copy that may still be readable. It is on an online node, and no online node has a good copy."""

    chunk_id: str
    checksum: str
    node_id: str


def holders(chunk_ids: Sequence[str]) -> dict[str, list[Holder]]:
    """Return the nodes with copies of each chunk, good copies first. Copies that will be deleted are left out."""
    query = (
        Copy.select(Copy.chunk, Copy.node, Copy.state)
        .where(Copy.chunk.in_(list(chunk_ids)) & (Copy.state != "doomed"))
        .order_by(Copy.state.desc())
    )
    found: dict[str, list[Holder]] = {chunk_id: [] for chunk_id in chunk_ids}
    for chunk_id, node_id, state in rows(query):
        found[chunk_id].append(Holder(node_id, state == "good"))
    return found


def mark_bad(chunk_id: str, node_id: str, reason: str) -> bool:
    """Record that a copy is missing or damaged. Return False if that was already known.

    A chunk of a running upload has no copy rows yet, only receipts. The node's receipt is then deleted.
    """
    changed = (
        Copy.update(state="bad")
        .where((Copy.chunk == chunk_id) & (Copy.node == node_id) & (Copy.state == "good"))
        .execute()
    )
    deleted_receipts = Receipt.delete().where((Receipt.chunk == chunk_id) & (Receipt.node_id == node_id)).execute()
    if changed:
        audit.note([chunk_id])
    if changed or deleted_receipts:
        events.record(kinds.CopyBad(node_id=node_id, chunk_id=chunk_id, reason=reason))
    return bool(changed or deleted_receipts)


def add_good(chunk_id: str, node_id: str) -> bool:
    """Record that a node now has a verified copy.

    Return False and record nothing if the copy will be deleted, the chunk is no longer needed, or the node was removed.
    A doomed copy or stray is refused, because the node's order to delete that file may already be on its way.
    """
    chunk = locked(Chunk.select().where((Chunk.chunk_id == chunk_id) & Chunk.unreferenced_at.is_null())).first()
    doomed_stray = Stray.get_or_none(
        (Stray.node == node_id) & (Stray.chunk_id == chunk_id) & Stray.doomed_at.is_null(False)
    )
    existing = Copy.get_or_none((Copy.chunk == chunk_id) & (Copy.node == node_id))
    if chunk is None or doomed_stray is not None or (existing is not None and existing.state == "doomed"):
        return False
    if Node.get_or_none(Node.node_id == node_id) is None:
        return False
    Stray.delete().where((Stray.node == node_id) & (Stray.chunk_id == chunk_id)).execute()
    if existing is None:
        Copy.create(chunk=chunk_id, node=node_id, state="good", created_at=now())
    else:
        Copy.update(state="good", created_at=now()).where((Copy.chunk == chunk_id) & (Copy.node == node_id)).execute()
    audit.note([chunk_id])
    return True


def report_made(orders: Sequence[CopyOrder]) -> None:
    """Record one event for each node that got copies in a batch."""
    for node_id in sorted({order.target for order in orders}):
        its = [order for order in orders if order.target == node_id]
        kind = kinds.CopiesMade if its[1:] else kinds.CopyMade
        size = sum(order.length for order in its)
        events.record(kind(node_id=node_id, chunk_id=its[0].chunk_id, copies=len(its), bytes=size))


def short(survey: Survey, limit: int, waiting: Collection[str] = frozenset()) -> list[Shortage]:
    """Return needed chunks with too few good copies, or with copies in fewer zones than possible.

    Urgent ones come first, then those with the fewest copies. Each has a copy on an online node, and another node that
    can store a new copy. Chunks that cannot be repaired now, and those in `waiting`, are left out. Otherwise they would
    fill the list and block the others.

    A copy counts if its node is not draining, and is online or has been offline only briefly.
    """
    lacks = {group: lacking(group.holders, survey.members, survey.wanted) for group in survey.groups}
    found = {group.holders: lack for group, lack in lacks.items() if lack}
    ranks: dict[tuple[bool, int, int], list[Group]] = {}
    for group, lack in lacks.items():
        if lack:
            ranks.setdefault((not lack.is_urgent, lack.counted, -lack.max_free_bytes), []).append(group)
    # A group is all chunks with the same holders. Each rank is searched only for chunks that fit on some node:
    # `-rank[2]` is the largest free space of a node that could take a copy.
    chosen = spread.find([(ranks[rank], -rank[2]) for rank in sorted(ranks)], limit, waiting)
    barred = _barred([one.chunk_id for one in chosen]) if chosen else {}
    return [
        _shortage(one, found[frozenset(one.holders)], survey.members, barred.get(one.chunk_id, frozenset()))
        for one in chosen
        if frozenset(one.holders) in found
    ]


def _shortage(chunk: Held, lack: Lack, members: Mapping[str, Member], barred: frozenset[str]) -> Shortage:
    """Combine a chunk with what its group lacks, as the input for the planning of repair.

    `barred` are the nodes that must still delete their copy of it, and so cannot get a new one. `spread` counts the
    missing copies that are needed only to reach more zones.
    """
    return Shortage(
        chunk_id=chunk.chunk_id,
        length=chunk.length,
        checksum=chunk.checksum,
        holders=chunk.holders,
        barred=barred | lack.too_full,
        missing=lack.missing,
        spread=lack.missing - lack.copies,
        counted=tuple(node_id for node_id in chunk.holders if node_id in members and members[node_id].counts),
        is_urgent=lack.is_urgent,
    )


def next_bad(after: str, limit: int) -> Span | None:
    """Return the span of the next `limit` bad copies, or None if there is no bad copy at all.

    A replaced disk leaves millions of them, so each round examines only some. After the last come the first again.
    """
    if ids := _bad_after(after, limit):
        return Span(after, ids[-1] if len(ids) == limit else END)
    return next_bad("", limit) if after else None


def doubts(limit: int, span: Span = ALL) -> list[Doubt]:
    """Return bad copies that are worth another try, because no online node has a good copy of the chunk.

    The order is random, so that copies which stay bad do not keep others out of the list.
    """
    other = Copy.alias()
    its_node = Node.alias()
    readable = (
        other.select()
        .join(its_node, on=(its_node.node_id == other.node))
        .where((other.chunk == Copy.chunk) & (other.state == "good") & its_node.is_online)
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
    return records(Doubt, query)


def needless_bad(factor: int, limit: int, span: Span = ALL) -> list[tuple[str, str]]:
    """Return the chunk and node of bad copies whose chunks have enough good copies again."""
    bad = Copy.select(Copy.chunk, Copy.node).where(_is_bad_in(span))
    return rows(bad.where(_has_enough(factor)).limit(limit))


def drop_bad(pairs: Sequence[tuple[str, str]], factor: int) -> None:
    """Delete the rows of these bad copies if their chunks still have enough good copies.

    If a node still has such a file, its next inventory records it as a stray.
    """
    has_enough = _has_enough(factor)
    for chunk_id, node_id in pairs:
        is_bad_copy = (Copy.chunk == chunk_id) & (Copy.node == node_id) & (Copy.state == "bad")
        Copy.delete().where(is_bad_copy & has_enough).execute()


def _is_bad_in(span: Span) -> Any:
    return IS_BAD & (Copy.chunk > span.after) & (Copy.chunk <= span.last)


def _has_enough(factor: int) -> Any:
    """Return the SQL condition that the chunk of a copy has as many good copies as wanted."""
    good = Copy.alias()
    count = good.select(fn.COUNT(good.node)).where((good.chunk == Copy.chunk) & (good.state == "good"))
    return count >= wanted_copies(factor, staying_nodes())


def _barred(chunk_ids: Sequence[str]) -> dict[str, frozenset[str]]:
    """Return for each chunk the nodes that must still delete their copy of it."""
    doomed = Copy.select(Copy.chunk, Copy.node).where(Copy.chunk.in_(list(chunk_ids)) & (Copy.state == "doomed"))
    strays = Stray.select(Stray.chunk_id, Stray.node).where(
        Stray.chunk_id.in_(list(chunk_ids)) & Stray.doomed_at.is_null(False)
    )
    barred: dict[str, frozenset[str]] = {}
    for chunk_id, node_id in [*rows(doomed), *rows(strays)]:
        barred[chunk_id] = barred.get(chunk_id, frozenset()) | {node_id}
    return barred


@prepared.rows(str)
def _bad_after(after: str, limit: int) -> Any:
    return Copy.select(Copy.chunk).where(IS_BAD, Copy.chunk > after).order_by(Copy.chunk).limit(limit)
