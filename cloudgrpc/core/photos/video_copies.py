"""Define the quality, size and conversion time limits for the small H.264 copies of videos."""

from __future__ import annotations

from typing import Literal

State = Literal["ready", "waiting", "none"]

MIME_TYPE = "video/mp4"

# Like previews, a copy is stored as chunks of its file version. Their positions run from FIRST_POSITION up to, but not
# including, END_POSITION.
FIRST_POSITION = -1000
END_POSITION = -500

# Upper limits that together let a copy play without stalling on a 1.6 Mbit/s connection.
MAX_PIXELS = 960 * 540
VIDEO_BITS_S = 900_000
AUDIO_BITS_S = 64_000

# Players load the whole index before they start, and at this duration the index is 280 kB.
MAX_DURATION_MS = 15 * 60_000

# Video copies don't count against an account's quota, but their space on the nodes is limited to this fraction of it.
MAX_QUOTA_FRACTION = 0.2

# Videos up to this duration and size have a dedicated worker, so they never wait behind long videos.
SHORT_MS = 60_000
SHORT_BYTES = 128 << 20

# Extra duration that `estimate_max_bytes` allows for, because the encoder's buffer lets it briefly exceed its bit rate.
BUFFER_MS = 3000

BASE_CPU_S = 60
MAX_CPU_S = 1800
# A single core decodes 4K HEVC about eight times slower than real time.
CPU_S_PER_VIDEO_S = 10


def estimate_max_bytes(duration_ms: int) -> int:
    """Return an upper bound on the size of a copy with this duration."""
    bits = (duration_ms + BUFFER_MS) * (VIDEO_BITS_S + AUDIO_BITS_S) // 1000
    # Dividing by seven instead of eight leaves an eighth of the size for the MP4 container.
    return bits // 7


def max_cpu_s(duration_ms: int) -> int:
    """Return the CPU time limit for making a copy with this duration."""
    return min(BASE_CPU_S + duration_ms * CPU_S_PER_VIDEO_S // 1000, MAX_CPU_S)
