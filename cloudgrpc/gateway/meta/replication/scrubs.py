"""Record scrub progress and results, and find the nodes that are due for a scrub.

A scrub pass reads every chunk on a node to find damaged copies. A proof is a check in which the gateway reads a single
chunk back from the node.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.node_backups import is_piece
from cloudgrpc.core.replication import scrub
from cloudgrpc.core.replication.scrub import ExpectedChunk, NodeProofHistory, ProofResult
from cloudgrpc.errors import NodeUnknown
from cloudgrpc.gateway.meta.backups.restore_mode import is_read_only
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.nodes.nodes import NodeState, list_nodes
from cloudgrpc.gateway.meta.prepared import fetch_records, update_row
from cloudgrpc.gateway.meta.replication import copies
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Sequence


@dataclass(frozen=True)
class ScrubPass:
    """A scrub pass on a node that should start or continue now."""

    node_id: str
    began_at: int
    # The ID of the last chunk read, or "" if none has been read yet.
    after: str
    # Whether an admin requested the pass, in which case it ignores the schedule.
    is_asked: bool


@dataclass(frozen=True)
class ScrubBatchResult:
    """The result of `record_progress`. `bad` is the number of newly discovered bad copies.

    `is_same_pass` is False if the pass was restarted or finished in the meantime.
    """

    bad: int
    is_same_pass: bool


def find_due_passes(span_us: float) -> list[ScrubPass]:
    """Return the passes on online nodes that should start or continue now.

    `span_us` is the period over which every chunk is read once.
    """
    timestamp = now()
    nodes = [node for node in list_nodes() if node.is_online and _is_due(node, timestamp, span_us)]
    return [
        ScrubPass(node.node_id, node.scrub_began_at or 0, node.scrub_after, node.scrub_asked_at is not None)
        for node in nodes
    ]


def start_pass(node_id: str) -> int | None:
    """Start a pass unless one is already running. Return its start time, or None if the node doesn't exist."""
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    if node is None:
        return None
    timestamp: int = node.scrub_began_at or now()
    if node.scrub_began_at is not None:
        return timestamp
    Node.update(scrub_began_at=timestamp, scrub_after="", scrub_bad=0).where(Node.node_id == node_id).execute()
    return timestamp


def list_claims(node_id: str, after: str, limit: int) -> list[ExpectedChunk]:
    """Return the node's next good copies in chunk ID order, with their checksums and lengths.

    Chunks with no checksum are skipped, because they come from crashed uploads that may never have sent them.
    """
    query = (
        Copy.select(Copy.chunk, Chunk.checksum, Chunk.length)
        .join(Chunk)
        .where((Copy.node == node_id) & (Copy.chunk > after) & (Copy.state == "good") & (Chunk.checksum != ""))
        .order_by(Copy.chunk)
        .limit(limit)
    )
    return fetch_records(ExpectedChunk, query)


def record_progress(node_id: str, began_at: int, after: str, bad: Sequence[tuple[str, str]]) -> ScrubBatchResult:
    """Record that a pass has read up to `after`, along with the bad copies it found and the reason for each.

    `began_at` identifies the pass. If that pass has since been restarted or finished, only the bad copies are recorded.
    """
    node = locked(Node.select().where((Node.node_id == node_id) & (Node.scrub_began_at == began_at))).first()
    new_bad = sum(_record_bad(chunk_id, node_id, reason) for chunk_id, reason in bad)
    if node is not None:
        # Never move the position backwards, because another gateway may have continued this pass concurrently.
        Node.update(scrub_after=max(after, node.scrub_after), scrub_bad=Node.scrub_bad + new_bad).where(
            Node.node_id == node_id
        ).execute()
    return ScrubBatchResult(new_bad, node is not None)


def _record_bad(chunk_id: str, node_id: str, reason: str) -> bool:
    """Record a bad copy. Return False if it was already known to be bad."""
    if not is_piece(chunk_id):
        return copies.mark_bad(chunk_id, node_id, reason)
    # Backup pieces have no rows to mark.
    events.record(kinds.BadCopyFound(node_id=node_id, chunk_id=chunk_id, reason=reason))
    return True


def finish_pass(node_id: str, began_at: int) -> bool:
    """Record that a pass has read every chunk. Return False if the pass is no longer running."""
    node = locked(Node.select().where((Node.node_id == node_id) & (Node.scrub_began_at == began_at))).first()
    if node is None:
        return False
    timestamp = now()
    Node.update(scrub_after="", scrub_began_at=None, scrub_asked_at=None, scrubbed_at=timestamp).where(
        Node.node_id == node_id
    ).execute()
    seconds = (timestamp - began_at) // 1_000_000
    chunks = Copy.select().where(Copy.node == node_id).count()
    events.record(kinds.ScrubFinished(node_id=node_id, bad=node.scrub_bad, chunks=chunks, seconds=seconds))
    return True


def request_pass(node_id: str, operator: str) -> list[str]:
    """Start a new pass at an admin's request, on one node or on all nodes if `node_id` is "".

    Return the node IDs. Raises: NodeUnknown.
    """
    condition = Node.node_id == tree.replace_nul(node_id) if node_id else True
    node_ids = [node.node_id for node in locked(Node.select().where(condition).order_by(Node.node_id))]
    if node_id and not node_ids:
        raise NodeUnknown(node_id=node_id)
    timestamp = now()
    for target_id in node_ids:
        Node.update(scrub_asked_at=timestamp, scrub_began_at=timestamp, scrub_after="", scrub_bad=0).where(
            Node.node_id == target_id
        ).execute()
        events.record(kinds.ScrubRequested(node_id=target_id), operator=operator)
    return node_ids


def record_proof(node_id: str, chunk_id: str, result: ProofResult, reason: str = "") -> bool:
    """Record the result of a proof, and return whether it counts as a failure.

    A failed proof marks the copy as bad, and `reason` says why it failed. A failure is ignored if the copy was marked
    for deletion or found to be bad after it was chosen. Every result that counts also updates the node's trust.
    """
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    if node is None:
        return False
    has_failed = result is not ProofResult.PASSED
    if has_failed and not copies.mark_bad(chunk_id, node_id, f"detected during read-back: {reason}"):
        return False
    update_row(Node.node_id, node_id, proved_at=now())
    set_trust(node, _get_trust(node).after(result))
    return has_failed


def record_nothing_to_prove(node_id: str) -> None:
    """Record that a node has no copy for the gateway to read back.

    An untrusted node with no copies can't pass any proofs, so after `PROBATION_AFTER_US` it's put on probation: it's
    treated like a new node, but becomes untrusted again on its next failure.
    """
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    if node is None:
        return
    timestamp = now()
    update_row(Node.node_id, node_id, proved_at=timestamp)
    if node.distrusted_at is not None and timestamp - node.distrusted_at >= scrub.PROBATION_AFTER_US:
        set_trust(node, _get_trust(node).start_probation())


def record_loss(node_id: str) -> None:
    """Record a failed proof for a node whose own file list is missing many copies.

    Nothing is recorded after a restore, when missing copies are expected.
    """
    if is_read_only():
        return
    node = locked(Node.select().where(Node.node_id == node_id)).first()
    if node is not None:
        set_trust(node, _get_trust(node).after(ProofResult.LOST))


def set_trust(node: Node, proof_history: NodeProofHistory, operator: str = "") -> None:
    """Save a node's trust, and record an event if it becomes trusted or untrusted. Its row must be locked."""
    since_at = (node.distrusted_at or now()) if proof_history.is_distrusted else None
    update_row(
        Node.node_id,
        node.node_id,
        proofs=proof_history.proofs,
        proofs_owed=proof_history.owed,
        proofs_lost=proof_history.lost,
        distrusted_at=since_at,
    )
    if since_at != node.distrusted_at:
        kind = kinds.NodeDistrusted if since_at else kinds.NodeTrusted
        events.record(kind(node_id=node.node_id), operator=operator)


def _get_trust(node: Node) -> NodeProofHistory:
    is_distrusted = node.distrusted_at is not None
    return NodeProofHistory(
        proofs=node.proofs, owed=node.proofs_owed, lost=node.proofs_lost, is_distrusted=is_distrusted
    )


def _is_due(node: NodeState, moment: int, span_us: float) -> bool:
    if node.scrub_asked_at is not None:
        return True
    if node.scrub_began_at is not None:
        return scrub.wait_us(node.scrub_began_at, node.scrub_after, moment, span_us) <= 0
    # A new node's chunks were verified when it received them, so its first pass can wait.
    return scrub.compute_next_pass_at(node.scrubbed_at or node.registered_at, span_us) <= moment
