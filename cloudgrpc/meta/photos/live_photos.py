"""Pair the two files of a Live Photo: a picture, and a marked video of the same name and minute in the same folder.

No pair is stored. So a video whose picture is moved, renamed or deleted is an item of its own again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import JOIN, fn

from cloudgrpc.meta import prepared
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence

STILLS = ("HEIC", "heic", "JPG", "jpg", "JPEG", "jpeg")
MOTIONS = ("MOV", "mov", "MP4", "mp4")
NEAR_US = 60_000_000  # phones use the same numbers, and each uses them again
_Other = Entry.alias("other")
_OtherMedia = Media.alias("other_media")
_Rival = Entry.alias("rival")
_RivalMedia = Media.alias("rival_media")


def has_still() -> Any:
    """Return the condition that `Entry` with its `Media` is the video of a Live Photo whose picture is there."""
    stills = (
        _Other.select(_Other.entry_id)
        .join(_OtherMedia, JOIN.CROSS)
        .where(_is_partner(MOTIONS, STILLS, _Other, _OtherMedia))
    )
    return Media.is_motion & fn.EXISTS(stills)


@prepared.rows(tuple[str, str])
def motions(ids: Sequence[str]) -> Any:
    """Return the videos of these pictures: pairs of the picture's ID and the video's.

    A video belongs to a HEIC rather than to its copy as JPEG, so that deleting the copy leaves it.
    """
    rivals = _Rival.select(_Rival.entry_id).join(_RivalMedia, JOIN.CROSS)
    rivals = rivals.where(
        _is_partner(STILLS, STILLS, _Rival, _RivalMedia), fn.LOWER(_Rival.name) < fn.LOWER(Entry.name)
    )
    query = Entry.select(Entry.entry_id, _Other.entry_id)
    query = query.join(Media, JOIN.CROSS).join(_Other, JOIN.CROSS).join(_OtherMedia, JOIN.CROSS)
    query = query.where(Entry.entry_id.in_(ids), Media.version == Entry.version_id)
    return query.where(_is_partner(STILLS, MOTIONS, _Other, _OtherMedia), _OtherMedia.is_motion, ~fn.EXISTS(rivals))


def _is_partner(own: Sequence[str], endings: Sequence[str], other: Any, media: Any) -> Any:
    stem = fn.RTRIM(Entry.name_key, "".join(own))  # up to the dot
    is_beside = (other.parent == Entry.parent) & other.trashed_at.is_null()
    is_named = other.name_key.in_([stem.concat(ending) for ending in endings])
    is_near = fn.ABS(media.taken_at - Media.taken_at) < NEAR_US
    return is_beside & is_named & (media.version == other.version_id) & is_near
