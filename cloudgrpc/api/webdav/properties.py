"""Say which properties a file or folder has, and which of them a client may change."""

from __future__ import annotations

from dataclasses import dataclass, field
from time import gmtime, strftime
from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from cloudgrpc.api.webdav import replies
from cloudgrpc.api.webdav.bodies import serialized
from cloudgrpc.api.webdav.headers import time_ns
from cloudgrpc.meta.files.files import File
from cloudgrpc.meta.webdav.checks import etags, modified_s

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from xml.etree.ElementTree import Element

    from cloudgrpc.api.webdav.bodies import Wanted
    from cloudgrpc.meta.webdav.reading import Resource

QUOTA = frozenset({"{DAV:}quota-available-bytes", "{DAV:}quota-used-bytes"})
OWNCLOUD = "http://owncloud.org/ns"
CHECKSUMS = f"{{{OWNCLOUD}}}checksums"
# Clients set the time of change with these.
TIMES = frozenset({"{DAV:}getlastmodified", "{DAV:}lastmodified", "{urn:schemas-microsoft-com:}Win32LastModifiedTime"})
PROTECTED = QUOTA | {
    *("{DAV:}resourcetype", "{DAV:}creationdate", "{DAV:}displayname", "{DAV:}lockdiscovery", "{DAV:}supportedlock"),
    *("{DAV:}getcontentlength", "{DAV:}getcontenttype", "{DAV:}getetag"),
}
SUPPORTED_LOCKS = "".join(
    f"<D:lockentry><D:lockscope><D:{scope}/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockentry>"
    for scope in ("exclusive", "shared")
)


@dataclass
class Patch:
    """What a PROPPATCH changes. If it has `refused` properties, with their statuses, it must change nothing."""

    dead: dict[str, str | None] = field(default_factory=dict)
    modified_ns: int | None = None
    refused: dict[str, int] = field(default_factory=dict)


def patch_of(changes: Mapping[str, Element | None]) -> Patch:
    patch = Patch()
    for name, value in changes.items():
        if name in TIMES and value is not None:
            patch.modified_ns = time_ns(value.text or "")
            if patch.modified_ns is None:
                patch.refused[name] = 409
        elif name == CHECKSUMS:
            continue  # rclone repeats them with each new time, because ownCloud would forget them
        elif name in PROTECTED or name in TIMES:
            patch.refused[name] = 403
        else:
            patch.dead[name] = None if value is None else serialized(value)
    return patch


def describe(resource: Resource, wanted: Wanted) -> str:
    """Return the part of PROPFIND's reply for one file or folder."""
    found, missing = [], []
    for name in dict.fromkeys((*_LIVE, *resource.dead, *wanted.names)) if wanted.is_all else wanted.names:
        xml = _checksums(resource) if name == CHECKSUMS else resource.dead.get(name)
        if not xml and name in _LIVE and (content := _LIVE[name](resource)) is not None:
            xml = f"<{_TAGS[name]}>{content}</{_TAGS[name]}>"
        if xml:
            found.append(xml if wanted.has_values else replies.empty(name))
        elif not wanted.is_all or name in wanted.names:
            missing.append(replies.empty(name))
    return replies.response(resource.names, {200: found, 404: missing}, is_folder=not isinstance(resource.entry, File))


def _checksums(resource: Resource) -> str:
    """Return the property. One that a client stored under this name in an earlier release would be stale."""
    if not resource.checksums:
        return ""
    return f'<oc:checksums xmlns:oc="{OWNCLOUD}"><oc:checksum>{resource.checksums}</oc:checksum></oc:checksums>'


def _created(resource: Resource) -> str:
    return strftime("%Y-%m-%dT%H:%M:%SZ", gmtime(resource.entry.created_at // 10**6 if resource.entry else 0))


# Each returns the content of a property as XML, or None for a resource without it.
_LIVE: dict[str, Callable[[Resource], object]] = {
    "{DAV:}resourcetype": lambda one: "" if isinstance(one.entry, File) else "<D:collection/>",
    "{DAV:}displayname": lambda one: replies.text(one.names[-1]) if one.names else "",
    "{DAV:}creationdate": _created,
    "{DAV:}getlastmodified": lambda one: format_date_time(modified_s(one.entry) if one.entry else 0),
    "{DAV:}supportedlock": lambda one: SUPPORTED_LOCKS if one.entry else "",
    "{DAV:}lockdiscovery": lambda one: "".join(map(replies.active_lock, one.locks)),
    "{DAV:}getcontentlength": lambda one: one.entry.size_bytes if isinstance(one.entry, File) else None,
    "{DAV:}getcontenttype": lambda one: replies.text(one.entry.mime_type) if isinstance(one.entry, File) else None,
    "{DAV:}getetag": lambda one: etags(one.entry)[0] if isinstance(one.entry, File) else None,
    "{DAV:}quota-available-bytes": lambda one: one.usage and max(0, one.usage.allocated_bytes - one.usage.kept_bytes),
    "{DAV:}quota-used-bytes": lambda one: one.usage and one.usage.kept_bytes,
}
_TAGS = {name: name.replace("{DAV:}", "D:") for name in _LIVE}
