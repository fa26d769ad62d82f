"""Look up many small files with their chunks in a few queries."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import Missing
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import descriptions, files, tree
from cloudgrpc.meta.files.chunk_lists import Holder, Piece
from cloudgrpc.meta.files.models import Entry, Extent
from cloudgrpc.meta.replication.models import Chunk, Copy

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.tree import Person


@prepared.rows(descriptions.Listed)
def _entries(ids: Sequence[str]) -> Any:
    return descriptions.listed().where(Entry.entry_id.in_(ids))


@prepared.rows(tuple[str, str, int, str, int, str, str])
def _first_copies(ids: Sequence[str]) -> Any:
    return (
        Extent.select(
            Extent.version, Extent.chunk, Extent.length, Chunk.checksum, Chunk.is_sealed, Copy.node, Copy.state
        )
        .join(Chunk)
        .join(Copy, on=(Copy.chunk == Chunk.chunk_id))
        .where(Extent.version.in_(ids) & (Extent.position == 0) & (Copy.state != "doomed"))
    )


@prepared.rows(str)
def _versions_from(folder_id: str, key: str, limit: int) -> Any:
    query = Entry.select(Entry.version_id).where(Entry.parent == folder_id, Entry.kind == "file", Entry.name_key >= key)
    return query.order_by(Entry.name_key).limit(limit)


def find(person: Person, file_ids: Sequence[str]) -> list[tuple[File, Piece | None]]:
    """Return the newest version of each file, and its first chunk if a node has one.

    Raises: Missing, MasterKeyMissing, KeyDamaged.
    """
    rows = {row["entry_id"]: row for row in _entries(file_ids)}

    # The files of a batch mostly share a few folders, so the access is checked once for each folder.
    parent_ids = {row["parent"] for row in rows.values() if row["parent"]}
    readable_ids = {parent_id for parent_id in parent_ids if _reaches(person, parent_id)}
    found = []
    for file_id in file_ids:
        row = rows.get(file_id)
        if row and row["kind"] == "file" and row["parent"] in readable_ids:
            found.append(descriptions.unsealed(row, person))
        else:
            # The file may be shared without its folder. The full lookup finds that out, or raises the right error.
            found.append(files.find_file(person, file_id))
    pieces = _first_chunks({file.version_id: file.seal for file in found})
    return [(file, pieces.get(file.version_id)) for file in found]


def chunks_from(file: File, count: int) -> list[Piece]:
    """Return the first chunks of a file and of those after it in its folder, without the keys that decrypt them."""
    versions = _versions_from(folder_id=file.parent_id, key=name_key(file.name), limit=count)
    return list(_first_chunks(dict.fromkeys(versions)).values())


def _reaches(person: Person, folder_id: str) -> bool:
    try:
        tree.reach(person, folder_id)
    except Missing:
        return False
    return True


def _first_chunks(seals: Mapping[str, Seal | None]) -> dict[str, Piece]:
    """Return the first chunk of each version that has one. The keys of `seals` and of the result are version IDs."""
    copies = defaultdict(list)
    for row in _first_copies(list(seals)):
        copies[row[0]].append(row[1:])

    def piece(version_id: str) -> Piece:
        chunk_id, length, checksum, is_sealed, *_ = copies[version_id][0]
        holders = tuple(Holder(node_id, state == "good") for *_, node_id, state in copies[version_id])
        return Piece(0, chunk_id, length, checksum, holders, seals[version_id] if is_sealed else None)

    return {version_id: piece(version_id) for version_id in copies}
