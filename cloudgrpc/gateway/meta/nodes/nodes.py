"""Register storage nodes, and record their heartbeats, inventories and leases."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from peewee import Cast, ModelInsert, ModelSelect, ModelUpdate, Select, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.nodes import absences, problems
from cloudgrpc.core.replication.scrub import NodeProofHistory
from cloudgrpc.errors import NodeIdTaken, NodeRemoved, NodeUnknown
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.clock import confirmed_time, liveness
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import Cluster, Columns, Lease
from cloudgrpc.gateway.meta.nodes import node_processes
from cloudgrpc.gateway.meta.nodes.models import Invite, Node, RemovedNode
from cloudgrpc.gateway.meta.prepared import update_row
from cloudgrpc.gateway.meta.replication import audit
from cloudgrpc.gateway.meta.replication.models import Copy, Stray
from cloudgrpc.gateway.meta.transfers.models import Receipt

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.nodes.node_registration import NodeRegistration

GATEWAY_LEASE = "gateway at "

# A lost node's copies are processed in batches, because a single transaction could block the database for minutes.
COPIES_AT_ONCE = 5000

# On a disk shared with other programs, a node's offered capacity changes with every log line they write. A change of up
# to this fraction isn't worth a database write.
CAPACITY_TOLERANCE = 0.0001


@dataclass(frozen=True)
class NodeState:
    """A node's database row, and the time it was read. See `models.Node` for the columns."""

    node_id: str
    instance_id: str
    host: str
    port: int
    capacity_bytes: int
    used_bytes: int
    chunk_count: int
    cpu_cores: int
    is_online: bool
    is_read_only: bool
    registered_at: int
    last_heartbeat_at: int
    offline_since_at: int | None
    inventory_at: int | None
    is_collecting: bool
    zone: str
    read_only_reason: str
    metrics_address: str
    way: str
    draining_at: int | None
    scrub_after: str
    scrub_began_at: int | None
    scrubbed_at: int | None
    scrub_asked_at: int | None
    scrub_bad: int
    answered_at: int
    is_unreachable: bool
    machine: str
    offered_bytes: int
    given_bytes: int
    limit_bytes: int
    proofs: int
    proofs_owed: int
    proved_at: int
    distrusted_at: int | None
    version: str
    upgrade: str
    upgrade_reason: str
    absence_ended_at: int
    proofs_lost: int
    inventory_asked_at: int | None
    process_id: str
    former_process_id: str
    duplicate_seen_at: int | None
    # The node's zone, falling back to the zone of another node on the same machine, then to the machine itself. Empty
    # if none of these is known.
    failure_zone: str
    # When the row was read. Like all times here, it uses the database clock.
    read_at: int

    def matches_registration(self, registration: NodeRegistration) -> bool:
        """Return whether a registration matches this node's data folder, address and zone.

        Heartbeats don't update these fields.
        """
        is_same_address = (self.host, self.port) == (registration.host, registration.port)
        return is_same_address and self.instance_id == registration.instance_id and self.zone == registration.zone

    def saw_duplicate_within(self, span_us: int) -> bool:
        return self.duplicate_seen_at is not None and self.duplicate_seen_at > self.read_at - span_us

    @property
    def free_bytes(self) -> int:
        return max(0, self.capacity_bytes - self.used_bytes)

    @property
    def size_bytes(self) -> int:
        """The capacity that the node would have if no other files filled its disk."""
        return max(self.capacity_bytes, min(self.given_bytes, self.limit_bytes or self.given_bytes))

    @property
    def exclusion_reason(self) -> problems.NodeProblem | None:
        """Return the reason the node gets no new chunks even when healthy, or None if there isn't one."""
        if self.draining_at is not None:
            return problems.DrainInProgress()
        if self.distrusted_at is not None:
            return problems.DistrustedProblem()
        return self.write_problem

    @property
    def write_problem(self) -> problems.NodeProblem | None:
        """Return the reason the node itself rejects new chunks, or None if it accepts them."""
        return problems.load(self.read_only_reason) if self.is_read_only else None

    @property
    def trust(self) -> NodeProofHistory:
        is_distrusted = self.distrusted_at is not None
        return NodeProofHistory(
            proofs=self.proofs, owed=self.proofs_owed, lost=self.proofs_lost, is_distrusted=is_distrusted
        )

    @property
    def heartbeat_age_s(self) -> float:
        return max(0, self.read_at - self.last_heartbeat_at) / 1_000_000

    @property
    def answer_age_s(self) -> float:
        return max(0, self.read_at - self.answered_at) / 1_000_000


def register(registration: NodeRegistration, silence_us: int = 0) -> int:
    """Register a new or returning node, and return the total capacity of all nodes, including this one.

    `instance_id` identifies the node's data folder. A readmitted folder starts draining when it arrives.

    An unreachable node (one that sends heartbeats but that no gateway can read from) stays offline until it responds to
    a probe. It counts as running if its last heartbeat was less than `silence_us` ago.

    Raises: NodeIdTaken if a running node with a different data folder has this ID; NodeRemoved if an admin removed the
    node with this folder.
    """
    liveness.save()
    now_us = now()
    existing = _lock_node(registration.node_id)
    # Check this after taking the lock, so that a concurrent removal is visible.
    if _is_removed(registration.instance_id):
        raise NodeRemoved(node_id=registration.node_id)
    is_unreachable = existing is not None and bool(existing.is_unreachable)
    if existing is not None and existing.instance_id != registration.instance_id:
        if existing.is_online or (is_unreachable and existing.last_heartbeat_at > now_us - silence_us):
            raise NodeIdTaken(node_id=registration.node_id)
        # The node has a different data folder (after a disk replacement, for example), so its recorded copies aren't
        # there.
        _reset_for_new_folder(existing)
        is_unreachable = False
    elif existing is not None and not existing.is_online and not is_unreachable:
        _record_end_of_absence(registration.node_id)
    _propagate_boot_id(existing, registration.machine, silence_us)
    limit_bytes = _pop_join_code_limit(registration.node_id) or (existing.limit_bytes if existing else 0)
    columns: Columns = {
        Node.instance_id: registration.instance_id,
        Node.host: registration.host,
        Node.port: registration.port,
        **build_capacity_columns(registration.capacity_bytes, limit_bytes),
        Node.given_bytes: registration.given_bytes,
        Node.machine: registration.machine or (existing.machine if existing else ""),
        Node.used_bytes: registration.used_bytes,
        Node.chunk_count: registration.chunk_count,
        Node.cpu_cores: registration.cpu_cores,
        Node.is_read_only: registration.is_read_only,
        Node.read_only_reason: registration.read_only_reason,
        Node.zone: registration.zone,
        Node.metrics_address: registration.metrics_address,
        Node.way: registration.way,
        Node.last_heartbeat_at: now_us,
        **({} if is_unreachable else _ONLINE),
        **node_processes.build_registration_columns(existing, registration),
    }
    is_new_folder = existing is None or existing.instance_id != registration.instance_id
    if is_new_folder and is_readmitted(registration.instance_id) and has_other_staying_node(registration.node_id):
        columns[Node.draining_at] = now_us
    is_back = existing is not None and not (existing.is_online or is_unreachable)
    if existing is not None and is_back:
        columns |= _probe_grace_columns(existing, silence_us)
    if existing is None:
        columns |= {Node.node_id: registration.node_id, Node.registered_at: now_us, Node.proved_at: now_us}
        Node.insert(columns).execute()
    else:
        Node.update(columns).where(Node.node_id == registration.node_id).execute()
    if existing is None or is_back:
        kind = kinds.NodeJoined if existing is None else kinds.NodeReturned
        events.record(
            kind(
                node_id=registration.node_id,
                capacity_bytes=min(registration.capacity_bytes, limit_bytes or registration.capacity_bytes),
            )
        )
    if existing is not None and existing.zone != registration.zone:
        events.record(kinds.ZoneChanged(node_id=registration.node_id, zone=registration.zone))
    _record_read_only(
        existing, registration.node_id, is_read_only=registration.is_read_only, reason=registration.read_only_reason
    )
    return get_pool_capacity()


def record_heartbeat(
    node_id: str,
    instance_id: str,
    used_bytes: int,
    chunk_count: int,
    *,
    is_read_only: bool,
    read_only_reason: str = "",
    machine: str = "",
    offered_bytes: int = 0,
    silence_us: int = 0,
) -> bool:
    """Record a heartbeat. Return True if it brought the node back online.

    `instance_id` identifies the node's data folder, and `machine` identifies its machine's current boot.
    `offered_bytes` is 0 if unchanged. See `register` for `silence_us`.

    A heartbeat doesn't bring an unreachable node (one that no gateway can read from) back online. Only a probe response
    does.

    Raises: NodeUnknown if the node isn't registered with this data folder. The node then registers again.
    """
    if node := _get_deferrable_node(node_id, instance_id):
        stored = node.used_bytes, node.chunk_count, node.is_read_only, node.read_only_reason, node.machine
        is_same = stored == (used_bytes, chunk_count, is_read_only, read_only_reason, machine)
        has_same_offer = (
            not offered_bytes or abs(offered_bytes - node.offered_bytes) <= node.offered_bytes * CAPACITY_TOLERANCE
        )
        if is_same and has_same_offer and liveness.HEARTBEAT.defer(node_id, node.last_heartbeat_at, now()):
            return False
    # Fast path: most heartbeats don't change the node's state, so a single UPDATE is enough.
    if not is_read_only and _save_routine_heartbeat(
        node_id, instance_id, now(), used_bytes, chunk_count, machine=machine, offered_bytes=offered_bytes
    ):
        return False
    liveness.save()
    existing = locked(Node.select().where((Node.node_id == node_id) & (Node.instance_id == instance_id))).first()
    # A row restored from a backup may have an outdated address, which is only corrected by registering again.
    if existing is None or (not existing.is_online and existing.offline_since_at == (Cluster.get().restored_at or -1)):
        raise NodeUnknown(node_id=node_id)
    _propagate_boot_id(existing, machine, silence_us)
    is_back = not (existing.is_online or existing.is_unreachable)
    columns: Columns = {
        Node.used_bytes: used_bytes,
        Node.chunk_count: chunk_count,
        Node.is_read_only: is_read_only,
        Node.read_only_reason: read_only_reason,
        Node.last_heartbeat_at: now(),
        Node.machine: machine,
    }
    if offered_bytes:
        columns |= build_capacity_columns(offered_bytes, existing.limit_bytes)
    if not existing.is_unreachable:
        columns |= _ONLINE
    if is_back:
        _record_end_of_absence(node_id)
        columns |= _probe_grace_columns(existing, silence_us)
    Node.update(columns).where(Node.node_id == node_id).execute()
    if is_back:
        events.record(kinds.NodeReturned(node_id=node_id))
    _record_read_only(existing, node_id, is_read_only=is_read_only, reason=read_only_reason)
    return is_back


def build_capacity_columns(offered_bytes: int, limit_bytes: int) -> Columns:
    """Return the values for a node's three capacity columns."""
    capacity_bytes = min(offered_bytes, limit_bytes or offered_bytes)
    return {Node.capacity_bytes: capacity_bytes, Node.offered_bytes: offered_bytes, Node.limit_bytes: limit_bytes}


def record_probe_response(node_id: str, instance_id: str) -> bool:
    """Record a successful probe. Return True if it brought an unreachable node back online."""
    node = _get_deferrable_node(node_id, instance_id)
    if node and liveness.PROBE_RESPONSE.defer(node_id, node.answered_at, now()):
        return False
    # Fast path: if the node wasn't marked as unreachable, a single UPDATE is enough.
    if _update_answered_at(node_id, instance_id, now()):
        return False
    is_unreachable_node = (Node.node_id == node_id) & (Node.instance_id == instance_id) & Node.is_unreachable
    if locked(Node.select().where(is_unreachable_node)).first() is None:
        return False
    _record_end_of_absence(node_id)
    Node.update({**_ONLINE, Node.answered_at: now()}).where(is_unreachable_node).execute()
    events.record(kinds.NodeReachable(node_id=node_id))
    return True


def mark_unreachable(node_id: str, silence_us: int, unanswered_us: int) -> bool:
    """Mark a node offline if it hasn't responded to any gateway for `unanswered_us`.

    Return whether the node was marked offline. If it also hasn't sent a heartbeat for `silence_us`, it's left for
    `mark_silent_offline` to handle.
    """
    liveness.save()
    now_us = confirmed_time.get_state().trusted_time(now())
    is_due = (Node.answered_at < now_us - unanswered_us) & (Node.last_heartbeat_at >= now_us - silence_us)
    query = Node.update(is_online=False, is_unreachable=True, offline_since_at=now_us)
    if not query.where((Node.node_id == node_id) & Node.is_online & is_due).execute():
        return False
    events.record(kinds.NodeUnreachable(node_id=node_id))
    return True


def mark_silent_offline(silence_us: int) -> list[str]:
    """Mark nodes offline if they haven't sent a heartbeat for `silence_us`, and return their IDs."""
    # A clock jump mustn't be mistaken for missed heartbeats.
    now_us = confirmed_time.get_state().trusted_time(now())
    before = now_us - silence_us
    late = [
        node_id
        for node_id, stored_at in _lock_silent_nodes(before)
        if liveness.HEARTBEAT.get_latest(node_id, stored_at) < before
    ]
    for node_id in late:
        Node.update(is_online=False, offline_since_at=now_us).where(Node.node_id == node_id).execute()
        events.record(kinds.NodeOffline(node_id=node_id))
    return late


def list_nodes() -> list[NodeState]:
    """Return all nodes, sorted by ID."""
    return [
        replace(
            node,
            last_heartbeat_at=liveness.HEARTBEAT.get_latest(node.node_id, node.last_heartbeat_at),
            answered_at=liveness.PROBE_RESPONSE.get_latest(node.node_id, node.answered_at),
        )
        for node in _list_node_rows(now())
    ]


@prepared.number
def get_pool_capacity() -> ModelSelect[Node]:
    return Node.select(fn.COALESCE(fn.SUM(Node.capacity_bytes), 0))


def list_due_for_inventory(age_us: int) -> list[str]:
    """Return the online nodes whose last inventory is older than `age_us`, or that have a request for one."""
    return _list_inventoried_before(now() - age_us)


def record_inventory(
    node_id: str, *, is_collecting: bool, files: int, unknown: int, began_at: int | None = None, instance_id: str = ""
) -> None:
    """Record a completed inventory, and whether garbage collection should continue on the node.

    `began_at` is when the inventory started (None for now); it has seen every file older than that. `instance_id` is
    the data folder it started with. If the node now has a different folder, nothing is recorded, so that the new folder
    gets an inventory immediately. `files` is the number of files listed, and `unknown` is how many of them aren't in
    any table. These two counts are only used in the event.

    Raises: NodeUnknown if the node has since been removed.
    """
    previous = _lock_inventory(node_id)
    if previous is None:
        raise NodeUnknown(node_id=node_id)
    if instance_id and instance_id != previous[1]:
        return
    # An inventory that began before a rollback was detected doesn't count as a check, so the node must stay due.
    if began_at and Cluster.select().where(Cluster.restored_at > began_at).exists():
        return
    is_answered = Node.inventory_asked_at <= (began_at or now())
    Node.update(inventory_asked_at=None).where(Node.node_id == node_id, is_answered).execute()
    is_first = Node.select().where(Node.node_id == node_id, Node.inventory_at.is_null()).exists()
    if is_first:
        _end_distrust_if_empty(node_id)
    update_row(Node.node_id, node_id, inventory_at=began_at or now(), is_collecting=is_collecting)
    if previous[0] != is_collecting:
        kind = kinds.GarbageCollectionResumed if is_collecting else kinds.GarbageCollectionStopped
        events.record(kind(node_id=node_id, unknown=unknown, files=files))


def has_other_staying_node(node_id: str) -> bool:
    return Node.select().where(Node.node_id != node_id, Node.draining_at.is_null()).exists()


@prepared.exists
def is_readmitted(instance_id: str) -> ModelSelect[RemovedNode]:
    return RemovedNode.select().where(RemovedNode.instance_id == instance_id, RemovedNode.is_readmitted)


def acquire_leases(names: Sequence[str], holder: str, lease_us: int, *, must_write: bool = False) -> set[str]:
    """Acquire or renew leases, and return the ones that no other gateway holds. See `models.Lease`.

    A database's only gateway can't lose a lease to anyone, so it skips renewing its leases unless `must_write` is set.
    """
    now_us = now()
    holders = dict(_list_lease_holders())
    needs_renewal = must_write or not liveness.is_deferring()
    held = set()
    for name in names:
        if name not in holders:
            _create_lease(name, holder)
        is_kept = holders.get(name) == holder and not needs_renewal
        if is_kept or _take_lease(name, holder, now_us, until_at=now_us + lease_us):
            held.add(name)
    return held


def announce_gateway(address: str, lease_us: int) -> list[str]:
    """Publish the address that nodes use to reach a gateway, as a time-limited lease.

    Return the other gateways' addresses.
    """
    names = [name for name, _ in _list_unexpired_leases(now())]
    addresses = {name.removeprefix(GATEWAY_LEASE) for name in names if name.startswith(GATEWAY_LEASE)}
    acquire_leases([GATEWAY_LEASE + address], address, lease_us)
    return sorted(addresses - {address})


def _get_deferrable_node(node_id: str, instance_id: str) -> Node | None:
    """Return the row of an online node with this data folder, if its timestamp writes can be deferred."""
    node = _lock_node(node_id) if liveness.is_deferring() else None
    return node if node and node.is_online and node.instance_id == instance_id else None


def _record_end_of_absence(node_id: str) -> None:
    """Record a node's return if it was offline for a long time. Call this before marking the node online."""
    now_us = now()
    was_long_offline = Node.offline_since_at <= now_us - absences.LONG_ABSENCE_US
    # A restore marks every node offline, which doesn't mean that the nodes are often offline.
    is_real_absence = Node.offline_since_at != (Cluster.get().restored_at or 0)
    Node.update(absence_ended_at=now_us).where(Node.node_id == node_id, was_long_offline, is_real_absence).execute()


def _probe_grace_columns(node: Node, silence_us: int) -> Columns:
    """Return the column update that gives a returning node time to respond to probes.

    The node is treated as having responded at most `silence_us` ago. `mark_unreachable` therefore leaves it online for
    at least `unanswered_us - silence_us`.
    """
    return {Node.answered_at: max(node.answered_at, now() - silence_us)}


def _propagate_boot_id(node: Node | None, machine: str, silence_us: int) -> None:
    """Apply a rebooted machine's new boot ID to any of its nodes that have stopped sending heartbeats.

    Otherwise, a node with a dead disk would count as a separate machine.
    """
    if node and node.machine and machine not in {"", node.machine}:
        is_silent = Node.last_heartbeat_at < now() - silence_us
        Node.update(machine=machine).where(Node.machine == node.machine, is_silent).execute()


def _pop_join_code_limit(node_id: str) -> int:
    """Return and clear the capacity limit on the join code that a node has just used, or 0 if none.

    The limit is only applied once, so that it can be changed afterwards.
    """
    is_new = (Invite.node_id == node_id) & (Invite.used_by != "") & (Invite.limit_bytes > 0)
    limits = rows(Invite.select(Invite.limit_bytes).where(is_new).order_by(Invite.created_at))
    if not limits:
        return 0
    Invite.update(limit_bytes=0).where(is_new).execute()
    return int(limits[-1][0])


def _reset_for_new_folder(node: Node) -> None:
    """Reset a node whose data folder has changed, and mark the copies in its old folder as bad.

    The rows are kept because the old folder may come back, and bad copies are tried before any data is considered lost.
    Only the first batch of copies is updated here. The inventory that runs immediately afterwards will find that the
    rest are missing.
    """
    node_id = node.node_id
    query = Copy.select(Copy.chunk).where(Copy.node == node_id).order_by(Copy.chunk).limit(COPIES_AT_ONCE)
    batch = [chunk_id for (chunk_id,) in rows(query)]
    is_in_batch = (Copy.node == node_id) & (Copy.chunk <= (batch[-1] if batch else ""))
    Copy.update(state="bad").where(is_in_batch & (Copy.state == "good")).execute()
    Copy.delete().where(is_in_batch & (Copy.state == "doomed")).execute()
    audit.request_recount(batch)
    Receipt.delete().where(Receipt.node_id == node_id).execute()
    Stray.delete().where(Stray.node == node_id).execute()
    Node.update(
        inventory_at=None,
        # The drain applied to the old folder.
        draining_at=None,
        scrub_after="",
        scrub_began_at=None,
        scrubbed_at=None,
        scrub_asked_at=None,
        scrub_bad=0,
        proofs=0,
        proved_at=now(),
    ).where(Node.node_id == node_id).execute()
    events.record(kinds.NodeReplaced(node_id=node_id))
    if node.distrusted_at is None:
        update_row(Node.node_id, node_id, proofs_owed=0, proofs_lost=0)
    else:
        _end_distrust_if_empty(node_id)


def _end_distrust_if_empty(node_id: str) -> None:
    """Reset a distrusted node's trust to that of a new node, unless it still has a good copy on record.

    A dishonest node could claim to have a new data folder while still listing its old chunks. If those counted again,
    the copies that repair made on honest nodes would be deleted as surplus.
    """
    if Copy.select().where(Copy.node == node_id, Copy.state == "good").exists():
        return
    trusted = Node.update(proofs=0, proofs_owed=0, proofs_lost=0, distrusted_at=None)
    if trusted.where(Node.node_id == node_id, Node.distrusted_at.is_null(False)).execute():
        events.record(kinds.NodeTrusted(node_id=node_id))


def _record_read_only(previous: Node | None, node_id: str, *, is_read_only: bool, reason: str) -> None:
    """Record an event if the node's read-only state has changed since its `previous` row."""
    if is_read_only != (previous is not None and previous.is_read_only):
        kind = kinds.NodeReadOnly if is_read_only else kinds.NodeWritable
        events.record(kind(node_id=node_id, reason=problems.load(reason) if reason else None))


_ONLINE: Columns = {Node.is_online: True, Node.is_unreachable: False, Node.offline_since_at: None}


@prepared.change
def _update_answered_at(node_id: str, instance_id: str, moment: int) -> ModelUpdate:
    query = Node.update(answered_at=moment)
    return query.where((Node.node_id == node_id) & (Node.instance_id == instance_id) & ~Node.is_unreachable)


# Records a routine heartbeat from a node that was already online and writable.
@prepared.change
def _save_routine_heartbeat(
    node_id: str, instance_id: str, moment: int, used_bytes: int, chunk_count: int, *, machine: str, offered_bytes: int
) -> ModelUpdate:
    return Node.update(used_bytes=used_bytes, chunk_count=chunk_count, last_heartbeat_at=moment).where(
        (Node.node_id == node_id) & (Node.instance_id == instance_id) & Node.is_online & ~Node.is_read_only,
        Node.machine == machine,
        Node.offered_bytes == fn.COALESCE(fn.NULLIF(Cast(offered_bytes, "BIGINT"), 0), Node.offered_bytes),
    )


@prepared.rows(tuple[str, int])
def _list_unexpired_leases(moment: int) -> ModelSelect[Lease]:
    return Lease.select(Lease.name, Lease.until_at).where(Lease.until_at >= moment)


@prepared.rows(tuple[str, str])
def _list_lease_holders() -> ModelSelect[Lease]:
    return Lease.select(Lease.name, Lease.holder)


@prepared.change
def _create_lease(name: str, holder: str) -> ModelInsert:
    return Lease.insert(name=name, holder=holder, until_at=0).on_conflict_ignore()


@prepared.change
def _take_lease(name: str, holder: str, moment: int, until_at: int) -> ModelUpdate:
    query = Lease.update(holder=holder, until_at=until_at)
    return query.where((Lease.name == name) & ((Lease.holder == holder) | (Lease.until_at < moment)))


@prepared.row(Node)
def _lock_node(node_id: str) -> Select:
    return locked(Node.select().where(Node.node_id == node_id))


@prepared.exists
def _is_removed(instance_id: str) -> ModelSelect[RemovedNode]:
    return RemovedNode.select().where(RemovedNode.instance_id == instance_id, ~RemovedNode.is_readmitted)


@prepared.rows(tuple[str, int])
def _lock_silent_nodes(before: int) -> Select:
    return locked(
        Node.select(Node.node_id, Node.last_heartbeat_at).where(Node.is_online, Node.last_heartbeat_at < before)
    )


@prepared.rows(NodeState)
def _list_node_rows(moment: int) -> ModelSelect[Node]:
    other = Node.alias()
    machine = fn.NULLIF(Node.machine, "")
    named = other.select(fn.MIN(other.zone)).where(other.machine == machine, other.zone != "")
    # The suffix prevents a collision with a real zone, because zone names can't contain ":".
    zone = fn.COALESCE(fn.NULLIF(Node.zone, ""), named, machine.concat(":machine"), "")
    return Node.select(Node, zone.alias("failure_zone"), Cast(moment, "BIGINT").alias("read_at")).order_by(Node.node_id)


@prepared.rows(str)
def _list_inventoried_before(before: int) -> ModelSelect[Node]:
    is_due = Node.inventory_at.is_null() | (Node.inventory_at < before) | Node.inventory_asked_at.is_null(False)
    return Node.select(Node.node_id).where(Node.is_online, is_due)


@prepared.row(tuple[int, str])
def _lock_inventory(node_id: str) -> Select:
    return locked(Node.select(Node.is_collecting, Node.instance_id).where(Node.node_id == node_id))
