"""The gateway's view of its storage nodes: register them, connect to them, and choose nodes for new chunks."""

from __future__ import annotations

import asyncio
import logging
import random
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.actions.nodes.node_copies import Copying, NodeCopies
from cloudgrpc.actions.nodes.reachability import Reachability
from cloudgrpc.chunks.base import Chunk, ChunkStore, Fetching
from cloudgrpc.core.nodes import health, problems
from cloudgrpc.core.nodes.disk_rest import DiskRest
from cloudgrpc.core.nodes.health import Vitals
from cloudgrpc.core.nodes.node_registration import INBOUND, INSTANCE_ID, could_be_a_node
from cloudgrpc.core.replication import placement
from cloudgrpc.core.replication.placement import Candidate
from cloudgrpc.core.replication.pool import outgrown_node_ids
from cloudgrpc.core.replication.scrub import FULL_PROOFS
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import (
    ChunkCorrupt,
    ChunkMissing,
    CloudError,
    DatabaseUnavailable,
    DiskFailed,
    DiskFull,
    NodeForeign,
    NodesDistrusted,
    NodesTooFew,
    NodesUnwritable,
    NodeUnavailable,
    NodeUnknown,
    PoolFull,
)
from cloudgrpc.meta.database import restore_mode
from cloudgrpc.meta.nodes import nodes
from cloudgrpc.meta.replication import copies
from cloudgrpc.system import clock
from cloudgrpc.system.turns import ACCOUNT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from cloudgrpc.actions.nodes.node_watch import NodeWatch
    from cloudgrpc.actions.nodes.ways import Ways
    from cloudgrpc.chunks.line import Line
    from cloudgrpc.config import Cluster
    from cloudgrpc.core.nodes.health import Health
    from cloudgrpc.core.nodes.node_registration import NodeRegistration
    from cloudgrpc.core.nodes.upkeep_limits import UpkeepLimits
    from cloudgrpc.core.replication.scrub import Claim, Verified
    from cloudgrpc.core.transfers.tickets import DirectAccess
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

# The list of nodes is cached for this long. An outdated list can cost a retry, but never a chunk.
VIEW_S = 1.0

PROBE_S = 5.0

# After a failure, a node is tried last for this long.
SUSPECT_S = 30.0


class NodeStore(Fetching, Copying, Protocol):
    """A chunk store on a node. It can also fetch chunks from other nodes, and verify its own without sending them."""

    @property
    def line(self) -> Line: ...

    async def fetch_each(self, chunk_ids: Sequence[str]) -> list[Chunk | CloudError]: ...

    async def verify(self, claims: Sequence[Claim]) -> Verified: ...

    async def direct_access(self) -> DirectAccess | None: ...

    async def upkeep_limits(self) -> UpkeepLimits: ...

    async def close(self) -> None: ...


@dataclass(frozen=True)
class Placing:
    """The nodes for a new chunk, in the order to try them, and how many copies are wanted and required."""

    stores: list[ChunkStore]
    wanted: int
    quorum: int


class Nodes:
    """Knows all storage nodes, and chooses among them.

    `connect(node)`: opens a chunk store on a node, and lets it report its calls to `watch`; `cluster_id`: the ID that
    the database has for this cluster; `ways`: None to call every node at its own address.
    """

    def __init__(
        self,
        database: Database,
        settings: Cluster,
        cluster_id: str,
        watch: NodeWatch,
        connect: Callable[[NodeState], NodeStore],
        *,
        ways: Ways | None = None,
    ) -> None:
        self.settings = settings
        self.cluster_id = cluster_id
        self.repair_wanted = asyncio.Event()
        self._db = database
        self._watch = watch
        self._reachability = Reachability(database, settings, watch, self._reach_changed)
        self._disk_rest = DiskRest()
        self._connect = connect
        self._ways = ways
        self.copy = NodeCopies(self.store, self.way).copy
        self._stores: dict[tuple[str, str, int], NodeStore] = {}
        self._view: dict[str, NodeState] = {}
        self._viewed_at = -VIEW_S
        self._read_at = -VIEW_S
        # This counts how often the view was discarded.
        self._forgotten = 0
        self._suspects: dict[str, float] = {}
        # The log already reports these nodes as unhealthy.
        self._logged_unhealthy: set[str] = set()
        # For each node, this holds the time of a heartbeat, and the bytes that were sent to the node since then.
        self._placed: dict[str, tuple[int, int]] = {}
        self._background: set[asyncio.Task[None]] = set()

    async def register(
        self, intro: NodeRegistration, cluster_id: str, *, opens_tunnels: bool = False
    ) -> tuple[int, str]:
        """Register a node. Return the capacity of all nodes, and the way to this one.

        Raises: NodeForeign, NodeIdTaken, NodeRemoved.
        """
        await self.take_cluster_id()
        # An empty database takes over the node's cluster ID, so that the backups on the nodes can be restored.
        if cluster_id != self.cluster_id and INSTANCE_ID.match(cluster_id):
            await self._db.run(restore_mode.await_backup, cluster_id)
            await self.take_cluster_id()
        if cluster_id and cluster_id != self.cluster_id:
            log.warning("rejected %s: its folder belongs to cluster %s", intro.node_id, cluster_id)
            raise NodeForeign(node_id=intro.node_id, theirs=cluster_id, ours=self.cluster_id)
        if opens_tunnels and self._ways:
            intro = replace(intro, way=await self._ways.find(intro))
        pool = await self._record(intro)
        if self._ways:
            self._ways.forget(intro.node_id)
        await self._reconnect(intro.node_id)
        self._welcome_back(intro.node_id)
        log.info(
            "%s registered at %s:%d%s with %s of storage; pool capacity is now %s",
            intro.node_id,
            intro.host,
            intro.port,
            "" if intro.way == INBOUND else ", where it's unreachable (using tunnels instead),",
            format_size(intro.capacity_bytes),
            format_size(pool),
        )
        return pool, intro.way

    async def _record(self, intro: NodeRegistration) -> int:
        """Record a registration, and return the capacity of all nodes.

        A node serves no chunk before it has joined. So a known node joins even if a full disk refuses the write, or
        nobody could download after a reboot. Its first recorded heartbeat then brings its row up to date.
        """
        try:
            return await self._db.run(nodes.register, intro, int(self.settings.offline_after_s * 1_000_000))
        except DatabaseUnavailable:
            known = (await self.view()).get(intro.node_id)
            if known is None or not known.is_registered_as(intro):
                raise
        return await self._db.read(nodes.pool_capacity)

    async def take_cluster_id(self) -> None:
        """Read the cluster ID from the database. It changes when a backup is restored, perhaps by another gateway."""
        self.cluster_id = (await self._db.read(restore_mode.state)).cluster_id
        self.forget_view()

    async def heartbeat(
        self,
        node_id: str,
        instance_id: str,
        used_bytes: int,
        chunk_count: int,
        *,
        is_read_only: bool,
        read_only_reason: str,
        machine: str,
        offered_bytes: int,
    ) -> None:
        """Record a node's heartbeat. Raises: NodeUnknown."""
        if not could_be_a_node(node_id, instance_id):
            raise NodeUnknown(node_id=node_id)
        is_back = await self._db.run(
            nodes.heartbeat,
            node_id,
            instance_id,
            used_bytes,
            chunk_count,
            is_read_only=is_read_only,
            read_only_reason=read_only_reason,
            machine=machine,
            offered_bytes=offered_bytes,
            silence_us=int(self.settings.offline_after_s * 1_000_000),
        )
        if is_back:
            log.info("%s is back online", node_id)
            self._welcome_back(node_id)

    async def view(self) -> dict[str, NodeState]:
        """Return all registered nodes by ID, as they were at most VIEW_S ago."""
        if clock.monotonic() - self._viewed_at >= VIEW_S:
            asked = self._forgotten
            # A transfer must not queue behind the long reads of its account. Other callers do use a reader's thread,
            # because the check of readiness must notice when all of those hang.
            query = self._db.look if ACCOUNT.get() else self._db.read
            self._view = {node.node_id: node for node in await query(nodes.all_nodes)}
            self._read_at = clock.monotonic()
            # If the view was discarded during this read, the change may be missing, so the next caller reads again.
            self._viewed_at = self._read_at if asked == self._forgotten else -VIEW_S
        return self._view

    def forget_view(self) -> None:
        self._forgotten += 1
        self._viewed_at = -VIEW_S

    def store(self, node: NodeState) -> NodeStore:
        key = self._key(node)
        if key not in self._stores:
            self._stores[key] = self._connect(replace(node, host=key[1], port=key[2]))
        return self._stores[key]

    def way(self, node: NodeState) -> str:
        """Return how this gateway reaches the node: INBOUND or TUNNEL."""
        return self._ways.of(node) if self._ways else INBOUND

    async def review_ways(self) -> None:
        """Change the way to each node for which the other one has become better."""
        await asyncio.gather(*map(self._review_way, (await self.view()).values()))

    def candidate(self, node: NodeState) -> Candidate:
        is_crowded = self.store(node).line.outward.is_crowded
        free_bytes = self._free_bytes(node)
        is_suspect = self.is_suspect(node.node_id)
        return Candidate(node.node_id, free_bytes, is_suspect, node.failure_zone, is_crowded, self.earned(node))

    def earned(self, node: NodeState) -> float:
        """Return how much of its share of chunks a node has earned by proofs, from 0 to 1."""
        return node.proofs / FULL_PROOFS if self.settings.proof_s else 1.0

    def are_lines_crowded(self) -> bool:
        """Return whether a new chunk would have to wait for a slow line."""
        crowded = {key[0] for key, store in self._stores.items() if store.line.outward.is_crowded}
        free = sum(node.is_online and not node.barred for node in self._view.values() if node.node_id not in crowded)
        return bool(crowded) and free < self._copies_of(self._view)[0]

    def round_trip_s(self, node_id: str) -> float:
        return self._watch.latency_s(node_id) or 0.0

    def speeds(self, node: NodeState) -> tuple[float, float]:
        """Return the bytes per second that were last measured from the node and towards it, 0 if none were."""
        line = self.store(node).line
        return line.inward.bytes_s, line.outward.bytes_s

    async def takers(self) -> dict[str, Candidate]:
        """Return the nodes that take new chunks now, by ID. Every new copy goes to one of these.

        If the healthy nodes are too few for a quorum, unhealthy ones are included, to be tried last. A copy that a slow
        node has acknowledged is as safe as any other, and refusing all uploads would be worse.
        """
        view = await self.view()
        return self._takers_of(view, self._copies_of(view)[1])

    def health(self, node: NodeState) -> Health:
        """Return the node's health as this gateway sees it. Its `reason` is empty if the node takes new chunks."""
        # Add the age of the view, because the node may have fallen silent since it was read.
        age_s = node.heartbeat_age_s + (
            clock.monotonic() - self._read_at if self._view.get(node.node_id) is node else 0
        )
        vitals = Vitals(
            heartbeat_age_s=age_s,
            silence_s=min(age_s, self._watch.awake_s),
            free_bytes=self._free_bytes(node),
            capacity_bytes=node.capacity_bytes,
            error_rate=self._watch.error_rate(node.node_id),
            latency_s=self._watch.latency_s(node.node_id),
            failing_s=self._watch.failing_s(node.node_id),
        )
        if node.is_unreachable and age_s < self.settings.offline_after_s:
            return health.unreachable(vitals)
        if not node.is_online:
            return health.absent(vitals)
        if node.trust.has_only_stalled and not _strict_bar(node):
            # An unwell node still gets chunks if the others are too few. So stalls alone never stop uploads.
            return replace(health.absent(vitals), problem=problems.Stalling(), is_unwell=True)
        if node.distrusted_at is not None:
            return replace(health.absent(vitals), problem=node.barred)
        return health.examine(vitals, self.settings, node.barred)

    async def probe(self, round_s: float = PROBE_S) -> None:
        """Find out which nodes can be read, and how quickly they answer. `round_s`: the time between two calls."""
        view = await self.view()
        await self._reachability.probe(view.values(), self.store, round_s)
        self._log_health([node for node in view.values() if node.is_online])

    def probe_soon(self) -> None:
        """Let the next round probe the idle nodes too. They may have stopped answering up to two minutes ago."""
        self._watch.make_probes_due()

    async def read_elsewhere(self) -> set[str]:
        """Return the online nodes that have answered another gateway since they stopped answering this one."""
        online = [node for node in (await self.view()).values() if node.is_online]
        return {node.node_id for node in online if node.answer_age_s < self._watch.failing_s(node.node_id) - VIEW_S}

    async def have_all_answered(self) -> bool:
        """Return whether every online node has answered this gateway since its start."""
        return all(node.node_id in self._watch.answered for node in (await self.view()).values() if node.is_online)

    async def probe_round(self, round_s: float) -> None:
        """Run one round of probes. Every gateway does this, because each has its own connections to the nodes."""
        self._watch.begin_round(asleep_s=self.settings.offline_after_s + round_s)
        try:
            await self.probe(round_s)
        except CloudError:
            # The failures are forgotten, because without the database other gateways could not record their answers.
            self._watch.keep_failures_of(())
            raise

    def is_any_away(self) -> bool:
        """Return whether a node was offline, or late with its heartbeats, when the view was last read."""
        late_s = health.BEATS * self.settings.heartbeat_s
        return any(not node.is_online or node.heartbeat_age_s > late_s for node in self._view.values())

    async def resting(self) -> set[str]:
        """Return the online nodes on which no routine reads should begin now, so that their disks can spin down."""
        online = [node for node in (await self.view()).values() if node.is_online]
        moment = online[0].read_at if online else 0
        return self._disk_rest.observe({node.node_id: node.used_bytes for node in online}, moment)

    async def place(self, length: int) -> Placing:
        """Choose nodes for a new chunk of `length` bytes.

        Raises: NodesTooFew, PoolFull. The caller must not store the chunk after these errors.
        """
        return (await self.place_each([length]))[0]

    async def place_each(self, lengths: Iterable[int]) -> list[Placing]:
        """Do as `place` for several chunks, and examine the nodes only once."""
        view = await self.view()
        wanted, quorum = self._copies_of(view)
        online = sum(node.is_online for node in view.values())
        if online < quorum:
            self.forget_view()
            raise NodesTooFew(online=online, quorum=quorum)
        takers = list(self._takers_of(view, quorum).values())
        placings = []
        for length in lengths:
            ordered = placement.order(takers, length, [random.uniform(1e-9, 1) for _ in takers])  # noqa: S311 - no secret
            if len(ordered) < quorum:
                raise self.lack_of_nodes(length, len(ordered), quorum, {one.node_id for one in ordered})
            placings.append(Placing([self.store(view[one.node_id]) for one in ordered], wanted, quorum))
        return placings

    def lack_of_nodes(self, length: int, usable: int, quorum: int, chosen: set[str]) -> CloudError:
        """Return the error that says why a chunk of `length` bytes cannot get `quorum` copies.

        `chosen`: the nodes that placement has already considered. `usable`: how many of them can take the chunk.

        The other nodes with free storage are added in groups, beginning with the cause that passes soonest. The error
        names the group that would complete the quorum. The pool is full only if all of them together would not.
        """
        others = [node for node in self._view.values() if node.node_id not in chosen and node.draining_at is None]
        with_storage = [node for node in others if self._free_bytes(node) >= max(length, 1)]

        unbarred = [node for node in with_storage if not _strict_bar(node)]
        away = [node for node in unbarred if not node.is_online or self.health(node).is_unwell]
        if usable + len(away) >= quorum:
            return NodesTooFew(online=usable, quorum=quorum)

        distrusted = [node for node in with_storage if isinstance(_strict_bar(node), problems.Distrusted)]
        if usable + len(away) + len(distrusted) >= quorum:
            return NodesDistrusted(online=usable, quorum=quorum)

        unwritable = [node for node in with_storage if isinstance(_strict_bar(node), problems.UNWRITABLE)]
        if usable + len(away) + len(distrusted) + len(unwritable) >= quorum:
            return NodesUnwritable(online=usable, quorum=quorum)

        return PoolFull(candidates=usable, quorum=quorum)

    async def copies(self) -> tuple[int, int]:
        """Return how many copies of a new chunk are wanted, and how many are required."""
        return self._copies_of(await self.view())

    def heard_at(self, node_id: str) -> int:
        """Return the time of the node's last heartbeat that this gateway has read from the database, 0 for none."""
        return self._view[node_id].last_heartbeat_at if node_id in self._view else 0

    def note_placed(self, node_id: str, length: int, heard_at: int) -> None:
        """Subtract a new chunk from the node's free storage, until the node's next heartbeat reports the new value.

        `heard_at`: the time of the node's last heartbeat before the chunk was sent. If another one has arrived since,
        it may already include the chunk, so nothing is subtracted. Too high a value does no harm, because a full node
        refuses chunks itself. Too low a value could refuse an upload although there is enough storage.
        """
        at, placed = self._placed.get(node_id, (0, 0))
        if heard_at >= at:
            self._placed[node_id] = heard_at, length + (placed if at == heard_at else 0)

    def is_suspect(self, node_id: str) -> bool:
        return clock.monotonic() - self._suspects.get(node_id, -SUSPECT_S) < SUSPECT_S

    def report(self, node_id: str, chunk_id: str, error: CloudError) -> None:
        """Handle a node's failure with a chunk: mark a bad copy for repair, or try an unreachable node last for now."""
        log.warning("%s failed on chunk %s: %s", node_id, chunk_id, error)
        if isinstance(error, ChunkMissing | ChunkCorrupt | DiskFailed):
            self._run_in_background(self._mark_bad(chunk_id, node_id, error.code))
        elif isinstance(error, DiskFull):
            self.forget_view()
        elif isinstance(error, NodeUnavailable):
            self._suspects[node_id] = clock.monotonic()

    async def close(self) -> None:
        await self._reachability.close()
        await asyncio.gather(*self._background, return_exceptions=True)
        for store in self._stores.values():
            await store.close()

    def _takers_of(self, view: dict[str, NodeState], quorum: int) -> dict[str, Candidate]:
        """Return the healthy online nodes. If they are fewer than `quorum`, add the unwell ones as suspects."""
        found = {node_id: self.health(node) for node_id, node in view.items() if node.is_online}
        takers = {node_id: self.candidate(view[node_id]) for node_id, one in found.items() if not one.problem}
        if len(takers) < quorum:
            unwell = {node_id: self.candidate(view[node_id]) for node_id, one in found.items() if one.is_unwell}
            takers |= {node_id: replace(one, is_suspect=True) for node_id, one in unwell.items()}
        return takers

    def required_in(self, view: dict[str, NodeState]) -> list[NodeState]:
        """Return the nodes on which uploads depend: neither a draining one, nor a small box that has filled up."""
        staying = [node for node in view.values() if node.draining_at is None]
        staying.sort(key=lambda node: node.registered_at)
        usage = {node.node_id: (node.capacity_bytes - self._free_bytes(node), node.capacity_bytes) for node in staying}
        outgrown_ids = outgrown_node_ids(usage, self.settings.replication_factor, self.settings.accepted_copies)
        return [node for node in staying if node.node_id not in outgrown_ids]

    def _copies_of(self, view: dict[str, NodeState]) -> tuple[int, int]:
        """Return the wanted and the required copies."""
        factor = self.settings.replication_factor
        staying_count = sum(node.draining_at is None for node in view.values())
        required_count = len(self.required_in(view))
        quorum = placement.write_quorum(self.settings.write_quorum, placement.wanted_copies(factor, required_count))
        if self.settings.accepted_copies:
            quorum = placement.accepted_quorum(quorum, required_count)
        return placement.wanted_copies(factor, staying_count), quorum

    def _key(self, node: NodeState) -> tuple[str, str, int]:
        return node.node_id, *(self._ways.place(node) if self._ways else (node.host, node.port))

    async def _review_way(self, node: NodeState) -> None:
        """Switch between a node's own address and its tunnel if the other is better, unless the node is silent."""
        if not self._ways or node.heartbeat_age_s >= self.settings.offline_after_s:
            return
        is_failing = self._watch.failing_s(node.node_id) > 0 or self.is_suspect(node.node_id)
        if await self._ways.review(node, is_failing=is_failing):
            # Calls on the way that was left may finish. A connection from an earlier use of the new way may be dead.
            stale = self._stores.pop(self._key(node), None)
            self._welcome_back(node.node_id)
            if stale:
                await stale.close()

    async def _reconnect(self, node_id: str) -> None:
        """Close the connections to a node that has just started, so that the next call opens a new one.

        A connection to the node's previous process waits up to two seconds before it connects again. Calls to the node
        would fail until then, and the node would count as unhealthy.
        """
        for key in [key for key in self._stores if key[0] == node_id]:
            await self._stores.pop(key).close()

    def _log_health(self, online: Iterable[NodeState]) -> None:
        """Log each change of a node's health once. Record no event, because other gateways may see another health."""
        healths = {node.node_id: self.health(node) for node in online}
        reasons = {node_id: one.reason for node_id, one in healths.items() if one.is_unwell}
        # A node that has gone offline or become read-only is no longer unwell, but it has not recovered.
        healthy = {node_id for node_id, one in healths.items() if not one.problem}
        for node_id in reasons.keys() - self._logged_unhealthy:
            log.warning("this gateway has stopped sending new chunks to %s: %s", node_id, reasons[node_id])
        for node_id in self._logged_unhealthy & healthy:
            log.info("%s is healthy again", node_id)
        self._logged_unhealthy = set(reasons)

    def _free_bytes(self, node: NodeState) -> int:
        at, placed = self._placed.get(node.node_id, (0, 0))
        return node.free_bytes - (placed if at == node.last_heartbeat_at else 0)

    def _welcome_back(self, node_id: str) -> None:
        self._suspects.pop(node_id, None)
        self._watch.forget(node_id)
        self.forget_view()
        self.repair_wanted.set()

    def _reach_changed(self, node_id: str, is_reachable: bool) -> None:
        if is_reachable:
            self._welcome_back(node_id)
        self.forget_view()

    async def _mark_bad(self, chunk_id: str, node_id: str, reason: str) -> None:
        if await self._db.run(copies.mark_bad, chunk_id, node_id, reason):
            self.repair_wanted.set()

    def _run_in_background(self, work: object) -> None:
        task = asyncio.ensure_future(work)  # type: ignore[call-overload]
        self._background.add(task)
        task.add_done_callback(self._background.discard)


def _strict_bar(node: NodeState) -> problems.NodeProblem | None:
    """Return why a node gets no chunks even if the other nodes are too few. Distrust for stalls is no such reason."""
    if node.trust.has_only_stalled and node.draining_at is None:
        return node.write_problem
    return node.barred
