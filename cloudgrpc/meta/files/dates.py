"""Read what tells whether a date in an HTTP precondition stands for the present content of a file."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.preconditions import DateHistory
from cloudgrpc.errors import Missing
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.meta.events.models import Event
from cloudgrpc.meta.files import digests
from cloudgrpc.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.tree import Person


def history(person: Person, file: File) -> DateHistory:
    """Return the history of a file to which the person has access. Raises: Missing.

    It has the dates of the file's versions with other content, and the time of the drive's last event, in seconds. A
    date alone does not identify a content, because two versions can share a second and clients set dates freely.
    """
    versions = {one.version_id: one for one in Version.select().where(Version.entry == file.file_id)}
    shown = versions.pop(file.version_id, None)
    if shown is None:
        raise Missing(what=file.name)
    owner_id = Entry.select(Entry.account).where(Entry.entry_id == file.file_id).scalar()
    owners_key = sealing.wrapped_of(owner_id)
    others = [one for one in versions.values() if not digests.have_same_bytes(one, shown, owners_key, person)]
    # The page shows when a version was stored, and WebDAV the time that its sender reported.
    dates = {one.created_at // 10**6 for one in others}
    dates |= {one.modified_ns // 10**9 for one in others if one.modified_ns is not None}
    changed_at = Event.select(Event.at).where(Event.account_id == owner_id).order_by(Event.event_id.desc()).limit(1)
    return DateHistory(frozenset(dates), max(changed_at.scalar() or 0, shown.created_at) // 10**6)
