"""Send files in formats that every phone shows: /videos/{file_id}?version=N and /jpegs/{file_id}?version=N.

With &state=1, a video's address answers with the state of its copy. &play=1 asks for one.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from starlette.responses import JSONResponse, Response

from cloudgrpc.actions.transfers.downloads import SLOW_PIECE_BYTES
from cloudgrpc.api.http import conditional, parameters
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.downloads import FileDownload
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.core.photos.media import MIME_TYPE
from cloudgrpc.core.transfers.preconditions import Validators

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.photos.jpegs import Jpegs
    from cloudgrpc.actions.photos.video_copies import VideoCopies
    from cloudgrpc.actions.transfers.downloads import Downloads, Opened
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.api.http.streamed_response import Write


class Conversions:
    """No result has the position where it was taken."""

    def __init__(self, calls: HttpCalls, downloads: Downloads, videos: VideoCopies, jpegs: Jpegs) -> None:
        self._calls = calls
        self._downloads = downloads
        self.videos = videos
        self.jpegs = jpegs

    def routes(self) -> list[Route]:
        def route(folder: str, answer: Callable[[Request, Opened], Awaitable[Response]]) -> Route:
            async def send(request: Request) -> Response:
                caller = await self._calls.caller_of(request)
                version = parameters.number(request, "version") or 0
                return await answer(
                    request, await self._downloads.open(caller, request.path_params["file_id"], version)
                )

            return self._calls.route(f"/{folder}/{{file_id}}", send, "FileService/DownloadFile")

        return [route("videos", self.video), route("jpegs", self.jpeg)]

    async def video(self, request: Request, original: Opened) -> Response:
        """Return a video's small copy, or its state. Raises: Missing."""
        if parameters.is_set(request, "state"):
            state = await self.videos.state(original.file, is_played=parameters.is_set(request, "play"))
            return JSONResponse({"state": state}, headers=conditional.CHECKED)
        copy, tag = await self.videos.open(original)
        modified_s = copy.file.modified_at // 10**6
        return await FileDownload(self._calls, self._downloads).answer(request, copy, (f'"{tag}"',), modified_s)

    async def jpeg(self, request: Request, original: Opened) -> Response:
        """Return a HEIC photo as JPEG. Raises: as `Jpegs.of`."""
        headers = content_headers(f"{original.file.name.rpartition('.')[0]}.jpg", MIME_TYPE, download=True)
        jpeg = await self.jpegs.of(original.file)
        current = Validators((f'"{jpeg.digest.hexdigest()[:32]}"',))
        chosen = conditional.select(request, current, jpeg.spool.size_bytes, {**headers, **conditional.CHECKED})
        if isinstance(chosen, Response):
            return chosen

        async def write_body(write: Write) -> None:
            for offset in chosen.part[::SLOW_PIECE_BYTES]:
                length = min(SLOW_PIECE_BYTES, chosen.part.stop - offset)
                piece = await asyncio.to_thread(jpeg.spool.read_at, offset, length)
                await self._downloads.pass_on(write, piece, write.delivered_bytes)

        return StreamedResponse(write_body, {**chosen.headers, "Content-Length": str(len(chosen.part))}, chosen.status)
