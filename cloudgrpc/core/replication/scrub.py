"""Schedule scrubbing, so that each chunk of a node is read at least once in a given time span.

A scrub pass reads a node's chunks in the order of their IDs. IDs are random, so the last one that was read shows the
progress of the pass.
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
