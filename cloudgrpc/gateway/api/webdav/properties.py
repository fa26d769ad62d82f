"""Define the WebDAV properties of files and folders, and which of them clients can change."""

from __future__ import annotations

from dataclasses import dataclass, field
from time import gmtime, strftime
from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from cloudgrpc.gateway.api.webdav import app_properties, replies
from cloudgrpc.gateway.api.webdav.bodies import serialize
from cloudgrpc.gateway.api.webdav.headers import time_ns
from cloudgrpc.gateway.api.webdav.replies import NC, OC
from cloudgrpc.gateway.meta.files.descriptions import File
from cloudgrpc.gateway.meta.webdav.app_queries import ExtraResourceFields
from cloudgrpc.gateway.meta.webdav.checks import get_etags, get_modified_s
from cloudgrpc.gateway.meta.webdav.properties import MAX_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from xml.etree.ElementTree import Element

    from cloudgrpc.gateway.api.webdav.bodies import RequestedProperties
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource

QUOTA = frozenset({"{DAV:}quota-available-bytes", "{DAV:}quota-used-bytes"})
CHECKSUMS = f"{OC}checksums"
PERMISSIONS = f"{OC}permissions"
# The properties that clients use to set the modification time.
MODIFIED_TIME_NAMES = frozenset(
    {"{DAV:}getlastmodified", "{DAV:}lastmodified", "{urn:schemas-microsoft-com:}Win32LastModifiedTime"}
)
PROTECTED = QUOTA | {
    *("{DAV:}resourcetype", "{DAV:}creationdate", "{DAV:}displayname", "{DAV:}lockdiscovery", "{DAV:}supportedlock"),
    *("{DAV:}getcontentlength", "{DAV:}getcontenttype", "{DAV:}getetag"),
}
SUPPORTED_LOCKS = "".join(
    f"<d:lockentry><d:lockscope><d:{scope}/></d:lockscope><d:locktype><d:write/></d:locktype></d:lockentry>"
    for scope in ("exclusive", "shared")
)


@dataclass
class PropertyPatch:
    """The changes in a PROPPATCH.

    `refused` maps rejected properties to their HTTP statuses. If there are any, none of the changes may be applied.
    """

    dead: dict[str, str | None] = field(default_factory=dict)
    modified_ns: int | None = None
    is_favourite: bool | None = None
    refused: dict[str, int] = field(default_factory=dict)


def build_patch(dav: DavRequest, changes: Mapping[str, Element | None]) -> PropertyPatch:
    """Sort PROPPATCH changes into modification time, favourite flag, dead properties and rejections.

    Dead properties are those that the server simply stores for clients. A value of None removes a property.
    """
    patch = PropertyPatch()
    total_chars = 0
    for name, value in changes.items():
        if name in MODIFIED_TIME_NAMES and value is not None:
            patch.modified_ns = time_ns(value.text or "")
            if patch.modified_ns is None:
                patch.refused[name] = 409
        elif name == CHECKSUMS:
            # Ignore checksums. rclone resends them whenever it sets the modification time, because ownCloud would
            # otherwise drop them.
            continue
        elif dav.has_app_prefix and name == app_properties.FAVOURITE:
            patch.is_favourite = value is not None and (value.text or "").strip() in {"1", "true"}
        elif name in PROTECTED or name in MODIFIED_TIME_NAMES or (dav.has_app_prefix and name in _PROTECTED_FOR_APPS):
            patch.refused[name] = 403
        elif value is None:
            patch.dead[name] = None
        else:
            # Once over the limit, the whole patch will be rejected, so don't waste time serialising thousands more
            # values.
            xml = serialize(value) if total_chars <= MAX_BYTES else "too large"
            patch.dead[name] = xml
            total_chars += len(xml)
    return patch


def describe(dav: DavRequest, resource: DavResource, requested: RequestedProperties) -> str:
    """Return the PROPFIND `response` element for one file or folder."""
    found = []
    missing = []
    live = _LIVE
    dead = resource.dead
    # Hide client-stored properties in the ownCloud and Nextcloud namespaces from the sync apps, which would take a
    # stored `oc:id` or `oc:permissions` for the server's own value.
    if dav.has_app_prefix:
        live = _LIVE_FOR_APPS
        dead = {name: xml for name, xml in dead.items() if not name.startswith((OC, NC))}
    for name in dict.fromkeys((*live, *dead, *requested.names)) if requested.is_all else requested.names:
        xml = _build_checksums_xml(resource) if name == CHECKSUMS else dead.get(name)
        content = live[name](resource, dav) if not xml and name in live else None
        if content is not None:
            xml = f"<{_TAGS[name]}>{content}</{_TAGS[name]}>"
        if xml:
            found.append(xml if requested.has_values else replies.empty_element(name))
        elif not dav.is_by_android and (not requested.is_all or name in requested.names):
            # Don't list missing properties for Android, which doesn't need them and doesn't accept compressed
            # responses.
            missing.append(replies.empty_element(name))
    return replies.format_response_element(
        dav.root, resource.names, {200: found, 404: missing}, is_folder=not isinstance(resource.entry, File)
    )


def get_requested_extras(requested: RequestedProperties) -> ExtraResourceFields:
    names = app_properties.LIVE if requested.is_all else requested.names
    has_links = app_properties.SHARE_TYPES in names or app_properties.SHAREES in names
    return ExtraResourceFields(
        checksums=CHECKSUMS in requested.names,
        favourites=app_properties.FAVOURITE in names,
        links=has_links,
        team_names=app_properties.OWNER_NAME in names,
        team_permissions=app_properties.PERMISSIONS in names,
    )


def _build_checksums_xml(resource: DavResource) -> str:
    """Return the `oc:checksums` property, or "" if there are no checksums.

    Any value that a client stored under this name in an earlier release is ignored, because it would be stale.
    """
    if not resource.checksums:
        return ""
    return f"<oc:checksums><oc:checksum>{resource.checksums}</oc:checksum></oc:checksums>"


def _get_creation_date(resource: DavResource, _dav: DavRequest) -> str:
    return strftime("%Y-%m-%dT%H:%M:%SZ", gmtime(resource.entry.created_at // 10**6 if resource.entry else 0))


# Live properties. Each function returns the property's content as XML, or None if the resource doesn't have it.
_LIVE: dict[str, Callable[[DavResource, DavRequest], object]] = {
    "{DAV:}resourcetype": lambda resource, _: "" if isinstance(resource.entry, File) else "<d:collection/>",
    "{DAV:}displayname": lambda resource, _: replies.escape_text(resource.names[-1]) if resource.names else "",
    "{DAV:}creationdate": _get_creation_date,
    "{DAV:}getlastmodified": lambda resource, dav: format_date_time(
        get_modified_s(resource.entry, dav) if resource.entry else 0
    ),
    "{DAV:}supportedlock": lambda resource, _: SUPPORTED_LOCKS if resource.entry else "",
    "{DAV:}lockdiscovery": lambda resource, dav: "".join(
        replies.format_active_lock(dav.root, lock) for lock in resource.locks
    ),
    "{DAV:}getcontentlength": lambda resource, _: (
        resource.entry.size_bytes if isinstance(resource.entry, File) else None
    ),
    "{DAV:}getcontenttype": lambda resource, _: (
        replies.escape_text(resource.entry.mime_type) if isinstance(resource.entry, File) else None
    ),
    "{DAV:}getetag": lambda resource, dav: (
        get_etags(resource.entry, dav)[0] if isinstance(resource.entry, File) else None
    ),
    "{DAV:}quota-available-bytes": lambda resource, _: (
        resource.usage and max(0, resource.usage.allocated_bytes - resource.usage.kept_bytes)
    ),
    "{DAV:}quota-used-bytes": lambda resource, _: resource.usage and resource.usage.kept_bytes,
}
_LIVE_FOR_APPS = _LIVE | app_properties.LIVE
_PROTECTED_FOR_APPS = app_properties.LIVE.keys() - {app_properties.LIVE_PHOTO}
_TAGS = {name: replies.prefixed_name(name) for name in _LIVE_FOR_APPS}
