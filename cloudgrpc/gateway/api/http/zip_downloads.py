"""Download files and folders as a zip archive: GET or POST /zip, with an `id` for each and an optional `name`.

The archive is generated as it's sent, so its length isn't known in advance. Entries aren't compressed, because most
large files are already compressed.
"""

from __future__ import annotations

import stat
from contextlib import aclosing
from typing import TYPE_CHECKING
from urllib.parse import parse_qs

from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import stays_inside
from cloudgrpc.core.files.zip_format import UNIX, WINDOWS, ZipEntry, ZipWriter
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.gateway.api.http import conditional
from cloudgrpc.gateway.api.http.content_headers import build_content_headers
from cloudgrpc.gateway.api.http.http_calls import read_body
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.transfers.archiving import ArchiveSource
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter
    from cloudgrpc.gateway.meta.files.descriptions import File, Folder
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.archive_listing import ArchiveMember

MAX_FORM_BYTES = 1 << 20

# Extra allowance for the other form fields and for percent-escapes in the name.
FORM_SLACK = 1000

# The timeout for receiving the form.
PATIENCE_S = 30.0

MAX_SELECTED = 10_000

# The default name for an archive of several items.
DEFAULT_ARCHIVE_NAME = "files"

EXTENSION = ".zip"
OMITTED_FILE_MESSAGE = TranslatableText("This file wasn't included because its location data can't be removed.")

# Output is buffered until it reaches this size.
BUFFER_BYTES = 64 << 10

# Default modes for entries that don't have one stored.
FILE_MODE = 0o644
FOLDER_MODE = 0o755
WINDOWS_FILE = 0x20
WINDOWS_FOLDER = 0x10


def build_routes(runner: HttpRequestRunner, archiving: ArchiveSource, downloads: Downloads) -> list[Route]:
    endpoint = ZipDownloadRoute(runner, archiving, downloads).respond
    return [runner.build_route("/zip", endpoint, "FileService/DownloadFile", ["GET", "POST"])]


class ZipDownloadRoute:
    def __init__(self, runner: HttpRequestRunner, archiving: ArchiveSource, downloads: Downloads) -> None:
        self._runner = runner
        self._archiving = archiving
        self._downloads = downloads

    async def respond(self, request: Request) -> Response:
        caller = await self._runner.authenticate(request)
        form = await _read_form(request)
        entry_ids = list(dict.fromkeys(form.get("id", [])))
        if not 1 <= len(entry_ids) <= MAX_SELECTED:
            raise InvalidField(field="id", reason=f"must be specified between 1 and {MAX_SELECTED} times")
        selected = [serializers.parse_folder_id(entry_id) for entry_id in entry_ids]
        name = form.get("name", [""])[0]
        return conditional.check_generated_response(request, await self.archive(caller, selected, name))

    async def archive(
        self, caller: Principal, entry_ids: Sequence[str], name: str = "", language: str = ""
    ) -> Response:
        """Return a response that streams these files and folders as one archive.

        Raises: Missing, ArchiveTooLarge, InvalidField, and the errors of `Gate`.
        """
        selected = await self._archiving.select(caller, entry_ids)
        await self._downloads.access_check.check_archive(caller, entry_ids)
        name = name or (len(selected) == 1 and selected[0].name) or DEFAULT_ARCHIVE_NAME
        name = paths.check_name(name.removesuffix(EXTENSION), "name")

        async def write_body(write: BodyWriter) -> None:
            await self._send(caller, selected, write, Locale(language))

        headers = build_content_headers(f"{name}{EXTENSION}", "application/zip", download=True)
        return StreamedResponse(write_body, {**headers, "Cache-Control": "no-store"})

    async def _send(
        self, caller: Principal, selected: Sequence[File | Folder], write: BodyWriter, locale: Locale
    ) -> None:
        """Write the archive one entry at a time.

        Folders and small files arrive as bytes, and larger files are streamed. `content` is None for a file whose GPS
        location can't be removed; that file is replaced by a text file explaining why it's missing.
        """
        archive = ZipWriter(await self._archiving.get_utc_offset_s())
        output = _ZipOutputBuffer(write)
        async with aclosing(self._archiving.iter_contents(caller, selected, self._downloads)) as members:
            async for member, content in members:
                if content is None:
                    note = f"{locale.tr(OMITTED_FILE_MESSAGE)}\n"
                    await output.add(archive.add_entry(_to_zip_entry(member.note_path, member), note.encode()))
                elif isinstance(content, bytes):
                    await output.add(archive.add_entry(_to_zip_entry(member.path, member), content))
                else:
                    await output.add(archive.begin(_to_zip_entry(member.path, member), content.length))
                    await self._downloads.send(
                        content, lambda piece: output.add(archive.add(piece)), write.delivered_bytes
                    )
                    await output.add(archive.end())
        for piece in archive.finish(BUFFER_BYTES):
            await output.add(piece)
        await output.flush()


class _ZipOutputBuffer:
    """A write buffer that combines small pieces into larger writes."""

    def __init__(self, write: BodyWriter) -> None:
        self._write = write
        self._waiting: list[bytes] = []
        self._waiting_bytes = 0

    async def add(self, data: bytes) -> None:
        self._waiting.append(data)
        self._waiting_bytes += len(data)
        if self._waiting_bytes >= BUFFER_BYTES:
            await self.flush()

    async def flush(self) -> None:
        data = b"".join(self._waiting)
        self._waiting = []
        self._waiting_bytes = 0
        if data:
            await self._write(data)


async def _read_form(request: Request) -> dict[str, list[str]]:
    """Return the parameters from both the query string and the form body."""
    text = request.url.query
    if request.method == "POST":
        text += "&" + (await read_body(request, MAX_FORM_BYTES, PATIENCE_S)).decode(errors="replace")
    # Count field separators and percent-escapes before parsing, because each one adds work for the parser.
    if text.count("&") + text.count("%") > MAX_SELECTED + FORM_SLACK:
        raise InvalidField(field="id", reason=f"must be specified between 1 and {MAX_SELECTED} times")
    return parse_qs(text, keep_blank_values=True)


def _to_zip_entry(path: str, entry: ArchiveMember) -> ZipEntry:
    modified_ns = entry.modified_ns
    is_file = not entry.is_folder
    seconds = entry.modified_at // 1_000_000 if modified_ns is None else modified_ns // 1_000_000_000
    # Marking an entry as created on Windows leaves out its mode and symlink target, because Windows has neither. unzip
    # then applies the umask to it.
    if entry.is_foreign:
        # Someone else chose this entry's mode or symlink target, so leave both out.
        return ZipEntry(path, seconds, WINDOWS, WINDOWS_FILE if is_file else WINDOWS_FOLDER)
    return ZipEntry(path, seconds, UNIX, _get_unix_mode(path, entry) << 16 | (0 if is_file else WINDOWS_FOLDER))


def _get_unix_mode(path: str, entry: ArchiveMember) -> int:
    """Return an entry's Unix file type and permission bits.

    A symlink that points outside its top-level folder becomes a regular text file.
    """
    mode = entry.mode
    target = entry.link_target
    if target:
        return stat.S_IFLNK | 0o777 if stays_inside(target, max(0, path.count("/") - 1)) else stat.S_IFREG | FILE_MODE
    file_type, default_mode = (stat.S_IFDIR, FOLDER_MODE) if entry.is_folder else (stat.S_IFREG, FILE_MODE)
    return file_type | (default_mode if mode is None else mode)
