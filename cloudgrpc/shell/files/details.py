"""Show the full details of a file or folder, for `stat`."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING

from cloudgrpc.client.shared_by_me import shared_by_me
from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.units import format_size
from cloudgrpc.shell.files.entries import format_mode_cell, format_modified_cell, to_json
from cloudgrpc.terminal import render

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb

LABEL_WIDTH = 13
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
        """
        detailed = self._places.with_details(place)
        shares = [
            {
                "email": share.shared_with_email,
                "permission": share.permission,
                "shared_at": share.shared_at,
                "until": share.until or None,
                "through": through or None,
            }
            for share, through in self._get_shares(detailed)
        ]
        return {
            **to_json(detailed),
            "owner": detailed.owner_email or None,
            "shared_with": None if self._is_key else shares,
        }

    def show(self, place: RemotePlace) -> None:
        for label, value in self._iter_lines(self._places.with_details(place)):
            print(f"{render.styled(label.ljust(LABEL_WIDTH), render.BOLD)}{render.printable(value)}")

    def _iter_lines(self, place: RemotePlace) -> Iterator[tuple[str, str]]:
        """Yield the label and value of each line that `stat` prints.

        "Modified" is the file's original modification time, if known. In that case, "Uploaded" shows when the file
        reached the drive. `through` is the parent folder that a share is inherited from.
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
        for share, through in self._get_shares(place):
            access = f"can {PERMISSION_LABELS.get(share.permission, share.permission)}"
            expiry = f", until {render.local_time(share.until)}" if share.until else ""
            origin = f", inherited from {through}" if through else ""
            yield "Shared with", f"{share.shared_with_email} {access}{expiry}{origin}"

    def _get_shares(self, place: RemotePlace) -> list[tuple[pb.ShareEntry, str]]:
        """Return the shares that give other users access to a file or folder.

        Direct shares come first, followed by those inherited from parent folders, nearest first. Each share is paired
        with the path of the shared folder, or with "" for a direct share.
        """
        if self._is_key or place.permission != "own" or not place.entry_id:
            return []
        direct = [(share, "") for share in self._all_shares if share.file_id == place.entry_id]

        # The nearest parent folder has the longest path.
        parent_shares = [share for share in self._all_shares if _is_on_ancestor(share, place.path)]
        parent_shares.sort(key=lambda share: len(share.path), reverse=True)
        inherited = [(share, share.path) for share in parent_shares]
        return direct + inherited

    @cached_property
    def _all_shares(self) -> list[pb.ShareEntry]:
        return list(shared_by_me(self._session))


def _is_on_ancestor(share: pb.ShareEntry, path: str) -> bool:
    """Return whether the share is on an ancestor of `path`. Shares on folders in the trash have no path."""
    return bool(share.path) and name_key(path).startswith(f"{name_key(share.path)}/")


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
