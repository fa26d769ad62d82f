"""Find how copies are distributed over the nodes, and mark surplus copies for deletion.

Chunks whose good copies are on the same nodes form one group. `look` reads all copies to find the groups, so it runs
rarely. `find` then returns single chunks of a group.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import OP, SQL, Case, Expression, fn

from cloudgrpc.core.replication.placement import wanted_copies, zone_key
from cloudgrpc.core.replication.spread import Group, Member, Survey, by_scarcest
from cloudgrpc.meta.db import is_postgres, locked, now, rows
from cloudgrpc.meta.events import events
from cloudgrpc.meta.models import Chunk, Cluster, Copy, Event, Node
from cloudgrpc.meta.nodes.nodes import NodeState, all_nodes
from cloudgrpc.meta.prepared import prepared

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

KEYS = 1000  # how many groups one statement takes
# This must be written exactly as in the partial index of copies that are not good. Otherwise SQLite does not use it.
NOT_GOOD = Copy.state != SQL("'good'")


@dataclass(frozen=True)
class Held:
    """A chunk and the nodes with good copies of it."""

    chunk_id: str
    length: int
    checksum: str
    holders: tuple[str, ...]


@dataclass(frozen=True)
class Spare:
    """A surplus copy. `verified` are the nodes whose copies of the chunk were just read and are intact."""

    chunk_id: str
    node_id: str
    verified: Collection[str]


def look(factor: int, delay_us: int, takers: Collection[str] | None = None, *, with_sizes: bool = False) -> Survey:
    """Return the distribution of all copies. Copies on an offline node count until it has been offline for `delay_us`.

    `takers` are the nodes that accept new copies, or None for all that are online and writable.
    """
    members = _members(delay_us, takers)
    wanted = wanted_copies(factor, sum(member.is_staying for member in members.values()))
    groups = _groups_with_sizes() if with_sizes else _groups()
    return Survey(groups, members, wanted)


def signs(delay_us: int) -> tuple[object, ...]:
    """Return values that change when `look` should run again, because its result may be different.

    These are the states of all nodes, and an operator's last request for repair, even if it went to another gateway.
    """
    (asked,) = prepared(lambda: Event.select(fn.MAX(Event.event_id)).where(Event.kind == "repair.asked")).one()
    members = (
        (member.node_id, member.zone, member.is_online, member.is_staying, member.counts, member.takes)
        for member in _members(delay_us, None).values()
    )
    return asked, *members


def find(survey: Survey, wanted: Iterable[tuple[Sequence[Group], int]], limit: int) -> list[Held]:
    """Return up to `limit` needed chunks of these groups. `wanted` has groups and the maximum length of their chunks.

    The search reads as few rows as possible. It begins with chunks that have a copy which is not good, because these
    copies have their own index. It then searches for chunks with only good copies. For each group, it reads the chunks
    of the node that has the fewest.
    """
    found: list[Held] = []
    for groups, longest in wanted:
        for batch in _batches(groups):
            found += _find(_mixed(batch), longest, limit - len(found))
        pure = [group for group in groups if group.chunks > group.mixed]
        for node_id, its_groups in sorted(by_scarcest(survey, pure).items()):
            for batch in _batches(its_groups):
                found += _find(_pure(batch, node_id), longest, limit - len(found))
    return found


def unneeded_on(node_id: str, limit: int) -> list[Held]:
    """Return chunks that have a copy on this node but are no longer needed, and will be deleted after a grace period.

    Only chunks with a good copy on some node are returned.
    """
    copy_here = Copy.select(Copy.chunk).where((Copy.node == node_id) & (Copy.state != "doomed"))
    good = Copy.alias()
    some_good = good.select(SQL("1")).where((good.chunk == Chunk.chunk_id) & (good.state == "good"))
    key = Copy.select(_key()).where((Copy.chunk == Chunk.chunk_id) & (Copy.state == "good"))
    query = Chunk.select(Chunk.chunk_id, Chunk.length, Chunk.checksum, key).where(
        Chunk.unreferenced_at.is_null(False)
        & (Chunk.checksum != "")
        & fn.EXISTS(copy_here.where(Copy.chunk == Chunk.chunk_id))
        & fn.EXISTS(some_good)
    )
    return [
        Held(chunk_id, length, checksum, tuple(found.split(",")))
        for chunk_id, length, checksum, found in rows(query.limit(limit))
    ]


def give_up(spares: Sequence[Spare], factor: int) -> list[str]:
    """Check surplus copies again, and mark those that are not needed as doomed. Return the IDs of their chunks.

    Enough verified copies must remain: the wanted number, or one if no file needs the chunk. Copies on offline nodes
    stay. They cannot be deleted now, and may be needed by the time the node returns. A bad copy is only doomed if no
    file needs its chunk. Otherwise repair replaces it.
    """
    given_up: Counter[str] = Counter()
    chunk_ids = []
    staying = {node_id for (node_id,) in rows(Node.select(Node.node_id).where(Node.draining_at.is_null()))}
    wanted = wanted_copies(factor, len(staying))
    # Lock all rows at once and always in the same order, so that two such transactions cannot deadlock.
    ids = sorted({spare.chunk_id for spare in spares})
    is_needed = {
        chunk.chunk_id: chunk.unreferenced_at is None
        for chunk in locked(Chunk.select().where(Chunk.chunk_id.in_(ids)).order_by(Chunk.chunk_id))
    }
    states_by_chunk: dict[str, dict[str, str]] = {chunk_id: {} for chunk_id in ids}  # state of each copy by node
    # Lock the copies too, so that no copy can be marked as bad while it counts as good here.
    copies = Copy.select(Copy.chunk, Copy.node, Copy.state).where(Copy.chunk.in_(ids) & (Copy.state != "doomed"))
    for chunk_id, node_id, state in rows(locked(copies.order_by(Copy.chunk, Copy.node))):
        states_by_chunk[chunk_id][node_id] = state
    online = {node_id for (node_id,) in rows(Node.select(Node.node_id).where(Node.is_online))}
    for spare in spares:
        states = states_by_chunk[spare.chunk_id]
        good = {node_id for node_id, state in states.items() if state == "good"}
        # A node may have gone offline since its copy was read.
        keepers = (good & staying & online & set(spare.verified)) - {spare.node_id}
        may_go, enough = (good, wanted) if is_needed.get(spare.chunk_id, True) else (states.keys(), 1)
        if spare.node_id not in may_go & online or len(keepers) < enough:
            continue
        Copy.update(state="doomed").where((Copy.chunk == spare.chunk_id) & (Copy.node == spare.node_id)).execute()
        del states[spare.node_id]
        given_up[spare.node_id] += 1
        chunk_ids.append(spare.chunk_id)
    for node_id, count in sorted(given_up.items()):
        events.record(
            "copies.given_up",
            f"{count} surplus copies on {node_id} will be deleted",
            node_id=node_id,
            copies=count,
        )
    return chunk_ids


def _members(delay_us: int, takers: Collection[str] | None) -> dict[str, Member]:
    (asked_at,) = prepared(lambda: Cluster.select(fn.COALESCE(fn.MAX(Cluster.repair_asked_at), 0))).one()
    offline_after = max(now() - delay_us, asked_at)
    return {node.node_id: _member(node, offline_after, takers) for node in all_nodes()}


def _member(node: NodeState, offline_after: int, takers: Collection[str] | None) -> Member:
    is_staying = node.draining_at is None
    return Member(
        node_id=node.node_id,
        zone=zone_key(node.node_id, node.zone),
        is_online=node.is_online,
        is_staying=is_staying,
        counts=is_staying and (node.is_online or (node.offline_since_at or 0) > offline_after),
        takes=is_staying and node.is_online and not node.is_read_only and (takers is None or node.node_id in takers),
        free_bytes=max(0, node.capacity_bytes - node.used_bytes),
        used_bytes=node.used_bytes,
        capacity_bytes=node.capacity_bytes,
    )


def _key(condition: Any = True) -> Any:
    """Return an SQL expression that joins the node IDs of a chunk's copies into one text, the key of the group.

    The IDs must be sorted, or one group would get two keys. SQLite reads them in order from an index.
    """
    node = Case(None, [(condition, Copy.node)], None) if condition is not True else Copy.node
    return fn.STRING_AGG(node, SQL("',' ORDER BY node_id")) if is_postgres() else fn.GROUP_CONCAT(node)


def _groups() -> list[Group]:
    """Return the groups without sizes.

    At first, all copies count as good, because SQLite then reads only an index. The few chunks with copies that are not
    good are then moved to the right groups.
    """
    pure: Counter[str] = Counter(dict(prepared(_all_as_good).all()))
    mixed: Counter[str] = Counter()
    for all_keys, good_keys, chunks in prepared(_corrections).all():
        pure[all_keys] -= chunks
        if good_keys:
            mixed[good_keys] += chunks
    counts = pure + mixed
    return [Group(key, chunks, mixed=mixed[key]) for key, chunks in sorted(counts.items())]


def _all_as_good() -> Any:
    every = Copy.select(_key().alias("key")).group_by(Copy.chunk).alias("every")
    return every.select_from(every.c.key, fn.COUNT(SQL("*"))).group_by(every.c.key)


def _corrections() -> Any:
    other = Copy.alias()
    both = (
        Copy.select(_key().alias("every"), _key(Copy.state == "good").alias("good"))
        .where(Copy.chunk.in_(other.select(other.chunk).where(other.state != SQL("'good'"))))
        .group_by(Copy.chunk)
        .alias("both")
    )
    return both.select_from(both.c.every, both.c.good, fn.COUNT(SQL("*"))).group_by(both.c.every, both.c.good)


def _groups_with_sizes() -> list[Group]:
    copies_by_chunk = (
        Copy.select(_key().alias("key"), fn.MAX(Chunk.length).alias("length"))
        .join(Chunk)
        .where(Copy.state == "good")
        .group_by(Copy.chunk)
        .alias("held")
    )
    query = copies_by_chunk.select_from(
        copies_by_chunk.c.key, fn.COUNT(SQL("*")), fn.SUM(copies_by_chunk.c.length)
    ).group_by(copies_by_chunk.c.key)
    return [Group(key, chunks, int(size)) for key, chunks, size in rows(query)]


def _find(query: Any, longest: int, limit: int) -> list[Held]:
    if limit <= 0:
        return []
    query = query.where(Chunk.unreferenced_at.is_null() & (Chunk.length <= longest)).limit(limit)
    return [Held(chunk_id, length, checksum, tuple(key.split(","))) for chunk_id, length, checksum, key in rows(query)]


def _mixed(groups: Sequence[Group]) -> Any:
    """Return the query for chunks of these groups that also have copies that are not good."""
    other = Copy.alias()
    key = Copy.select(_key()).where((Copy.chunk == Chunk.chunk_id) & (Copy.state == "good"))
    is_mixed = Chunk.chunk_id.in_(other.select(other.chunk).where(other.state != SQL("'good'")))
    return Chunk.select(Chunk.chunk_id, Chunk.length, Chunk.checksum, key).where(is_mixed & _is_of(key, groups))


def _pure(groups: Sequence[Group], node_id: str) -> Any:
    """Return the query for chunks of these groups that have a copy on this node and only good copies.

    SQLite can find these chunks by an index, and then reads only the rows of matching chunks. This depends on the order
    of the conditions, so do not change it.
    """
    on_node, other = Copy.alias(), Copy.alias()
    key = Copy.select(_key()).where(Copy.chunk == on_node.chunk)
    is_mixed = fn.EXISTS(other.select(SQL("1")).where((other.chunk == on_node.chunk) & (other.state != SQL("'good'"))))
    return (
        Chunk.select(Chunk.chunk_id, Chunk.length, Chunk.checksum, key)
        .join(on_node, on=(on_node.chunk == Chunk.chunk_id))
        .where((on_node.node == node_id) & _is_of(key, groups) & ~is_mixed)
    )


def _is_of(key: Any, groups: Sequence[Group]) -> Any:
    return Expression(key, OP.IN, [group.key for group in groups])


def _batches(groups: Sequence[Group]) -> Iterator[Sequence[Group]]:
    """Yield the groups in batches for one statement each."""
    for start in range(0, len(groups), KEYS):
        yield groups[start : start + KEYS]
