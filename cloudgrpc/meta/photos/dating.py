"""Keep each photo and video set to its best known date.

From highest to lowest priority, the sources are: the owner's correction, a Google Takeout sidecar file, the date
embedded in the file, and a guess from the file name or modification time. They can arrive in any order, so the date is
recalculated each time one arrives.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import faults
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.jobs import SIDE_FILE
from cloudgrpc.core.photos import dates, takeout
from cloudgrpc.core.photos.side_files import has_side_name
from cloudgrpc.errors import InvalidField
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import stamps, tree
from cloudgrpc.meta.files.changes import reach_to_change
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.files.provenance import is_owners_own
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.photos import live_photos, media, sidecar_matching
from cloudgrpc.meta.photos.models import Media, SideFile

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

    from cloudgrpc.core.photos.takeout import SideFacts
    from cloudgrpc.meta.files.tree import Person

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
class _Date:
    taken_at: int
    dated_by: str = ""
    is_guessed: bool = False


def redate(version_id: str, written: Sequence[str] = (), *, imported_at: int | None = None) -> bool:
    """Recalculate a version's date and return whether it changed. The caller must have locked the drive.

    `written` lists the dates embedded in the version's content, if it has just been read. `imported_at` is the UTC date
    from a sidecar file that isn't stored next to the photo. A sidecar file hiding the photo also counts as a change.
    """
    photo = _photo(version_id)
    if photo is None:
        return False
    side = sidecar_matching.facts_for(
        photo.owner_id, photo.parent_id or "", name_key(photo.name), is_motion=photo.is_motion
    )
    is_newly_hidden = side.hides_photo and _hide_unless_chosen(photo.entry_id) > 0
    best = _best_date(photo, written, side.taken_at if imported_at is None else imported_at)
    prepared.update_row(
        Media.version, version_id, taken_at=best.taken_at, is_dated=not best.is_guessed, dated_by=best.dated_by
    )
    return best.taken_at != photo.taken_at or is_newly_hidden


def correct(person: Person, file_id: str, taken_at: int | None, *, keeps_correction: bool = False) -> None:
    """Override the date of a photo, including all its versions and its Live Photo video.

    The correction takes priority over all other sources. If `taken_at` is None, remove the correction and queue the
    content to be read again. With `keeps_correction`, an existing correction is left unchanged.

    Raises: Missing, ReadOnlyShare, InvalidField.
    """
    file = reach_to_change(person, file_id).check_writable()
    photo = _photo(file.version_id or "")
    if photo is None:
        raise InvalidField(field="file_id", reason="must be a photo or video")
    if taken_at is not None and not dates.EARLIEST_US <= taken_at <= now() + dates.AHEAD_US:
        raise InvalidField(field="taken_at", reason=faults.NoPhotoDate())

    entry_ids = [file.entry_id]
    # A member may only have access to the still image, and must not change the video next to it.
    if file.is_own:
        entry_ids += [video_id for _, video_id in live_photos.motions([file.entry_id])]
    is_chosen = Media.version.in_(Version.select(Version.version_id).where(Version.entry.in_(entry_ids)))
    if keeps_correction and Media.select().where(is_chosen, Media.dated_by == "owner").exists():
        return
    if taken_at is None:
        forgetting = Media.update(is_dated=False, dated_by="", state="waiting", needs="")
        forgetting.where(is_chosen, Media.dated_by == "owner").execute()
        media.queue_waiting(is_chosen)
    else:
        Media.update(taken_at=taken_at, is_dated=True, dated_by="owner").where(is_chosen).execute()
    # The web app watches the folder's change token. Leave the file's token alone, or sync apps would download the file
    # again.
    stamps.touch(photo.parent_id)


def pass_on(from_version_id: str, to_version_id: str) -> None:
    """Copy a photo's date to its duplicate if the date comes from a higher-priority source."""
    source = _photo(from_version_id)
    target = _photo(to_version_id)
    if source and target and SOURCES.index(source.dated_by) > SOURCES.index(target.dated_by):
        prepared.update_row(
            Media.version, to_version_id, taken_at=source.taken_at, is_dated=True, dated_by=source.dated_by
        )
        stamps.touch(target.parent_id)


def note_side_file(version_id: str, owner_id: str, facts: SideFacts) -> None:
    """Save a sidecar file's metadata, finish its job, and update the dates of photos uploaded before it.

    A sidecar file is the JSON file with a similar name that Google Takeout puts next to a photo.
    """
    tree.lock([owner_id])
    prepared.update_row(
        SideFile.version, version_id, is_read=True, taken_at=facts.taken_at, hides_photo=facts.hides_photo
    )
    queue.remove(SIDE_FILE, version_id)
    place = _place_if_owners_own(version_id)
    if place is None:
        return
    parent_id, side_name = place
    changed_ids = [photo_id for photo_id in sidecar_matching.photos_of(parent_id, side_name) if redate(photo_id)]
    if changed_ids:
        stamps.touch(parent_id)


def note_stored(file: media.Described, parent_id: str, path: str, *, is_by_owner: bool) -> None:
    """Queue a new file such as `a.json` to be read as a side file, if its photo was uploaded before it.

    Most files of such a name have nothing to do with photos, so `media.add` has passed over it. If the owner's sidecar
    file is too large to read, their history says so. Every commit of an upload calls this, which runs no SQL unless the
    file is a JSON file.
    """
    name = name_key(file.name)
    if not takeout.is_small_json(name, file.size_bytes):
        if is_by_owner and file.size_bytes and name.endswith(".json") and has_side_name(name):
            events.record(kinds.SidecarTooLarge(path=path), account_id=file.owner_id, by="")
    elif not takeout.is_side_file(file.name, file.size_bytes) and sidecar_matching.photos_of(parent_id, name):
        sidecar_matching.queue_named(file.owner_id, parent_id, [name])


def _best_date(photo: _Photo, written: Sequence[str], side_utc_at: int | None) -> _Date:
    """Return the date from the highest-priority source. `written` lists the dates just read from the file."""
    corrected_at = _corrected_at(photo.entry_id)
    if corrected_at is not None:
        return _Date(corrected_at, dated_by="owner")

    zone = media.zone_of(photo.owner_id)
    content_at = _date_in_content(photo, written, zone)
    side_at = _date_in_side_file(photo, side_utc_at, zone)
    # If the dates differ by no more than a time zone offset, prefer the embedded date, because the camera knew the
    # local time.
    if side_at is not None and (content_at is None or abs(side_at - content_at) > dates.ZONES_US):
        return _Date(side_at, dated_by="side")
    if content_at is not None:
        return _Date(content_at)
    return _Date(dates.by_name(photo.name, photo.modified_ns, photo.stored_at, zone), is_guessed=True)


def _date_in_content(photo: _Photo, written: Sequence[str], zone: tzinfo) -> int | None:
    """Return the date just read from the content, falling back to one saved by an earlier read."""
    read_at = dates.by_content(written, photo.name, photo.stored_at, zone)
    if read_at is None and photo.is_dated and not photo.dated_by:
        return photo.taken_at
    return read_at


def _date_in_side_file(photo: _Photo, utc_at: int | None, zone: tzinfo) -> int | None:
    """Return a sidecar file's date in local time, falling back to one saved from a sidecar that's now gone."""
    local_at = dates.local(utc_at, photo.stored_at, zone)
    if local_at is None and photo.dated_by == "side":
        return photo.taken_at
    return local_at


@prepared.row(_Photo)
def _photo(version_id: str) -> Any:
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
def _corrected_at(entry_id: str) -> Any:
    """Return the date that the owner set on any version of a file, or None."""
    query = Version.select(Media.taken_at).join(Media).where(Version.entry == entry_id, Media.dated_by == "owner")
    return query.order_by(Version.number.desc()).limit(1)


@prepared.row(tuple[str, str])
def _place_if_owners_own(version_id: str) -> Any:
    """Return the folder and name of the file whose newest version this is, unless it's someone else's work."""
    query = Version.select(Entry.parent, Entry.name_key).join(Entry)
    query = query.where(Version.version_id == version_id, Entry.version_id == Version.version_id)
    return query.where(Entry.parent.is_null(False), is_owners_own(Entry))


@prepared.change
def _hide_unless_chosen(entry_id: str) -> Any:
    return Entry.update(is_hidden=True).where(Entry.entry_id == entry_id, Entry.is_hidden.is_null())
