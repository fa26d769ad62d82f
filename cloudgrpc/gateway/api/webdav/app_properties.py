"""The WebDAV properties used by the sync apps: ID, permissions, ETag, and the details that the mobile apps display.

These properties only exist under the apps' URL prefixes, where they override live and stored properties of the same
name.
"""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from cloudgrpc.gateway.api.webdav import bodies, replies
from cloudgrpc.gateway.api.webdav.replies import NC, OC
from cloudgrpc.gateway.meta.files.descriptions import File
from cloudgrpc.gateway.meta.webdav.checks import get_etags, get_modified_s

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.photos.media import MediaInfo
    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource

FAVOURITE = f"{OC}favorite"
OWNER_NAME = f"{OC}owner-display-name"
PERMISSIONS = f"{OC}permissions"
SHARE_TYPES = f"{OC}share-types"
DIMENSIONS = f"{NC}metadata-photos-size"
SHAREES = f"{NC}sharees"
LIVE_PHOTO = f"{NC}metadata-files-live-photo"

# The path depth of a shared item: shared/OWNER/NAME.
SHARE_DEPTH = 3

# The apps' share type for a public link.
LINK_SHARE = 3

# The recipient ("sharee") listed for an item that has a public link. The ID and name are placeholders, because Android
# ignores a sharee without them.
_LINK_SHAREE = (
    f"<nc:sharee><nc:id>link</nc:id><nc:display-name>Link</nc:display-name><nc:type>{LINK_SHARE}</nc:type></nc:sharee>"
)


def format_id(number: int, names: Names = (), *, is_own: bool = True) -> str:
    """Return the value of `oc:id`.

    If one share is inside another, an entry can appear in both, and the apps need a different ID for each path.
    """
    is_in_share = not is_own and len(names) >= SHARE_DEPTH
    return f"{number:08}oc{zlib.crc32(names[SHARE_DEPTH - 1].encode()) if is_in_share else 0:08x}"


def has_preview(entry: object) -> bool:
    return isinstance(entry, File) and entry.media is not None and entry.media.state in {"waiting", "ready"}


def _get_permissions(resource: DavResource, dav: DavRequest) -> str:
    """Return the caller's permissions on a resource as Nextcloud permission letters.

    S = shared with me, G = read, R = share, D = delete, N = rename, V = move, W = write a file, CK = create files and
    folders.
    """
    key = dav.caller.key
    is_own = resource.permission == "own"
    letters = "G" if is_own else "SG"
    is_key_read_only = key is not None and key.is_read_only
    if resource.permission in {"", "read"} or is_key_read_only:
        return letters

    # The root of the user's drive and the root of a share can't be deleted, renamed or moved.
    top_depth = 0 if is_own else SHARE_DEPTH
    if len(resource.names) > top_depth:
        if (is_own or resource.can_link_for_team) and key is not None and key.is_for_device:
            letters += "R"
        letters += "DNV"
    elif resource.is_tombstone:
        # Otherwise, when the user deletes their old copy, the app recreates the folder and tries to delete each file.
        letters += "D"

    letters += "W" if isinstance(resource.entry, File) else "CK"
    return letters


def _get_etag(resource: DavResource, dav: DavRequest) -> str:
    return get_etags(resource.entry, dav)[0] if isinstance(resource.entry, File) else f'"{resource.stamp}"'


def _get_last_modified(resource: DavResource, dav: DavRequest) -> str:
    return format_date_time(get_modified_s(resource.entry, dav) if resource.entry else dav.caller.created_at // 10**6)


def _get_owner(resource: DavResource, own_value: str) -> str:
    """Return `own_value` for the caller's own resources, or else the owner's address or short name."""
    return replies.escape_text(
        own_value if resource.permission == "own" or len(resource.names) == 1 else resource.names[1]
    )


def _get_owner_name(resource: DavResource, dav: DavRequest) -> str:
    return replies.escape_text(resource.team_name) or _get_owner(resource, dav.caller.full_name)


def _get_live_photo(resource: DavResource, _dav: DavRequest) -> str | None:
    """Return the reference that iOS stored to the other half of a Live Photo.

    The stored element can't be returned as is, because iOS wouldn't recognise its namespace prefix.
    """
    return (
        replies.escape_text(bodies.parse(resource.dead[LIVE_PHOTO].encode(), LIVE_PHOTO).text or "")
        if LIVE_PHOTO in resource.dead
        else None
    )


def _build_media_property(value: Callable[[MediaInfo], object]) -> Callable[[DavResource, DavRequest], object]:
    return lambda resource, _: (
        value(resource.entry.media) if isinstance(resource.entry, File) and resource.entry.media else None
    )


# Same format as `properties._LIVE`. Android fails on an empty numeric property, so unknown numbers must be None.
LIVE: dict[str, Callable[[DavResource, DavRequest], object]] = {
    "{DAV:}getetag": _get_etag,
    "{DAV:}getlastmodified": _get_last_modified,
    f"{OC}id": lambda resource, _: format_id(resource.number, resource.names, is_own=resource.permission == "own"),
    f"{OC}fileid": lambda resource, _: resource.number,
    PERMISSIONS: _get_permissions,
    f"{OC}size": lambda resource, _: resource.size_bytes,
    f"{OC}data-fingerprint": lambda resource, _: resource.fingerprint or None,
    f"{OC}owner-id": lambda resource, dav: _get_owner(resource, dav.caller.account_id),
    OWNER_NAME: _get_owner_name,
    FAVOURITE: lambda resource, _: int(resource.is_favourite),
    SHARE_TYPES: lambda resource, _: f"<oc:share-type>{LINK_SHARE}</oc:share-type>" if resource.has_link else "",
    SHAREES: lambda resource, _: _LINK_SHAREE if resource.has_link else "",
    LIVE_PHOTO: _get_live_photo,
    f"{NC}creation_time": lambda resource, _: resource.entry and resource.entry.attributes.creation_s,
    f"{NC}upload_time": lambda resource, _: (
        resource.entry.modified_at // 10**6 if isinstance(resource.entry, File) else None
    ),
    f"{NC}has-preview": lambda resource, _: "true" if has_preview(resource.entry) else "false",
    DIMENSIONS: _build_media_property(
        lambda media_info: (
            f"<width>{media_info.width}</width><height>{media_info.height}</height>" if media_info.width else None
        )
    ),
    f"{NC}metadata-photos-original_date_time": _build_media_property(lambda media_info: media_info.taken_at // 10**6),
}
