"""Calculate how a file is divided into chunks."""

from __future__ import annotations

# Each chunk takes one request to a node. In measurements, a node used half as much CPU time per GiB with 4 MiB chunks
# as with 1 MiB chunks.
CHUNK_BYTES = 4 << 20

# Files up to this size pass through the gateway. Transferring them directly to or from the nodes needs signed tickets
# (see `tickets`), which would cost more than they save.
DIRECT_THRESHOLD_BYTES = 8 << 20


def count_chunks(size: int, chunk_bytes: int = CHUNK_BYTES) -> int:
    """Return the number of chunks in a file. An empty file has none."""
    return -(-size // chunk_bytes)
