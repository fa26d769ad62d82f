"""Look up many small files with their chunks in a few queries."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files import chunk_lists, files
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.tree import Principal


@prepared.rows(str)
def _list_versions_from(folder_id: str, key: str, limit: int) -> ModelSelect[Entry]:
    query = Entry.select(Entry.version_id).where(Entry.parent == folder_id, Entry.kind == "file", Entry.name_key >= key)
    return query.order_by(Entry.name_key).limit(limit)


def find(principal: Principal, file_ids: Sequence[str]) -> list[tuple[File, VersionChunk | None]]:
    """Return the latest version of each file, with its first chunk if any node stores that chunk.

    Raises: Missing, MasterKeyMissing, KeyDamaged.
    """
    reached = files.find_in_accessible_folders(principal, file_ids)
    # A file can be shared without its folder. The full lookup handles that case, or raises the right error.
    versions = [reached.get(file_id) or files.find_file(principal, file_id) for file_id in file_ids]
    pieces = _load_first_chunks({file.version_id: file.seal for file in versions})
    return [(file, pieces.get(file.version_id)) for file in versions]


def find_first_chunks_from(file: File, count: int) -> list[VersionChunk]:
    """Return the first chunk of this file and of the next files in its folder, without decryption keys."""
    versions = _list_versions_from(folder_id=file.parent_id, key=name_key(file.name), limit=count)
    return list(_load_first_chunks(dict.fromkeys(versions)).values())


def _load_first_chunks(seals: Mapping[str, ContentCipher | None]) -> dict[str, VersionChunk]:
    """Return the first chunk of each version, if any node stores it.

    Both `seals` and the result are keyed by version ID.
    """
    pieces = chunk_lists.get_chunks_at(0, seals)
    return {version_id: chunk for version_id, chunk in pieces.items() if chunk.holders}
