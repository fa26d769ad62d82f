"""Parse the path and headers of a WebDAV request. Invalid values raise InvalidField."""

from __future__ import annotations

import base64
import contextlib
import re
from functools import lru_cache
from typing import TYPE_CHECKING
from urllib.parse import unquote_to_bytes

from cloudgrpc.api.http.conditional import READS, date_s, preconditions_of
from cloudgrpc.api.http.request_body import length_of
from cloudgrpc.api.webdav import mounts
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, TIME_RANGE_NS, Attributes
from cloudgrpc.core.files.mime_types import type_by_name
from cloudgrpc.core.webdav import phones
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS, Conditions, parse_if
from cloudgrpc.core.webdav.locks import LONGEST_S
from cloudgrpc.errors import AlbumsReadOnly, DavRefused, InvalidField
from cloudgrpc.meta.webdav.places import DavRequest
from cloudgrpc.meta.webdav.writing import Destination

if TYPE_CHECKING:
    from starlette.requests import Request

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.meta.accounts.accounts import Caller

INFINITY = "infinity"

# The maximum number of digits in a size, so that it fits in a database integer.
SIZE_DIGITS = 18

_ADDRESS = re.compile(r"(?:https?://(?:[^/]*@)?+(?P<host>[^/]*?)(?::\d+)?)?(?P<path>/[^?]*)(?:\?.*)?", re.IGNORECASE)
_SYNC_APP = re.compile(r"mirall/|(?:Next|own)cloud-(?:android|iOS|macOS)", re.IGNORECASE)
_SECONDS = re.compile(r"(-?[0-9]{1,12})(?:\.([0-9]{1,9})[0-9]*)?")


def key_of(request: Request) -> str:
    """Return the request's access key, or "" if there is none.

    The key is either a bearer token or a Basic authentication password, with any username.
    """
    scheme, _, value = request.headers.get("authorization", "").partition(" ")
    if scheme.lower() == "bearer":
        return value.strip()
    if scheme.lower() == "basic":
        with contextlib.suppress(ValueError):
            return base64.b64decode(value).rpartition(b":")[2].decode().strip()
    return ""


def path_of(request: Request) -> tuple[mounts.Mount, Names]:
    path = request.scope["raw_path"].decode("latin-1")
    found = None if "#" in path else mounts.split(path)
    if found is None:
        raise InvalidField(field="path", reason="isn't encoded correctly")
    return found[0], _decoded(found[1])


def dav_request(request: Request, caller: Caller, names: Names, mount: mounts.Mount) -> DavRequest:
    """Build the `DavRequest` for this caller and path.

    Sync apps are detected by User-Agent, because other clients use the same URL prefixes.
    """
    is_by_app = _SYNC_APP.search(request.headers.get("user-agent", "")) is not None
    if is_by_app and caller.key and caller.key.is_for_backups:
        # The apps delete and overwrite files unconditionally, so they need the trash and previous versions.
        raise DavRefused(path=mount.root, reason="sync apps can't use an access key meant for backups")
    makes_parents = request.headers.get("x-nc-webdav-auto-mkcol") == "1"
    conditions = conditions_of(request, names)
    return DavRequest(
        caller, names, conditions, mount.root, is_by_app, makes_parents, mount.is_for_apps, is_android(request)
    )


def is_android(request: Request) -> bool:
    return phones.phone_of(request.headers.get("user-agent", "")) == phones.ANDROID


def conditions_of(request: Request, names: Names) -> Conditions:
    if not any(name.startswith(b"if") for name, _ in request.scope["headers"]):
        return NO_CONDITIONS
    clauses = parse_if(request.headers.get("if", ""), names, _names_in)
    # Downloads check the HTTP preconditions themselves, because they may need to return 304.
    if request.method in READS:
        return Conditions(clauses) if clauses else NO_CONDITIONS
    return Conditions(clauses, preconditions_of(request))


def depth_of(request: Request, *allowed: str) -> str:
    depth = request.headers.get("depth", INFINITY).lower()
    if depth not in allowed:
        raise InvalidField(field="Depth", reason=f"must be {' or '.join(allowed)}")
    return depth


def destination_of(request: Request, public_url: str, *, is_deep: bool = True) -> Destination:
    """Return the destination of a COPY or MOVE.

    Raises: DavRefused if the destination is outside this drive, AlbumsReadOnly.
    """
    address = request.headers.get("destination", "")
    overwrite = request.headers.get("overwrite", "T").upper()
    if not _ADDRESS.fullmatch(address):
        raise InvalidField(field="Destination", reason="must be a URL")
    if overwrite not in {"T", "F"}:
        raise InvalidField(field="Overwrite", reason="must be T or F")
    names = _names_in(address)
    if names is None and f"{mounts.PHOTOS}/" in address:
        raise AlbumsReadOnly
    own_hosts = {"", _host(f"http://{request.headers.get('host', '')}/"), _host(f"{public_url}/")}
    if names is None or _host(address) not in own_hosts:
        raise DavRefused(path=address, reason="it's outside your drive")
    return Destination(names, overwrite == "T", type_by_name(names[-1] if names else ""), is_deep)


def timeout_of(request: Request) -> int:
    """Return the lock's timeout in seconds."""
    found = re.match(r"second-([0-9]{1,10})\b", request.headers.get("timeout", "").lower())
    return max(1, min(int(found[1]), LONGEST_S)) if found else LONGEST_S


def size_of(request: Request) -> int | None:
    """Return the upload's size, or None if it's unknown. Finder sends the size in a custom header."""
    size = request.headers.get("x-expected-entity-length")
    if "transfer-encoding" not in request.headers:
        # Some proxies drop Finder's request body. Using the declared size stops an empty file from replacing the real
        # one.
        size = str(length_of(request) or size or 0)
    return size_in(size)


def size_in(size: str | None) -> int | None:
    if size is not None and not (size.isascii() and size.isdigit() and len(size) <= SIZE_DIGITS):
        raise InvalidField(field="length", reason=f"must be a number with at most {SIZE_DIGITS} digits")
    return None if size is None else int(size)


def attributes_of(request: Request) -> Attributes:
    text = request.headers.get("x-oc-mtime")
    if text is None:
        return NO_ATTRIBUTES
    if (moment := time_ns(text)) is None:
        raise InvalidField(field="X-OC-Mtime", reason="must be a Unix timestamp in seconds, before the year 2262")
    # Ignore an invalid creation time: it isn't important enough to reject the file.
    created_ns = time_ns(request.headers.get("x-oc-ctime", ""))
    return Attributes(moment, creation_s=None if created_ns is None else created_ns // 10**9)


def time_ns(text: str) -> int | None:
    """Parse Unix seconds or an HTTP date into nanoseconds. Return None if it's invalid or out of range."""
    if found := _SECONDS.fullmatch(text.strip()):
        moment = int(found[1] + (found[2] or "").ljust(9, "0"))
    elif (seconds := date_s(text)) is not None:
        moment = seconds * 10**9
    else:
        return None
    return moment if moment in TIME_RANGE_NS else None


def _host(address: str) -> str:
    """Return a URL's host, without the scheme and port, which a proxy can change."""
    found = _ADDRESS.fullmatch(address)
    return (found["host"] or "").lower() if found else ""


def _names_in(address: str) -> Names | None:
    """Return a URL's path segments after its WebDAV prefix, or None if it isn't a WebDAV URL."""
    found = _ADDRESS.fullmatch(address)
    below = found and mounts.split(found["path"])
    return _decoded(below[1]) if below else None


# Cached because an upload makes several requests for the same paths.
@lru_cache(64)
def _decoded(path: str) -> Names:
    """Return a path's decoded segments. Split before decoding, so that %2F isn't treated as a separator."""
    parts = filter(None, path.encode("latin-1").split(b"/"))
    return tuple(paths.check_name(unquote_to_bytes(part).decode(errors="surrogateescape"), "path") for part in parts)
