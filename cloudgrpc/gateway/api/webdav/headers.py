"""Parse the path and headers of a WebDAV request. Invalid values raise InvalidField."""

from __future__ import annotations

import base64
import contextlib
import re
from functools import lru_cache
from typing import TYPE_CHECKING
from urllib.parse import unquote_to_bytes

from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, TIME_RANGE_NS, FileAttributes
from cloudgrpc.core.webdav import phones
from cloudgrpc.core.webdav.conditions import NO_CONDITIONS, DavRequestConditions, parse_if_header
from cloudgrpc.core.webdav.locks import MAX_TIMEOUT_S
from cloudgrpc.errors import AlbumsReadOnly, DavRefused, InvalidField
from cloudgrpc.gateway.api.http.conditional import READ_METHODS, parse_date_s, parse_preconditions
from cloudgrpc.gateway.api.http.request_body import get_content_length
from cloudgrpc.gateway.api.webdav import mounts
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from cloudgrpc.gateway.meta.webdav.write_operations import DavDestination

if TYPE_CHECKING:
    from starlette.requests import Request

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

INFINITY = "infinity"

# The maximum number of digits in a size, so that it fits in a database integer.
MAX_SIZE_DIGITS = 18

_URL = re.compile(r"(?:https?://(?:[^/]*@)?+(?P<host>[^/]*?)(?::\d+)?)?(?P<path>/[^?]*)(?:\?.*)?", re.IGNORECASE)
_SYNC_APP = re.compile(r"mirall/|(?:Next|own)cloud-(?:android|iOS|macOS)", re.IGNORECASE)
_SECONDS = re.compile(r"(-?[0-9]{1,12})(?:\.([0-9]{1,9})[0-9]*)?")


def get_access_key(request: Request) -> str:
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


def parse_path(request: Request) -> tuple[mounts.DavMount, Names]:
    path = request.scope["raw_path"].decode("latin-1")
    mount_and_path = None if "#" in path else mounts.split(path)
    if mount_and_path is None:
        raise InvalidField(field="path", reason="isn't encoded correctly")
    return mount_and_path[0], _decode_path(mount_and_path[1])


def build_dav_request(request: Request, caller: Caller, names: Names, mount: mounts.DavMount) -> DavRequest:
    """Build the `DavRequest` for this caller and path.

    Sync apps are detected by User-Agent, because other clients use the same URL prefixes.
    """
    is_by_app = is_sync_app(request)
    if is_by_app and caller.key and caller.key.is_for_backups:
        # Reject sync apps that use a backup key. They delete and overwrite files unconditionally, so they need the
        # trash and previous versions as a safety net.
        raise DavRefused(path=mount.root, reason="sync apps can't use an access key meant for backups")
    makes_parents = request.headers.get("x-nc-webdav-auto-mkcol") == "1"
    conditions = parse_conditions(request, names)
    return DavRequest(
        caller,
        names,
        conditions,
        mount.root,
        is_by_app,
        makes_parents,
        mount.is_for_apps,
        is_by_android=is_android(request),
        is_by_rclone=is_rclone(request),
    )


def is_sync_app(request: Request) -> bool:
    return _SYNC_APP.search(request.headers.get("user-agent", "")) is not None


def is_rclone(request: Request) -> bool:
    return request.headers.get("user-agent", "").startswith("rclone/")


def is_android(request: Request) -> bool:
    return phones.detect_phone(request.headers.get("user-agent", "")) == phones.ANDROID


def parse_conditions(request: Request, names: Names) -> DavRequestConditions:
    if not any(name.startswith(b"if") for name, _ in request.scope["headers"]):
        return NO_CONDITIONS
    clauses = parse_if_header(request.headers.get("if", ""), names, _parse_dav_url)
    # Downloads check the HTTP preconditions themselves, because they may need to return 304.
    if request.method in READ_METHODS:
        return DavRequestConditions(clauses) if clauses else NO_CONDITIONS
    return DavRequestConditions(clauses, parse_preconditions(request))


def parse_depth(request: Request, *allowed: str) -> str:
    depth = request.headers.get("depth", INFINITY).lower()
    if depth not in allowed:
        raise InvalidField(field="Depth", reason=f"must be {' or '.join(allowed)}")
    return depth


def parse_destination(request: Request, public_url: str, *, is_deep: bool = True) -> DavDestination:
    """Return the destination of a COPY or MOVE.

    Raises: DavRefused if the destination is outside this drive, AlbumsReadOnly.
    """
    url = request.headers.get("destination", "")
    overwrite = request.headers.get("overwrite", "T").upper()
    if not _URL.fullmatch(url):
        raise InvalidField(field="Destination", reason="must be a URL")
    if overwrite not in {"T", "F"}:
        raise InvalidField(field="Overwrite", reason="must be T or F")
    names = _parse_dav_url(url)
    if names is None and f"{mounts.PHOTOS}/" in url:
        raise AlbumsReadOnly
    own_hosts = {"", _get_host(f"http://{request.headers.get('host', '')}/"), _get_host(f"{public_url}/")}
    if names is None or _get_host(url) not in own_hosts:
        raise DavRefused(path=url, reason="it's outside your drive")
    return DavDestination(names, overwrite == "T", is_deep)


def parse_lock_timeout(request: Request) -> int:
    """Return the lock's timeout in seconds."""
    match = re.match(r"second-([0-9]{1,10})\b", request.headers.get("timeout", "").lower())
    return max(1, min(int(match[1]), MAX_TIMEOUT_S)) if match else MAX_TIMEOUT_S


def get_upload_size(request: Request) -> int | None:
    """Return the upload's size, or None if it's unknown. Finder sends the size in a custom header."""
    size = request.headers.get("x-expected-entity-length")
    if "transfer-encoding" not in request.headers:
        # Some proxies drop Finder's request body. Using the declared size stops an empty file from replacing the real
        # one.
        size = str(get_content_length(request) or size or 0)
    return parse_size(size)


def parse_size(size: str | None) -> int | None:
    if size is not None and not (size.isascii() and size.isdigit() and len(size) <= MAX_SIZE_DIGITS):
        raise InvalidField(field="length", reason=f"must be a number with at most {MAX_SIZE_DIGITS} digits")
    return None if size is None else int(size)


def parse_attributes(request: Request) -> FileAttributes:
    text = request.headers.get("x-oc-mtime")
    if text is None:
        return NO_ATTRIBUTES
    if (modified_ns := time_ns(text)) is None:
        raise InvalidField(field="X-OC-Mtime", reason="must be a Unix timestamp in seconds, before the year 2262")
    # Ignore an invalid creation time: it isn't important enough to reject the file.
    created_ns = time_ns(request.headers.get("x-oc-ctime", ""))
    return FileAttributes(modified_ns, creation_s=None if created_ns is None else created_ns // 10**9)


def time_ns(text: str) -> int | None:
    """Parse Unix seconds or an HTTP date into nanoseconds. Return None if it's invalid or out of range."""
    if match := _SECONDS.fullmatch(text.strip()):
        timestamp_ns = int(match[1] + (match[2] or "").ljust(9, "0"))
    elif (seconds := parse_date_s(text)) is not None:
        timestamp_ns = seconds * 10**9
    else:
        return None
    return timestamp_ns if timestamp_ns in TIME_RANGE_NS else None


def _get_host(address: str) -> str:
    """Return a URL's host, without the scheme and port, which a proxy can change."""
    match = _URL.fullmatch(address)
    return (match["host"] or "").lower() if match else ""


def _parse_dav_url(address: str) -> Names | None:
    """Return a URL's path segments after its WebDAV prefix, or None if it isn't a WebDAV URL."""
    match = _URL.fullmatch(address)
    mount_and_path = match and mounts.split(match["path"])
    return _decode_path(mount_and_path[1]) if mount_and_path else None


# Cached because an upload makes several requests for the same paths.
@lru_cache(64)
def _decode_path(path: str) -> Names:
    """Return a path's decoded segments. Split before decoding, so that %2F isn't treated as a separator."""
    parts = filter(None, path.encode("latin-1").split(b"/"))
    return tuple(paths.check_name(unquote_to_bytes(part).decode(errors="surrogateescape"), "path") for part in parts)
