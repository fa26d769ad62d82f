"""Format files and folders as JSON data or as table cells."""

from __future__ import annotations

import stat
import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.places import UNTOLD
from cloudgrpc.client.terminal import render
from cloudgrpc.core.units import format_rfc3339, format_size
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.places import RemotePlace


def to_json(place: RemotePlace) -> dict[str, object]:
    """Return a file or folder as JSON data.

    path, name   as a user would type them
    kind         "file" or "folder"
    id           null for the root folder and for the virtual folders that list other users' shares
    size         size of the latest version in bytes; null for a folder
    total_bytes  size of a file, or of all files in a folder and its subfolders; null if unknown
    files        number of files directly in a folder; null for a file, or if unknown
    type         e.g. "image/png"; null for a folder
    version      latest version number; null for a folder
    checksum     checksum of the latest version; null for a folder
    created_at   when the first version was stored; null if unknown
    modified_at  when the latest version was stored; null if unknown
    modified_ns  original modification time in nanoseconds since 1970; null if none was provided
    mode         in octal, e.g. "0644"; null if unknown
    link_target  null unless the item is a symbolic link
    is_shared    whether the item is shared with other users
    is_deleted   whether the item is in the trash
    is_damaged   whether the server has lost part of the file; upload it again to repair it
    is_unreadable  whether the file is damaged, or part of it is only on offline nodes
    permission   the user's access level: "own", "write" or "read"
    """
    # Fall back to empty messages. Their string fields are empty, which `or None` turns into null.
    file = place.file or pb.FileEntry()
    entry = place.file or place.folder or pb.FolderEntry()
    attributes = entry.attributes
    is_file = place.file is not None
    is_entry = is_file or place.folder is not None
    entry_id = place.entry_id if is_entry else ""
    return {
        "path": place.path,
        "name": place.name,
        "kind": "folder" if place.is_folder else "file",
        "id": entry_id or None,
        "size": file.file_size if is_file else None,
        "total_bytes": file.file_size if is_file else total_bytes(place),
        "files": file_count(place),
        "type": file.mime_type or None,
        "version": file.version or None,
        "checksum": file.checksum or None,
        "created_at": entry.created_at or None,
        "modified_at": entry.modified_at or None,
        "modified_ns": attributes.modified_ns if attributes.HasField("modified_ns") else None,
        "mode": f"{attributes.mode:04o}" if attributes.HasField("mode") else None,
        "link_target": link_target(place) or None,
        "is_shared": entry.is_shared,
        "is_deleted": place.is_deleted,
        "is_damaged": file.is_damaged,
        "is_unreadable": file.is_unreadable or file.is_damaged,
        "permission": place.permission,
    }


def format_size_cell(place: RemotePlace) -> str:
    """Return a file's size or a summary of a folder's contents.

    A folder's size is only added at a terminal, because the extra words would break scripts that split the line into
    fields.
    """
    if place.file:
        return format_size(place.file.file_size)
    size = total_bytes(place) if sys.stdout.isatty() else None
    return ", ".join(filter(None, [_format_counts(place), format_size(size) if size else ""]))


def total_bytes(place: RemotePlace) -> int | None:
    """Return the total size of the files in a folder and its subfolders, or None if unknown."""
    return place.folder.total_bytes if place.folder and place.folder.HasField("total_bytes") else None


def _format_counts(place: RemotePlace) -> str:
    files = file_count(place)
    if place.folder and place.folder.folder_count:
        folders = render.count(place.folder.folder_count, "folder")
        return f"{folders}, {render.count(files, 'file')}" if files else folders
    return "" if files is None else render.count(files, "file")


def file_count(place: RemotePlace) -> int | None:
    """Return the number of files directly in a folder, or None if it's unknown or `place` is a file."""
    return place.folder.file_count if place.folder and place.folder.file_count != UNTOLD else None


def format_modified_cell(place: RemotePlace) -> str:
    entry = place.file or place.folder
    return render.local_time(modified_at(entry)) if entry else ""


def modified_at(entry: pb.FileEntry | pb.FolderEntry) -> str:
    """Return an entry's original modification time, or failing that its upload time, in RFC 3339 format."""
    if entry.attributes.HasField("modified_ns"):
        return format_rfc3339(entry.attributes.modified_ns // 1000)
    return entry.modified_at or entry.created_at


def format_mode_cell(place: RemotePlace) -> str:
    """Return the mode in the style of Unix `ls -l`, or "" if unknown."""
    entry = place.file or place.folder
    if link_target(place):
        return stat.filemode(stat.S_IFLNK | 0o777)
    if entry is None or not entry.attributes.HasField("mode"):
        return ""
    return stat.filemode((stat.S_IFDIR if place.is_folder else stat.S_IFREG) | entry.attributes.mode)


def link_target(place: RemotePlace) -> str:
    return place.file.attributes.link_target if place.file else ""


def format_id_cell(place: RemotePlace) -> str:
    return "" if place.is_shared_list else render.printable(place.entry_id)


def format_version_cell(place: RemotePlace) -> str:
    return str(place.file.version) if place.file else ""


def format_shared_cell(place: RemotePlace) -> str:
    """Return the "Shared" cell: "yes" or "" for the user's own items, and the permission for anyone else's."""
    if place.permission != "own":
        return place.permission
    entry = place.file or place.folder
    return "yes" if entry and entry.is_shared else ""


def format_name_cell(place: RemotePlace, name: str) -> str:
    """Return the "Name" cell. `name` is the text to display for the item, such as its path."""
    arrow = f" -> {render.printable(link_target(place))}" if link_target(place) else ""
    damaged = "  (damaged)" if place.file and place.file.is_damaged else ""
    return render.path_words(name, place.is_folder) + arrow + damaged + ("  (in the trash)" if place.is_deleted else "")


def name_style(place: RemotePlace) -> str:
    return render.FOLDER if place.is_folder else ""
