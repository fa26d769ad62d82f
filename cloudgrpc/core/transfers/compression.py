"""Compress chunks with zstd when it's worthwhile, and decompress them without exceeding their known length."""

from __future__ import annotations

from compression import zstd
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

# Level 3 saved at most 1.5 percentage points more than this level.
LEVEL = 1

# Smaller chunks aren't compressed, because they take up one disk block anyway.
MIN_BYTES = 4 << 10

# Compression is worthwhile if it shrinks a chunk to at most this fraction of its length.
MAX_RATIO = 0.9

# A chunk is sampled in several places, because photos start with text and documents contain photos.
SAMPLES = 4
SAMPLE_BYTES = 16 << 10

# A 4 MiB window, so that no frame can require more memory than the size of a chunk.
WINDOW_LOG = 22


def compress_if_worthwhile(parts: Sequence[bytes | memoryview]) -> bytes | None:
    """Compress the parts into one zstd frame, or return None if that saves under 10%. Try a sample first."""
    length = sum(map(len, parts))
    if length < MIN_BYTES:
        return None
    if length > SAMPLES * SAMPLE_BYTES and _compress_if_smaller(b"".join(_iter_samples(parts, length))) is None:
        return None
    return _compress_if_smaller(b"".join(parts))


def decompress(frame: bytes | memoryview, length: int, piece_bytes: int) -> list[memoryview] | None:
    """Decompress a frame into pieces of `piece_bytes`. Return None unless it has exactly `length` bytes.

    At most one extra byte is decompressed and the window size is limited, so a crafted frame can't exhaust memory. The
    caller treats None as a corrupt chunk.
    """
    reader = zstd.ZstdDecompressor(options={zstd.DecompressionParameter.window_log_max: WINDOW_LOG})
    pieces: list[memoryview] = []
    try:
        for start in range(0, length, piece_bytes):
            expected_bytes = min(piece_bytes, length - start)
            pieces.append(memoryview(reader.decompress(b"" if start else frame, expected_bytes)))
            if len(pieces[-1]) < expected_bytes:
                return None
        has_more = not reader.eof and reader.decompress(b"", 1)
    except zstd.ZstdError, EOFError:
        return None
    return pieces if reader.eof and not has_more and not reader.unused_data else None


def _compress_if_smaller(data: bytes) -> bytes | None:
    frame = zstd.compress(data, LEVEL)
    return frame if len(frame) <= MAX_RATIO * len(data) else None


def _iter_samples(parts: Sequence[bytes | memoryview], length: int) -> Iterator[bytes | memoryview]:
    """Yield a sample from the middle of each of `SAMPLES` equal sections, without joining the parts.

    Compressing these samples is a quick way to tell whether the whole chunk is worth compressing. `start` is the
    sample's offset within the current part, and is negative if the sample started in an earlier part.
    """
    section = length // SAMPLES
    for number in range(SAMPLES):
        start = number * section + (section - SAMPLE_BYTES) // 2
        for part in parts:
            if -SAMPLE_BYTES < start < len(part):
                yield part[max(start, 0) : start + SAMPLE_BYTES]
            start -= len(part)
