"""Look up many small files with their chunks in a few queries."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import chunk_lists, files
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.meta.files.chunk_lists import Piece
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.tree import Person


@prepared.rows(str)
def _versions_from(folder_id: str, key: str, limit: int) -> Any:
    query = Entry.select(Entry.version_id).where(Entry.parent == folder_id, Entry.kind == "file", Entry.name_key >= key)
    return query.order_by(Entry.name_key).limit(limit)


def find(person: Person, file_ids: Sequence[str]) -> list[tuple[File, Piece | None]]:
    """Return the latest version of each file, with its first chunk if any node stores that chunk.

    Raises: Missing, MasterKeyMissing, KeyDamaged.
    """
    reached = files.in_reached_folders(person, file_ids)
    # A file can be shared without its folder. The full lookup handles that case, or raises the right error.
    found = [reached.get(file_id) or files.find_file(person, file_id) for file_id in file_ids]
    pieces = _first_chunks({file.version_id: file.seal for file in found})
    return [(file, pieces.get(file.version_id)) for file in found]


def chunks_from(file: File, count: int) -> list[Piece]:
    """Return the first chunk of this file and of the next files in its folder, without decryption keys."""
    versions = _versions_from(folder_id=file.parent_id, key=name_key(file.name), limit=count)
    return list(_first_chunks(dict.fromkeys(versions)).values())


def _first_chunks(seals: Mapping[str, Seal | None]) -> dict[str, Piece]:
    """Return the first chunk of each version, if any node stores it.

    Both `seals` and the result are keyed by version ID.
    """
    pieces = chunk_lists.pieces_at(0, seals)
    return {version_id: piece for version_id, piece in pieces.items() if piece.holders}
