"""Upload a small file in a single request: PUT /files?parent=FOLDER_ID&name=NAME&request_id=...

Larger files use `tus`, which can resume an interrupted upload.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from starlette.responses import JSONResponse

from cloudgrpc.errors import BodyTooLarge, InvalidField
from cloudgrpc.gateway.api.grpc.services import upload_stream
from cloudgrpc.gateway.api.http import parameters
from cloudgrpc.gateway.api.http.checksum_headers import parse_declared_checksums
from cloudgrpc.gateway.api.http.request_body import RequestBody, get_content_length
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.transfers.uploads import Uploads
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner

MAX_BYTES = 8 << 20


def build_routes(runner: HttpRequestRunner, uploads: Uploads) -> list[Route]:
    return [runner.build_route("/files", FileUploadRoute(runner, uploads).respond, "FileService/UploadFile", ["PUT"])]


class FileUploadRoute:
    def __init__(self, runner: HttpRequestRunner, uploads: Uploads) -> None:
        self._runner = runner
        self._uploads = uploads

    async def respond(self, request: Request) -> Response:
        caller = await self._runner.authenticate(request)
        size = get_content_length(request)
        if size is None:
            raise InvalidField(field="Content-Length", reason="is required")
        if size > MAX_BYTES:
            raise BodyTooLarge(most=f"{MAX_BYTES >> 20} MiB")
        metadata = pb.FileMetadata(
            filename=request.query_params.get("name", ""),
            parent_folder_id=request.query_params.get("parent", ""),
            file_size=size,
            mime_type=request.headers.get("content-type", ""),
            request_id=request.query_params.get("request_id", ""),
            expected_version=parameters.get_number(request, "expected_version"),
            attributes=parameters.parse_attributes(request.query_params),
            only_if_changed=request.query_params.get("only_if_changed") == "1",
        )
        upload = replace(
            upload_stream.parse_request(caller, metadata), stated_checksums=parse_declared_checksums(request)
        )
        result = await self._uploads.upload(upload, RequestBody(request).read)
        return JSONResponse(
            {"fileId": result.file_id, "version": result.version, "checksum": result.digest},
            headers={"Cache-Control": "no-store"},
        )
