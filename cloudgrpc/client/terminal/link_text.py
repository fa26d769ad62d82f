"""Describe public links for their owners and for admins."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.core.files.link_policy import ACCESS, INVITATION_PERMISSIONS
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from cloudgrpc.pb import cloud_storage_pb2 as pb

STATE_LABELS = {
    "expired": "expired",
    "used_up": "limit reached",
    "trashed": "in the trash",
    "suspended": "suspended after a restore or to protect the account; the owner can resume it with: links change",
    "taken_down": "taken down by an admin",
    "all_suspended": "an admin has suspended this account's links",
    "blocked": "the account is closed or disabled",
}
OPTIONAL_FIELDS = (
    "url",
    "album_id",
    "path",
    "until",
    "last_used_at",
    "max_downloads",
    "creator_email",
    "resumed_by_email",
)


def to_json(link: pb.LinkInfo) -> dict[str, object]:
    """Return a link as JSON data, with null for unset fields."""
    fields = {name: getattr(link, name) for name in link.DESCRIPTOR.fields_by_name}
    return fields | {name: None for name in OPTIONAL_FIELDS if not fields[name]}


def format_title(link: pb.LinkInfo) -> str:
    label = f' "{render.printable(link.label)}"' if link.label else ""
    state = f" ({STATE_LABELS[link.state]})" if link.state in STATE_LABELS else ""
    if link.state == "suspended" and (link.is_creator_gone or link.is_suspended_by_move):
        reason = "it moved to Managers only" if link.is_suspended_by_move else "its creator no longer has enough access"
        state = f" (suspended, because {reason}; a manager can turn it back on with: links change)"
    return f"{render.path_words(link.path or link.name, link.is_folder)}{label}{state}"


def describe_access(link: pb.LinkInfo) -> str:
    expiry = f"until {render.local_time(link.until)}" if link.until else "no expiry"
    extras = ["password" if link.has_password else "", "location hidden" if link.hide_position else ""]
    extras += [f"created by {render.printable(link.creator_email)}"] if link.creator_email else []
    extras += [f"turned back on by {render.printable(link.resumed_by_email)}"] if link.resumed_by_email else []
    return ", ".join(filter(None, [ACCESS.get(link.access, link.access), expiry, *extras]))


def describe_usage(link: pb.LinkInfo) -> str:
    """Describe a link's usage, showing only the counters that apply to its access type.

    The types in `INVITATION_PERMISSIONS` are invitations to a shared folder. "drop" links are upload-only, and "read"
    links are download-only.
    """
    if link.access in INVITATION_PERMISSIONS:
        return f"{link.visits:,} joined"
    parts = [render.count(link.visits, "visit")]
    if link.access != "drop":
        limited = f"{link.downloads} of {render.count(link.max_downloads, 'download')}"
        parts.append(limited if link.max_downloads else render.count(link.downloads, "download"))
        parts += [f"{format_size(link.sent_bytes)} sent"] if link.sent_bytes else []
    if link.access != "read":
        sizes = f"{format_size(link.uploaded_bytes)} of {format_size(link.max_upload_bytes)}"
        parts.append(f"{render.count(link.uploads, 'file')} received ({sizes})")
    return ", ".join(parts)
