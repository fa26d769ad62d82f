"""Show the full details of a file or folder, for `stat`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.shell.files import audience
from cloudgrpc.client.shell.files.entries import format_mode_cell, format_modified_cell, to_json
from cloudgrpc.client.terminal import render
from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.core.units import format_size
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session

LABEL_WIDTH = 13
AUDIENCE_COUNTS = ("people", "public_links", "invitation_links")
PERMISSION_LABELS = {"own": "do everything", "write": "edit", "read": "view"}


class EntryDetailsPrinter:
    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._places = places
        self._is_key = is_access_key(session.token)

    def to_json(self, place: RemotePlace) -> dict[str, object]:
        """Return the details as JSON data: the fields from `entries.to_json`, plus the following.

        owner        email address; null for the virtual folders that list other users' shares
        shared_with  a list of {"email", "permission", "shared_at", "until", "through"}. `until` is null if the share
                     never expires. `through` is the path of the shared folder that contains this item, or null if the
                     item itself is shared. The list is null for access keys, which can't see shares.
        audience     the numbers of other "people", "public_links" and "invitation_links" that can open the item, even
                     if it isn't the user's own; null for access keys
        """
        detailed = self._places.with_details(place)
        item = self._find_audience(detailed)
        counts = item.report.audience
        shares = [
            {
                "email": share.shared_with_email,
                "permission": share.permission,
                "shared_at": share.shared_at,
                "until": share.until or None,
                "through": None if share.file_id == detailed.entry_id else share.path,
            }
            for share in item.shares
        ]
        return {
            **to_json(detailed),
            "owner": detailed.owner_email or None,
            "shared_with": None if self._is_key else shares,
            "audience": None if self._is_key else {name: getattr(counts, name) for name in AUDIENCE_COUNTS},
        }

    def show(self, place: RemotePlace) -> None:
        for label, value in self._iter_lines(self._places.with_details(place)):
            print(f"{render.styled(label.ljust(LABEL_WIDTH), render.BOLD)}{render.printable(value)}")

    def _iter_lines(self, place: RemotePlace) -> Iterator[tuple[str, str]]:
        """Yield the label and value of each line that `stat` prints.

        "Modified" is the file's original modification time, if known. In that case, "Uploaded" shows when the file
        reached the drive.
        """
        yield "Path", place.path
        if place.file:
            yield from _iter_file_lines(place.file)
        elif place.folder:
            yield "Kind", "folder"
            if place.folder.HasField("total_bytes"):
                yield "Size", f"{format_size(place.folder.total_bytes)}, including subfolders"
            yield "Contains", f"{render.count(place.folder.file_count, 'file')}, excluding subfolders"
            yield "ID", place.folder.folder_id
        else:
            yield "Kind", "items shared with you"
        entry = place.file or place.folder
        if entry is None:
            return
        yield "Created", render.local_time(entry.created_at)
        yield "Modified", format_modified_cell(place)
        if place.file and entry.attributes.HasField("modified_ns"):
            yield "Uploaded", render.local_time(entry.modified_at)
        if mode := format_mode_cell(place):
            yield "Mode", mode
        yield "Owner", place.owner_email
        # This is the account's permission. An access key may be more restricted.
        if not self._is_key:
            yield "You can", PERMISSION_LABELS.get(place.permission, place.permission)
        yield from (("Shared with", line) for line in self._describe_readers(place))

    def _describe_readers(self, place: RemotePlace) -> Iterator[str]:
        item = self._find_audience(place)
        for share in item.shares:
            access = f"can {PERMISSION_LABELS.get(share.permission, share.permission)}"
            expiry = f", until {render.local_time(share.until)}" if share.until else ""
            origin = "" if share.file_id == place.entry_id else f", inherited from {share.path}"
            yield f"{share.shared_with_email} {access}{expiry}{origin}"
        yield from map(audience.describe_link, item.links)
        if not audience.is_fully_listed(item):
            yield audience.list_readers(item.report.audience)

    def _find_audience(self, place: RemotePlace) -> audience.ItemAudience:
        if self._is_key or not place.entry_id or place.is_shared_list:
            return audience.ItemAudience(pb.GetAudienceResponse(), [], [])
        return audience.find(self._session, place)


def _iter_file_lines(file: pb.FileEntry) -> Iterator[tuple[str, str]]:
    yield "Kind", f"symbolic link to {file.attributes.link_target}" if file.attributes.link_target else "file"
    exact = f" ({file.file_size:,} bytes)" if file.file_size >= 1024 else ""
    yield "Size", f"{format_size(file.file_size)}{exact}"
    if file.is_damaged:
        yield "Damaged", "the server has lost part of this file; upload it again to repair it"
    yield "Type", file.mime_type
    yield "Version", str(file.version)
    yield "ID", file.file_id
    yield "Checksum", file.checksum or "unknown (not verified yet, or the file's key is damaged)"
