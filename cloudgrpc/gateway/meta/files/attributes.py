"""Change the modification time and mode of a folder, or of a file's newest version."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.gateway.meta.files.changes import check_version, lock_entry, record
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.photos import photo_dates

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal


def set_attributes(principal: Principal, entry_id: str, desired: FileAttributes, expected_version: int | None) -> None:
    """Store the given time and mode without adding a version. Raises: Missing, ReadOnlyShare, VersionMoved."""
    entry = lock_entry(principal, entry_id).check_writable()
    check_version(entry.version_id, entry.name, expected_version)
    row = Entry.get_by_id(entry.entry_id) if entry.is_folder else Version.get_by_id(entry.version_id)
    before = FileAttributes(row.modified_ns, row.mode)
    after = desired.apply_to(before)
    if after == before:
        return
    row.modified_ns = after.modified_ns
    row.mode = after.mode
    # Clients must not trust a mode that was set by a share member. A symbolic link keeps its `is_foreign` flag, because
    # the flag also covers the link's target.
    if after.mode != before.mode and not (isinstance(row, Version) and row.link_target):
        row.is_foreign = not entry.is_own
    row.save(only=row.dirty_fields)
    # A photo's date falls back to its modification time when no better date is available.
    if entry.version_id:
        photo_dates.refresh_date(entry.version_id)
    if entry.is_folder and after.mode == before.mode:
        # Changing only a folder's time needs no event. The time follows the folder's contents, which have their own
        # events.
        return
    event = kinds.AttributesChanged(path=entry.owner_path, entry_id=entry.entry_id)
    record(event, principal, entry.owner_id, entry.seen_path)
