"""Decide which small files a backup key may store on a full drive.

A backup program writes a lock before it restores anything, and a new index before it deletes anything. Without an
allowance, a full drive could neither be restored from nor pruned. The allowance is counted from the files that use it,
not from the quota, so it's also there for a drive that is far over its quota because a plan has expired.
"""

from __future__ import annotations

MAX_FILE_BYTES = 4 << 20
TOTAL_BYTES = 16 << 20

# Every file counts as at least this size, which limits their number. A restic lock has about 200 bytes.
MIN_FILE_BYTES = 1 << 10
# The part of the total that larger files can't use, so that failed backups always leave room for a lock.
LOCK_RESERVE_BYTES = 4 << 20


def count_bytes(size_bytes: int) -> int:
    """Return how much of the allowance a file uses."""
    return max(size_bytes, MIN_FILE_BYTES)


def fits(size_bytes: int, taken_bytes: int) -> bool:
    """Return whether a file fits in the allowance, of which other files have taken `taken_bytes`."""
    limit_bytes = TOTAL_BYTES if size_bytes <= MIN_FILE_BYTES else TOTAL_BYTES - LOCK_RESERVE_BYTES
    return size_bytes <= MAX_FILE_BYTES and taken_bytes + count_bytes(size_bytes) <= limit_bytes
