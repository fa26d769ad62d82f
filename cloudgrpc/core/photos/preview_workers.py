"""Choose how many previews a gateway generates at once, and how fast it may read their originals."""

from __future__ import annotations

# The values of the settings that ask for these defaults.
AUTOMATIC_WORKERS = -1
AUTOMATIC_SPEED = 0

# A decoder may use 768 MiB, and the rest of the server needs about as much.
MEMORY_BYTES_PER_WORKER = 3 << 29
# The gateway's one core can't fetch and decrypt originals for more.
MAX_AUTOMATIC_WORKERS = 8
# About as fast as one worker decodes photos.
MIB_S_PER_WORKER = 32


def choose_count(setting: int, *, cores: int, memory_bytes: int, gateways: int) -> int:
    """Return the number of workers for each of a machine's gateways. One core is left for serving requests."""
    if setting != AUTOMATIC_WORKERS:
        return setting
    affordable = min(cores - 1, memory_bytes // MEMORY_BYTES_PER_WORKER) // gateways
    return max(1, min(affordable, MAX_AUTOMATIC_WORKERS))


def choose_mib_s(setting: float, workers: int) -> float:
    return MIB_S_PER_WORKER * max(1, workers) if setting == AUTOMATIC_SPEED else setting
