"""Compute the cluster's health score and list its admin warnings, most severe first."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring import concerns
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.replication.pool import DiskUse, outgrown_node_ids
from cloudgrpc.core.units import percent
from cloudgrpc.languages import Message

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.core.monitoring.concerns import Concern
    from cloudgrpc.core.nodes.certificate_expiry import Ending
    from cloudgrpc.core.nodes.problems import NodeProblem

# Warn when more than this fraction of a capacity or limit is used.
NEARLY = 0.9

# Warn when a node's health score is below this value.
UNWELL = 0.5


class Risk(StrEnum):
    """The smallest loss that the cluster wouldn't survive. The admin has accepted this risk, so it isn't a warning."""

    DISK = "disk"
    MACHINE = "machine"


RISK_WORDS: dict[str, str] = {
    Risk.DISK: Message(
        "Each file is stored on only one disk and will be lost if that disk fails. Add a remote node in another home "
        "to keep an extra copy."
    ),
    Risk.MACHINE: Message(
        "Your files will survive a disk failure, but not fire or theft. Add a remote node in another home to protect "
        "them."
    ),
}


@dataclass(frozen=True)
class LocalDisk:
    """A data disk in the gateway's machine. `is_readable` is None if the disk didn't respond in time."""

    folder: str
    is_readable: bool | None


@dataclass(frozen=True)
class NodeFacts:
    """The parts of a node's state that warnings depend on."""

    node_id: str
    is_online: bool
    is_draining: bool
    # Whether the node accepts new chunks. Unhealthy nodes also do when there aren't enough healthy ones.
    takes_chunks: bool
    # Whether garbage collection is deleting unused chunks on this node.
    is_collecting: bool
    score: float
    # Why the node is unhealthy or isn't accepting new chunks.
    problem: NodeProblem | None
    used_bytes: int
    capacity_bytes: int
    # The node is sending heartbeats, but this gateway can't read from it.
    is_unreachable: bool = False
    is_distrusted: bool = False
    is_long_gone: bool = False
    # No chunk has been read back from the node for a long time.
    is_unproven: bool = False
    registered_at: int = 0
    # Only set if the node has a problem and its disk is in the gateway's machine.
    disk: LocalDisk | None = None

    @property
    def fill(self) -> float:
        return self.used_bytes / self.capacity_bytes if self.capacity_bytes else 1.0


@dataclass(frozen=True)
class Facts:
    """The parts of the cluster's state that warnings depend on."""

    # The number of chunks that have all their copies.
    whole: int
    # The number of chunks with too few copies.
    missing: int
    # The number of chunks with no good copy.
    lost: int
    copies_missing: int
    bytes_missing: int
    quorum: int
    promised_bytes: int
    promisable_bytes: int
    payments_attention: int
    restored_at: int | None
    # The master key exists only on this machine, without a backup.
    is_key_unsaved: bool
    endings: Sequence[Ending]
    nodes: Sequence[NodeFacts]
    # Warnings reported by other components.
    others: Sequence[Concern] = ()
    awaits_backup: bool = False
    disk: DiskUse = field(default_factory=DiskUse)
    # The current target number of copies. Lower than `copies_promised` while there are too few nodes.
    copies_wanted: int = 1
    copies_promised: int = 1
    # The number of `missing` chunks whose copies are all on offline nodes.
    unreachable: int = 0
    # The number of `whole` chunks whose copies could be spread over more zones.
    together: int = 0
    # The number of zones among the nodes that aren't being removed. It's 0 if they all run on the gateway's machine,
    # because losing that machine stops everything anyway.
    zones: int = 0
    # The `accepted_copies` setting, which is 0 unless the admin has chosen to run without a spare node.
    copies_accepted: int = 0
    sells: bool = True
    # Whether accounts share the cluster's space, in which case the sum of their quotas is unlimited.
    has_shared_quotas: bool = False
    has_other_gateways: bool = False

    @property
    def used_bytes(self) -> int:
        """The disk space in use. Nodes don't report new chunks until their next heartbeat."""
        return max(self.disk.total_bytes, sum(node.used_bytes for node in self.nodes))

    @property
    def takers(self) -> int:
        return sum(node.takes_chunks for node in self.nodes)

    @property
    def can_write(self) -> bool:
        return self.takers >= self.quorum


def health(facts: Facts) -> float:
    """Return the cluster's health score, from 0 to 1.

    The score is the fraction of chunks that have all their copies, or the mean node score if that is lower. It's 0 if
    nothing can be written. If there are too few nodes for the promised copies, the fraction is scaled down in
    proportion. A chunk whose copies should be spread further apart counts as half.
    """
    if not facts.can_write:
        return 0.0
    chunks = facts.whole + facts.missing + facts.lost
    share = (facts.whole - facts.together / 2) / chunks * facts.copies_wanted / facts.copies_promised if chunks else 1.0
    return min(share, sum(node.score for node in facts.nodes) / len(facts.nodes))


def accepted_risk(facts: Facts) -> Risk | None:
    """Return the risk the admin accepted by setting `accepted_copies`, or None if losing a zone is survivable."""
    if not facts.copies_accepted or not facts.nodes:
        return None
    if facts.copies_wanted == 1:
        return Risk.DISK
    # An unsaved master key would be lost with the system disk. That's a warning rather than an accepted risk.
    return Risk.MACHINE if facts.zones <= 1 and not facts.is_key_unsaved else None


def warnings(facts: Facts) -> list[Concern]:
    """Return all warnings about the cluster, most severe first."""
    return sorted(_warnings(facts), key=_rank)


def _rank(concern: Concern) -> int:
    # A disk problem ranks before its consequences, because its warning says what to do.
    if isinstance(concern, concerns.DiskFull | concerns.DataLost | concerns.NodeDiskFailed):
        return 0
    return 1 if concern.gravity == "critical" else 2


def _warnings(facts: Facts) -> Iterator[Concern]:
    """Yield all warnings about the cluster, starting with those about lost or unreadable data.

    `copies_promised` is the number of copies in a healthy cluster, and `copies_wanted` is lower while there are too few
    nodes. `together` counts the chunks whose copies could be spread over more zones. `promised_bytes` is the sum of all
    quotas, and `promisable_bytes` is the limit on that sum. `endings` lists the certificates that expire soon.
    """
    # A full disk comes first: it stops heartbeats from being recorded, so the nodes only appear to be failing.
    yield from (one for one in facts.others if isinstance(one, concerns.DiskFull))
    yield from _of_data(facts)
    for node in facts.nodes:
        yield from _of_node(node, facts)
    if facts.nodes and facts.copies_wanted < facts.copies_promised:
        yield concerns.FewNodes(copies=facts.copies_wanted, promised=facts.copies_promised)
    yield from _of_small_nodes(facts)
    if 0 < facts.zones < facts.copies_wanted and not facts.copies_accepted:
        yield concerns.FewZones(zones=facts.zones, copies=facts.copies_wanted)
    if facts.together:
        yield concerns.CopiesTogether(count=facts.together)
    if facts.missing:
        yield concerns.CopiesMissing(count=facts.missing, copies=facts.copies_missing, size_bytes=facts.bytes_missing)
    yield from (one for one in facts.others if not isinstance(one, concerns.DiskFull))
    if facts.is_key_unsaved:
        yield concerns.KeyUnsaved()
    yield from map(concerns.of_ending, facts.endings)
    used = facts.used_bytes
    capacity = sum(node.capacity_bytes for node in facts.nodes)
    if capacity and used / capacity > NEARLY:
        yield concerns.PoolFull(share=percent(used, capacity), deleted_bytes=facts.disk.deleted_bytes)
    yield from _of_quotas(facts)
    if facts.payments_attention:
        yield concerns.PaymentsWaiting(count=facts.payments_attention)


def _of_quotas(facts: Facts) -> Iterator[Concern]:
    if facts.sells and facts.has_shared_quotas:
        yield concerns.SellsSharedQuotas()
    # A server that doesn't sell storage may allocate all of it.
    promisable_share = NEARLY if facts.sells else 1
    if not facts.has_shared_quotas and facts.promised_bytes > facts.promisable_bytes * promisable_share:
        yield concerns.PoolPromised(promised_bytes=facts.promised_bytes, limit_bytes=facts.promisable_bytes)


def _of_small_nodes(facts: Facts) -> Iterator[Concern]:
    """Yield a warning for each undersized node that has filled up, leaving new chunks with one less copy."""
    staying = sorted((node for node in facts.nodes if not node.is_draining), key=lambda node: node.registered_at)
    usage = {node.node_id: (node.used_bytes, node.capacity_bytes) for node in staying}
    for node_id in outgrown_node_ids(usage, facts.copies_promised, facts.copies_accepted):
        yield concerns.NodeTooSmall(node_id=node_id)


def _of_data(facts: Facts) -> Iterator[Concern]:
    """Yield warnings about lost or unreadable files, and about the cluster not accepting new files.

    `lost` and `unreachable` count chunks. `takers` counts the nodes that accept new chunks. `awaits_backup` means that
    the database is empty although the nodes store files. `restored_at` is set while a restored server is still
    read-only.
    """
    if facts.lost:
        yield concerns.DataLost(count=facts.lost)
    if facts.unreachable:
        yield concerns.Unreadable(count=facts.unreachable)
    if not facts.can_write:
        yield concerns.NoWrites(takers=facts.takers, quorum=facts.quorum)
    if facts.awaits_backup:
        yield concerns.DatabaseEmpty()
    elif facts.restored_at is not None and not any(isinstance(one, concerns.DatabaseBehind) for one in facts.others):
        yield concerns.Restored(restored_at=facts.restored_at)


def _of_local_disk(node: NodeFacts) -> concerns.Diagnosis | None:
    """Return a warning with the folder of a local disk that has failed or whose node has stopped, or None."""
    disk = node.disk
    if disk is None:
        return None
    is_silent = node.is_unreachable or not node.is_online
    if is_silent and disk.is_readable:
        return concerns.NodeStopped(node_id=node.node_id, folder=disk.folder)
    if is_silent or disk.is_readable is False or isinstance(node.problem, problems.UNWRITABLE):
        return concerns.NodeDiskFailed(node_id=node.node_id, folder=disk.folder)
    return None


def _of_node(node: NodeFacts, facts: Facts) -> Iterator[Concern]:
    """Yield a node's most severe warning, plus another if garbage collection has stopped on the node.

    Garbage collection stops when a node has too many files that aren't in the database.
    """
    symptom = next(_symptom_of(node, facts), None)
    diagnosis = _of_local_disk(node)
    if diagnosis and symptom:
        diagnosis.explain(symptom)
    if warning := diagnosis or symptom:
        yield warning
    if not node.is_collecting:
        yield concerns.Strays(node_id=node.node_id)


def _symptom_of(node: NodeFacts, facts: Facts) -> Iterator[Concern]:
    """Yield the most severe warning about a node's observed behaviour, if there is one.

    `is_unreachable` means that the node is sending heartbeats, but this gateway can't read from it. The node still
    counts as online as long as another gateway can. `is_unproven` means that no chunk has been read back from it for
    days.
    """
    if node.is_unreachable:
        may_be_read_elsewhere = node.is_online and facts.has_other_gateways
        yield (concerns.NodeCutOff if may_be_read_elsewhere else concerns.NodeUnreachable)(node_id=node.node_id)
    elif not node.is_online:
        # `lost_id` adds the advice to remove the node as lost. Omit it if no node is online, because the nodes may all
        # be working for a server that has replaced this one.
        is_any_online = any(one.is_online for one in facts.nodes)
        lost_id = node.node_id if node.is_long_gone and is_any_online else ""
        yield concerns.NodeOffline(node_id=node.node_id, lost_id=lost_id)
    elif node.is_distrusted:
        yield concerns.NodeDistrusted(node_id=node.node_id)
    elif node.is_unproven:
        yield concerns.NodeUnproven(node_id=node.node_id)
    elif not node.takes_chunks and not node.is_draining:
        yield concerns.NodeRefusing(node_id=node.node_id, problem=node.problem)
    elif node.score < UNWELL:
        yield concerns.NodeUnwell(node_id=node.node_id, problem=node.problem or problems.LowScore(score=node.score))
    elif node.fill > NEARLY:
        yield concerns.NodeFull(node_id=node.node_id, percent=round(node.fill * 100))
