"""Store where each photo was taken, encrypted, in `Media.location`.

The key is the content's data key, which already follows the photo through copies, transfers and key rotations, and is
destroyed with its account. Unencrypted content has no such key, so it uses the server's spare key.
"""

from __future__ import annotations

import secrets
import struct
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.errors import KeyDamaged
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import checksums, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.photos import hidden_filter
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.prepared import update_row

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.core.encryption.sealing import ContentCipher

# The cipher is deterministic, so without a salt, the spare key would show which photos were taken at the same spot.
_SALT_BYTES = 9
_RECORD = struct.Struct(f">ff{_SALT_BYTES}s")


def encrypt(cipher: ContentCipher | None, location: tuple[float, float] | None) -> str:
    """Return the value to `store` for a latitude and longitude. `cipher` is the content's cipher."""
    if location is None:
        return ""
    record = _RECORD.pack(*location, secrets.token_bytes(_SALT_BYTES))
    return (cipher or sealing.get_spare_cipher()).encrypt_location(record)


def store(version_id: str, encrypted: str) -> None:
    """Record that a version's location has been read, unless it has been erased."""
    if row := _get_row(version_id):
        owner_id, _ = row
        tree.lock([owner_id])
        update_row(Media.version, version_id, location=location_unless_locked(owner_id, version_id, encrypted))


def add_if_missing(version_id: str, location: tuple[float, float] | None) -> bool:
    """Give a photo a location from outside its file, and return whether it lacked one."""
    row = _get_row(version_id)
    if location is None or row is None or row[1]:
        return False
    store(version_id, encrypt(checksums.get_content(version_id).seal, location))
    return True


def location_unless_locked(owner_id: str, version_id: str, encrypted: str) -> str | None:
    """Return the value for `Media.location`. A photo in Locked Folder stays unread until it's moved out."""
    if not encrypted:
        # An import may have added a location before the file was read.
        _, imported = _get_row(version_id) or ("", "")
        return imported or ""
    return None if _is_locked(owner_id, version_id) else encrypted


def read(version_id: str) -> tuple[bool, tuple[float, float] | None]:
    """Return whether a version's location has been read, and the location if it has one. Raises: Missing."""
    _, encrypted = _get_row(version_id) or ("", "")
    if not encrypted:
        return encrypted is not None, None
    # The content may have been encrypted after its location was stored.
    for cipher in filter(None, (checksums.get_content(version_id).seal, sealing.get_spare_cipher())):
        with suppress(KeyDamaged):
            latitude, longitude, _ = _RECORD.unpack(cipher.decrypt_location(encrypted))
            return True, (latitude, longitude)
    return False, None


@prepared.row(tuple[str, str | None])
def _get_row(version_id: str) -> ModelSelect[Media]:
    return Media.select(Media.account_id, Media.location).where(Media.version == version_id)


@prepared.exists
def _is_locked(owner_id: str, version_id: str) -> ModelSelect[Version]:
    query = Version.select(Version.version_id).join(Entry)
    return query.where(Version.version_id == version_id, hidden_filter.is_in_locked_folder(owner_id))
