"""The WebDAV properties used by the sync apps: ID, permissions, ETag, and the details that the mobile apps display.

These properties only exist under the apps' URL prefixes, where they override live and stored properties of the same
name.
"""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from cloudgrpc.api.webdav import bodies, replies
from cloudgrpc.api.webdav.replies import NC, OC
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.webdav.checks import etags, modified_s

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.photos.media import MediaInfo
    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.meta.webdav.places import DavRequest
    from cloudgrpc.meta.webdav.reading import Resource

FAVOURITE = f"{OC}favorite"
SHARE_TYPES = f"{OC}share-types"
DIMENSIONS = f"{NC}metadata-photos-size"
SHAREES = f"{NC}sharees"
LIVE_PHOTO = f"{NC}metadata-files-live-photo"

# The path depth of a shared item: shared/OWNER/NAME.
SHARE_DEPTH = 3

# The apps' share type for a public link.
LINK_SHARE = 3

# Android ignores a sharee without an ID or a name.
_LINK_SHAREE = (
    f"<nc:sharee><nc:id>link</nc:id><nc:display-name>Link</nc:display-name><nc:type>{LINK_SHARE}</nc:type></nc:sharee>"
)


def id_of(number: int, names: Names = (), *, is_own: bool = True) -> str:
    """Return the value of `oc:id`.

    If one share is inside another, an entry can appear in both, and the apps need a different ID for each path.
    """
    is_in_share = not is_own and len(names) >= SHARE_DEPTH
    return f"{number:08}oc{zlib.crc32(names[SHARE_DEPTH - 1].encode()) if is_in_share else 0:08x}"


def has_preview(entry: object) -> bool:
    return isinstance(entry, File) and entry.media is not None and entry.media.state in {"waiting", "ready"}


def _permissions(resource: Resource, dav: DavRequest) -> str:
    """Return the caller's permissions on a resource as Nextcloud permission letters.

    S = shared with me, G = read, R = share, D = delete, N = rename, V = move, W = write a file, CK = create files and
    folders.
    """
    key = dav.person.key
    is_own = resource.permission == "own"
    letters = "G" if is_own else "SG"
    is_key_read_only = key is not None and key.is_read_only
    if resource.permission in {"", "read"} or is_key_read_only:
        return letters

    # The root of the user's drive and the root of a share can't be deleted, renamed or moved.
    top_depth = 0 if is_own else SHARE_DEPTH
    if len(resource.names) > top_depth:
        if is_own and key is not None and key.is_for_device:
            letters += "R"
        letters += "DNV"

    letters += "W" if isinstance(resource.entry, File) else "CK"
    return letters


def _etag(one: Resource, dav: DavRequest) -> str:
    return etags(one.entry, dav)[0] if isinstance(one.entry, File) else f'"{one.stamp}"'


def _modified(one: Resource, dav: DavRequest) -> str:
    return format_date_time(modified_s(one.entry, dav) if one.entry else dav.person.created_at // 10**6)


def _owner(one: Resource, own: str) -> str:
    """Return `own` for the caller's own resources, or the owner's email address for shared ones."""
    return replies.text(own if one.permission == "own" or len(one.names) == 1 else one.names[1])


def _live_photo(one: Resource, _dav: DavRequest) -> str | None:
    """Return the reference that iOS stored to the other half of a Live Photo.

    The stored element can't be returned as is, because iOS wouldn't recognise its namespace prefix.
    """
    return (
        replies.text(bodies.parse(one.dead[LIVE_PHOTO].encode(), LIVE_PHOTO).text or "")
        if LIVE_PHOTO in one.dead
        else None
    )


def _of_media(value: Callable[[MediaInfo], object]) -> Callable[[Resource, DavRequest], object]:
    return lambda one, _: value(one.entry.media) if isinstance(one.entry, File) and one.entry.media else None


# Same format as `properties._LIVE`. Android fails on an empty numeric property, so unknown numbers must be None.
LIVE: dict[str, Callable[[Resource, DavRequest], object]] = {
    "{DAV:}getetag": _etag,
    "{DAV:}getlastmodified": _modified,
    f"{OC}id": lambda one, _: id_of(one.number, one.names, is_own=one.permission == "own"),
    f"{OC}fileid": lambda one, _: one.number,
    f"{OC}permissions": _permissions,
    f"{OC}size": lambda one, _: one.size_bytes,
    f"{OC}data-fingerprint": lambda one, _: one.fingerprint or None,
    f"{OC}owner-id": lambda one, dav: _owner(one, dav.person.account_id),
    f"{OC}owner-display-name": lambda one, dav: _owner(one, dav.person.full_name),
    FAVOURITE: lambda one, _: int(one.is_favourite),
    SHARE_TYPES: lambda one, _: f"<oc:share-type>{LINK_SHARE}</oc:share-type>" if one.has_link else "",
    SHAREES: lambda one, _: _LINK_SHAREE if one.has_link else "",
    LIVE_PHOTO: _live_photo,
    f"{NC}creation_time": lambda one, _: one.entry and one.entry.attributes.creation_s,
    f"{NC}upload_time": lambda one, _: one.entry.modified_at // 10**6 if isinstance(one.entry, File) else None,
    f"{NC}has-preview": lambda one, _: "true" if has_preview(one.entry) else "false",
    DIMENSIONS: _of_media(lambda it: f"<width>{it.width}</width><height>{it.height}</height>" if it.width else None),
    f"{NC}metadata-photos-original_date_time": _of_media(lambda it: it.taken_at // 10**6),
}
