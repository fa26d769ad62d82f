"""Serve /thumbnails/{file_id}?version=N and /previews/{file_id}?version=N, and accept thumbnails by PUT."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.actions.photos.previews import MAX_CLIENT_THUMBNAIL_BYTES
from cloudgrpc.api.http import conditional, parameters
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.http_calls import read_body
from cloudgrpc.core.photos.media import MIME_TYPE

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.photos.previews import PreviewImage, PreviewProvider
    from cloudgrpc.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.core.photos.media import Size

# The timeout for receiving a thumbnail.
PATIENCE_S = 30.0


def routes(calls: HttpRequestRunner, previews: PreviewProvider) -> list[Route]:
    def sending(size: Size) -> Route:
        async def send(request: Request) -> Response:
            caller = await calls.authenticate(request)
            (file_id, version) = _file_id_and_version(request)
            picture = await previews.read(caller, file_id, version, size, conditional.make_etag_check(request))
            return picture_response(request, picture, size, names_version=bool(version))

        return calls.route(f"/{size}s/{{file_id}}", send, "FileService/DownloadFile")

    async def receive(request: Request) -> Response:
        caller = await calls.authenticate(request)
        await previews.store_thumbnail(
            caller, *_file_id_and_version(request), await read_body(request, MAX_CLIENT_THUMBNAIL_BYTES, PATIENCE_S)
        )
        return Response(status_code=204)

    return [
        sending("thumbnail"),
        sending("preview"),
        calls.route("/thumbnails/{file_id}", receive, "FileService/UploadFile", ["PUT"]),
    ]


def picture_response(request: Request, picture: PreviewImage, size: Size, *, names_version: bool) -> Response:
    caching = conditional.CACHE_IMMUTABLE if names_version and picture.tag else conditional.CACHE_REVALIDATE
    headers = {**content_headers(f"{size}.jpg", MIME_TYPE), **caching}
    return conditional.from_memory(request, picture.content, headers, picture.tag)


def _file_id_and_version(request: Request) -> tuple[str, int]:
    return request.path_params["file_id"], parameters.get_number(request, "version") or 0
