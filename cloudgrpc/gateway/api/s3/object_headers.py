"""Choose the headers of an object's response. Objects share the web app's origin, so none may run or be cached."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE
from cloudgrpc.core.s3 import metadata
from cloudgrpc.errors import S3RequestInvalid
from cloudgrpc.gateway.api.http import content_headers

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.gateway.api.s3.requests import S3Request

# The parameters with which a GET chooses its response's headers. The last one is accepted, but has no effect.
RESPONSE_PARAMETERS = (*(f"response-{name}" for name in metadata.STANDARD_HEADERS), "response-cache-control")

# "no-transform" stops a proxy from compressing an object, which would change its ETag.
_SECURITY_HEADERS = {**content_headers.SANDBOX_HEADERS, "Cache-Control": "private, no-store, no-transform"}
# A presigned URL is its own credential, so any site that knows it may use it.
_PRESIGNED_HEADERS = {
    "Cross-Origin-Resource-Policy": "cross-origin",
    "Access-Control-Allow-Origin": "*",
    "Referrer-Policy": "no-referrer",
    "X-Robots-Tag": "noindex, nofollow",
}

_MIME_TYPE = re.compile(r"[!-~]+( [!-~]+)*")
_ATTACHMENT = re.compile(r"attachment\s*(;|$)", re.IGNORECASE)


def build_headers(request: S3Request, stored: Mapping[str, str], mime_type: str) -> dict[str, str]:
    """Return an object's headers with the request's overrides. Raises: S3RequestInvalid."""
    # Other protocols store whatever type the client reports, which may not be a valid header.
    headers = {"content-type": mime_type if _MIME_TYPE.fullmatch(mime_type) else UNKNOWN_TYPE, **stored}
    headers |= _parse_overrides(request) | _SECURITY_HEADERS
    # A browser can't navigate with an Authorization header, and programs would store an invented disposition on copies.
    if not request.is_presigned:
        return headers

    is_attachment = bool(_ATTACHMENT.match(headers.get("content-disposition", "")))
    is_inline = not is_attachment and headers["content-type"] in content_headers.INLINE_TYPES
    if not (is_inline or is_attachment):
        headers["content-disposition"] = "attachment"
    policy = content_headers.choose_policy(headers["content-type"], is_inline=is_inline)
    return headers | _PRESIGNED_HEADERS | {"Content-Security-Policy": policy.replace(content_headers.OWN_FRAMES, "")}


def _parse_overrides(request: S3Request) -> dict[str, str]:
    overrides = {}
    for name in metadata.STANDARD_HEADERS:
        if value := request.query.get(f"response-{name}", "").strip():
            if not value.isprintable():
                raise S3RequestInvalid(
                    s3_code="InvalidArgument", reason=f"response-{name} can't contain control characters."
                )
            overrides[name] = value.encode().decode("latin-1")
    return overrides
