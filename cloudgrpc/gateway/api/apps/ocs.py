"""Wrap responses in the envelope used by OCS, the apps' API for everything except files."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import parse_qsl
from xml.etree.ElementTree import Element, SubElement, tostring

import msgspec
from starlette.responses import JSONResponse, Response

from cloudgrpc.errors import CrossSite, InvalidField
from cloudgrpc.gateway.api.http import origins
from cloudgrpc.gateway.api.http.http_calls import read_body
from cloudgrpc.gateway.api.webdav import replies

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

    OcsEndpoint = Callable[[Request, Caller], Awaitable[object]]

PREFIX = "/ocs/v{version:int}.php"
MAX_FORM_BYTES = 8 << 10
FORM_TIMEOUT_S = 30.0
HEADERS = {name: value for name, value in replies.HEADERS.items() if name != "Content-Type"}


def build_route(runner: AccessKeyRequestRunner, verb: str, path: str, endpoint: OcsEndpoint, rpc: str) -> Route:
    """Return a route under /ocs/v1.php and /ocs/v2.php. `endpoint` returns the data to put in the envelope."""
    return runner.build_route(verb, PREFIX + path, partial(_respond, endpoint), rpc, _build_error_response)


def build_response(request: Request, data: object) -> Response:
    meta = {"status": "ok", "statuscode": 100 if request.path_params["version"] == 1 else 200, "message": "OK"}
    return _wrap_in_envelope(request, meta, data)


async def read_fields(request: Request) -> dict[str, str]:
    """Return the parameters from the query string and the form or JSON body. Raises: InvalidField."""
    body = await read_body(request, MAX_FORM_BYTES, FORM_TIMEOUT_S)
    if "json" not in request.headers.get("content-type", "") or not body:
        return {**request.query_params, **dict(parse_qsl(body.decode(errors="replace"), keep_blank_values=True))}
    try:
        fields = msgspec.json.decode(body, type=dict[str, str | int | bool | None])
    except (msgspec.DecodeError, UnicodeError) as error:
        raise InvalidField(field="body", reason="must be a JSON object with string or number values") from error
    return {**request.query_params, **{name: str(value) for name, value in fields.items() if value is not None}}


def get_origin(request: Request, public_url: str) -> str:
    """Return the base URL that the app uses to reach this server."""
    configured = origins.OTHER_URL.get() or public_url.rstrip("/")
    return configured or f"{request.scope['scheme']}://{request.headers.get('host', '')}"


async def _respond(endpoint: OcsEndpoint, request: Request, caller: Caller) -> Response:
    # CSRF protection: a form on another site can POST with a password cached by the browser, but can't add a header.
    if request.method == "POST" and "ocs-apirequest" not in request.headers:
        raise CrossSite
    return build_response(request, await endpoint(request, caller))


def _build_error_response(request: Request, error: CloudError) -> Response:
    status = replies.get_error_status(error)
    meta = {"status": "failure", "statuscode": status, "message": str(error)}
    return _wrap_in_envelope(request, meta, [], status, replies.get_error_headers(error, status))


def _wrap_in_envelope(
    request: Request, meta: object, data: object, status: int = 200, headers: Mapping[str, str] | None = None
) -> Response:
    content = {"meta": meta, "data": data}
    if request.query_params.get("format") == "json" or "json" in request.headers.get("accept", ""):
        return JSONResponse({"ocs": content}, status, {**HEADERS, **(headers or {})})
    return replies.build_xml_response(
        tostring(_fill_element(Element("ocs"), content), encoding="unicode"), status, headers
    )


def _fill_element(element: Element, value: object) -> Element:
    """Write a value into an XML element and return the element. True becomes "1"; False and None are empty."""
    if isinstance(value, dict):
        for name, item in value.items():
            _fill_element(SubElement(element, name), item)
    elif isinstance(value, list | tuple):
        for item in value:
            _fill_element(SubElement(element, "element"), item)
    elif value is not None and value is not False:
        element.text = "1" if value is True else replies.replace_illegal_chars(str(value))
    return element
