"""Handle conditional and range requests. Every route that serves bytes goes through this module."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from datetime import UTC
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from starlette.responses import Response

from cloudgrpc.core.transfers.byte_range import parse_range
from cloudgrpc.core.transfers.preconditions import NO_PRECONDITIONS, Preconditions, Validators
from cloudgrpc.errors import ConditionFailed, InvalidField
from cloudgrpc.gateway.api.http.http_calls import build_error_response

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from starlette.requests import Request

    from cloudgrpc.errors import CloudError

READ_METHODS = frozenset({"GET", "HEAD"})

# Lets browsers cache the content, but makes them revalidate it on every use.
CACHE_REVALIDATE = {"Cache-Control": "private, no-cache"}

# For URLs that include the version. `private_responses` makes browsers reuse the content only in the same session.
CACHE_IMMUTABLE = {"Cache-Control": "private, max-age=604800, immutable"}


@dataclass(frozen=True)
class ByteSelection:
    """The byte range to send, with the response's status and headers."""

    part: range
    status: int
    headers: dict[str, str]


def parse_preconditions(request: Request) -> Preconditions:
    if not any(name.startswith(b"if-") for name, _ in request.scope["headers"]):
        return NO_PRECONDITIONS
    headers = request.headers
    if_range = headers.get("if-range", "").strip()
    range_date_s = None if '"' in if_range else parse_date_s(if_range)
    return Preconditions(
        match=",".join(headers.getlist("if-match")),
        none_match=",".join(headers.getlist("if-none-match")),
        unmodified_since_s=parse_date_s(headers.get("if-unmodified-since", "")),
        modified_since_s=parse_date_s(headers.get("if-modified-since", "")),
        range_validator=if_range if range_date_s is None else range_date_s,
    )


def select(
    request: Request, current: Validators, size_bytes: int, headers: Mapping[str, str]
) -> ByteSelection | Response:
    """Return the byte range to send, or a 304, 412 or 416 response to send instead."""
    headers = {**headers, "ETag": current.etags[0], "Accept-Ranges": "bytes"}
    if current.modified_s is not None:
        headers["Last-Modified"] = format_date_time(current.modified_s)
    conditions = parse_preconditions(request)
    if early_response := _check_preconditions(request, conditions, current, headers):
        return early_response
    byte_range = parse_range(request.headers.get("range", ""), size_bytes)
    if byte_range is None or not conditions.allows_range(current):
        return ByteSelection(range(size_bytes), HTTPStatus.OK, headers)
    # Reject the range if its only precondition is an If-Unmodified-Since date that another version of the file shares.
    # The client could end up mixing parts of both versions.
    if conditions.may_mix_versions(current):
        return _build_precondition_error()
    if not byte_range:
        error = InvalidField(field="Range", reason=f"is beyond the end of the file ({size_bytes} bytes)")
        response = _build_error_response(error, HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE)
        response.headers.update({"Content-Range": f"bytes */{size_bytes}", "ETag": headers["ETag"]})
        return response
    headers["Content-Range"] = f"bytes {byte_range.start}-{byte_range.stop - 1}/{size_bytes}"
    return ByteSelection(byte_range, HTTPStatus.PARTIAL_CONTENT, headers)


def from_memory(request: Request, content: bytes, headers: Mapping[str, str], tag: str = "") -> Response:
    """Serve in-memory content or the requested range. `tag` is the unquoted ETag, or "" to hash the content."""
    current = Validators((f'"{tag or hashlib.sha256(content).hexdigest()[:32]}"',))
    selection = select(request, current, len(content), headers)
    if isinstance(selection, Response):
        return selection
    return Response(content[selection.part.start : selection.part.stop], selection.status, selection.headers)


def make_etag_check(request: Request) -> Callable[[str], bool]:
    """Return a function that says whether `from_memory` can answer the request from the ETag alone."""
    return lambda tag: bool(parse_preconditions(request).evaluate(Validators((f'"{tag}"',)), is_read=True))


def check_generated_response(request: Request, response: Response) -> Response:
    """Check the preconditions for a response that is generated as it's sent.

    Such a response has no ETag, date or range support. A client that tries to resume it gets the whole body, or 412 if
    it requires an ETag to match.
    """
    return _check_preconditions(request, parse_preconditions(request), Validators(), response.headers) or response


def parse_date_s(text: str) -> int | None:
    """Parse an HTTP date into a Unix timestamp in seconds. Return None if it's invalid."""
    try:
        date = parsedate_to_datetime(text)
    except ValueError, OverflowError:
        return None
    return int(date.replace(tzinfo=date.tzinfo or UTC).timestamp())


def _check_preconditions(
    request: Request, conditions: Preconditions, current: Validators, headers: Mapping[str, str]
) -> Response | None:
    status = conditions.evaluate(current, is_read=request.method in READ_METHODS)
    if status is HTTPStatus.NOT_MODIFIED:
        return Response(None, status, headers)
    return _build_precondition_error() if status else None


def _build_precondition_error() -> Response:
    return _build_error_response(ConditionFailed(path="The file"), HTTPStatus.PRECONDITION_FAILED)


def _build_error_response(error: CloudError, status: HTTPStatus) -> Response:
    response = build_error_response(error)
    response.status_code = status
    return response
