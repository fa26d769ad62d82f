"""Apply dates and marks imported from another service to stored photos, without overriding the owner's changes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.sharing.audience import reveals_captions
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.files import change_tokens, favourites, tree
from cloudgrpc.gateway.meta.files.contents import VersionFinder
from cloudgrpc.gateway.meta.photos import captions, hidden_photos, imported_captions, locations, photo_dates
from cloudgrpc.gateway.meta.sharing import readers

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

# The maximum number of same-size versions to check for duplicates of a photo. Raw photos may all have the same size.
MAX_DUPLICATE_CANDIDATES = 500


@dataclass(frozen=True)
class ImportedMetadata:
    """A photo's metadata from its sidecar file. `taken_at` is in UTC."""

    file_id: str
    taken_at: int | None = None
    is_hidden: bool = False
    is_favourite: bool = False
    # The edited copy that takes this photo's place.
    edit_id: str = ""
    location: tuple[float, float] | None = None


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


def apply(principal: Principal, photos: Sequence[ImportedMetadata], folder_name: str) -> tuple[list[str], list[str]]:
    """Set the dates, favourites and locations of the person's own files, for an import that fills `folder_name`.

    Return the IDs of the missing files, and of the versions that gained a location. Raises: OwnerOnly.
    """
    tree.lock([principal.account_id])
    expected = imported_captions.list_folder_grants(principal, folder_name)
    missing_ids = []
    locations_by_file: list[tuple[AccessibleEntry, tuple[float, float] | None]] = []
    for photo in photos:
        file = _get_own_file(principal, photo.file_id)
        if file is None:
            missing_ids.append(photo.file_id)
            continue
        if photo.is_favourite:
            favourites.mark(principal, file.entry_id, is_favourite=True)
        if photo.taken_at is not None and photo_dates.refresh_date(file.version_id or "", imported_at=photo.taken_at):
            change_tokens.touch(file.parent_id)
        if edit := photo.edit_id and _get_own_file(principal, photo.edit_id):
            locations_by_file += [(edit, location) for location in _inherit(principal, file, edit)]
        # Like a caption, a location that isn't in the file is new to those who can open it.
        if photo.location and not reveals_captions(readers.list_grants(file), expected):
            locations_by_file.append((file, photo.location))
    located_ids = []
    for file, location in locations_by_file:
        if file.version_id and locations.add_if_missing(file.version_id, location):
            located_ids.append(file.version_id)
            change_tokens.touch(file.parent_id)
    return missing_ids, located_ids


def _inherit(
    principal: Principal, photo: AccessibleEntry, edit: AccessibleEntry
) -> Iterator[tuple[float, float] | None]:
    """Give an edit the star, date and caption of each original that it's about to hide, and yield their locations.

    Originals that are already hidden are skipped, so that repeating an import doesn't undo later changes to the edit.
    """
    original_ids = {photo.entry_id, *_find_duplicate_ids(VersionFinder(principal), photo)} - {edit.entry_id}
    for original_id in sorted(original_ids.difference(hidden_photos.filter_marked(list(original_ids)))):
        original = _get_own_file(principal, original_id)
        if original is None:
            continue
        if favourites.filter_ids(principal, [original_id]):
            favourites.mark(principal, edit.entry_id, is_favourite=True)
        photo_dates.copy_if_better(original.version_id or "", edit.version_id or "")
        if not reveals_captions(readers.list_grants(edit), readers.list_grants(original)):
            captions.merge(principal, original_id, edit.entry_id)
            yield locations.read(original.version_id or "")[1]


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
