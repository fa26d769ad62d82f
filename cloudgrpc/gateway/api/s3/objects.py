"""Handlers for the operations on objects."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from http import HTTPStatus
from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.core.s3 import checksums, metadata
from cloudgrpc.core.transfers.preconditions import Preconditions
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import ConditionFailed, S3RequestInvalid
from cloudgrpc.gateway.api.http import conditional
from cloudgrpc.gateway.api.s3 import bodies, replies
from cloudgrpc.gateway.api.s3.features import ENCRYPTION_HEADER, SERVER_KEY_ENCRYPTION
from cloudgrpc.gateway.api.s3.object_headers import build_headers
from cloudgrpc.gateway.api.s3.replies import format_document, format_element, format_fields
from cloudgrpc.gateway.api.s3.requests import is_duckdb
from cloudgrpc.gateway.api.webdav.replies import build_xml_response
from cloudgrpc.gateway.meta.s3.write_operations import ObjectCopy

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.core.transfers.preconditions import Validators
    from cloudgrpc.gateway.actions.s3.objects import S3Objects
    from cloudgrpc.gateway.actions.webdav.failed_uploads import FailedUploads
    from cloudgrpc.gateway.api.http.conditional import ByteSelection
    from cloudgrpc.gateway.api.http.downloads import FileDownloadRoute
    from cloudgrpc.gateway.api.s3.requests import S3Request
    from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest

_FROM_OFFSET = re.compile(r"bytes=[0-9]")


class ObjectOperations:
    def __init__(self, objects: S3Objects, files: FileDownloadRoute, failed_uploads: FailedUploads) -> None:
        self._failed_uploads = failed_uploads
        self._objects = objects
        self._files = files

    async def get(self, request: S3Request) -> Response:
        if request.key.endswith("/"):
            marker = await self._objects.find_marker(request.target)
            headers = build_headers(request, marker.metadata.headers, metadata.FOLDER_TYPE)
            selection = _select(request, marker.validators, 0, headers)
            return selection if isinstance(selection, Response) else Response(b"", headers=selection.headers)

        found, opened = await self._objects.open(request.target, is_public=request.is_presigned)
        described = found.stored.metadata
        size_bytes = found.file.size_bytes
        headers = build_headers(request, described.headers, found.file.mime_type)
        if found.file.seal:
            headers[ENCRYPTION_HEADER] = SERVER_KEY_ENCRYPTION
        selection = _select(request, found.validators, size_bytes, headers)
        if isinstance(selection, Response):
            return selection
        if "partNumber" in request.query:
            selection = _select_part(request, selection, described, size_bytes)
        # A client verifies what it receives against the checksum, so it mustn't get one with a range.
        if request.headers.get("x-amz-checksum-mode", "").upper() == "ENABLED" and selection.status == HTTPStatus.OK:
            selection.headers.update(replies.build_checksum_headers(described))
        part = replace(opened, offset=selection.part.start, length=len(selection.part))
        return await self._files.send(request.http, part, selection.headers, selection.status)

    async def put(self, request: S3Request) -> Response:
        headers = metadata.select_headers(request.headers)
        return replies.build_upload_response(await self._objects.put(request.target, request.open_content(), headers))

    async def copy(self, request: S3Request) -> Response:
        directive = request.headers.get("x-amz-metadata-directive", "COPY")
        if directive not in {"COPY", "REPLACE"}:
            raise S3RequestInvalid(s3_code="InvalidArgument", reason="The metadata directive must be COPY or REPLACE.")
        headers = metadata.select_headers(request.headers) if directive == "REPLACE" else None
        algorithm = checksums.parse_algorithm(request.headers.get("x-amz-checksum-algorithm", ""))
        copy_request = ObjectCopy(request.parse_copy_source(), request.target, headers, algorithm)

        async def copy() -> str:
            copied = await self._objects.copy(copy_request)
            modified = format_fields(LastModified=format_rfc3339(copied.modified_at // 10**6 * 10**6))
            return format_document("CopyObjectResult", modified, replies.format_etag_and_checksum(copied.metadata))

        # Only computing a checksum is slow. Any other copy keeps its chance to report an error.
        if algorithm:
            return await replies.build_slow_response(copy())
        return build_xml_response(await copy(), HTTPStatus.OK)

    async def delete(self, request: S3Request) -> Response:
        (error,) = await self._objects.delete([self._describe_deletion(request, request.target)])
        if error:
            raise error
        return Response(status_code=204)

    async def delete_many(self, request: S3Request) -> Response:
        objects, is_quiet = await asyncio.to_thread(bodies.parse_deletions, await bodies.read(request))

        def to_request(fields: Mapping[str, str]) -> ObjectRequest:
            target = replace(request.target, key=fields["Key"], conditions=Preconditions(match=fields.get("ETag", "")))
            return self._describe_deletion(request, target)

        async def delete() -> str:
            outcomes = await self._objects.delete([to_request(fields) for fields in objects])
            results = []
            for fields, error in zip(objects, outcomes, strict=True):
                key = format_fields(Key=fields["Key"], VersionId=fields.get("VersionId") or None)
                if error:
                    results.append(format_element("Error", key, replies.format_error_fields(error)))
                elif not is_quiet:
                    results.append(format_element("Deleted", key))
            return format_document("DeleteResult", *results)

        return await replies.build_slow_response(delete())

    def _describe_deletion(self, request: S3Request, target: ObjectRequest) -> ObjectRequest:
        has_failed = self._failed_uploads.has_just_failed(request.key_id, (target.bucket, target.key))
        return replace(target, is_by_duckdb=is_duckdb(request.headers), has_upload_failed=has_failed)


def _select(
    request: S3Request, current: Validators, size_bytes: int, headers: Mapping[str, str]
) -> ByteSelection | Response:
    """Like `conditional.select`, but raise errors, so that they're sent in S3's format."""
    selection = conditional.select(request.http, current, size_bytes, headers)
    status = selection.status_code if isinstance(selection, Response) else selection.status
    if status == HTTPStatus.PRECONDITION_FAILED:
        raise ConditionFailed(path=request.target.path)
    # Unlike in HTTP, where the range is ignored, an empty object has no byte at any offset.
    is_empty_range = status == HTTPStatus.OK and not size_bytes and _FROM_OFFSET.match(request.headers.get("range", ""))
    if status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE or is_empty_range:
        raise S3RequestInvalid(s3_code="InvalidRange", reason=f"The object is only {size_bytes} bytes long.")
    return selection


def _select_part(
    request: S3Request, whole: ByteSelection, described: metadata.ObjectMetadata, size_bytes: int
) -> ByteSelection:
    """Select the bytes that were uploaded as the requested part."""
    if "range" in request.headers:
        raise S3RequestInvalid(s3_code="InvalidRequest", reason="A request can't have both a range and a part number.")
    part, count = described.find_part(request.parse_number("partNumber", 0), size_bytes)
    headers = whole.headers | ({"x-amz-mp-parts-count": str(count)} if described.part_runs else {})
    if not part:
        return replace(whole, part=part, headers=headers)
    headers["Content-Range"] = f"bytes {part.start}-{part.stop - 1}/{size_bytes}"
    return replace(whole, part=part, status=HTTPStatus.PARTIAL_CONTENT, headers=headers)
