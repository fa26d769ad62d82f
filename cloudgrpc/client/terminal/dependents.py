"""Describe what other people lose with an account, for the shell and the admin commands."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from cloudgrpc.pb import cloud_storage_pb2 as pb

MAX_VIEWERS_SHOWN = 10

ITEM_LABELS = {
    "unsynced": "changes left behind after a transfer",
    "file": "shared file",
    "folder": "share not yet active",
    "file_request": "file request",
    "link": "public link",
    "album": "public album",
}


def format_lines(listed: pb.UserDetailsResponse | pb.ListFolderOffersResponse) -> list[str]:
    """Return an indented line for each folder and item."""
    lines = [_describe_folder(folder) for folder in listed.dependent_folders]
    lines += [f"{item.path or 'Photos'} ({ITEM_LABELS.get(item.kind, item.kind)})" for item in listed.dependent_items]
    if unlisted := listed.dependent_folder_count + listed.dependent_item_count - len(lines):
        lines.append(f"and {unlisted} more")
    return [f"  {render.printable(line)}" for line in lines]


def _describe_folder(folder: pb.DependentFolder) -> str:
    if folder.offered_to_email:
        state = f"offered to {folder.offered_to_email}"
    elif folder.editor_emails:
        state = f"editors: {', '.join(folder.editor_emails)}"
    elif folder.viewer_emails:
        more = ", …" if len(folder.viewer_emails) > MAX_VIEWERS_SHOWN else ""
        state = f"viewers: {', '.join(folder.viewer_emails[:MAX_VIEWERS_SHOWN])}{more}"
    else:
        state = "no editors"
    return f"{folder.path} ({format_size(folder.size_bytes)}, {render.count(folder.member_count, 'member')}; {state})"
