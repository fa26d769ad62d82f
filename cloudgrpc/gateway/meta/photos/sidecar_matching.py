"""Find a photo's sidecar file, and a sidecar file's photos, with a bounded amount of work in a folder of any size."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import JOIN, Expression, ModelSelect

from cloudgrpc.core.photos import takeout
from cloudgrpc.core.photos.takeout import SidecarMetadata
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.provenance import is_owners_own
from cloudgrpc.gateway.meta.photos import media
from cloudgrpc.gateway.meta.photos.models import Media, SideFile

if TYPE_CHECKING:
    from collections.abc import Sequence

# The maximum number of entries read from one name range. A truncated name that's a prefix of this many is treated as
# ambiguous.
MAX_NEIGHBOURS = 100


@dataclass(frozen=True)
class Candidate:
    """A file whose name could make it a photo's sidecar. The last three fields are None until it's queued."""

    version_id: str
    name_key: str
    size_bytes: int
    is_owners_own: bool
    is_read: bool | None
    taken_at: int | None
    hides_photo: bool | None


@dataclass(frozen=True)
class _Neighbour:
    """An entry in a range of names. `version_id` is None unless it's a photo or video."""

    entry_id: str
    name_key: str
    version_id: str | None
    is_motion: bool | None

    def fits(self, sidecar_name: str) -> bool:
        if self.version_id is None:
            return False
        return sidecar_name in takeout.guess_sidecar_names(self.name_key, is_motion=bool(self.is_motion))


def find_sidecar_facts(owner_id: str, folder_id: str, photo_name: str, *, is_motion: bool) -> SidecarMetadata:
    """Return a photo's metadata from the owner's best-matching sidecar file, ignoring ambiguous matches.

    This also queues files such as `a.json`, which can only be recognised as sidecar files by the photo next to them.
    Other people's sidecar files are read too, so that links can withhold them.
    """
    names = takeout.guess_sidecar_names(photo_name, is_motion=is_motion)
    found = {candidate.name_key: candidate for candidate in queue_named(owner_id, folder_id, list(names))}
    for name, is_truncated in names.items():
        sidecar = found.get(name)
        if sidecar is None or not sidecar.is_owners_own:
            continue
        # The photo's date is set again once this file has been read. Until then, a worse match must not hide the photo.
        if not sidecar.is_read:
            break
        if sidecar.taken_at is not None and not (is_truncated and is_ambiguous(folder_id, name, photo_name)):
            return SidecarMetadata(sidecar.taken_at, bool(sidecar.hides_photo))
    return SidecarMetadata()


def queue_named(owner_id: str, folder_id: str, names: Sequence[str]) -> list[Candidate]:
    """Return the readable files with these names, and queue those that aren't known as sidecar files yet."""
    candidates = [
        candidate
        for candidate in _list_candidates(folder_id, names)
        if takeout.is_small_json(candidate.name_key, candidate.size_bytes)
    ]
    for candidate in candidates:
        if candidate.is_read is None:
            media.add_sidecar(candidate.version_id, owner_id)
    return candidates


def find_matching_photos(folder_id: str, sidecar_name: str) -> list[str]:
    """Return the version IDs of the photos that match a sidecar file's name."""
    return [photo.version_id for photo in _list_matching(folder_id, sidecar_name) if photo.version_id]


def find_described_ids(folder_id: str, sidecar_name: str) -> list[str]:
    """Return the IDs of the files that a JSON or XMP sidecar file may describe."""
    if sidecar_name.endswith(".json"):
        return [photo.entry_id for photo in _list_matching(folder_id, sidecar_name)]
    # `a.xmp` is shared by `a.jpg` and `a.cr2`, while `a.jpg.xmp` only describes `a.jpg`.
    stem = sidecar_name.rpartition(".")[0]
    named = [*_list_neighbours(folder_id, stem, f"{stem} "), *_list_neighbours(folder_id, f"{stem}.", f"{stem}/")]
    return [file.entry_id for file in named if not file.name_key.lower().endswith((".xmp", ".json"))]


def _list_matching(folder_id: str, sidecar_name: str) -> list[_Neighbour]:
    neighbours = dict.fromkeys(
        neighbour
        for first, end in takeout.list_photo_ranges(sidecar_name)
        for neighbour in _list_neighbours(folder_id, first, end)
    )
    return [neighbour for neighbour in neighbours if neighbour.fits(sidecar_name)]


def is_ambiguous(folder_id: str, sidecar_name: str, photo_name: str) -> bool:
    """Return whether a truncated name also matches a photo that isn't a variant of this one."""
    neighbours = _list_neighbours(folder_id, *takeout.get_truncated_range(sidecar_name))
    if len(neighbours) == MAX_NEIGHBOURS:
        return True
    return any(
        not takeout.is_same_shot(neighbour.name_key, photo_name) and neighbour.fits(sidecar_name)
        for neighbour in neighbours
    )


def is_in_folder(folder_id: str) -> Expression:
    is_child: Expression = Entry.parent == folder_id
    return is_child & (Entry.kind == "file") & Entry.trashed_at.is_null()


@prepared.rows(Candidate)
def _list_candidates(folder_id: str, names: Sequence[str]) -> ModelSelect[Entry]:
    query = Entry.select(
        Version.version_id,
        Entry.name_key,
        Version.size_bytes,
        is_owners_own(Entry).alias("is_owners_own"),
        SideFile.is_read,
        SideFile.taken_at,
        SideFile.hides_photo,
    )
    query = query.join(Version, on=(Version.version_id == Entry.version_id))
    query = query.join(SideFile, JOIN.LEFT_OUTER, on=(SideFile.version == Entry.version_id))
    return query.where(is_in_folder(folder_id), Entry.name_key.in_(names))


@prepared.rows(_Neighbour)
def _list_neighbours(folder_id: str, first: str, end: str) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.name_key, Media.version.alias("version_id"), Media.is_motion)
    query = query.join(Media, JOIN.LEFT_OUTER, on=(Media.version == Entry.version_id))
    query = query.where(is_in_folder(folder_id), Entry.name_key >= first, Entry.name_key < end)
    return query.order_by(Entry.name_key).limit(MAX_NEIGHBOURS)
