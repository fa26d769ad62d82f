"""Parse the path, query and headers of an S3 request. Invalid values raise S3RequestInvalid."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING
from urllib.parse import unquote_to_bytes

from cloudgrpc.core.s3.payload import Payload
from cloudgrpc.core.s3.signature import SignedRequest
from cloudgrpc.core.transfers.preconditions import Preconditions
from cloudgrpc.errors import S3NotImplemented, S3RequestInvalid
from cloudgrpc.gateway.actions.s3 import content
from cloudgrpc.gateway.api.http.conditional import parse_date_s, parse_preconditions
from cloudgrpc.gateway.api.http.request_body import RequestBody
from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest

if TYPE_CHECKING:
    from collections.abc import Mapping

    from starlette.requests import Request

    from cloudgrpc.core.s3.signature import SignatureChain
    from cloudgrpc.gateway.actions.s3.content import IncomingContent
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

COPY_SOURCE = "x-amz-copy-source"

# The ID that S3 gives the only version of an object in a bucket without versioning.
NULL_VERSION = "null"

_NUMBER = re.compile(r"[0-9]{1,18}")


@dataclass(frozen=True)
class S3Request:
    """An authenticated request."""

    http: Request
    caller: Caller
    # "" for a request to the service.
    bucket: str
    # "" for a request to the bucket.
    key: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    # None for a presigned URL, which can't have a body.
    chain: SignatureChain | None
    # The S3 access key ID.
    key_id: str

    @property
    def is_presigned(self) -> bool:
        return self.chain is None

    @cached_property
    def target(self) -> ObjectRequest:
        return ObjectRequest(self.caller, self.bucket, self.key, parse_preconditions(self.http))

    def parse_copy_source(self) -> ObjectRequest:
        path, _, query = self.headers[COPY_SOURCE].partition("?")
        check_version_id(query.removeprefix("versionId=") or None)
        bucket, key = split_path(path.replace("+", " "))
        if not (bucket and key):
            raise S3RequestInvalid(
                s3_code="InvalidArgument", reason="The copy source must include a bucket name and an object key."
            )
        conditions = Preconditions(
            match=self.headers.get(f"{COPY_SOURCE}-if-match", ""),
            none_match=self.headers.get(f"{COPY_SOURCE}-if-none-match", ""),
            unmodified_since_s=parse_date_s(self.headers.get(f"{COPY_SOURCE}-if-unmodified-since", "")),
            modified_since_s=parse_date_s(self.headers.get(f"{COPY_SOURCE}-if-modified-since", "")),
        )
        return ObjectRequest(self.caller, bucket, key, conditions)

    def open_content(self, kept_algorithm: str = "") -> IncomingContent:
        return content.from_body(RequestBody(self.http).read_strict, Payload(self.headers, self.chain, kept_algorithm))

    def parse_number(self, name: str, default: int) -> int:
        return parse_number(self.query[name], name) if self.query.get(name) else default


def to_signed_request(request: Request) -> SignedRequest:
    headers: dict[str, str] = {}
    for name, value in request.headers.items():
        headers[name] = f"{headers[name]},{value}" if name in headers else value
    query: dict[str, str] = {}
    for pair in filter(None, request.scope["query_string"].decode("latin-1").replace("+", " ").split("&")):
        name, _, value = map(_decode, pair.partition("="))
        if name in query:
            raise S3RequestInvalid(
                s3_code="InvalidArgument", reason=f"The parameter {name[:100]} can only appear once."
            )
        query[name] = value
    return SignedRequest(request.method, request.scope["raw_path"].decode("latin-1"), query, headers)


def is_duckdb(headers: Mapping[str, str]) -> bool:
    return headers.get("user-agent", "").startswith("duckdb/")


def split_path(path: str) -> tuple[str, str]:
    """Return the bucket and the key in an encoded path. Unlike a file path, it's never normalised."""
    bucket, _, key = _decode(path).removeprefix("/").partition("/")
    if key and not bucket:
        raise S3RequestInvalid(s3_code="InvalidURI", reason="The path must start with a bucket name.")
    return bucket, key


def parse_number(text: str, name: str) -> int:
    if not _NUMBER.fullmatch(text):
        raise S3RequestInvalid(s3_code="InvalidArgument", reason=f"{name} must be a whole number.")
    return int(text)


def check_version_id(version_id: str | None) -> None:
    """Raises: S3NotImplemented for anything but the current version."""
    if version_id not in {None, NULL_VERSION}:
        raise S3NotImplemented(reason="Previous versions aren't available through S3. Use the web app.")


def _decode(text: str) -> str:
    try:
        return unquote_to_bytes(text.encode("latin-1")).decode()
    except UnicodeDecodeError as error:
        raise S3RequestInvalid(s3_code="InvalidURI", reason="The URL must be encoded in UTF-8.") from error
