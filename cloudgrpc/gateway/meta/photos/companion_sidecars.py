"""Find the sidecar files that should go along when photos are downloaded or moved.

These are the files that a folder's list hides, so the user can't select them with their photos.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.photos import takeout
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import files
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos import sidecar_files, sidecar_matching
from cloudgrpc.gateway.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal

MAX_PHOTOS = 200


@dataclass(frozen=True)
class CompanionSidecar:
    file: File
    # Every photo that it may describe, such as an original, its edited copy and its Live Photo video.
    photo_ids: list[str]


def find(principal: Principal, photo_ids: Sequence[str]) -> list[CompanionSidecar]:
    """Return the sidecar files of these photos. A photo is ignored unless the user can open its folder."""
    sidecars = {}
    for photo in files.find_in_accessible_folders(principal, photo_ids).values():
        for sidecar in _find_for_photo(principal, photo):
            described = sidecar_matching.find_described_ids(photo.parent_id, name_key(sidecar.name))
            sidecars[sidecar.file_id] = CompanionSidecar(sidecar, sorted({photo.file_id, *described}))
    return list(sidecars.values())


def _find_for_photo(principal: Principal, photo: File) -> list[File]:
    """Return a photo's XMP files, and the JSON file that fits it best."""
    if not photo.media or photo.media.kind == "pdf":
        return []
    name = name_key(photo.name)
    json_names = takeout.guess_sidecar_names(name, is_motion=_is_motion(photo.version_id))
    xmp_names = [stem + extension for stem in (name, name.rpartition(".")[0]) for extension in (".xmp", ".XMP")]
    candidate_ids = _list_named(photo.parent_id, [*json_names, *xmp_names])
    candidates = list(files.find_in_accessible_folders(principal, candidate_ids).values())
    hidden_ids = sidecar_files.find_hidden_ids(candidates)
    by_name = {name_key(file.name): file for file in candidates if file.file_id in hidden_ids}
    jsons = [
        by_name[json_name]
        for json_name, is_truncated in json_names.items()
        if json_name in by_name
        and not (is_truncated and sidecar_matching.is_ambiguous(photo.parent_id, json_name, name))
    ]
    return [*jsons[:1], *(by_name[xmp_name] for xmp_name in xmp_names if xmp_name in by_name)]


@prepared.rows(str)
def _list_named(folder_id: str, names: Sequence[str]) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(sidecar_matching.is_in_folder(folder_id), Entry.name_key.in_(names))


@prepared.exists
def _is_motion(version_id: str) -> ModelSelect[Media]:
    return Media.select(Media.version).where(Media.version == version_id, Media.is_motion)
