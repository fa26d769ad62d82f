"""Send and receive thumbnails: GET and PUT /thumbnails/{file_id}?version=N."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc.actions.files.thumbnails import MAX_BYTES, MIME_TYPE
from cloudgrpc.api.http import conditional, parameters
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.downloads import CACHED
from cloudgrpc.api.http.http_calls import body_of

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.files.thumbnails import Thumbnails
    from cloudgrpc.api.http.http_calls import HttpCalls

PATH = "/thumbnails/{file_id}"
PATIENCE_S = 30.0  # for the picture to arrive


def routes(calls: HttpCalls, thumbnails: Thumbnails) -> list[Route]:
    async def send(request: Request) -> Response:
        picture = await thumbnails.read(await calls.caller_of(request), *_version_in(request))
        headers = {**content_headers("thumbnail.jpg", MIME_TYPE), "Cache-Control": CACHED}
        return conditional.from_memory(request, picture, headers)

    async def receive(request: Request) -> Response:
        caller = await calls.caller_of(request)
        await thumbnails.store(caller, *_version_in(request), await body_of(request, MAX_BYTES, PATIENCE_S))
        return Response(status_code=204)

    return [
        calls.route(PATH, send, "FileService/DownloadFile"),
        calls.route(PATH, receive, "FileService/UploadFile", ["PUT"]),
    ]


def _version_in(request: Request) -> tuple[str, int]:
    return request.path_params["file_id"], parameters.number(request, "version") or 0
