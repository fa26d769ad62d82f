"""Serve /thumbnails/{file_id}?version=N and /previews/{file_id}?version=N, and accept thumbnails by PUT."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.core.photos.media import MIME_TYPE
from cloudgrpc.gateway.actions.photos.previews import MAX_CLIENT_THUMBNAIL_BYTES
from cloudgrpc.gateway.api.http import conditional, parameters
from cloudgrpc.gateway.api.http.content_headers import build_content_headers
from cloudgrpc.gateway.api.http.http_calls import read_body

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.gateway.actions.photos.previews import PreviewImage, PreviewProvider
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner

# The timeout for receiving a thumbnail.
PATIENCE_S = 30.0


def build_routes(runner: HttpRequestRunner, previews: PreviewProvider) -> list[Route]:
    def build_image_route(size: Size) -> Route:
        async def send(request: Request) -> Response:
            caller = await runner.authenticate(request)
            (file_id, version) = _parse_file_id_and_version(request)
            image = await previews.read(caller, file_id, version, size, conditional.make_etag_check(request))
            return build_picture_response(request, image, size, names_version=bool(version))

        return runner.build_route(f"/{size}s/{{file_id}}", send, "FileService/DownloadFile")

    async def receive(request: Request) -> Response:
        caller = await runner.authenticate(request)
        await previews.store_thumbnail(
            caller,
            *_parse_file_id_and_version(request),
            await read_body(request, MAX_CLIENT_THUMBNAIL_BYTES, PATIENCE_S),
        )
        return Response(status_code=204)

    return [
        build_image_route("thumbnail"),
        build_image_route("preview"),
        runner.build_route("/thumbnails/{file_id}", receive, "FileService/UploadFile", ["PUT"]),
    ]


def build_picture_response(request: Request, image: PreviewImage, size: Size, *, names_version: bool) -> Response:
    caching = conditional.CACHE_IMMUTABLE if names_version and image.tag else conditional.CACHE_REVALIDATE
    headers = {**build_content_headers(f"{size}.jpg", MIME_TYPE), **caching}
    return conditional.from_memory(request, image.content, headers, image.tag)


def _parse_file_id_and_version(request: Request) -> tuple[str, int]:
    return request.path_params["file_id"], parameters.get_number(request, "version") or 0
