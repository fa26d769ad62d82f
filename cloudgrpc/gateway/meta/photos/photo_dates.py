"""Keep each photo and video set to its best known date.

From highest to lowest priority, the sources are: the owner's correction, a Google Takeout sidecar file, the date
embedded in the file, and a guess from the file name or modification time. They can arrive in any order, so the date is
recalculated each time one arrives.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import field_errors
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.jobs import SIDECAR
from cloudgrpc.core.photos import dates, takeout
from cloudgrpc.core.photos.sidecar_files import has_sidecar_name
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import change_tokens, tree
from cloudgrpc.gateway.meta.files.changes import lock_entry
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.provenance import is_owners_own
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.photos import live_photos, media, sidecar_matching
from cloudgrpc.gateway.meta.photos.models import Media, SideFile

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

    from peewee import ModelSelect, ModelUpdate

    from cloudgrpc.core.photos.takeout import SidecarMetadata
    from cloudgrpc.gateway.meta.files.tree import Principal

# The values of `Media.dated_by`, from lowest to highest priority.
SOURCES = ("", "side", "owner")


@dataclass(frozen=True)
class _Photo:
    """A version's current date and the data needed to recalculate it. See `Media` for the first four fields."""

    taken_at: int
    is_dated: bool
    dated_by: str
    is_motion: bool
    owner_id: str
    entry_id: str
    parent_id: str | None
    name: str
    modified_ns: int | None
    stored_at: int


@dataclass(frozen=True)
class _PhotoDate:
    taken_at: int
    dated_by: str = ""
    is_guessed: bool = False


def refresh_date(version_id: str, content_dates: Sequence[str] = (), *, imported_at: int | None = None) -> bool:
    """Recalculate a version's date and return whether it changed. The caller must have locked the drive.

    `content_dates` lists the dates embedded in the version's content, if it has just been read. `imported_at` is the
    UTC date from a sidecar file that isn't stored next to the photo. A sidecar file hiding the photo also counts as a
    change.
    """
    photo = _get_photo(version_id)
    if photo is None:
        return False
    sidecar = sidecar_matching.find_sidecar_facts(
        photo.owner_id, photo.parent_id or "", name_key(photo.name), is_motion=photo.is_motion
    )
    is_newly_hidden = sidecar.hides_photo and _hide_if_unmarked(photo.entry_id) > 0
    best = _choose_best_date(photo, content_dates, sidecar.taken_at if imported_at is None else imported_at)
    prepared.update_row(
        Media.version, version_id, taken_at=best.taken_at, is_dated=not best.is_guessed, dated_by=best.dated_by
    )
    return best.taken_at != photo.taken_at or is_newly_hidden


def override_date(principal: Principal, file_id: str, taken_at: int | None, *, keeps_correction: bool = False) -> None:
    """Override the date of a photo, including all its versions and its Live Photo video.

    The correction takes priority over all other sources. If `taken_at` is None, remove the correction and queue the
    content to be read again. With `keeps_correction`, an existing correction is left unchanged.

    Raises: Missing, ReadOnlyShare, InvalidField.
    """
    file = lock_entry(principal, file_id).check_writable()
    photo = _get_photo(file.version_id or "")
    if photo is None:
        raise InvalidField(field="file_id", reason="must be a photo or video")
    if taken_at is not None and not dates.EARLIEST_US <= taken_at <= now() + dates.MAX_FUTURE_US:
        raise InvalidField(field="taken_at", reason=field_errors.BadPhotoDate())

    entry_ids = [file.entry_id]
    # A member may only have access to the still image, and must not change the video next to it.
    if file.is_own:
        entry_ids += [video_id for _, video_id in live_photos.find_videos([file.entry_id])]
    is_selected = Media.version.in_(Version.select(Version.version_id).where(Version.entry.in_(entry_ids)))
    if keeps_correction and Media.select().where(is_selected, Media.dated_by == "owner").exists():
        return
    if taken_at is None:
        reset = Media.update(is_dated=False, dated_by="", state="waiting", needs="")
        reset.where(is_selected, Media.dated_by == "owner").execute()
        media.queue_waiting(is_selected)
    else:
        Media.update(taken_at=taken_at, is_dated=True, dated_by="owner").where(is_selected).execute()
    # The web app watches the folder's change token. Leave the file's token alone, or sync apps would download the file
    # again.
    change_tokens.touch(photo.parent_id)


def copy_if_better(from_version_id: str, to_version_id: str) -> None:
    """Copy a photo's date to its duplicate if the date comes from a higher-priority source."""
    source = _get_photo(from_version_id)
    target = _get_photo(to_version_id)
    if source and target and SOURCES.index(source.dated_by) > SOURCES.index(target.dated_by):
        prepared.update_row(
            Media.version, to_version_id, taken_at=source.taken_at, is_dated=True, dated_by=source.dated_by
        )
        change_tokens.touch(target.parent_id)


def record_sidecar(version_id: str, owner_id: str, metadata: SidecarMetadata) -> None:
    """Save a sidecar file's metadata, finish its job, and update the dates of photos uploaded before it.

    A sidecar file is the JSON file with a similar name that Google Takeout puts next to a photo.
    """
    tree.lock([owner_id])
    prepared.update_row(
        SideFile.version, version_id, is_read=True, taken_at=metadata.taken_at, hides_photo=metadata.hides_photo
    )
    queue.remove(SIDECAR, version_id)
    folder_and_name = _find_current_location(version_id)
    if folder_and_name is None:
        return
    parent_id, sidecar_name = folder_and_name
    changed_ids = [
        photo_id
        for photo_id in sidecar_matching.find_matching_photos(parent_id, sidecar_name)
        if refresh_date(photo_id)
    ]
    if changed_ids:
        change_tokens.touch(parent_id)


def queue_if_sidecar(file: media.MediaCandidate, parent_id: str, path: str, *, is_by_owner: bool) -> None:
    """Queue a new file such as `a.json` to be read as a sidecar file, if its photo was uploaded first.

    Most files with names like this have nothing to do with photos, so `media.add` skips them. If the owner's sidecar
    file is too large to read, that's recorded in their history. This is called on every upload commit, but runs no SQL
    except for JSON files.
    """
    name = name_key(file.name)
    if not takeout.is_small_json(name, file.size_bytes):
        if is_by_owner and file.size_bytes and name.endswith(".json") and has_sidecar_name(name):
            events.record(kinds.SidecarTooLarge(path=path), account_id=file.owner_id, by="")
    elif not takeout.is_sidecar(file.name, file.size_bytes) and sidecar_matching.find_matching_photos(parent_id, name):
        sidecar_matching.queue_named(file.owner_id, parent_id, [name])


def _choose_best_date(photo: _Photo, content_dates: Sequence[str], sidecar_utc_at: int | None) -> _PhotoDate:
    """Return the date from the highest-priority source. `content_dates` lists the dates just read from the file."""
    corrected_at = _get_corrected_at(photo.entry_id)
    if corrected_at is not None:
        return _PhotoDate(corrected_at, dated_by="owner")

    zone = media.get_time_zone(photo.owner_id)
    content_at = _get_content_date(photo, content_dates, zone)
    sidecar_at = _get_sidecar_date(photo, sidecar_utc_at, zone)
    # If the dates differ by no more than a time zone offset, prefer the embedded date, because the camera knew the
    # local time.
    if sidecar_at is not None and (content_at is None or abs(sidecar_at - content_at) > dates.MAX_UTC_OFFSET_US):
        return _PhotoDate(sidecar_at, dated_by="side")
    if content_at is not None:
        return _PhotoDate(content_at)
    return _PhotoDate(dates.from_name(photo.name, photo.modified_ns, photo.stored_at, zone), is_guessed=True)


def _get_content_date(photo: _Photo, content_dates: Sequence[str], zone: tzinfo) -> int | None:
    """Return the date just read from the content, falling back to one saved by an earlier read."""
    read_at = dates.from_content(content_dates, photo.name, photo.stored_at, zone)
    if read_at is None and photo.is_dated and not photo.dated_by:
        return photo.taken_at
    return read_at


def _get_sidecar_date(photo: _Photo, utc_at: int | None, zone: tzinfo) -> int | None:
    """Return a sidecar file's date in local time, falling back to one saved from a sidecar that's now gone."""
    local_at = dates.to_local(utc_at, photo.stored_at, zone)
    if local_at is None and photo.dated_by == "side":
        return photo.taken_at
    return local_at


@prepared.row(_Photo)
def _get_photo(version_id: str) -> ModelSelect[Media]:
    query = Media.select(
        Media.taken_at,
        Media.is_dated,
        Media.dated_by,
        Media.is_motion,
        Media.account_id.alias("owner_id"),
        Entry.entry_id,
        Entry.parent.alias("parent_id"),
        Entry.name,
        Version.modified_ns,
        Version.created_at.alias("stored_at"),
    )
    return query.join(Version).join(Entry).where(Media.version == version_id)


@prepared.row(int)
def _get_corrected_at(entry_id: str) -> ModelSelect[Version]:
    """Return the date that the owner set on any version of a file, or None."""
    query = Version.select(Media.taken_at).join(Media).where(Version.entry == entry_id, Media.dated_by == "owner")
    return query.order_by(Version.number.desc()).limit(1)


@prepared.row(tuple[str, str])
def _find_current_location(version_id: str) -> ModelSelect[Version]:
    """Return the folder and name of the file that has this as its newest version.

    Return nothing if the file came from someone other than the owner.
    """
    query = Version.select(Entry.parent, Entry.name_key).join(Entry)
    query = query.where(Version.version_id == version_id, Entry.version_id == Version.version_id)
    return query.where(Entry.parent.is_null(False), is_owners_own(Entry))


@prepared.change
def _hide_if_unmarked(entry_id: str) -> ModelUpdate:
    return Entry.update(is_hidden=True).where(Entry.entry_id == entry_id, Entry.is_hidden.is_null())
