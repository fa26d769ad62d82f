"""Keep the date of each picture and video at the best that is known: its owner's, its side file's, or its own."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core import faults
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.photos import dates, takeout
from cloudgrpc.errors import InvalidField
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.changes import reach_to_change
from cloudgrpc.meta.files.models import Entry, EntryChange, Version
from cloudgrpc.meta.photos import live_photos, media
from cloudgrpc.meta.photos.models import Media, SideFile

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person

PAGE = 50
LAST = "\U0010ffff"  # no name has it


def redate(version_id: str, written: Sequence[str] = ()) -> bool:
    """Decide a version's date again, and return whether it changed. The caller must have locked the drive.

    `written`: the dates in its content, if that has just been read.
    """
    if (row := _dated(version_id)) is None:
        return False
    before, is_dated, dated_by, is_motion, entry_id, parent_id, name, modified_ns, stored_at, owner_id = row
    zone = media.zone_of(owner_id)
    own = dates.by_content(written, name, stored_at, zone)
    own = before if own is None and is_dated and not dated_by else own
    side = dates.local(_side_time(parent_id or "", name_key(name), is_motion=is_motion), stored_at, zone)
    side = before if side is None and dated_by == "side" else side
    if (corrected := _corrected(entry_id)) is not None:
        taken_at = corrected
        dated_by = "owner"
    elif side is not None and (own is None or abs(side - own) > dates.ZONES_US):  # else the camera knew the local time
        taken_at = side
        dated_by = "side"
    else:
        taken_at = dates.by_name(name, modified_ns, stored_at, zone) if own is None else own
        dated_by = ""
    is_dated = bool(dated_by) or own is not None
    prepared.update_row(Media.version, version_id, taken_at=taken_at, is_dated=is_dated, dated_by=dated_by)
    return taken_at != before


def correct(person: Person, file_id: str, taken_at: int | None) -> None:
    """Set the date of a photo, of its versions and of its Live Photo's video. With None, they are read again.

    Raises: Missing, ReadOnlyShare, InvalidField.
    """
    file = reach_to_change(person, file_id).check_writable()
    if (row := _dated(file.version_id or "")) is None:
        raise InvalidField(field="file_id", reason="must be a picture or a video")
    if taken_at is not None and not dates.EARLIEST_US <= taken_at <= now() + dates.AHEAD_US:
        raise InvalidField(field="taken_at", reason=faults.NoPhotoDate())
    motions = [one[1] for one in live_photos.motions([file.entry_id])] if file.is_own else []
    of_file = Media.version.in_(Version.select(Version.version_id).where(Version.entry.in_([file.entry_id, *motions])))
    if taken_at is None:
        Media.update(is_dated=False, dated_by="", state="waiting", needs="").where(
            of_file, Media.dated_by == "owner"
        ).execute()
        media.queue_waiting(of_file)
    else:
        Media.update(taken_at=taken_at, is_dated=True, dated_by="owner").where(of_file).execute()
    _note_change(row[5])


def unread_side_files(after: str) -> list[tuple[str, str, str]]:
    """Return the next side files that have not been read, as version, name and owner."""
    return _unread(after)


def note_side_file(version_id: str, owner_id: str, taken_at: int | None) -> None:
    """Record what a side file says, and date the photos that have come before it."""
    tree.lock([owner_id])
    prepared.update_row(SideFile.version, version_id, is_read=True, taken_at=taken_at)
    for parent_id, side_name in _place(version_id) if taken_at is not None else ():
        start = takeout.start_of(side_name)
        for photo_id, name, is_motion in _photos_named(parent_id, start, start + LAST):
            if takeout.fit(side_name, name, is_motion=is_motion) and redate(photo_id):
                _note_change(parent_id)


def _side_time(parent_id: str, name: str, *, is_motion: bool) -> int | None:
    start = takeout.start_of(name)
    sides = _sides_named(parent_id, start, start + LAST)
    fit, taken_at = max(((takeout.fit(one, name, is_motion=is_motion), at) for one, at in sides), default=(0, 0))
    return taken_at if fit else None


def _note_change(folder_id: str | None) -> None:
    """Raise the folder's stamp, so that open pages follow. The file's stays, or sync apps would fetch it again."""
    prepared.insert_row(EntryChange, entry_id=folder_id, added_bytes=0)


def _named_between(query: Any, parent_id: str, first: str, last: str) -> Any:
    is_named = (Entry.name_key >= first) & (Entry.name_key < last)
    return query.where(Entry.parent == parent_id, Entry.trashed_at.is_null(), is_named)


@prepared.row(tuple[int, bool, str, bool, str, str | None, str, int | None, int, str])
def _dated(version_id: str) -> Any:
    query = Media.select(Media.taken_at, Media.is_dated, Media.dated_by, Media.is_motion, Entry.entry_id, Entry.parent)
    query = query.select_extend(Entry.name, Version.modified_ns, Version.created_at, Media.account_id)
    return query.join(Version).join(Entry).where(Media.version == version_id)


@prepared.row(int)
def _corrected(entry_id: str) -> Any:
    query = Version.select(Media.taken_at).join(Media).where(Version.entry == entry_id, Media.dated_by == "owner")
    return query.order_by(Version.number.desc()).limit(1)


@prepared.rows(tuple[str, str, str])
def _unread(after: str) -> Any:
    query = SideFile.select(SideFile.version, Entry.name, Entry.account).join(Version).join(Entry)
    return query.where(~SideFile.is_read, SideFile.version > after).order_by(SideFile.version).limit(PAGE)


@prepared.rows(tuple[str, str])
def _place(version_id: str) -> Any:
    query = Version.select(Entry.parent, Entry.name_key).join(Entry)
    return query.where(Version.version_id == version_id, Entry.parent.is_null(False))


@prepared.rows(tuple[str, str, bool])
def _photos_named(parent_id: str, first: str, last: str) -> Any:
    query = Entry.select(Media.version, Entry.name_key, Media.is_motion)
    return _named_between(query.join(Media, on=(Media.version == Entry.version_id)), parent_id, first, last)


@prepared.rows(tuple[str, int])
def _sides_named(parent_id: str, first: str, last: str) -> Any:
    query = Entry.select(Entry.name_key, SideFile.taken_at).join(SideFile, on=(SideFile.version == Entry.version_id))
    return _named_between(query.where(SideFile.taken_at.is_null(False)), parent_id, first, last)
