"""Apply dates and marks imported from another service to stored photos, without overriding the owner's changes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import Missing
from cloudgrpc.meta.files import change_tokens, favourites, tree
from cloudgrpc.meta.files.contents import VersionFinder
from cloudgrpc.meta.photos import hidden_photos, photo_dates

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import AccessibleEntry, Principal

# The maximum number of same-size versions to check for duplicates of a photo. Raw photos may all have the same size.
MAX_DUPLICATE_CANDIDATES = 500


@dataclass(frozen=True)
class ImportedMetadata:
    """A photo's metadata from its sidecar file. `taken_at` is in UTC."""

    file_id: str
    taken_at: int | None = None
    is_hidden: bool = False
    is_favourite: bool = False


@dataclass(frozen=True)
class MetadataImportResult:
    missing_ids: list[str]
    # The photos to hide and their duplicates, except any that the owner has unhidden.
    hidden_ids: list[str]


def find_hidden(principal: Principal, photos: Sequence[ImportedMetadata]) -> list[str]:
    """Return the IDs of the photos to hide and all their duplicates. Call this in a read transaction.

    Duplicates are hidden too, because the same photo may also be in a phone backup or an album folder.

    Raises: OwnerOnly.
    """
    hidden_ids = set[str]()
    finder = VersionFinder(principal)
    for photo in photos:
        if photo.is_hidden and (file := _get_own_file(principal, photo.file_id)):
            hidden_ids.update([file.entry_id], _find_duplicate_ids(finder, file))
    return sorted(hidden_ids)


def apply(principal: Principal, photos: Sequence[ImportedMetadata]) -> list[str]:
    """Set the dates and favourites of the person's own files. Return the IDs of missing files. Raises: OwnerOnly."""
    tree.lock([principal.account_id])
    missing_ids = []
    for photo in photos:
        file = _get_own_file(principal, photo.file_id)
        if file is None:
            missing_ids.append(photo.file_id)
            continue
        if photo.is_favourite:
            favourites.mark(principal, file.entry_id, is_favourite=True)
        if photo.taken_at is not None and photo_dates.refresh_date(file.version_id or "", imported_at=photo.taken_at):
            change_tokens.touch(file.parent_id)
    return missing_ids


def hide(principal: Principal, file_ids: Sequence[str]) -> list[str]:
    """Hide a batch of the files returned by `find_hidden`. Return those that are now hidden."""
    tree.lock([principal.account_id])
    live_ids = [file_id for file_id in file_ids if _get_own_file(principal, file_id)]
    hidden_photos.set_hidden(principal, live_ids, is_hidden=True, keeps_choice=True)
    return hidden_photos.filter_marked(live_ids)


def _get_own_file(principal: Principal, file_id: str) -> AccessibleEntry | None:
    """Return a live file, or None if it's gone. Raises: OwnerOnly."""
    try:
        return tree.resolve_file(principal, file_id).check_own()
    except Missing:
        return None


def _find_duplicate_ids(finder: VersionFinder, file: AccessibleEntry) -> list[str]:
    """Return the IDs of the live files that are known to have the same content as this file."""
    (version,) = finder.find_by_id([file.version_id or ""]).values()
    digest = finder.get_digest(version)
    if not digest or not version.size_bytes:
        return []
    candidates = finder.find_by_size(version.size_bytes, MAX_DUPLICATE_CANDIDATES)
    return [
        other.file_id
        for other in candidates
        if other.is_live and other.is_newest and finder.get_digest(other) == digest
    ]
