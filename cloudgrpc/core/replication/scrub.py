"""Schedule scrubbing so that each chunk on a node is read at least once per period, and evaluate proofs.

A scrub pass reads a node's chunks in ID order. IDs are random, so the last ID read shows how far the pass has got.
Because the node scrubs itself, the gateway also reads back random chunks. Each of these spot checks is called a proof.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.errors import CloudError

# The fraction of the period that a pass is spread over. The rest is slack in case the node goes offline.
PASS_FRACTION = 0.8

# The number of chunks read per request.
BATCH = 64

BATCH_BYTES = 64 << 20

# The number of proofs that a node must pass to earn its full share. This takes a day at the default rate.
PROOFS_FOR_FULL_SHARE = 288

# How many times more often a node is checked until it has earned its full share.
NEW_NODE_RATE_FACTOR = 12

# How many proofs a node must pass in a row after a failure. It isn't distrusted immediately, because one failure may
# just be a bad sector. A node that is missing a tenth of its chunks has a 99.5% chance of failing again within 50
# proofs.
OWED_AFTER_FAILURE = 50
OWED_AFTER_DISTRUST = 100

# It takes two failed proofs to distrust a node. If a distrusted node has lost fewer chunks than this, its other
# failures were stalls (see `ProofResult.STALLED`).
LOSSES_FOR_DISTRUST = 2

# A distrusted node with no chunks can't pass any proofs, so it's put on probation after this long.
PROBATION_AFTER_US = DAY_US


class ProofResult(Enum):
    PASSED = auto()
    # The node reported the chunk as missing, or returned the wrong bytes.
    LOST = auto()
    # The node failed to deliver the chunk after many attempts, possibly because of its connection.
    STALLED = auto()


@dataclass(frozen=True)
class NodeProofHistory:
    """A node's trust state, based on its proof results."""

    # The number of proofs passed since the node joined or last failed one, capped at PROOFS_FOR_FULL_SHARE.
    proofs: int = 0
    # The number of proofs that the node still has to pass. If it fails again before then, it's distrusted.
    owed: int = 0
    # The number of failures that were lost chunks rather than stalls, since `owed` was last 0.
    lost: int = 0
    is_distrusted: bool = False

    @property
    def has_only_stalled(self) -> bool:
        """Whether the node is distrusted but may be honest and just have a bad connection."""
        return self.is_distrusted and self.lost < LOSSES_FOR_DISTRUST

    def after(self, result: ProofResult) -> NodeProofHistory:
        if result is ProofResult.PASSED:
            return self._apply_pass()
        lost = self.lost + 1 if result is ProofResult.LOST else self.lost
        if self.owed:
            return NodeProofHistory(owed=OWED_AFTER_DISTRUST, lost=lost, is_distrusted=True)
        return NodeProofHistory(owed=OWED_AFTER_FAILURE, lost=lost)

    def start_probation(self) -> NodeProofHistory:
        """Return the probation state: the node gets a new node's share, and is distrusted on its next failure."""
        return NodeProofHistory(owed=OWED_AFTER_FAILURE, lost=self.lost)

    def _apply_pass(self) -> NodeProofHistory:
        owed = max(0, self.owed - 1)
        lost = self.lost if owed else 0
        if self.is_distrusted:
            return NodeProofHistory(owed=owed, lost=lost, is_distrusted=owed > 0)
        return NodeProofHistory(proofs=min(self.proofs + 1, PROOFS_FOR_FULL_SHARE), owed=owed, lost=lost)


@dataclass(frozen=True)
class ExpectedChunk:
    """A chunk that a node should have, with its checksum and length."""

    chunk_id: str
    checksum: str
    length: int


@dataclass(frozen=True)
class VerificationResult:
    """The result of reading chunks: an error for each chunk, or None if it's intact."""

    outcomes: Sequence[CloudError | None]
    bytes_read: int


def estimate_pass_progress(after: str) -> float:
    """Return a pass's progress from 0 to 1. `after` is the last chunk ID read, or ""."""
    return int(after[:8], 16) / 2**32 if after else 0.0


def wait_us(began_at: int, after: str, moment: int, span_us: float) -> float:
    """Return the microseconds until a pass should continue, or 0 or less if it's due now.

    `span_us` is the period within which each chunk is read once.
    """
    return began_at + estimate_pass_progress(after) * span_us * PASS_FRACTION - moment


def compute_next_pass_at(ended_at: int, span_us: float) -> float:
    """Return when the next pass starts, early enough to read each chunk again within the period."""
    return ended_at + span_us * (1 - PASS_FRACTION)


def take_batch(expected_chunks: Sequence[ExpectedChunk], max_bytes: int = BATCH_BYTES) -> Sequence[ExpectedChunk]:
    """Return the leading chunks that fit in `max_bytes`, and always at least one."""
    total = 0
    for index, expected_chunk in enumerate(expected_chunks):
        total += expected_chunk.length
        if index and total > max_bytes:
            return expected_chunks[:index]
    return expected_chunks
