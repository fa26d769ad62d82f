"""Build WebDAV XML responses and errors. The iOS app only recognises elements that use the prefixes in `PREFIXES`."""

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
from cloudgrpc.gateway.api.http.http_calls import HTTP_STATUS, STATUS_OVERRIDES

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.meta.webdav.read_operations import ShownLock

PROLOG = '<?xml version="1.0" encoding="utf-8"?>\n'
OC = "{http://owncloud.org/ns}"
NC = "{http://nextcloud.org/ns}"
PREFIXES = {"{DAV:}": "d", OC: "oc", NC: "nc"}
_NAMESPACE_DECLARATIONS = " ".join(f'xmlns:{prefix}="{space[1:-1]}"' for space, prefix in PREFIXES.items())
MULTISTATUS_START = f"<d:multistatus {_NAMESPACE_DECLARATIONS}>"
MULTISTATUS_END = "</d:multistatus>"
HEADERS = {
    "Content-Type": "application/xml; charset=utf-8",
    "Content-Security-Policy": "sandbox; default-src 'none'",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
}
ALLOW = "OPTIONS, GET, HEAD, PUT, DELETE, MKCOL, COPY, MOVE, PROPFIND, PROPPATCH, LOCK, UNLOCK"
# Errors for which WebDAV clients expect a different status than the web app does. The most specific error class wins.
STATUS: dict[type, int] = {
    **STATUS_OVERRIDES,
    errors.NameTaken: 405,
    errors.NotOffered: 405,
    errors.ParentMissing: 409,
    errors.LockUnknown: 409,
    errors.ConditionFailed: 412,
    errors.VersionMoved: 412,
    errors.PathLocked: 423,
    errors.AccountClosed: 403,
    errors.AccessKeyCreatorGone: 403,
    errors.AccessKeySuspended: 403,
    errors.AccessKeyFolderGone: 403,
    errors.MasterKeyMissing: 503,
    errors.TooMany: 429,
    errors.TooManySlow: 429,
    errors.Limit: 507,
}
# The precondition elements that RFC 4918 and RFC 4331 define for some errors.
PRECONDITIONS: dict[type, str] = {
    errors.LockUnknown: "<d:lock-token-matches-request-uri/>",
    errors.QuotaExceeded: "<d:quota-not-exceeded/>",
    errors.TooManyItems: "<d:quota-not-exceeded/>",
    errors.DepthInfinite: "<d:propfind-finite-depth/>",
}
_PHRASES = {status.value: status.phrase for status in HTTPStatus}
_ILLEGAL_XML_CHARS = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def build_xml_response(xml: str, status: int, headers: Mapping[str, str] | None = None) -> Response:
    return Response(PROLOG + xml, status, {**HEADERS, **(headers or {})})


def build_multistatus(responses: str) -> Response:
    return build_xml_response(MULTISTATUS_START + responses + MULTISTATUS_END, 207)


def format_response_element(root: str, names: Names, by_status: Mapping[int, Sequence[str]], *, is_folder: bool) -> str:
    """Return the multistatus `response` element for one path. `by_status` maps statuses to property XML."""
    groups = {status: elements for status, elements in by_status.items() if elements} or {200: []}
    parts = "".join(
        f"<d:propstat><d:prop>{''.join(elements)}</d:prop>"
        f"<d:status>HTTP/1.1 {status} {_PHRASES[status]}</d:status></d:propstat>"
        for status, elements in groups.items()
    )
    return f"<d:response>{_format_href(root, names, is_folder=is_folder)}{parts}</d:response>"


def format_active_lock(root: str, shown: ShownLock) -> str:
    options = shown.lock.terms
    return (
        "<d:activelock><d:locktype><d:write/></d:locktype>"
        f"<d:lockscope><d:{'exclusive' if options.is_exclusive else 'shared'}/></d:lockscope>"
        f"<d:depth>{'infinity' if options.is_deep else 0}</d:depth>{options.owner_xml}"
        f"<d:timeout>Second-{options.seconds}</d:timeout>"
        f"<d:locktoken><d:href>{shown.lock.token}</d:href></d:locktoken>"
        f"<d:lockroot>{_format_href(root, shown.root)}</d:lockroot></d:activelock>"
    )


def lock_response(root: str, shown: ShownLock, status: int) -> Response:
    xml = f'<d:prop xmlns:d="DAV:"><d:lockdiscovery>{format_active_lock(root, shown)}</d:lockdiscovery></d:prop>'
    return build_xml_response(xml, status, {"Lock-Token": f"<{shown.lock.token}>"})


def get_error_status(error: errors.CloudError) -> int:
    return next(
        (STATUS[error_class] for error_class in type(error).__mro__ if error_class in STATUS), HTTP_STATUS[error.status]
    )


def get_error_headers(error: errors.CloudError, status: int) -> dict[str, str]:
    headers = {}
    if status == HTTPStatus.UNAUTHORIZED:
        headers["WWW-Authenticate"] = 'Basic realm="CloudGrpc", charset="UTF-8"'
    elif status == HTTPStatus.METHOD_NOT_ALLOWED:
        headers["Allow"] = ALLOW
    elif status == HTTPStatus.TOO_MANY_REQUESTS or isinstance(error, errors.Overloaded):
        headers["Retry-After"] = str(error.facts.get("seconds", 1))
    return headers


def build_error_response(error: errors.CloudError, status: int = 0) -> Response:
    """Return an error response that includes the error's stable code.

    rclone and the apps display the `s:exception` and `s:message` elements.
    """
    status = status or get_error_status(error)
    xml = (
        f'<d:error xmlns:d="DAV:" xmlns:s="urn:cloudgrpc">{PRECONDITIONS.get(type(error), "")}'
        f"<s:exception>{error.code}</s:exception><s:message>{escape_text(str(error))}</s:message>"
        f"<s:hint>{escape_text(error.public_advice)}</s:hint></d:error>"
    )
    return build_xml_response(xml, status, get_error_headers(error, status))


def escape_text(value: str) -> str:
    return replace_illegal_chars(escape(value, quote=False))


def replace_illegal_chars(value: str) -> str:
    """Replace characters that aren't allowed in XML. Just one would make a whole listing unparseable."""
    return _ILLEGAL_XML_CHARS.sub("\N{REPLACEMENT CHARACTER}", value)


def prefixed_name(name: str) -> str:
    """Return a name with its namespace prefix, or "" if the multistatus doesn't declare that namespace."""
    namespace, brace, local = name.rpartition("}")
    return f"{PREFIXES[namespace + brace]}:{local}" if namespace + brace in PREFIXES else ""


@lru_cache(maxsize=4096)
def empty_element(name: str) -> str:
    """Return the XML for an empty element."""
    return f"<{prefixed_name(name)}/>" if prefixed_name(name) else tostring(Element(name), encoding="unicode")


def _format_href(root: str, names: Names, *, is_folder: bool = False) -> str:
    return f"<d:href>{escape(root)}{quote('/'.join(('', *names)))}{'/' if is_folder else ''}</d:href>"
