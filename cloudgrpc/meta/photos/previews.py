"""Find the stored thumbnails and previews of versions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.errors import Missing
from cloudgrpc.meta.files import files
from cloudgrpc.meta.photos import thumbnails

if TYPE_CHECKING:
    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.meta.files.files import File, Piece
    from cloudgrpc.meta.files.tree import Person


def find_file(person: Person, file_id: str, version: int) -> File:
    """Return a file as `files.find_file` does, or with its newest version from the person's trash."""
    try:
        return files.find_file(person, file_id, version)
    except Missing:
        file = files.find_with_trash(person, file_id)
        if version not in {0, file.version}:
            raise
        return file


def find(version_id: str, size: Size) -> Piece | bytes | None:
    """Return the chunk with the picture, or else the thumbnail that a client has sent. Raises: KeyDamaged."""
    for piece in files.pieces(version_id, POSITIONS[size] - 1, 1):
        return piece
    return thumbnails.read(version_id) if size == "thumbnail" else None
