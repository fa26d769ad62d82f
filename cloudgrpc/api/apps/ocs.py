"""Wrap answers in the envelope of OCS, the apps' interface for everything but files."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING
from xml.etree.ElementTree import Element, SubElement, tostring

from starlette.responses import JSONResponse, Response

from cloudgrpc.api.webdav import replies
from cloudgrpc.errors import CrossSite

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.errors import CloudError
    from cloudgrpc.meta.accounts.accounts import Caller

    OcsEndpoint = Callable[[Request, Caller], Awaitable[object]]

PREFIX = "/ocs/v{version:int}.php"
HEADERS = {name: value for name, value in replies.HEADERS.items() if name != "Content-Type"}


def route(keys: KeyCalls, verb: str, path: str, endpoint: OcsEndpoint, rpc: str) -> Route:
    """Return a route below /ocs/v1.php and /ocs/v2.php whose endpoint returns the data of the answer."""
    return keys.route(verb, PREFIX + path, partial(_respond, endpoint), rpc, _report)


def answer(request: Request, data: object) -> Response:
    meta = {"status": "ok", "statuscode": 100 if request.path_params["version"] == 1 else 200, "message": "OK"}
    return _envelope(request, meta, data)


async def _respond(endpoint: OcsEndpoint, request: Request, caller: Caller) -> Response:
    # A form of another site can POST with a password that the browser remembers, but cannot add a header.
    if request.method == "POST" and "ocs-apirequest" not in request.headers:
        raise CrossSite
    return answer(request, await endpoint(request, caller))


def _report(request: Request, error: CloudError) -> Response:
    status = replies.status_of(error)
    meta = {"status": "failure", "statuscode": status, "message": str(error)}
    return _envelope(request, meta, [], status, replies.headers_for(error, status))


def _envelope(
    request: Request, meta: object, data: object, status: int = 200, headers: Mapping[str, str] | None = None
) -> Response:
    content = {"meta": meta, "data": data}
    if request.query_params.get("format") == "json" or "json" in request.headers.get("accept", ""):
        return JSONResponse({"ocs": content}, status, {**HEADERS, **(headers or {})})
    return replies.document(tostring(_fill(Element("ocs"), content), encoding="unicode"), status, headers)


def _fill(element: Element, value: object) -> Element:
    if isinstance(value, dict):
        for name, one in value.items():
            _fill(SubElement(element, name), one)
    elif isinstance(value, list):
        for one in value:
            _fill(SubElement(element, "element"), one)
    elif value is not None and value is not False:
        element.text = "1" if value is True else replies.legal(str(value))
    return element
