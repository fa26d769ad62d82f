"""Look up many small files with their chunks in a few queries."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.errors import Missing
from cloudgrpc.meta.files import files, tree
from cloudgrpc.meta.files.files import File, Holder, Piece
from cloudgrpc.meta.models import Chunk, Copy, Entry, Extent
from cloudgrpc.meta.prepared import Prepared, some, spread

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person

_ENTRIES = Prepared(lambda: files.listed().where(Entry.entry_id.in_(some("id"))))
_FIRST_CHUNKS = Prepared(
    lambda: (
        Extent.select(
            Extent.version, Extent.chunk, Extent.length, Chunk.checksum, Chunk.is_sealed, Copy.node, Copy.state
        )
        .join(Chunk)
        .join(Copy, on=(Copy.chunk == Chunk.chunk_id))
        .where(Extent.version.in_(some("id")) & (Extent.position == 0) & (Copy.state != "doomed"))
    )
)


def find(person: Person, file_ids: Sequence[str]) -> list[tuple[File, Piece | None]]:
    """Return the newest version of each file, and its first chunk if a node has one.

    Raises: Missing, MasterKeyMissing, KeyDamaged.
    """
    rows = {row["entry_id"]: row for ids in spread("id", file_ids) for row in _ENTRIES.all_named(**ids)}
    parents = {row["parent"] for row in rows.values()}
    readable = {parent_id for parent_id in parents if parent_id and _reaches(person, parent_id)}
    found = []
    for file_id in file_ids:
        row = rows.get(file_id)
        if row and row["kind"] == "file" and row["parent"] in readable:
            found.append(files.unsealed(row))
        else:  # shared without its folder, or to be refused
            found.append(files.find_file(person, file_id))
    return list(zip(found, _first_chunks(found), strict=True))


def _reaches(person: Person, folder_id: str) -> bool:
    try:
        tree.reach(person, folder_id)
    except Missing:
        return False
    return True


def _first_chunks(found: Sequence[File]) -> list[Piece | None]:
    copies = defaultdict(list)
    for ids in spread("id", [file.version_id for file in found]):
        for version_id, *copy in _FIRST_CHUNKS.all(**ids):
            copies[version_id].append(copy)

    def piece(file: File) -> Piece:
        chunk_id, length, checksum, is_sealed, *_ = copies[file.version_id][0]
        holders = tuple(Holder(node_id, state == "good") for *_, node_id, state in copies[file.version_id])
        return Piece(0, chunk_id, length, checksum, holders, file.seal if is_sealed else None)

    return [piece(file) if file.version_id in copies else None for file in found]
