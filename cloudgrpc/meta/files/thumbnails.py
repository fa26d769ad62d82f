"""Store and read the small pictures that browsers make of versions."""

from __future__ import annotations

import base64
from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField, Missing
from cloudgrpc.meta.files import files, tree
from cloudgrpc.meta.models import Thumbnail

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person

SMALLER_BY = 4  # thumbnails count in no quota, so this factor bounds what an account can put into the database


def store(person: Person, file_id: str, version: int, picture: bytes) -> None:
    """Store the thumbnail of a version, unless it has one.

    Raises: Missing, VersionUnknown, ReadOnlyShare, InvalidField.
    """
    tree.lock([tree.reach_file(person, file_id).check_writable().owner_id])
    file = files.find_file(person, file_id, version)
    if len(picture) * SMALLER_BY > file.size_bytes:
        raise InvalidField(field="body", reason=f"must be at least {SMALLER_BY} times smaller than the file")
    content = file.seal.close_thumbnail(picture) if file.seal else base64.b64encode(picture).decode()
    Thumbnail.insert(version=file.version_id, content=content).on_conflict_ignore().execute()


def read(person: Person, file_id: str, version: int) -> bytes:
    """Return the thumbnail of a version. Raises: Missing, VersionUnknown, KeyDamaged."""
    file = files.find_file(person, file_id, version)
    row = Thumbnail.get_or_none(Thumbnail.version == file.version_id)
    if row is None:
        raise Missing(what=f"A thumbnail of {file.name}")
    return file.seal.open_thumbnail(row.content) if file.seal else base64.b64decode(row.content)
