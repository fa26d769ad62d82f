"""Serve /thumbnails/{file_id}?version=N and /previews/{file_id}?version=N, and accept thumbnails by PUT."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.actions.photos.previews import MAX_SENT_BYTES
from cloudgrpc.api.http import conditional, parameters
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.http_calls import body_of
from cloudgrpc.core.photos.media import MIME_TYPE

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.photos.previews import Picture, Previews
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.core.photos.media import Size

# The timeout for receiving a thumbnail.
PATIENCE_S = 30.0


def routes(calls: HttpCalls, previews: Previews) -> list[Route]:
    def sending(size: Size) -> Route:
        async def send(request: Request) -> Response:
            caller = await calls.caller_of(request)
            (file_id, version) = _version_in(request)
            picture = await previews.read(caller, file_id, version, size, conditional.is_settled(request))
            return picture_response(request, picture, size, names_version=bool(version))

        return calls.route(f"/{size}s/{{file_id}}", send, "FileService/DownloadFile")

    async def receive(request: Request) -> Response:
        caller = await calls.caller_of(request)
        await previews.store_thumbnail(
            caller, *_version_in(request), await body_of(request, MAX_SENT_BYTES, PATIENCE_S)
        )
        return Response(status_code=204)

    return [
        sending("thumbnail"),
        sending("preview"),
        calls.route("/thumbnails/{file_id}", receive, "FileService/UploadFile", ["PUT"]),
    ]


def picture_response(request: Request, picture: Picture, size: Size, *, names_version: bool) -> Response:
    caching = conditional.KEPT if names_version and picture.tag else conditional.CHECKED
    headers = {**content_headers(f"{size}.jpg", MIME_TYPE), **caching}
    return conditional.from_memory(request, picture.content, headers, picture.tag)


def _version_in(request: Request) -> tuple[str, int]:
    return request.path_params["file_id"], parameters.number(request, "version") or 0
