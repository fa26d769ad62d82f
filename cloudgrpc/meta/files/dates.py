"""Load the data needed to tell whether a date in an HTTP precondition refers to a file's current content."""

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
    """Return the date history of a file that the person has access to.

    The history contains the dates of the file's versions with different content, and the time of the drive's last
    event, in seconds. A date alone doesn't identify the content, because two versions can be stored in the same second
    and clients can set any date.

    Raises: Missing.
    """
    versions = {one.version_id: one for one in Version.select().where(Version.entry == file.file_id)}
    shown = versions.pop(file.version_id, None)
    if shown is None:
        raise Missing(what=file.name)
    owner_id = Entry.select(Entry.account).where(Entry.entry_id == file.file_id).scalar()
    owners_key = sealing.wrapped_of(owner_id)
    others = [one for one in versions.values() if not digests.have_same_bytes(one, shown, owners_key, person)]
    # The web app shows when a version was stored, while WebDAV shows the time reported by the uploader.
    dates = {one.created_at // 10**6 for one in others}
    dates |= {one.modified_ns // 10**9 for one in others if one.modified_ns is not None}
    changed_at = Event.select(Event.at).where(Event.account_id == owner_id).order_by(Event.event_id.desc()).limit(1)
    return DateHistory(frozenset(dates), max(changed_at.scalar() or 0, shown.created_at) // 10**6)
