"""Set the bounds of the small H.264 copies of videos: their quality, their size, and the time for making one."""

from __future__ import annotations

from typing import Literal

State = Literal["ready", "waiting", "none"]

MIME_TYPE = "video/mp4"

# A copy is stored as chunks of its version, as previews are. Their positions begin at FIRST_POSITION, and all lie
# before END_POSITION.
FIRST_POSITION = -1000
END_POSITION = -500

# These are upper limits. Together they let a copy play without stalling on a line of 1.6 Mbit/s.
PIXELS = 960 * 540
VIDEO_BITS_S = 900_000
SOUND_BITS_S = 64_000

# A player loads the whole index before it starts, and at this length the index has 280 kB.
MAX_DURATION_MS = 15 * 60_000

# An account's copies do not count against its quota, but they may take only this share of it on the nodes.
SHARE_OF_QUOTA = 0.2

# Videos up to this length and size have a worker of their own, so they never wait for long ones.
SHORT_MS = 60_000
SHORT_BYTES = 128 << 20

# The encoder may exceed its bit rate by a buffer of this length.
BUFFER_MS = 3000

BASE_CPU_S = 60
MAX_CPU_S = 1800
# One core decodes HEVC in 4K about eight times slower than it plays.
CPU_S_PER_VIDEO_S = 10


def max_bytes(duration_ms: int) -> int:
    """Return a size that no copy of this length reaches."""
    bits = (duration_ms + BUFFER_MS) * (VIDEO_BITS_S + SOUND_BITS_S) // 1000
    # Counting seven bits to a byte leaves an eighth of the size for the MP4 container.
    return bits // 7


def cpu_s(duration_ms: int) -> int:
    """Return the processor time that making a copy of this length may take."""
    return min(BASE_CPU_S + duration_ms * CPU_S_PER_VIDEO_S // 1000, MAX_CPU_S)
