"""Rate the cluster's health as one number, and list warnings for operators, the worst first."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.replication.pool import DiskUse
from cloudgrpc.core.units import format_size, minute, percent
from cloudgrpc.errors import BackupAwaited

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.nodes.certificate_expiry import Ending

NEARLY = 0.9  # warn when more than this share of a capacity or limit is used
UNWELL = 0.5  # warn when a node's health score is below this
SAVE_SECRETS = "cloudgrpc secrets backup FILE"


@dataclass(frozen=True)
class NodeFacts:
    """The state of a node, as far as the warnings depend on it."""

    node_id: str
    is_online: bool
    is_draining: bool
    takes_chunks: bool  # it accepts new chunks; unhealthy nodes do too while there are not enough healthy ones
    is_collecting: bool  # garbage collection deletes unused chunks on this node
    score: float
    reason: str  # why it takes no new chunks or is unhealthy
    used_bytes: int
    capacity_bytes: int
    is_unreachable: bool = False  # it sends heartbeats, but this gateway cannot read from it

    @property
    def fill(self) -> float:
        return self.used_bytes / self.capacity_bytes if self.capacity_bytes else 1.0


@dataclass(frozen=True)
class Facts:
    """The state of the cluster, as far as the warnings depend on it."""

    whole: int  # chunks with all their copies
    missing: int  # chunks with too few copies
    lost: int  # chunks without any good copy
    copies_missing: int
    bytes_missing: int
    quorum: int
    promised_bytes: int
    promisable_bytes: int
    payments_attention: int
    restored_at: int | None
    is_key_unsaved: bool  # the master key exists only on this machine, without a backup
    endings: Sequence[Ending]
    nodes: Sequence[NodeFacts]
    notices: Sequence[str] = ()  # warnings about the clock, the database and mail
    others: Sequence[Concern] = ()
    awaits_backup: bool = False
    disk: DiskUse = field(default_factory=DiskUse)
    copies_wanted: int = 1  # fewer than promised while too few nodes remain
    copies_promised: int = 1
    unreachable: int = 0  # those of the `missing` chunks whose copies are all on offline nodes

    @property
    def used_bytes(self) -> int:
        """Return the used disk space. The nodes report new chunks only with their next heartbeat."""
        return max(self.disk.total_bytes, sum(node.used_bytes for node in self.nodes))

    @property
    def takers(self) -> int:
        return sum(node.takes_chunks for node in self.nodes)

    @property
    def can_write(self) -> bool:
        return self.takers >= self.quorum


@dataclass(frozen=True)
class Concern:
    """A warning. By its `kind`, the console translates it and offers the remedy."""

    kind: str
    message: str
    node_id: str = ""


def health(facts: Facts) -> float:
    """Return the cluster's health from 0 to 1.

    It is the share of chunks with all their copies, or the mean score of the nodes if that is lower. It is 0 if nothing
    can be written. With too few nodes for the promised copies, the share counts only in that proportion.
    """
    if not facts.can_write:
        return 0.0
    chunks = facts.whole + facts.missing + facts.lost
    share = facts.whole / chunks * facts.copies_wanted / facts.copies_promised if chunks else 1.0
    return min(share, sum(node.score for node in facts.nodes) / len(facts.nodes))


def no_writes(takers: int, quorum: int) -> str:
    return f"Nothing can be stored: only {takers} of the {quorum} required nodes accept new chunks."


def warnings(facts: Facts) -> list[str]:
    return [concern.message for concern in concerns(facts)]


def concerns(facts: Facts) -> list[Concern]:
    return [
        *_of_data(facts),
        *(line for node in facts.nodes for line in _of_node(node)),
        *_of_promise(facts),
        *_of_copies(facts),
        *(Concern("notice", words) for words in facts.notices),
        *facts.others,
        *_of_keys(facts),
        *(Concern("certificate", ending.words) for ending in facts.endings),
        *_of_storage(facts),
        *_of_payments(facts),
    ]


def _of_data(facts: Facts) -> list[Concern]:
    lines = []
    if facts.lost:
        lines.append(
            Concern(
                "lost",
                f"Data is lost: {_chunks(facts.lost)} without any good copy."
                " List the files with: cloudgrpc admin check",
            )
        )
    if facts.unreachable:
        words = f"Some files cannot be read: {_chunks(facts.unreachable)} with all copies on offline nodes."
        lines.append(Concern("unreadable", words))
    if not facts.can_write:
        lines.append(Concern("no_writes", no_writes(facts.takers, facts.quorum)))
    if facts.awaits_backup:
        lines.append(Concern("database_empty", f"{BackupAwaited.words} {BackupAwaited.hint}"))
    elif facts.restored_at is not None:
        lines.append(
            Concern(
                "restored",
                f"Restored from a backup on {minute(facts.restored_at)}, read-only."
                " Open it with: cloudgrpc admin reconcile",
            )
        )
    return lines


def _of_keys(facts: Facts) -> list[Concern]:
    if not facts.is_key_unsaved:
        return []
    return [Concern("key_unsaved", f"If the master key is lost, so is every file: {SAVE_SECRETS}")]


def _of_node(node: NodeFacts) -> list[Concern]:
    lines = []
    if node.is_unreachable and node.is_online:
        words = f"This gateway cannot read from {node.node_id}. Its copies count while another gateway can."
        lines.append(Concern("cut_off", words, node.node_id))
    elif node.is_unreachable:
        words = f"{node.node_id} sends heartbeats, but no gateway can read from it. Check its port, line and disk."
        lines.append(Concern("unreachable", words, node.node_id))
    elif not node.is_online:
        lines.append(Concern("offline", f"{node.node_id} is offline.", node.node_id))
    elif not node.takes_chunks and not node.is_draining:
        lines.append(Concern("refusing", f"{node.node_id} takes no new chunks: {node.reason}.", node.node_id))
    elif node.score < UNWELL:
        lines.append(
            Concern(
                "unwell", f"{node.node_id} is unhealthy: {node.reason or f'health {node.score:.2f}'}.", node.node_id
            )
        )
    elif node.fill > NEARLY:
        lines.append(Concern("node_full", f"{node.node_id} is {node.fill:.0%} full.", node.node_id))
    if not node.is_collecting:
        lines.append(
            Concern(
                "strays",
                f"{node.node_id} has too many files that are not in the database, so nothing is deleted there.",
                node.node_id,
            )
        )
    return lines


def _of_promise(facts: Facts) -> list[Concern]:
    if facts.copies_wanted >= facts.copies_promised or not facts.nodes:
        return []
    copies = f"{facts.copies_wanted} of the {facts.copies_promised} promised copies"
    return [
        Concern(
            "few_nodes",
            f"Too few nodes: each chunk keeps only {copies}. Add a node, or lower [cluster] replication_factor.",
        )
    ]


def _of_copies(facts: Facts) -> list[Concern]:
    if not facts.missing:
        return []
    work = f"{facts.copies_missing} copies ({format_size(facts.bytes_missing)}) must be created"
    return [Concern("missing", f"{_chunks(facts.missing)} with too few copies: {work}.")]


def _of_storage(facts: Facts) -> list[Concern]:
    lines = []
    used, capacity = facts.used_bytes, sum(node.capacity_bytes for node in facts.nodes)
    if capacity and used / capacity > NEARLY:
        kept = facts.disk.deleted_bytes
        other = f", or free {format_size(kept)} of deleted files with: cloudgrpc admin reclaim" if kept else "."
        lines.append(Concern("pool_full", f"The pool is {percent(used, capacity)} full: add a node{other}"))
    if facts.promised_bytes > facts.promisable_bytes * NEARLY:
        lines.append(
            Concern(
                "promised",
                f"The quotas of all accounts add up to {format_size(facts.promised_bytes)}; "
                f"the limit is {format_size(facts.promisable_bytes)}. "
                "Add a node, or nobody can enroll or buy storage.",
            )
        )
    return lines


def _of_payments(facts: Facts) -> list[Concern]:
    if not facts.payments_attention:
        return []
    wait = "1 payment waits" if facts.payments_attention == 1 else f"{facts.payments_attention} payments wait"
    return [Concern("payments", f"{wait} for an operator: cloudgrpc admin --payments --attention")]


def _chunks(count: int) -> str:
    return "1 chunk" if count == 1 else f"{count} chunks"
