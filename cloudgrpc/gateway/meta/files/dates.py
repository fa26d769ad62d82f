"""Load the data needed to tell whether a date in an HTTP precondition refers to a file's current content."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.preconditions import DateHistory
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import digests
from cloudgrpc.gateway.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal


def get_history(principal: Principal, file: File) -> DateHistory:
    """Return the date history of a file that the person has access to.

    The history contains the dates of the file's versions with different content, and the time of the drive's last
    event, in seconds. A date alone doesn't identify the content, because two versions can be stored in the same second
    and clients can set any date.

    Raises: Missing.
    """
    versions = {version.version_id: version for version in Version.select().where(Version.entry == file.file_id)}
    current = versions.pop(file.version_id, None)
    if current is None:
        raise Missing(what=file.name)
    owner_id = Entry.select(Entry.account).where(Entry.entry_id == file.file_id).scalar()
    owners_key = sealing.get_wrapped_key(owner_id)
    others = [
        version
        for version in versions.values()
        if not digests.have_same_content(version, current, owners_key, principal)
    ]
    # The web app shows when a version was stored, while WebDAV shows the time reported by the uploader.
    dates = {version.created_at // 10**6 for version in others}
    dates |= {version.modified_ns // 10**9 for version in others if version.modified_ns is not None}
    changed_at = Event.select(Event.at).where(Event.account_id == owner_id).order_by(Event.event_id.desc()).limit(1)
    return DateHistory(frozenset(dates), max(changed_at.scalar() or 0, current.created_at) // 10**6)
