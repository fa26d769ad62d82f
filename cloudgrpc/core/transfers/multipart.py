"""Map the parts of a multipart upload, which can be any size and arrive in any order, to a file's chunks.

Every chunk except the last is `CHUNK_BYTES` long, and each is encrypted for its position in the file. A part is
therefore split into chunks based on a guess at its final offset. If it starts in the middle of a chunk, it's prefixed
with the last bytes of the previous part, which are called its "lead". When parts arrive in order, this produces the
file's final chunks directly. If a guess was wrong, `arrange_chunks` finds the chunks that have to be assembled from
other chunks.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import accumulate
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

# If part numbers are further apart than this, they must be counting something other than parts, such as bytes.
MAX_GAP = 1000


@dataclass(frozen=True)
class PartAttempt:
    """One attempt to upload a part."""

    # The part number, which determines the order in which parts are joined.
    number: int
    # The name chosen by the client.
    name: str
    size_bytes: int
    # The part's guessed offset in the file.
    start_bytes: int
    # The ID of the lead (the chunk whose bytes start this part's first chunk), or "" if there isn't one.
    lead_id: str
    # The slot of the part's first chunk. A slot (`UploadChunk.position`) is the number of a chunk that the upload has
    # stored, and is never reused within the upload.
    first_slot: int
    is_whole: bool = False
    # In the same form as `Version.s3_metadata`. Only set once the part is whole.
    s3_metadata: str = ""

    @property
    def end_bytes(self) -> int:
        return self.start_bytes + self.size_bytes

    @property
    def lead_bytes(self) -> int:
        return self.start_bytes % CHUNK_BYTES if self.lead_id else 0

    @property
    def positions(self) -> range:
        """The file positions that the part's chunks are encrypted for."""
        first = self.start_bytes // CHUNK_BYTES
        return range(first, count_chunks(self.end_bytes) if self.size_bytes else first)

    @property
    def slots(self) -> range:
        return range(self.first_slot, self.first_slot + len(self.positions))


@dataclass(frozen=True)
class ChunkSlice:
    """A byte range within the chunk stored in a slot."""

    slot: int
    start: int
    stop: int


@dataclass(frozen=True)
class ChunkAssembly:
    """A chunk of the final file: its byte ranges, and the slot that already stores exactly those bytes, if any."""

    cuts: list[ChunkSlice]
    ready_slot: int | None


def guess_start(number: int, size_bytes: int, others: Iterable[PartAttempt]) -> int:
    """Guess a part's offset in the file, assuming that missing parts are the same size as the others."""
    previous = max((part for part in others if part.number < number), key=lambda part: part.number, default=None)
    missing = number - (previous.number if previous else 0) - 1
    part_bytes = max(size_bytes, previous.size_bytes if previous else 0)
    return (previous.end_bytes if previous else 0) + (missing * part_bytes if 0 < missing < MAX_GAP else 0)


def find_lead_slot(start_bytes: int, size_bytes: int, others: Iterable[PartAttempt]) -> int | None:
    """Return the slot of the chunk that a new part should use as its lead, or None if it has no lead.

    A slot is the number of a chunk that the upload has stored. The lead is the last chunk of a fully received part
    (`is_whole`) that ends at `start_bytes` and extends back to the chunk boundary. A lead is stored twice and isn't
    counted towards the quota, so it must not be longer than the new part.
    """
    lead_bytes = start_bytes % CHUNK_BYTES
    if not 0 < lead_bytes <= size_bytes:
        return None
    for part in others:
        if part.is_whole and part.end_bytes == start_bytes and part.lead_bytes + part.size_bytes >= lead_bytes:
            return part.slots[-1]
    return None


def is_complete(parts: Sequence[PartAttempt], size_bytes: int | None) -> bool:
    """Return whether all parts are present.

    If the file size is unknown, the part numbers must be either consecutive or byte offsets.
    """
    *starts, end = accumulate((part.size_bytes for part in parts), initial=0)
    if size_bytes is not None:
        return end == size_bytes
    numbers = [part.number for part in parts]
    return bool(parts) and numbers in (starts, [*range(len(parts))], [*range(1, len(parts) + 1)])


def arrange_chunks(parts: Sequence[PartAttempt], chunk_ids: dict[int, str]) -> list[ChunkAssembly]:
    """Work out which stored bytes make up each chunk of the final file.

    `parts` must be in file order. A slot is the number of a chunk that the upload has stored, and `chunk_ids` maps
    slots to chunk IDs. A final chunk has a `ready_slot` if a single stored chunk contains exactly its bytes and was
    encrypted for its position. The caller must assemble the other chunks from their `slices`.
    """
    chunks: list[ChunkAssembly] = []
    # `holder_id` is the stored chunk that contains exactly the bytes from the last chunk boundary up to `offset`.
    offset = 0
    holder_id = None
    for chunk_slice, position, lead_id in _iter_ranges_without_lead(parts):
        before_id = holder_id if offset % CHUNK_BYTES else ""
        start = chunk_slice.start
        while start < chunk_slice.stop:
            own = ChunkSlice(chunk_slice.slot, start, min(chunk_slice.stop, start + CHUNK_BYTES - offset % CHUNK_BYTES))
            holder_id = chunk_ids[chunk_slice.slot] if own == chunk_slice and lead_id == before_id else None
            is_ready = holder_id is not None and position == offset // CHUNK_BYTES
            slices = chunks.pop().cuts if offset % CHUNK_BYTES else []
            slices.append(own)
            chunks.append(ChunkAssembly(slices, chunk_slice.slot if is_ready else None))
            offset = offset + own.stop - own.start
            start = own.stop
    return chunks


def _iter_ranges_without_lead(parts: Sequence[PartAttempt]) -> Iterator[tuple[ChunkSlice, int, str]]:
    """Yield the byte range (excluding any lead), position and lead ID of each chunk in the parts."""
    for part in parts:
        for slot, position in zip(part.slots, part.positions, strict=True):
            length = min(part.end_bytes, (position + 1) * CHUNK_BYTES) - max(part.start_bytes, position * CHUNK_BYTES)
            skipped, lead_id = (part.lead_bytes, part.lead_id) if slot == part.first_slot else (0, "")
            yield ChunkSlice(slot, skipped, skipped + length), position, lead_id
