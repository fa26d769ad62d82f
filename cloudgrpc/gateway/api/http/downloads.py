"""Serve GET /files/{file_id}/{name}, with range support so that browsers can resume downloads and seek in videos.

The name in the URL is only there for people to read.
"""

from __future__ import annotations

from dataclasses import replace
from http import HTTPStatus
from typing import TYPE_CHECKING

from starlette.convertors import StringConvertor, register_url_convertor
from starlette.responses import Response

from cloudgrpc.core.transfers.preconditions import NO_HISTORY, Validators, make_file_etags
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.api.http import conditional, parameters
from cloudgrpc.gateway.api.http.content_headers import build_content_headers
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.transfers.downloads import Downloads, OpenDownload
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter
    from cloudgrpc.gateway.meta.files.tree import Principal


class _EntryId(StringConvertor):
    """Matches a file ID. Other URLs under /files, such as /files/Photos/2026, belong to the web app."""

    regex = "[0-9a-f]{32}"


def build_routes(runner: HttpRequestRunner, downloads: Downloads) -> list[Route]:
    register_url_convertor("entry_id", _EntryId())
    endpoint = FileDownloadRoute(runner, downloads).respond
    return [runner.build_route("/files/{file_id:entry_id}/{name}", endpoint, "FileService/DownloadFile")]


class FileDownloadRoute:
    def __init__(self, runner: HttpRequestRunner, downloads: Downloads) -> None:
        self._runner = runner
        self._downloads = downloads

    async def respond(self, request: Request) -> Response:
        caller = await self._runner.authenticate(request)
        version = parameters.get_number(request, "version") or 0
        return await self.content(request, caller, request.path_params["file_id"], version)

    async def content(self, request: Request, principal: Principal, file_id: str, version: int = 0) -> Response:
        """Return a file, or the requested range of it. Raises: Missing."""
        opened = await self._downloads.open(principal, file_id, version)
        file = opened.file
        response = await self.answer(
            request, opened, make_file_etags(file.digest, file.version_id), file.modified_at // 10**6
        )
        # Browsers may cache a specific version of a media file. Other files, which may be opened in an editor, are
        # always revalidated: after a restore from backup, a version number may refer to different content.
        if version and file.media and response.status_code < HTTPStatus.BAD_REQUEST:
            response.headers.update(conditional.CACHE_IMMUTABLE)
        return response

    async def serve_if_unchanged(
        self, request: Request, principal: Principal, file_id: str, *, since_at: int
    ) -> Response:
        """Return a file like `content` does, unless it was modified after `since_at`. Raises: Missing."""
        opened = await self._downloads.open(principal, file_id, 0)
        file = opened.file
        if file.modified_at > since_at:
            raise Missing(what="This URL")
        return await self.answer(
            request, opened, make_file_etags(file.digest, file.version_id), file.modified_at // 10**6
        )

    async def answer(self, request: Request, opened: OpenDownload, etags: tuple[str, ...], modified_s: int) -> Response:
        """Return an opened file like `content` does, with the given ETags and modification time."""
        file = opened.file
        headers = build_content_headers(file.name, file.mime_type, download=parameters.is_set(request, "download"))
        has_dates = conditional.parse_preconditions(request).has_dates
        current = Validators(
            etags, modified_s, await self._downloads.get_date_history(opened) if has_dates else NO_HISTORY
        )
        selection = conditional.select(request, current, file.size_bytes, {**headers, **conditional.CACHE_REVALIDATE})
        if isinstance(selection, Response):
            return selection
        part = replace(opened, offset=selection.part.start, length=len(selection.part))
        return await self.send(request, part, selection.headers, selection.status)

    async def send(self, request: Request, opened: OpenDownload, headers: dict[str, str], status: int) -> Response:
        """Return a response for the opened range: from memory for a small file, otherwise streamed."""
        content = await self._downloads.read_small(opened) if request.method != "HEAD" else None
        if content is not None:
            return Response(content, status, headers)
        # A failure after the headers looks like a dropped connection, and by then some programs have started to
        # overwrite their own copy.
        if opened.file.is_damaged and request.method != "HEAD":
            await self._downloads.check_readable(opened)

        async def write_body(write: BodyWriter) -> None:
            await self._downloads.send(opened, write, write.delivered_bytes)

        return StreamedResponse(write_body, {**headers, "Content-Length": str(opened.length)}, status)
