"""Say which properties a file or folder has, and which of them a client may change."""

from __future__ import annotations

from dataclasses import dataclass, field
from email.utils import formatdate
from time import gmtime, strftime
from typing import TYPE_CHECKING

from cloudgrpc.api.webdav import replies
from cloudgrpc.api.webdav.bodies import serialized
from cloudgrpc.api.webdav.headers import time_ns
from cloudgrpc.core.webdav.conditions import etag_of
from cloudgrpc.meta.files.files import File
from cloudgrpc.meta.webdav.checks import modified_s

if TYPE_CHECKING:
    from collections.abc import Mapping
    from xml.etree.ElementTree import Element

    from cloudgrpc.api.webdav.bodies import Wanted
    from cloudgrpc.meta.webdav.reading import Resource

QUOTA = frozenset({"{DAV:}quota-available-bytes", "{DAV:}quota-used-bytes"})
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
        elif name in PROTECTED or name in TIMES:
            patch.refused[name] = 403
        else:
            patch.dead[name] = None if value is None else serialized(value)
    return patch


def describe(resource: Resource, wanted: Wanted) -> str:
    """Return the part of PROPFIND's reply for one file or folder."""
    known = {f"{{DAV:}}{name}": f"<D:{name}>{xml}</D:{name}>" for name, xml in _live(resource).items()}
    known.update(resource.dead)
    names = known if wanted.is_all else [name for name in wanted.names if name in known]
    found = [known[name] if wanted.has_values else replies.empty(name) for name in names]
    missing = [replies.empty(name) for name in wanted.names if name not in known]
    return replies.response(resource.names, {200: found, 404: missing}, is_folder=not isinstance(resource.entry, File))


def _live(resource: Resource) -> dict[str, object]:
    entry, usage = resource.entry, resource.usage
    live: dict[str, object] = {
        "resourcetype": "" if isinstance(entry, File) else "<D:collection/>",
        "displayname": replies.text(resource.names[-1]) if resource.names else "",
        "creationdate": strftime("%Y-%m-%dT%H:%M:%SZ", gmtime(entry.created_at // 10**6 if entry else 0)),
        "getlastmodified": formatdate(modified_s(entry) if entry else 0, usegmt=True),
        "supportedlock": SUPPORTED_LOCKS if entry else "",
        "lockdiscovery": "".join(map(replies.active_lock, resource.locks)),
    }
    if isinstance(entry, File):
        live["getcontentlength"] = entry.size_bytes
        live["getcontenttype"] = replies.text(entry.mime_type)
        live["getetag"] = etag_of(entry.digest)
    if usage:
        live["quota-available-bytes"] = max(0, usage.allocated_bytes - usage.used_bytes)
        live["quota-used-bytes"] = usage.used_bytes
    return live
