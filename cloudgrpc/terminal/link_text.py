"""Describe public links for their owners and for admins."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.link_terms import ACCESS, JOINS
from cloudgrpc.core.units import format_size
from cloudgrpc.terminal import render

if TYPE_CHECKING:
    from cloudgrpc.pb import cloud_storage_pb2 as pb

STATES = {
    "expired": "expired",
    "used_up": "limit reached",
    "trashed": "in the trash",
    "suspended": "suspended after a restore; the owner can resume it with: links change",
    "taken_down": "taken down by an admin",
    "all_suspended": "an admin has suspended this account's links",
    "blocked": "the account is closed or disabled",
}
OPTIONAL = ("url", "album_id", "path", "until", "last_used_at", "max_downloads")


def facts(link: pb.LinkInfo) -> dict[str, object]:
    """Return a link as JSON data, with null for unset fields."""
    found = {name: getattr(link, name) for name in link.DESCRIPTOR.fields_by_name}
    return found | {name: None for name in OPTIONAL if not found[name]}


def title(link: pb.LinkInfo) -> str:
    label = f' "{render.printable(link.label)}"' if link.label else ""
    state = f" ({STATES[link.state]})" if link.state in STATES else ""
    return f"{render.path_words(link.path or link.name, link.is_folder)}{label}{state}"


def terms(link: pb.LinkInfo) -> str:
    end = f"until {render.local_time(link.until)}" if link.until else "no expiry"
    more = ["password" if link.has_password else "", "location hidden" if link.hide_position else ""]
    return ", ".join(filter(None, [ACCESS.get(link.access, link.access), end, *more]))


def use(link: pb.LinkInfo) -> str:
    """Describe a link's usage, showing only the counters that apply to its access type.

    The types in `JOINS` are invitations to a shared folder. "drop" links are upload-only, and "read" links are
    download-only.
    """
    if link.access in JOINS:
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
