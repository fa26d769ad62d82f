"""Handlers for the operations on buckets, including their listings."""

from __future__ import annotations

import base64
from typing import TYPE_CHECKING
from urllib.parse import quote

from starlette.responses import Response

from cloudgrpc.core.s3.listing import MAX_PAGE_SIZE, ListingQuery
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import S3RequestInvalid
from cloudgrpc.gateway.api.http.compression import CompressedResponse
from cloudgrpc.gateway.api.s3 import bodies
from cloudgrpc.gateway.api.s3.replies import build_response, format_element, format_fields, format_owner
from cloudgrpc.gateway.api.s3.requests import NULL_VERSION

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.s3.listing import ListingPage
    from cloudgrpc.gateway.actions.s3.objects import S3Objects
    from cloudgrpc.gateway.api.s3.requests import S3Request
    from cloudgrpc.gateway.meta.s3.lookup import StoredObject

MAX_BUCKETS_PER_PAGE = 10_000
# Requests may name any region. This is the one that GetBucketLocation's empty answer stands for.
REGION = "us-east-1"


class BucketOperations:
    def __init__(self, objects: S3Objects) -> None:
        self._objects = objects

    async def list_buckets(self, request: S3Request) -> Response:
        prefix = request.query.get("prefix", "")
        marker = _decode_token(request.query.get("continuation-token", ""))
        limit = min(request.parse_number("max-buckets", MAX_BUCKETS_PER_PAGE), MAX_BUCKETS_PER_PAGE)
        page = await self._objects.list_buckets(request.caller, ListingQuery(prefix, "", marker, limit))
        buckets = (
            format_element("Bucket", format_fields(Name=name, CreationDate=format_rfc3339(created_at)))
            for name, created_at in page.items
        )
        return build_response(
            "ListAllMyBucketsResult",
            format_owner(request.caller),
            format_element("Buckets", *buckets),
            format_fields(Prefix=prefix or None, ContinuationToken=_encode_token(page.next_marker)),
        )

    async def create(self, request: S3Request) -> Response:
        bodies.check_bucket_configuration(await bodies.read(request))
        await self._objects.create_bucket(request.target)
        return Response(headers={"Location": quote(f"/{request.bucket}")})

    async def head(self, request: S3Request) -> Response:
        await self._objects.find(request.target)
        return Response(headers={"x-amz-bucket-region": REGION})

    async def delete(self, request: S3Request) -> Response:
        await self._objects.delete_bucket(request.target)
        return Response(status_code=204)

    async def get_location(self, request: S3Request) -> Response:
        await self._objects.find(request.target)
        return build_response("LocationConstraint")

    async def get_versioning(self, request: S3Request) -> Response:
        await self._objects.find(request.target)
        return build_response("VersioningConfiguration")

    async def get_tags(self, request: S3Request) -> Response:
        """Return the tags of a bucket or an object, which never has any."""
        await self._objects.find(request.target)
        return build_response("Tagging", format_element("TagSet"))

    async def list_objects(self, request: S3Request) -> Response:
        query = parse_listing_query(request, request.query.get("marker", ""), "max-keys")
        page = await self._objects.list_objects(request.target, query)
        fields = format_fields(
            Marker=encode_key(request, query.marker), NextMarker=encode_key(request, page.next_marker) or None
        )
        objects = _format_objects(request, page, "Contents", format_owner(request.caller))
        # Unlike the other listings, S3 doesn't encode this one's prefix, and clients don't decode it.
        return _build_listing(request, "ListBucketResult", query, page, fields + objects, prefix=query.prefix)

    async def list_objects_v2(self, request: S3Request) -> Response:
        token = request.query.get("continuation-token")
        start_after = request.query.get("start-after", "")
        query = parse_listing_query(request, _decode_token(token) if token else start_after, "max-keys")
        page = await self._objects.list_objects(request.target, query)
        fields = format_fields(
            KeyCount=page.size,
            ContinuationToken=token,
            NextContinuationToken=_encode_token(page.next_marker),
            StartAfter=encode_key(request, start_after) or None,
        )
        owner = format_owner(request.caller) if request.query.get("fetch-owner") == "true" else ""
        objects = _format_objects(request, page, "Contents", owner)
        prefix = encode_key(request, query.prefix)
        return _build_listing(request, "ListBucketResult", query, page, fields + objects, prefix=prefix)

    async def list_versions(self, request: S3Request) -> Response:
        """List each object's current version."""
        query = parse_listing_query(request, request.query.get("key-marker", ""), "max-keys")
        page = await self._objects.list_objects(request.target, query)
        fields = format_fields(
            KeyMarker=encode_key(request, query.marker),
            VersionIdMarker=request.query.get("version-id-marker", ""),
            NextKeyMarker=encode_key(request, page.next_marker) or None,
            NextVersionIdMarker=NULL_VERSION if page.next_marker else None,
        )
        version = format_fields(VersionId=NULL_VERSION, IsLatest=True) + format_owner(request.caller)
        objects = _format_objects(request, page, "Version", version)
        prefix = encode_key(request, query.prefix)
        return _build_listing(request, "ListVersionsResult", query, page, fields + objects, prefix=prefix)


def parse_listing_query(request: S3Request, marker: str, limit_name: str) -> ListingQuery:
    if request.query.get("encoding-type", "url") != "url":
        raise S3RequestInvalid(s3_code="InvalidArgument", reason='The only supported encoding type is "url".')
    limit = min(request.parse_number(limit_name, MAX_PAGE_SIZE), MAX_PAGE_SIZE)
    return ListingQuery(request.query.get("prefix", ""), request.query.get("delimiter", ""), marker, limit)


def encode_key(request: S3Request, key: str) -> str:
    return quote(key) if "encoding-type" in request.query else key


def format_common_prefixes(request: S3Request, query: ListingQuery, prefixes: Iterable[str]) -> str:
    """Return a listing's delimiter, encoding and common prefixes."""
    fields = format_fields(
        Delimiter=encode_key(request, query.delimiter) or None, EncodingType=request.query.get("encoding-type")
    )
    elements = (format_element("CommonPrefixes", format_fields(Prefix=encode_key(request, name))) for name in prefixes)
    return fields + "".join(elements)


def _build_listing(
    request: S3Request, name: str, query: ListingQuery, page: ListingPage[StoredObject], content: str, *, prefix: str
) -> Response:
    fields = format_fields(Name=request.bucket, Prefix=prefix, MaxKeys=query.limit, IsTruncated=bool(page.next_marker))
    return CompressedResponse(
        build_response(name, fields, content, format_common_prefixes(request, query, page.prefixes))
    )


def _format_objects(request: S3Request, page: ListingPage[StoredObject], name: str, more_fields: str) -> str:
    return "".join(
        format_element(
            name,
            format_fields(
                Key=encode_key(request, key),
                # Whole seconds, as in the Last-Modified header, because clients compare the two.
                LastModified=format_rfc3339(stored.modified_at // 10**6 * 10**6),
                ETag=stored.etags[0],
                Size=stored.size_bytes,
                StorageClass="STANDARD",
            ),
            more_fields,
        )
        for key, stored in page.items
    )


def _encode_token(marker: str) -> str | None:
    return base64.urlsafe_b64encode(marker.encode()).decode().rstrip("=") or None


def _decode_token(token: str) -> str:
    try:
        return base64.b64decode(token, altchars="-_", padded=False, ignorechars=b"").decode()
    except ValueError as error:
        raise S3RequestInvalid(s3_code="InvalidArgument", reason="The continuation token is invalid.") from error
