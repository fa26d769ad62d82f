"""Write WebDAV's XML replies and errors. The prefix D stands for the namespace DAV:."""

from __future__ import annotations

import re
from functools import lru_cache
from html import escape
from http import HTTPStatus
from typing import TYPE_CHECKING
from urllib.parse import quote
from xml.etree.ElementTree import Element, tostring

from starlette.responses import Response

from cloudgrpc import errors
from cloudgrpc.api.http.http_calls import HTTP_STATUS, OWN_STATUS
from cloudgrpc.api.webdav.headers import ROOT

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.meta.webdav.reading import ShownLock

PROLOG = '<?xml version="1.0" encoding="utf-8"?>\n'
OPENING, CLOSING = '<D:multistatus xmlns:D="DAV:">', "</D:multistatus>"
HEADERS = {
    "Content-Type": "application/xml; charset=utf-8",
    "Content-Security-Policy": "sandbox; default-src 'none'",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
}
ALLOW = "OPTIONS, GET, HEAD, PUT, DELETE, MKCOL, COPY, MOVE, PROPFIND, PROPPATCH, LOCK, UNLOCK"
# Where WebDAV clients expect another status than the page. The most special class of an error counts.
STATUS: dict[type, int] = {
    **OWN_STATUS,
    errors.NameTaken: 405,
    errors.NotOffered: 405,
    errors.ParentMissing: 409,
    errors.LockUnknown: 409,
    errors.ConditionFailed: 412,
    errors.VersionMoved: 412,
    errors.PathLocked: 423,
    errors.AccountClosed: 403,
    errors.AccessKeyFolderGone: 403,
    errors.MasterKeyMissing: 503,
    errors.TooMany: 429,
    errors.TooManySlow: 429,
    errors.Limit: 507,
}
# The names that RFC 4918 and RFC 4331 have for some errors.
PRECONDITIONS: dict[type, str] = {
    errors.LockUnknown: "<D:lock-token-matches-request-uri/>",
    errors.QuotaExceeded: "<D:quota-not-exceeded/>",
    errors.TooManyItems: "<D:quota-not-exceeded/>",
    errors.DepthInfinite: "<D:propfind-finite-depth/>",
}
_PHRASES = {status.value: status.phrase for status in HTTPStatus}
_NOT_IN_XML = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def document(xml: str, status: int, headers: Mapping[str, str] | None = None) -> Response:
    return Response(PROLOG + xml, status, {**HEADERS, **(headers or {})})


def multistatus(responses: str) -> Response:
    return document(OPENING + responses + CLOSING, 207)


def response(names: Names, by_status: Mapping[int, Sequence[str]], *, is_folder: bool) -> str:
    """Return the part of a multistatus for one path. `by_status`: the XML of properties."""
    groups = {status: found for status, found in by_status.items() if found} or {200: []}
    parts = "".join(
        f"<D:propstat><D:prop>{''.join(found)}</D:prop>"
        f"<D:status>HTTP/1.1 {status} {_PHRASES[status]}</D:status></D:propstat>"
        for status, found in groups.items()
    )
    return f"<D:response>{_href(names, is_folder=is_folder)}{parts}</D:response>"


def active_lock(shown: ShownLock) -> str:
    terms = shown.lock.terms
    return (
        "<D:activelock><D:locktype><D:write/></D:locktype>"
        f"<D:lockscope><D:{'exclusive' if terms.is_exclusive else 'shared'}/></D:lockscope>"
        f"<D:depth>{'infinity' if terms.is_deep else 0}</D:depth>{terms.owner_xml}"
        f"<D:timeout>Second-{terms.seconds}</D:timeout>"
        f"<D:locktoken><D:href>{shown.lock.token}</D:href></D:locktoken>"
        f"<D:lockroot>{_href(shown.root)}</D:lockroot></D:activelock>"
    )


def granted(shown: ShownLock, status: int) -> Response:
    xml = f'<D:prop xmlns:D="DAV:"><D:lockdiscovery>{active_lock(shown)}</D:lockdiscovery></D:prop>'
    return document(xml, status, {"Lock-Token": f"<{shown.lock.token}>"})


def failure(error: errors.CloudError, status: int = 0) -> Response:
    """Return an error with its stable code. rclone shows the elements `exception` and `message`."""
    status = status or next((STATUS[one] for one in type(error).__mro__ if one in STATUS), HTTP_STATUS[error.status])
    headers = {}
    if status == HTTPStatus.UNAUTHORIZED:
        headers["WWW-Authenticate"] = 'Basic realm="CloudGrpc", charset="UTF-8"'
    elif status == HTTPStatus.METHOD_NOT_ALLOWED:
        headers["Allow"] = ALLOW
    elif status == HTTPStatus.TOO_MANY_REQUESTS:
        headers["Retry-After"] = str(error.facts.get("seconds", 1))
    xml = (
        f'<D:error xmlns:D="DAV:" xmlns:C="urn:cloudgrpc">{PRECONDITIONS.get(type(error), "")}'
        f"<C:exception>{error.code}</C:exception><C:message>{text(str(error))}</C:message>"
        f"<C:hint>{text(error.advice)}</C:hint></D:error>"
    )
    return document(xml, status, headers)


def text(value: str) -> str:
    """Return text for XML. A single character that XML forbids would make a whole list unreadable."""
    return _NOT_IN_XML.sub("\N{REPLACEMENT CHARACTER}", escape(value, quote=False))


@lru_cache(maxsize=4096)
def empty(name: str) -> str:
    """Return an element without content."""
    if name.startswith("{DAV:}"):
        return f"<D:{name.rpartition('}')[2]}/>"
    return tostring(Element(name), encoding="unicode")


def _href(names: Names, *, is_folder: bool = False) -> str:
    return f"<D:href>{quote('/'.join((ROOT, *names)))}{'/' if is_folder else ''}</D:href>"
