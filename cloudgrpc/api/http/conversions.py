"""Serve photos and videos in formats that any phone can display.

    /jpegs/{file_id}?version=N            a HEIC photo, converted to JPEG on demand
    /videos/{file_id}?version=N           a small copy of a video, transcoded in the background
    /videos/{file_id}?version=N&state=1   the state of that copy as JSON; add &play=1 to request the copy

Public links use the same handlers. Each handler takes the opened original, so the download checks have already passed.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from starlette.responses import JSONResponse, Response

from cloudgrpc.actions.transfers.downloads import SLOW_PIECE_BYTES
from cloudgrpc.api.http import conditional, parameters
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.downloads import FileDownloadRoute
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.photos.media import MIME_TYPE
from cloudgrpc.core.transfers.preconditions import Validators

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.photos.jpegs import JpegConverter
    from cloudgrpc.actions.photos.video_copies import VideoCopies
    from cloudgrpc.actions.transfers.downloads import Downloads, OpenDownload
    from cloudgrpc.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.api.http.streamed_response import BodyWriter

ETAG_DIGITS = 32


class ConversionRoutes:
    """Handles requests for converted files. Converted files never contain location data."""

    def __init__(
        self, calls: HttpRequestRunner, downloads: Downloads, videos: VideoCopies, jpegs: JpegConverter
    ) -> None:
        self._calls = calls
        self._downloads = downloads
        self.videos = videos
        self.jpegs = jpegs

    def routes(self) -> list[Route]:
        return [self._route("/videos/{file_id}", self.video), self._route("/jpegs/{file_id}", self.jpeg)]

    async def video(self, request: Request, original: OpenDownload) -> Response:
        """Return a video's small copy, or its state. Raises: Missing."""
        if parameters.is_set(request, "state"):
            state = await self.videos.state(original.file, is_played=parameters.is_set(request, "play"))
            return JSONResponse({"state": state}, headers=conditional.CACHE_REVALIDATE)
        copy, tag = await self.videos.open(original)
        etag = f'"{tag}"'
        modified_s = copy.file.modified_at // SECOND_US
        return await FileDownloadRoute(self._calls, self._downloads).answer(request, copy, (etag,), modified_s)

    async def jpeg(self, request: Request, original: OpenDownload) -> Response:
        """Return a HEIC photo as a JPEG, or the requested range of it. Raises: the same as
        `JpegConverter.get_or_convert`.
        """
        jpeg = await self.jpegs.get_or_convert(original.file)
        stem = original.file.name.rpartition(".")[0]
        headers = {**content_headers(f"{stem}.jpg", MIME_TYPE, download=True), **conditional.CACHE_REVALIDATE}
        etag = f'"{jpeg.digest.hexdigest()[:ETAG_DIGITS]}"'
        selected = conditional.select(request, Validators((etag,)), jpeg.spool.size_bytes, headers)
        if isinstance(selected, Response):
            return selected

        async def write_body(write: BodyWriter) -> None:
            end = selected.part.stop
            for offset in range(selected.part.start, end, SLOW_PIECE_BYTES):
                length = min(SLOW_PIECE_BYTES, end - offset)
                piece = await asyncio.to_thread(jpeg.spool.read_at, offset, length)
                # These bytes count against the same traffic limit as the original, such as a public link's limit.
                self._downloads.gate.count(original.payer, length, has_more=offset + length < end)
                await self._downloads.send_piece(write, piece, write.delivered_bytes)

        return StreamedResponse(
            write_body, {**selected.headers, "Content-Length": str(len(selected.part))}, selected.status
        )

    def _route(self, path: str, answer: Callable[[Request, OpenDownload], Awaitable[Response]]) -> Route:
        """Return a route that opens the original as the signed-in user and passes it to `answer` to convert."""

        async def endpoint(request: Request) -> Response:
            caller = await self._calls.authenticate(request)
            version = parameters.get_number(request, "version") or 0
            original = await self._downloads.open(caller, request.path_params["file_id"], version)
            return await answer(request, original)

        return self._calls.route(path, endpoint, "FileService/DownloadFile")
