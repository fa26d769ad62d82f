"""Verify requests signed with AWS Signature Version 4 in their Authorization header.

Header values are Latin-1 strings, which represent the bytes that were sent.
"""

from __future__ import annotations

import hashlib
import hmac
import itertools
import re
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING
from urllib.parse import quote, unquote_to_bytes

from cloudgrpc.errors import S3RequestInvalid, S3SignatureInvalid

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

ALGORITHM = "AWS4-HMAC-SHA256"
PAYLOAD_HEADER = "x-amz-content-sha256"
EMPTY_SHA256 = hashlib.sha256().hexdigest()
MAX_CLOCK_SKEW_S = 15 * 60

_TIMESTAMP_FORMAT = "%Y%m%dT%H%M%SZ"
_TIMESTAMP = re.compile(r"[0-9]{8}T[0-9]{6}Z")
_CREDENTIAL = re.compile(r"(?P<key_id>[!-.0-~]{1,128})/(?P<scope>[0-9]{8}/[!-.0-~]{0,128}/s3/aws4_request)")
_SIGNATURE = re.compile(r"[0-9a-f]{64}")
_SPACES = re.compile(r"[ \t]+")

# Some clients sign these headers, although they only concern one connection and a proxy may remove them.
_REMOVED_BY_PROXIES = {"expect": "100-continue", "transfer-encoding": "chunked", "content-length": "0"}

# The values of Accept-Encoding that the AWS SDK for Go signs. Cloudflare replaces them with its own.
_SIGNED_ENCODINGS = ("identity", "gzip")


@dataclass(frozen=True)
class SignedRequest:
    """The parts of a request that its signature covers. Repeated headers are joined with commas."""

    method: str
    # The path as it was sent, without decoding.
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]


@dataclass(frozen=True)
class Authorization:
    """What a request claims about its signature."""

    key_id: str
    # As in "20270104/us-east-1/s3/aws4_request". Any region is accepted.
    scope: str
    timestamp: str
    signed_headers: tuple[str, ...]
    signature: str


class SignatureChain:
    """Verifies the signatures of a body's frames. Each one covers the previous one, starting with the request's."""

    def __init__(self, authorization: Authorization, secret: str) -> None:
        self._authorization = authorization
        self._previous = authorization.signature
        self._key = f"AWS4{secret}".encode()
        for part in authorization.scope.split("/"):
            self._key = hmac.digest(self._key, part.encode(), "sha256")

    def is_valid(self, signature: str, kind: str, *lines: str) -> bool:
        text = "\n".join([ALGORITHM + kind, self._authorization.timestamp, self._authorization.scope, *lines])
        expected = hmac.digest(self._key, text.encode(), "sha256").hex()
        return hmac.compare_digest(expected.encode(), signature.encode())

    def check_frame(self, sha256: str, signature: str) -> None:
        """Raises: S3SignatureInvalid."""
        self._advance(signature, "-PAYLOAD", EMPTY_SHA256, sha256)

    def check_trailer(self, sha256: str, signature: str) -> None:
        """Raises: S3SignatureInvalid."""
        self._advance(signature, "-TRAILER", sha256)

    def _advance(self, signature: str, kind: str, *hashes: str) -> None:
        if not self.is_valid(signature, kind, self._previous, *hashes):
            raise S3SignatureInvalid(s3_code="SignatureDoesNotMatch", reason="The body doesn't match its signature.")
        self._previous = signature


def parse_authorization(headers: Mapping[str, str], now_s: int) -> Authorization:
    """Parse a request's Authorization header, and check everything that doesn't need the secret.

    Raises: S3RequestInvalid, S3SignatureInvalid.
    """
    algorithm, _, rest = headers.get("authorization", "").partition(" ")
    if algorithm != ALGORITHM:
        raise S3RequestInvalid(s3_code="InvalidRequest", reason=f"Use signature version 4 ({ALGORITHM}).")
    fields = dict(field.strip().partition("=")[::2] for field in rest.split(","))
    if PAYLOAD_HEADER not in headers:
        raise S3RequestInvalid(s3_code="InvalidRequest", reason=f"The {PAYLOAD_HEADER} header is required.")
    signed_at = parse_date(headers.get("x-amz-date") or headers.get("date", ""))
    if abs(signed_at.timestamp() - now_s) > MAX_CLOCK_SKEW_S:
        reason = f"The request time differs from the server time by more than {MAX_CLOCK_SKEW_S // 60} minutes."
        raise S3SignatureInvalid(s3_code="RequestTimeTooSkewed", reason=reason)
    credential, names, signature = (fields.get(name, "") for name in ("Credential", "SignedHeaders", "Signature"))
    return build_authorization(headers, credential, names, signature, signed_at)


def build_authorization(
    headers: Mapping[str, str], credential_text: str, signed_names: str, signature: str, signed_at: datetime
) -> Authorization:
    """Check the fields of a signature, whether from a header or a query. Raises: see `parse_authorization`."""
    credential = _CREDENTIAL.fullmatch(credential_text)
    if not (credential and _SIGNATURE.fullmatch(signature)):
        raise S3RequestInvalid(s3_code="AuthorizationHeaderMalformed", reason="The credential or signature is invalid.")

    signed_headers = tuple(signed_names.split(";"))
    # The payload's hash is part of every signature anyway.
    required = {"host", *(name for name in headers if name.startswith("x-amz-"))} - {PAYLOAD_HEADER}
    if unsigned := required.difference(signed_headers):
        raise S3SignatureInvalid(s3_code="AccessDenied", reason=f"The {min(unsigned)[:100]} header must be signed.")

    timestamp = signed_at.strftime(_TIMESTAMP_FORMAT)
    if credential["scope"][:8] != timestamp[:8]:
        reason = "The credential date doesn't match the request date."
        raise S3RequestInvalid(s3_code="AuthorizationHeaderMalformed", reason=reason)
    return Authorization(credential["key_id"], credential["scope"], timestamp, signed_headers, signature)


def verify(request: SignedRequest, authorization: Authorization, secret: str) -> SignatureChain:
    """Check a request's signature, and return the verifier for its body's frames. Raises: S3SignatureInvalid."""
    chain = SignatureChain(authorization, secret)
    for canonical in _iter_canonical_requests(request, authorization.signed_headers):
        if chain.is_valid(authorization.signature, "", hashlib.sha256(canonical).hexdigest()):
            return chain
    raise build_mismatch_error()


def build_mismatch_error() -> S3SignatureInvalid:
    reason = "The signature is incorrect. If there's a reverse proxy, it must not change the Host header or the path."
    return S3SignatureInvalid(s3_code="SignatureDoesNotMatch", reason=reason)


def list_signed_paths(request: SignedRequest) -> list[str]:
    """Return the path as it was sent, and its canonical encoding. Clients may sign either."""
    return list(dict.fromkeys([request.path, quote(unquote_to_bytes(request.path.encode("latin-1")))]))


def _iter_canonical_requests(request: SignedRequest, names: tuple[str, ...]) -> Iterator[bytes]:
    """Yield each text that the client may have signed. They all describe the same operation."""
    pairs = sorted((quote(name, safe=""), quote(value, safe="")) for name, value in request.query.items())
    query = "&".join(f"{name}={value}" for name, value in pairs)
    values = {
        name: _SPACES.sub(" ", request.headers.get(name, _REMOVED_BY_PROXIES.get(name, ""))).strip(" ")
        for name in names
    }
    replacements = [{"accept-encoding": encoding} for encoding in _SIGNED_ENCODINGS if "accept-encoding" in values]
    for replacement, path in itertools.product([{}, *replacements], list_signed_paths(request)):
        lines = "".join(f"{name}:{value}\n" for name, value in (values | replacement).items())
        parts = request.method, path, query, lines, ";".join(names), request.headers[PAYLOAD_HEADER]
        yield "\n".join(parts).encode("latin-1", errors="replace")


def parse_date(text: str) -> datetime:
    with suppress(ValueError, OverflowError):
        date = datetime.fromisoformat(text) if _TIMESTAMP.fullmatch(text) else parsedate_to_datetime(text)
        return date.replace(tzinfo=date.tzinfo or UTC).astimezone(UTC)
    raise S3SignatureInvalid(s3_code="AccessDenied", reason="The request needs a valid X-Amz-Date or Date header.")
