"""Verify presigned URLs, which carry their signature and expiry in the query.

Both signature versions are accepted, because botocore presigns with version 2 unless it's told otherwise.
"""

from __future__ import annotations

import base64
import hmac
import re
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import parse_qsl

from cloudgrpc.core.s3 import signature
from cloudgrpc.errors import S3RequestInvalid, S3SignatureInvalid

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.s3.signature import SignedRequest

DAY_S = 24 * 3600
# S3's own limit for version 4.
MAX_DAYS = 7

_SIGNATURE_PARAMETER = re.compile(rb"(?:^|&)(?:X-Amz-Signature|AWSAccessKeyId)=")
_V2_PARAMETERS = ("AWSAccessKeyId", "Expires", "Signature")
_V4_PARAMETERS = tuple(
    f"X-Amz-{name}" for name in ("Algorithm", "Credential", "Date", "Expires", "SignedHeaders", "Signature")
)
_SECONDS = re.compile(r"[0-9]{1,18}")
_KEY_ID = re.compile(r"[!-~]{1,128}")


@dataclass(frozen=True)
class PresignedUrl:
    key_id: str
    # Checks the signature with the key's secret. Raises: S3SignatureInvalid.
    verify: Callable[[str], object]


def is_presigned(query_string: bytes) -> bool:
    return _SIGNATURE_PARAMETER.search(query_string) is not None


def extract_key_id(url: str) -> str:
    """Return the access key ID in a presigned URL, whether or not the URL is valid. Return "" for any other text."""
    query = dict(parse_qsl(url.partition("?")[2]))
    key_id = query.get("X-Amz-Credential", query.get("AWSAccessKeyId", "")).partition("/")[0]
    return key_id if _KEY_ID.fullmatch(key_id) else ""


def remove_signature(request: SignedRequest) -> SignedRequest:
    """Return the request that the URL stands for. SDKs move a request's x-amz- headers into the query."""
    query = {name: value for name, value in request.query.items() if name not in _V2_PARAMETERS + _V4_PARAMETERS}
    moved = {name.lower(): query.pop(name) for name in list(query) if name.lower().startswith("x-amz-")}
    return replace(request, query=query, headers={**request.headers, **moved})


def parse(request: SignedRequest, now_s: int, max_days: int) -> PresignedUrl:
    """Check everything that doesn't need the secret. Raises: S3RequestInvalid, S3SignatureInvalid."""
    parse_version = _parse_v4 if "X-Amz-Signature" in request.query else _parse_v2
    url, signed_at_s, expires_at_s = parse_version(request, now_s)
    if expires_at_s - signed_at_s > max_days * DAY_S:
        reason = f"A presigned URL can't be valid for more than {max_days * DAY_S} seconds."
        raise S3SignatureInvalid(s3_code="AccessDenied", reason=reason)
    if signed_at_s > now_s + signature.MAX_CLOCK_SKEW_S:
        reason = "This URL isn't valid yet. Check the clock on the device that created it."
        raise S3SignatureInvalid(s3_code="AccessDenied", reason=reason)
    if now_s > expires_at_s:
        raise S3SignatureInvalid(s3_code="AccessDenied", reason="This URL has expired. Ask for a new one.")
    return url


def _parse_v4(request: SignedRequest, _now_s: int) -> tuple[PresignedUrl, int, int]:
    """Return the URL, when it was signed and when it expires."""
    algorithm, credential, date, lifetime, headers, given = (request.query.get(name, "") for name in _V4_PARAMETERS)
    if algorithm != signature.ALGORITHM or not _SECONDS.fullmatch(lifetime):
        raise _build_malformed_error()
    signed_at = signature.parse_date(date)
    authorization = signature.build_authorization(request.headers, credential, headers, given, signed_at)
    query = {name: value for name, value in request.query.items() if name != "X-Amz-Signature"}
    payload = {signature.PAYLOAD_HEADER: "UNSIGNED-PAYLOAD"}
    covered = replace(request, query=query, headers={**payload, **request.headers})
    signed_at_s = int(signed_at.timestamp())
    url = PresignedUrl(authorization.key_id, partial(signature.verify, covered, authorization))
    return url, signed_at_s, signed_at_s + int(lifetime)


def _parse_v2(request: SignedRequest, now_s: int) -> tuple[PresignedUrl, int, int]:
    """Like `_parse_v4`. Version 2 doesn't say when it was signed, so assume the latest time that a clock could show."""
    key_id, expiry, given = (request.query.get(name, "") for name in _V2_PARAMETERS)
    if not (_KEY_ID.fullmatch(key_id) and _SECONDS.fullmatch(expiry)):
        raise _build_malformed_error()
    url = PresignedUrl(key_id, partial(_verify_v2, remove_signature(request), expiry, given))
    return url, now_s + signature.MAX_CLOCK_SKEW_S, int(expiry)


def _verify_v2(request: SignedRequest, expiry: str, given: str, secret: str) -> None:
    headers = request.headers
    amazon_lines = [f"{name}:{value.strip()}" for name, value in sorted(headers.items()) if name.startswith("x-amz-")]
    lines = [request.method, headers.get("content-md5", ""), headers.get("content-type", ""), expiry, *amazon_lines]
    # Version 2 only signs a fixed list of parameters. A read has no others, so all of them are included here.
    query = "&".join(f"{name}={value}" for name, value in sorted(request.query.items()))
    for path in signature.list_signed_paths(request):
        text = "\n".join([*lines, f"{path}?{query}" if query else path])
        expected = base64.b64encode(hmac.digest(secret.encode(), text.encode(), "sha1"))
        if hmac.compare_digest(expected, given.encode()):
            return
    raise signature.build_mismatch_error()


def _build_malformed_error() -> S3RequestInvalid:
    return S3RequestInvalid(
        s3_code="AuthorizationQueryParametersError",
        reason="This presigned URL is incomplete or invalid. Check that you copied the whole URL.",
    )
