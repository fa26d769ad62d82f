"""Schedule scrubbing, so that each chunk of a node is read at least once in a given time span, and judge proofs.

A scrub pass reads a node's chunks in the order of their IDs. IDs are random, so the last one that was read shows the
progress of the pass. The node does that itself, so the gateway also reads random chunks back: each is a proof.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.errors import CloudError

PASS_PART = 0.8  # share of the time span in which a pass runs; the rest is a reserve in case the node is offline
BATCH = 64  # chunks read in one call
BATCH_BYTES = 64 << 20
FULL_PROOFS = 288  # with so many a node has earned its full share; a day at the default rate
NEW_RATE = 12  # until then it gives this many times as many proofs
# One failure may be a bad sector. A node that lacks a tenth of its chunks fails again within 50 proofs in 99.5 %.
OWED_AFTER_FAILURE = 50
OWED_AFTER_DISTRUST = 100


@dataclass(frozen=True)
class Trust:
    """What a node's proofs have shown."""

    proofs: int = 0  # passed since it was new or last failed, up to FULL_PROOFS
    owed: int = 0  # a failure before it has passed so many more makes it distrusted
    is_distrusted: bool = False

    def after(self, *, has_passed: bool) -> Trust:
        if not has_passed:
            return Trust(0, OWED_AFTER_DISTRUST, is_distrusted=True) if self.owed else Trust(0, OWED_AFTER_FAILURE)
        if self.is_distrusted:
            return Trust(0, self.owed - 1, is_distrusted=self.owed > 1)
        return Trust(min(self.proofs + 1, FULL_PROOFS), max(0, self.owed - 1))


@dataclass(frozen=True)
class Claim:
    """A chunk that a node should have, with its checksum and length."""

    chunk_id: str
    checksum: str
    length: int


@dataclass(frozen=True)
class Verified:
    """The result of reading chunks: for each one an error, or None if it is intact."""

    outcomes: Sequence[CloudError | None]
    bytes_read: int


def position(after: str) -> float:
    """Return the progress of a pass from 0 to 1. `after` is the last chunk ID that it read, or ""."""
    return int(after[:8], 16) / 2**32 if after else 0.0


def wait_us(began_at: int, after: str, moment: int, span_us: float) -> float:
    """Return the microseconds until a pass should continue; 0 or less if it is due.

    `span_us` is the time span in which each chunk is read once.
    """
    return began_at + position(after) * span_us * PASS_PART - moment


def next_pass_at(ended_at: int, span_us: float) -> float:
    """Return when the next pass begins. This is early enough to read each chunk again within the time span."""
    return ended_at + span_us * (1 - PASS_PART)


def batch(claims: Sequence[Claim], max_bytes: int = BATCH_BYTES) -> Sequence[Claim]:
    """Return the first chunks up to `max_bytes` in total, at least one."""
    total = 0
    for number, claim in enumerate(claims):
        total += claim.length
        if number and total > max_bytes:
            return claims[:number]
    return claims
