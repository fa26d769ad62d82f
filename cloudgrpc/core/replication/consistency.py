"""Compare the chunks in the metadata with the files that the nodes actually store."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping, Set

GOOD = "good"


class FindingLevel(StrEnum):
    PROGRESS = "progress"
    NOTE = "note"
    # Copies are missing, and repair will recreate them.
    MISSING = "missing"
    LOST = "lost"
    # The metadata contradicts itself.
    WRONG = "wrong"


@dataclass(frozen=True)
class RecordedChunk:
    """A chunk as recorded in the metadata.

    `is_needed` is true if a file uses the chunk. `copies` maps node IDs to the state of each copy.
    """

    is_needed: bool
    copies: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class ChunkIdRange:
    """The metadata for all chunks in an ID range. `last` is the last ID in the range, or "" if it's open-ended."""

    last: str
    chunks: Mapping[str, RecordedChunk]
    # The chunks of uploads in progress, which may be on any node.
    uploading_ids: Set[str]
    # (chunk ID, node ID) pairs for files that aren't recorded as copies and are marked for deletion.
    marked_for_deletion: Set[tuple[str, str]]


@dataclass(frozen=True)
class ChunkDiscrepancy:
    level: FindingLevel
    chunk_id: str
    message: str


def find_under_replicated(
    id_range: ChunkIdRange, files: Mapping[str, Set[str]], wanted: int, elsewhere: Set[str] = frozenset()
) -> list[ChunkDiscrepancy]:
    """Return the chunks that need more good copies.

    `files` maps each reachable node to the chunk IDs it stores in this range. `wanted` is the number of good copies
    that a chunk should have. The nodes in `elsewhere` can only be read by other gateways, so their copies are counted
    without being checked.
    """
    results = [
        _check_chunk(chunk_id, known, files, wanted, elsewhere)
        for chunk_id, known in id_range.chunks.items()
        if known.is_needed
    ]
    return [result for result in results if result is not None]


def find_unknown_files(id_range: ChunkIdRange, files: Mapping[str, Set[str]]) -> list[ChunkDiscrepancy]:
    """Return the files that exist on nodes but aren't in the metadata.

    `files` maps each node to the chunk IDs it stores in this range. Chunks of uploads in progress (`uploading_ids`) and
    files already marked for deletion (`marked_for_deletion`) are skipped. The rest are only reported as notes, because
    garbage collection will remove them.
    """
    unknown = RecordedChunk(is_needed=False)
    return [
        ChunkDiscrepancy(
            FindingLevel.NOTE, chunk_id, f"unreferenced file on {node_id}: garbage collection will remove it"
        )
        for node_id, ids in files.items()
        for chunk_id in sorted(ids - id_range.uploading_ids)
        if node_id not in id_range.chunks.get(chunk_id, unknown).copies
        and (chunk_id, node_id) not in id_range.marked_for_deletion
    ]


def _check_chunk(
    chunk_id: str, known: RecordedChunk, files: Mapping[str, Set[str]], wanted: int, elsewhere: Set[str]
) -> ChunkDiscrepancy | None:
    """Compare a chunk's recorded good copies with the files on the nodes. Return None if there's no problem.

    `files` maps each node that was listed to its chunk IDs. The nodes in `elsewhere` weren't listed, but their copies
    count as present.
    """
    present = []
    absent = []
    unreachable = []
    for node_id, state in known.copies.items():
        if state != GOOD:
            continue
        if node_id in files:
            if chunk_id in files[node_id]:
                present.append(node_id)
            else:
                absent.append(node_id)
        elif node_id in elsewhere:
            present.append(node_id)
        else:
            unreachable.append(node_id)

    if len(present) >= wanted and not absent:
        return None
    details = [f"{len(present)} of {wanted} copies"]
    details += [f"missing from {node_id}" for node_id in absent]
    details += [f"{node_id} is unreachable" for node_id in unreachable]
    # A copy on an unreachable node may still exist, so the chunk does not count as lost.
    level = FindingLevel.MISSING if present or unreachable else FindingLevel.LOST
    return ChunkDiscrepancy(level, chunk_id, ", ".join(details))
