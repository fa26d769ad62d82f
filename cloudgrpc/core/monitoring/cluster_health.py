"""Compute the cluster's health score and list its admin warnings, most severe first."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.core.monitoring import admin_warnings, task_errors
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.replication.pool import PoolUsage, find_outgrown_node_ids
from cloudgrpc.core.units import format_percent

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.core.monitoring.task_errors import TaskErrors
    from cloudgrpc.core.nodes.certificate_expiry import ExpiringCertificate
    from cloudgrpc.core.nodes.problems import NodeProblem

# Warn when more than this fraction of a capacity or limit is used.
NEARLY_FULL_RATIO = 0.9

# Warn when a node's health score is below this value.
MIN_HEALTHY_SCORE = 0.5


class AcceptedRisk(StrEnum):
    """The smallest loss that the cluster wouldn't survive. The admin has accepted this risk, so it isn't a warning."""

    DISK = "disk"
    MACHINE = "machine"


RISK_MESSAGES: dict[str, str] = {
    AcceptedRisk.DISK: TranslatableText(
        "Each file is stored on only one disk and will be lost if that disk fails. Add a remote node in another home "
        "to keep an extra copy."
    ),
    AcceptedRisk.MACHINE: TranslatableText(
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
class NodeHealthInputs:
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
    # No chunk has been read back from the node as a spot check (a proof) for a long time.
    is_unproven: bool = False
    registered_at: int = 0
    # Only set if the node has a problem and its disk is in the gateway's machine.
    disk: LocalDisk | None = None
    # Two processes are using the ID of this node's data folder.
    is_duplicated: bool = False
    # See `NodeState.size_bytes`.
    size_bytes: int = 0

    @property
    def fill(self) -> float:
        return self.used_bytes / self.capacity_bytes if self.capacity_bytes else 1.0


@dataclass(frozen=True)
class ClusterHealthInputs:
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
    expiring_certificates: Sequence[ExpiringCertificate]
    nodes: Sequence[NodeHealthInputs]
    # Warnings reported by other components.
    others: Sequence[AdminWarning] = ()
    awaits_backup: bool = False
    # A new server is rejecting uploads until its recovery code is confirmed.
    is_code_awaited: bool = False
    disk: PoolUsage = field(default_factory=PoolUsage)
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
    task_errors: Sequence[TaskErrors] = ()

    @property
    def used_bytes(self) -> int:
        """The disk space in use. Nodes don't report new chunks until their next heartbeat."""
        return max(self.disk.total_bytes, sum(node.used_bytes for node in self.nodes))

    @property
    def writable_node_count(self) -> int:
        return sum(node.takes_chunks for node in self.nodes)

    @property
    def has_write_quorum(self) -> bool:
        return self.writable_node_count >= self.quorum

    @property
    def can_write(self) -> bool:
        # Match the exact types, because most uploads still work on a disk that has only run out of inodes.
        blocking = (admin_warnings.DatabaseRejectsWrites, admin_warnings.ServerDiskFull)
        return self.has_write_quorum and not any(type(warning) in blocking for warning in self.others)


def compute_score(inputs: ClusterHealthInputs) -> float:
    """Return the cluster's health score, from 0 to 1.

    The score is the fraction of chunks that have all their copies, or the mean node score if that is lower. It's 0 if
    nothing can be written. If there are too few nodes for the promised copies, the fraction is scaled down in
    proportion. A chunk whose copies should be spread further apart counts as half.
    """
    if not inputs.can_write:
        return 0.0
    chunks = inputs.whole + inputs.missing + inputs.lost
    share = (
        (inputs.whole - inputs.together / 2) / chunks * inputs.copies_wanted / inputs.copies_promised if chunks else 1.0
    )
    return min(share, sum(node.score for node in inputs.nodes) / len(inputs.nodes))


def get_accepted_risk(inputs: ClusterHealthInputs) -> AcceptedRisk | None:
    """Return the risk the admin accepted by setting `accepted_copies`, or None if losing a zone is survivable."""
    if not inputs.copies_accepted or not inputs.nodes:
        return None
    if inputs.copies_wanted == 1:
        return AcceptedRisk.DISK
    # An unsaved master key would be lost with the system disk. That's a warning rather than an accepted risk.
    return AcceptedRisk.MACHINE if inputs.zones <= 1 and not inputs.is_key_unsaved else None


def list_warnings(inputs: ClusterHealthInputs) -> list[AdminWarning]:
    """Return all warnings about the cluster, most severe first."""
    warnings = list(_iter_warnings(inputs))
    warnings += task_errors.list_warnings(inputs.task_errors, warnings)
    return sorted(_merge_full_disk_warnings(warnings, inputs), key=_rank)


def _merge_full_disk_warnings(warnings: list[AdminWarning], inputs: ClusterHealthInputs) -> list[AdminWarning]:
    """If nothing can be stored only because disks are full, replace the warnings that this causes with a single one."""
    rejections = [
        warning
        for warning in warnings
        if isinstance(warning, admin_warnings.NodeRejectingChunks)
        and isinstance(warning.problem, problems.OUT_OF_SPACE)
    ]
    if inputs.has_write_quorum or inputs.writable_node_count + len(rejections) < inputs.quorum:
        return warnings
    no_writes = next(warning for warning in warnings if isinstance(warning, admin_warnings.WriteQuorumLost))
    effects = admin_warnings.PoolFullWarning, admin_warnings.NodeFull, admin_warnings.NodeTooSmall
    covered = [warning for warning in warnings if warning in rejections or isinstance(warning, effects)]
    disks_full = admin_warnings.DisksFull(nodes=", ".join(rejection.node_id for rejection in rejections))
    disks_full.set_symptom(no_writes, *covered)
    return [disks_full if warning is no_writes else warning for warning in warnings if warning not in covered]


def _rank(warning: AdminWarning) -> int:
    # A disk problem ranks before its consequences, because its warning says what to do.
    if isinstance(
        warning,
        admin_warnings.MasterKeyMissingWarning
        | admin_warnings.ServerDiskFull
        | admin_warnings.DatabaseRejectsWrites
        | admin_warnings.DataLostWarning
        | admin_warnings.NodeDiskFailed,
    ):
        return 0
    return 1 if warning.gravity == "critical" else 2


def _iter_warnings(inputs: ClusterHealthInputs) -> Iterator[AdminWarning]:
    """Yield all warnings about the cluster, starting with those about lost or unreadable data.

    `copies_promised` is the number of copies in a healthy cluster, and `copies_wanted` is lower while there are too few
    nodes. `together` counts the chunks whose copies could be spread over more zones. `promised_bytes` is the sum of all
    quotas, and `promisable_bytes` is the limit on that sum.
    """
    # A full disk comes first: it stops heartbeats from being recorded, so the nodes only appear to be failing.
    yield from (warning for warning in inputs.others if isinstance(warning, admin_warnings.ServerDiskFull))
    yield from _iter_data_warnings(inputs)
    for node in inputs.nodes:
        yield from _iter_node_warnings(node, inputs)
    if inputs.nodes and inputs.copies_wanted < inputs.copies_promised:
        yield admin_warnings.TooFewNodes(copies=inputs.copies_wanted, promised=inputs.copies_promised)
    yield from _iter_small_node_warnings(inputs)
    if 0 < inputs.zones < inputs.copies_wanted and not inputs.copies_accepted:
        yield admin_warnings.TooFewZones(zones=inputs.zones, copies=inputs.copies_wanted)
    if inputs.together:
        yield admin_warnings.CopiesInSameZone(count=inputs.together)
    if inputs.missing:
        yield admin_warnings.CopiesMissingWarning(
            count=inputs.missing, copies=inputs.copies_missing, size_bytes=inputs.bytes_missing
        )
    yield from (warning for warning in inputs.others if not isinstance(warning, admin_warnings.ServerDiskFull))
    if inputs.is_code_awaited:
        yield admin_warnings.RecoveryCodeNeededWarning()
    elif inputs.is_key_unsaved:
        yield admin_warnings.MasterKeyNotBackedUp()
    yield from map(admin_warnings.from_certificate_expiry, inputs.expiring_certificates)
    used = inputs.used_bytes
    capacity = sum(node.capacity_bytes for node in inputs.nodes)
    if capacity and used / capacity > NEARLY_FULL_RATIO:
        yield admin_warnings.PoolFullWarning(
            share=format_percent(used, capacity), deleted_bytes=inputs.disk.deleted_bytes
        )
    yield from _iter_quota_warnings(inputs)
    if inputs.payments_attention:
        yield admin_warnings.PaymentsWaiting(count=inputs.payments_attention)


def _iter_quota_warnings(inputs: ClusterHealthInputs) -> Iterator[AdminWarning]:
    if inputs.sells and inputs.has_shared_quotas:
        yield admin_warnings.SellsSharedQuotas()
    # A server that doesn't sell storage may allocate all of it.
    promisable_share = NEARLY_FULL_RATIO if inputs.sells else 1
    if not inputs.has_shared_quotas and inputs.promised_bytes > inputs.promisable_bytes * promisable_share:
        yield admin_warnings.PoolOvercommitted(
            promised_bytes=inputs.promised_bytes, limit_bytes=inputs.promisable_bytes
        )


def _iter_small_node_warnings(inputs: ClusterHealthInputs) -> Iterator[AdminWarning]:
    """Yield a warning for each undersized node that has filled up, leaving new chunks with one less copy."""
    remaining = sorted((node for node in inputs.nodes if not node.is_draining), key=lambda node: node.registered_at)
    usage = {node.node_id: (node.used_bytes, node.capacity_bytes) for node in remaining}
    sizes = [max(node.size_bytes, node.capacity_bytes) for node in remaining]
    for node_id in find_outgrown_node_ids(usage, sizes, inputs.copies_promised, inputs.copies_accepted):
        yield admin_warnings.NodeTooSmall(node_id=node_id)


def _iter_data_warnings(inputs: ClusterHealthInputs) -> Iterator[AdminWarning]:
    """Yield warnings about lost or unreadable files, and about the cluster not accepting new files.

    `lost` and `unreachable` count chunks. `writable_node_count` counts the nodes that accept new chunks.
    `awaits_backup` means that the database is empty although the nodes store files. `restored_at` is set while a
    restored server is still read-only.
    """
    if inputs.lost:
        yield admin_warnings.DataLostWarning(count=inputs.lost)
    if inputs.unreachable:
        yield admin_warnings.FilesUnreadable(count=inputs.unreachable)
    if not inputs.has_write_quorum:
        yield admin_warnings.WriteQuorumLost(takers=inputs.writable_node_count, quorum=inputs.quorum)
    if inputs.awaits_backup:
        yield admin_warnings.DatabaseEmpty()
    elif inputs.restored_at is not None and not any(
        isinstance(warning, admin_warnings.DatabaseBehind) for warning in inputs.others
    ):
        yield admin_warnings.ReadOnlyAfterRestore(restored_at=inputs.restored_at)


def _diagnose_local_disk(node: NodeHealthInputs) -> admin_warnings.RootCauseWarning | None:
    """Return a warning with the folder of a local disk that has failed or whose node has stopped, or None."""
    disk = node.disk
    if disk is None:
        return None
    is_silent = node.is_unreachable or not node.is_online
    if is_silent and disk.is_readable:
        return admin_warnings.NodeStopped(node_id=node.node_id, folder=disk.folder)
    if is_silent or disk.is_readable is False or isinstance(node.problem, problems.UNWRITABLE):
        return admin_warnings.NodeDiskFailed(node_id=node.node_id, folder=disk.folder)
    return None


def _iter_node_warnings(node: NodeHealthInputs, inputs: ClusterHealthInputs) -> Iterator[AdminWarning]:
    """Yield a node's most severe warning, plus others if it's running twice or garbage collection has stopped on it.

    Garbage collection stops when a node has too many files that aren't in the database.
    """
    symptom = next(_iter_node_symptoms(node, inputs), None)
    diagnosis = _diagnose_local_disk(node)
    if diagnosis and symptom:
        diagnosis.set_symptom(symptom)
    if warning := diagnosis or symptom:
        yield warning
    if node.is_duplicated:
        yield admin_warnings.NodeDuplicated(node_id=node.node_id)
    if not node.is_collecting:
        yield admin_warnings.TooManyStrayFiles(node_id=node.node_id)


def _iter_node_symptoms(node: NodeHealthInputs, inputs: ClusterHealthInputs) -> Iterator[AdminWarning]:
    """Yield the most severe warning about a node's observed behaviour, if there is one.

    `is_unreachable` means that the node is sending heartbeats, but this gateway can't read from it. The node still
    counts as online as long as another gateway can. `is_unproven` means that no chunk has been read back from it for
    days.
    """
    if node.is_unreachable:
        may_be_read_elsewhere = node.is_online and inputs.has_other_gateways
        yield (admin_warnings.NodeCutOff if may_be_read_elsewhere else admin_warnings.NodeUnreachableWarning)(
            node_id=node.node_id
        )
    elif not node.is_online:
        # `lost_id` adds the advice to remove the node as lost. Omit it if no node is online, because the nodes may all
        # be working for a server that has replaced this one.
        is_any_online = any(other.is_online for other in inputs.nodes)
        lost_id = node.node_id if node.is_long_gone and is_any_online else ""
        yield admin_warnings.NodeOfflineWarning(node_id=node.node_id, lost_id=lost_id)
    elif node.is_distrusted:
        yield admin_warnings.NodeDistrustedWarning(node_id=node.node_id)
    elif node.is_unproven:
        yield admin_warnings.NodeUnproven(node_id=node.node_id)
    elif not node.takes_chunks and not node.is_draining:
        yield admin_warnings.NodeRejectingChunks(node_id=node.node_id, problem=node.problem)
    elif node.score < MIN_HEALTHY_SCORE:
        yield admin_warnings.NodeUnhealthy(
            node_id=node.node_id, problem=node.problem or problems.LowScore(score=node.score)
        )
    elif node.fill > NEARLY_FULL_RATIO:
        yield admin_warnings.NodeFull(node_id=node.node_id, percent=round(node.fill * 100))
