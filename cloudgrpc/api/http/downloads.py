"""Send files: GET /files/{file_id}/{name}, whole or in parts, so that browsers resume downloads and seek in videos.

The name in the address is for people only.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING
from wsgiref.handlers import format_date_time

from starlette.convertors import StringConvertor, register_url_convertor
from starlette.responses import Response

from cloudgrpc.api.http import parameters
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.http_calls import error_response
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.core.transfers.byte_range import requested_range
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.transfers.downloads import Downloads, Opened
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.api.http.streamed_response import Write
    from cloudgrpc.meta.files.files import File
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.network.wire import Laid

CACHED = "private, no-cache"  # browsers keep the content, and ask each time whether it may still be shown


class _EntryId(StringConvertor):
    """The ID of a file. Other addresses below /files belong to the page, such as /files/Photos/2026."""

    regex = "[0-9a-f]{32}"


def routes(calls: HttpCalls, downloads: Downloads) -> list[Route]:
    register_url_convertor("entry_id", _EntryId())
    endpoint = FileDownload(calls, downloads).respond
    return [calls.route("/files/{file_id:entry_id}/{name}", endpoint, "FileService/DownloadFile")]


class FileDownload:
    def __init__(self, calls: HttpCalls, downloads: Downloads) -> None:
        self._calls = calls
        self._downloads = downloads

    async def respond(self, request: Request) -> Response:
        caller = await self._calls.caller_of(request)
        version = parameters.number(request, "version") or 0
        return await self.content(request, caller, request.path_params["file_id"], version)

    async def content(self, request: Request, person: Person, file_id: str, version: int = 0) -> Response:
        """Return a file, or the part of it that the request asks for. Raises: Missing."""
        opened = await self._downloads.open(person, file_id, version)
        return await self.answer(request, opened, etag(opened.file), opened.file.modified_at // 1_000_000)

    async def answer(self, request: Request, opened: Opened, tag: str, modified_s: int) -> Response:
        """Return an opened file as `content` does, with this entity tag and time of change."""
        file = opened.file
        headers = {
            **content_headers(file.name, file.mime_type, download=parameters.is_set(request, "download")),
            "Cache-Control": CACHED,
            "ETag": tag,
            "Last-Modified": format_date_time(modified_s),
            "Accept-Ranges": "bytes",
        }
        if is_known(request, tag):
            return Response(status_code=304, headers=headers)
        wanted = requested_range(request.headers.get("range", ""), file.size_bytes)
        # A date is too coarse to tell whether the client's part belongs to this content.
        if wanted is None or request.headers.get("if-range", tag) != tag:
            return await self._send(request, opened, headers)
        if not wanted:
            return _unsatisfiable(file, headers)
        headers["Content-Range"] = f"bytes {wanted.start}-{wanted.stop - 1}/{file.size_bytes}"
        return await self._send(request, replace(opened, offset=wanted.start, length=len(wanted)), headers, 206)

    async def _send(self, request: Request, opened: Opened, headers: dict[str, str], status: int = 200) -> Response:
        if request.method != "HEAD" and (content := await self._downloads.small(opened)) is not None:
            return Response(content, status, headers)

        async def write_body(write: Write) -> None:
            async def write_piece(piece: Laid) -> None:
                await write(piece.data)

            await self._downloads.send(opened, write_piece)

        return StreamedResponse(write_body, {**headers, "Content-Length": str(opened.length)}, status)


def etag(file: File) -> str:
    return f'"{file.digest.removeprefix("blake3:")}"'


def is_known(request: Request, tag: str) -> bool:
    """Return whether the client has this content already."""
    known = request.headers.get("if-none-match", "")
    return known.strip() == "*" or tag in {one.strip().removeprefix("W/") for one in known.split(",")}


def _unsatisfiable(file: File, headers: dict[str, str]) -> Response:
    error = InvalidField(field="Range", reason=f"is past the end of the file, which has {file.size_bytes} bytes")
    response = error_response(error)
    response.status_code = 416
    response.headers.update({"Content-Range": f"bytes */{file.size_bytes}", "ETag": headers["ETag"]})
    return response
