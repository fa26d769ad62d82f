"""Handlers for the operations on multipart uploads."""

from __future__ import annotations

import asyncio
import re
from typing import TYPE_CHECKING
from urllib.parse import quote

from starlette.responses import Response

from cloudgrpc.core.s3 import checksums, metadata
from cloudgrpc.core.s3.completion import MAX_PART_NUMBER, Completion
from cloudgrpc.core.s3.listing import MAX_PAGE_SIZE, build_upload_page
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import S3RequestInvalid
from cloudgrpc.gateway.api.s3 import bodies, replies
from cloudgrpc.gateway.api.s3.buckets import encode_key, format_common_prefixes, parse_listing_query
from cloudgrpc.gateway.api.s3.replies import (
    build_response,
    format_document,
    format_element,
    format_fields,
    format_owner,
)
from cloudgrpc.gateway.api.s3.requests import COPY_SOURCE, parse_number

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.s3.multipart import S3MultipartUploads
    from cloudgrpc.gateway.api.s3.requests import S3Request

_COPY_RANGE = re.compile(r"bytes=([0-9]{1,18})-([0-9]{1,18})")


class MultipartOperations:
    def __init__(self, uploads: S3MultipartUploads) -> None:
        self._uploads = uploads

    async def create(self, request: S3Request) -> Response:
        algorithm = checksums.parse_algorithm(request.headers.get("x-amz-checksum-algorithm", ""))
        checksum_type = checksums.choose_type(algorithm, request.headers.get("x-amz-checksum-type", ""))
        headers = metadata.select_headers(request.headers)
        described = metadata.ObjectMetadata(headers=headers, algorithm=algorithm, checksum_type=checksum_type)
        name = await self._uploads.begin(request.target, described)
        fields = format_fields(Bucket=request.bucket, Key=request.key, UploadId=name)
        response = build_response("InitiateMultipartUploadResult", fields)
        if algorithm:
            response.headers["x-amz-checksum-algorithm"] = algorithm.upper()
            response.headers["x-amz-checksum-type"] = checksum_type
        return response

    async def put_part(self, request: S3Request) -> Response:
        number = _parse_part_number(request)
        found = await self._uploads.find_open(request.target, request.query["uploadId"])
        content = request.open_content(found.metadata.algorithm)
        return replies.build_upload_response(await self._uploads.put_part(request.target, found, number, content))

    async def copy_part(self, request: S3Request) -> Response:
        number = _parse_part_number(request)
        source = request.parse_copy_source()
        found = await self._uploads.find_open(request.target, request.query["uploadId"])
        content = await self._uploads.open_source(source, _parse_copy_range(request), found.metadata.algorithm)

        async def copy() -> str:
            part = await self._uploads.put_part(request.target, found, number, content)
            modified = format_fields(LastModified=format_rfc3339(part.uploaded_at))
            return format_document("CopyPartResult", modified, replies.format_etag_and_checksum(part))

        return await replies.build_slow_response(copy())

    async def complete(self, request: S3Request) -> Response:
        parts = await asyncio.to_thread(bodies.parse_parts, await bodies.read(request, has_own_checksum=False))
        algorithm, checksum = checksums.find_declared(request.headers)
        size = request.headers.get("x-amz-mp-object-size")
        size_bytes = None if size is None else parse_number(size, "x-amz-mp-object-size")
        completion = Completion(parts, algorithm, checksum, request.headers.get("x-amz-checksum-type", ""), size_bytes)

        async def complete() -> str:
            described = await self._uploads.complete(request.target, request.query["uploadId"], completion)
            return format_document(
                "CompleteMultipartUploadResult",
                format_fields(Location=quote(request.target.path), Bucket=request.bucket, Key=request.key),
                replies.format_etag_and_checksum(described),
                format_fields(ChecksumType=described.checksum_type or None),
            )

        return await replies.build_slow_response(complete())

    async def abort(self, request: S3Request) -> Response:
        await self._uploads.abort(request.target, request.query["uploadId"])
        return Response(status_code=204)

    async def list_parts(self, request: S3Request) -> Response:
        marker = request.parse_number("part-number-marker", 0)
        limit = min(request.parse_number("max-parts", MAX_PAGE_SIZE), MAX_PAGE_SIZE)
        found = await self._uploads.find_open(request.target, request.query["uploadId"], with_parts=True)
        stored = await asyncio.to_thread(found.describe_parts)
        remaining = [number for number in stored if number > marker]
        numbers = remaining[:limit]
        fields = format_fields(
            Bucket=request.bucket,
            Key=request.key,
            UploadId=request.query["uploadId"],
            PartNumberMarker=marker,
            NextPartNumberMarker=max(numbers, default=marker),
            MaxParts=limit,
            IsTruncated=0 < limit < len(remaining),
            ChecksumAlgorithm=found.metadata.algorithm.upper() or None,
            ChecksumType=found.metadata.checksum_type or None,
        )
        parts = (
            format_element(
                "Part",
                format_fields(PartNumber=number, Size=stored[number].size_bytes),
                format_fields(LastModified=format_rfc3339(stored[number].metadata.uploaded_at)),
                replies.format_etag_and_checksum(stored[number].metadata),
            )
            for number in numbers
        )
        return build_response("ListPartsResult", fields, _format_ownership(request), *parts)

    async def list_uploads(self, request: S3Request) -> Response:
        query = parse_listing_query(request, request.query.get("key-marker", ""), "max-uploads")
        name_marker = request.query.get("upload-id-marker", "")
        page = build_upload_page(query, name_marker, await self._uploads.list_open(request.target))
        is_last_an_upload = bool(page.items) and page.items[-1][0] == page.next_marker
        fields = format_fields(
            Bucket=request.bucket,
            KeyMarker=encode_key(request, query.marker),
            UploadIdMarker=name_marker,
            NextKeyMarker=encode_key(request, page.next_marker),
            NextUploadIdMarker=page.items[-1][1].name if is_last_an_upload else "",
            Prefix=encode_key(request, query.prefix),
            MaxUploads=query.limit,
            IsTruncated=bool(page.next_marker),
        )
        uploads = (
            format_element(
                "Upload",
                format_fields(Key=encode_key(request, key), UploadId=upload.name),
                format_fields(Initiated=format_rfc3339(upload.created_at)),
                _format_ownership(request),
            )
            for key, upload in page.items
        )
        prefixes = format_common_prefixes(request, query, page.prefixes)
        return build_response("ListMultipartUploadsResult", fields, *uploads, prefixes)


def _format_ownership(request: S3Request) -> str:
    owners = format_owner(request.caller, "Initiator") + format_owner(request.caller)
    return owners + format_fields(StorageClass="STANDARD")


def _parse_part_number(request: S3Request) -> int:
    number = request.parse_number("partNumber", 0)
    if not 1 <= number <= MAX_PART_NUMBER:
        raise S3RequestInvalid(s3_code="InvalidArgument", reason=f"partNumber must be from 1 to {MAX_PART_NUMBER}.")
    return number


def _parse_copy_range(request: S3Request) -> range | None:
    text = request.headers.get(f"{COPY_SOURCE}-range")
    if text is None:
        return None
    match = _COPY_RANGE.fullmatch(text)
    if match is None or int(match[1]) > int(match[2]):
        raise S3RequestInvalid(
            s3_code="InvalidArgument", reason="The copy source range must be in the format bytes=FIRST-LAST."
        )
    return range(int(match[1]), int(match[2]) + 1)
