"""Store thumbnails uploaded by clients. They're shown until the gateway has generated its own."""

from __future__ import annotations

import base64
from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import checksums, files, tree
from cloudgrpc.gateway.meta.photos.models import Thumbnail

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.tree import Principal

# How many times smaller than its file a thumbnail must be. Thumbnails don't count against any quota, so this limits how
# much an account can store in the database.
MIN_SIZE_RATIO = 4


def store(principal: Principal, file_id: str, version: int, picture: bytes) -> None:
    """Store a thumbnail for a version, unless it already has one.

    Raises: Missing, VersionUnknown, ReadOnlyShare, InvalidField.
    """
    tree.lock([tree.resolve_file(principal, file_id).check_writable().owner_id])
    file = files.find_file(principal, file_id, version)
    if len(picture) * MIN_SIZE_RATIO > file.size_bytes:
        raise InvalidField(field="body", reason=f"must be at least {MIN_SIZE_RATIO} times smaller than the file")
    if file.media is None or file.media.state != "ready":
        content = file.seal.encrypt_thumbnail(picture) if file.seal else base64.b64encode(picture).decode()
        Thumbnail.insert(version=file.version_id, content=content).on_conflict_ignore().execute()


def read(version_id: str) -> bytes | None:
    """Return the thumbnail of a version. Raises: KeyDamaged."""
    for content in _get_content(version_id):
        cipher = checksums.get_content(version_id).seal
        return cipher.decrypt_thumbnail(content) if cipher else base64.b64decode(content)
    return None


@prepared.rows(str)
def _get_content(version_id: str) -> ModelSelect[Thumbnail]:
    return Thumbnail.select(Thumbnail.content).where(Thumbnail.version == version_id)
