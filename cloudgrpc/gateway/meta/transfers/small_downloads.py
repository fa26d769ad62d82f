"""Look up many small files with their chunks in a few queries."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.files import chunk_lists, files

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal


def find(principal: Principal, file_ids: Sequence[str]) -> list[tuple[File, VersionChunk | None]]:
    """Return the latest version of each file, with its first chunk if any node stores that chunk.

    Raises: Missing, MasterKeyMissing, KeyDamaged.
    """
    reached = files.find_in_accessible_folders(principal, file_ids)
    # A file can be shared without its folder. The full lookup handles that case, or raises the right error.
    versions = [reached.get(file_id) or files.find_file(principal, file_id) for file_id in file_ids]
    chunks = chunk_lists.get_chunks_at(0, {file.version_id: file.seal for file in versions})
    stored = {version_id: chunk for version_id, chunk in chunks.items() if chunk.holders}
    return [(file, stored.get(file.version_id)) for file in versions]
