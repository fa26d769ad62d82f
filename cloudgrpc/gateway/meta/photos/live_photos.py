"""Pair the two files of a Live Photo: a still image, and a short video that is flagged as its motion part.

Two files form a pair if they're in the same folder, their names differ only in the file extension, and they were taken
within a minute of each other. Pairs are found by queries and never stored, so if the still image is moved, renamed or
deleted, the video becomes a separate item again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import JOIN, Expression, ModelSelect, fn

from cloudgrpc.core.files import paths
from cloudgrpc.core.photos.takeout import list_original_stems
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence

STILL_EXTENSIONS = ("HEIC", "heic", "JPG", "jpg", "JPEG", "jpeg")
VIDEO_EXTENSIONS = ("MOV", "mov", "MP4", "mp4")

# Matching names aren't enough, because every phone counts from IMG_0001 and wraps around after IMG_9999.
MAX_TIME_GAP_US = 60_000_000

# The other file in a pair.
_Partner = Entry.alias("other")
_PartnerMedia = Media.alias("other_media")
# A second image with the same name, such as a JPEG copy of a HEIC.
_Rival = Entry.alias("rival")
_RivalMedia = Media.alias("rival_media")


def has_still() -> Expression:
    """Return a condition that is true if `Entry` and its `Media` are a Live Photo video whose still exists."""
    is_its_still = _is_sibling(_Partner, _PartnerMedia, own_endings=VIDEO_EXTENSIONS, its_endings=STILL_EXTENSIONS)
    stills = _Partner.select(_Partner.entry_id).join(_PartnerMedia, JOIN.CROSS).where(is_its_still)
    return Media.is_motion & fn.EXISTS(stills)


@prepared.rows(tuple[str, str])
def find_videos(ids: Sequence[str]) -> ModelSelect[Entry]:
    """Return (still ID, video ID) pairs for the Live Photos among these images.

    If several images match a video, it belongs to the first in alphabetical order. This prefers a HEIC over its JPEG
    copy, so deleting the copy doesn't delete the video.
    """
    is_rival = _is_sibling(_Rival, _RivalMedia, own_endings=STILL_EXTENSIONS, its_endings=STILL_EXTENSIONS)
    comes_first = fn.LOWER(_Rival.name) < fn.LOWER(Entry.name)
    better_stills = _Rival.select(_Rival.entry_id).join(_RivalMedia, JOIN.CROSS).where(is_rival, comes_first)
    is_its_video = _is_sibling(_Partner, _PartnerMedia, own_endings=STILL_EXTENSIONS, its_endings=VIDEO_EXTENSIONS)
    # SQLite joins the tables in a CROSS JOIN in the order they're written.
    return (
        Entry.select(Entry.entry_id, _Partner.entry_id)
        .join(Media, JOIN.CROSS)
        .join(_Partner, JOIN.CROSS)
        .join(_PartnerMedia, JOIN.CROSS)
        .where(Entry.entry_id.in_(ids), Media.version == Entry.version_id)
        .where(is_its_video, _PartnerMedia.is_motion, ~fn.EXISTS(better_stills))
    )


def find_videos_of_original(file_id: str, name: str) -> list[str]:
    """Return the video of the Live Photo that a Google Takeout file such as `a-edited.jpg` was made from.

    The video still belongs to the original, so it isn't moved, hidden or deleted with the edited copy.
    """
    keys = [
        paths.name_key(f"{stem}.{extension}") for stem in list_original_stems(name) for extension in STILL_EXTENSIONS
    ]
    original_ids = _find_siblings(file_id, keys) if keys else []
    return [video_id for _, video_id in find_videos(original_ids)] if original_ids else []


@prepared.rows(str)
def _find_siblings(file_id: str, name_keys: Sequence[str]) -> ModelSelect[Entry]:
    query = Entry.select(_Partner.entry_id).join(Media, JOIN.CROSS).join(_Partner, JOIN.CROSS)
    query = query.join(_PartnerMedia, JOIN.CROSS).where(Entry.entry_id == file_id, Media.version == Entry.version_id)
    return query.where(_is_same_moment(_Partner, _PartnerMedia), _Partner.name_key.in_(name_keys))


@prepared.rows(str)
def filter_paired_videos(ids: Sequence[str]) -> ModelSelect[Entry]:
    """Return the IDs in `ids` of Live Photo videos whose still image exists."""
    query = Entry.select(Entry.entry_id).join(Media, JOIN.CROSS)
    return query.where(Entry.entry_id.in_(ids), Media.version == Entry.version_id, has_still())


def _is_sibling(other: Any, other_media: Any, *, own_endings: Sequence[str], its_endings: Sequence[str]) -> Any:
    """Return a condition for files with the same folder and stem as `Entry`, and nearly its `Media` date."""
    # RTRIM strips trailing characters that appear in any of the extensions, so it stops at the dot.
    stem_with_dot = fn.RTRIM(Entry.name_key, "".join(own_endings))
    has_same_stem = other.name_key.in_([stem_with_dot.concat(ext) for ext in its_endings])
    return _is_same_moment(other, other_media) & has_same_stem


def _is_same_moment(other: Any, other_media: Any) -> Any:
    """Return a condition for files with the same folder as `Entry`, and nearly its `Media` date."""
    is_in_same_folder = (other.parent == Entry.parent) & other.trashed_at.is_null()
    is_its_media = other_media.version == other.version_id
    is_near_in_time = fn.ABS(other_media.taken_at - Media.taken_at) < MAX_TIME_GAP_US
    return is_in_same_folder & is_its_media & is_near_in_time
