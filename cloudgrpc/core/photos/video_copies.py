"""Set the bounds of the small H.264 copies of videos."""

from __future__ import annotations

from typing import Literal

State = Literal["ready", "waiting", "none"]

MIME_TYPE = "video/mp4"
# A copy is chunks of its version, as previews are. They lie from this position upwards, and before END_POSITION.
FIRST_POSITION = -1000
END_POSITION = -500
PIXELS = 960 * 540
# at most, which leaves room on a line of 1.6 Mbit/s
VIDEO_BITS_S = 900_000
SOUND_BITS_S = 64_000
MAX_DURATION_MS = 15 * 60_000  # a player first loads the index, which has 280 kB for this length
SHARE_OF_QUOTA = 0.2  # that an account's copies may take on the nodes; they do not count as used
# such videos never wait for long ones
SHORT_MS = 60_000
SHORT_BYTES = 128 << 20


def max_bytes(duration_ms: int) -> int:
    """Return the size that no copy of this length reaches."""
    return (duration_ms + 3000) * (VIDEO_BITS_S + SOUND_BITS_S) // 7000  # an eighth more for the container


def cpu_s(duration_ms: int) -> int:
    """Return the processor time for a copy. One core decodes HEVC in 4K at about an eighth of its speed."""
    return min(60 + duration_ms // 100, 1800)
