"""Send files and folders as one zip archive: GET or POST /zip with an `id` for each, and optionally the `name`.

The archive is written while it is sent, so its length is not known before. Nothing is compressed, because most large
files are compressed already.
"""

from __future__ import annotations

import stat
import struct
import time
from typing import TYPE_CHECKING
from urllib.parse import parse_qs
from zipfile import ZipFile, ZipInfo

from cloudgrpc.api.grpc.services import serializers
from cloudgrpc.api.http import conditional
from cloudgrpc.api.http.content_headers import content_headers
from cloudgrpc.api.http.http_calls import body_of
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import stays_inside
from cloudgrpc.errors import InvalidField, Missing, PositionStays
from cloudgrpc.meta.files.files import File

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.routing import Route

    from cloudgrpc.actions.files.archiving import Archiving, Member
    from cloudgrpc.actions.transfers.downloads import Downloads
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.api.http.streamed_response import Buffer, Write
    from cloudgrpc.meta.files.files import Folder
    from cloudgrpc.meta.files.tree import Person

FORM_BYTES = 1 << 20
FORM_SLACK = 1000  # other fields, and the escapes in a name
PATIENCE_S = 30.0  # for the form to arrive
MAX_SELECTED = 10_000
ALL = "files"  # the name of an archive with several entries
ENDING = ".zip"
LEFT_OUT = (
    "This file was left out, because the position where it was taken cannot be removed from it.\n"
    "Ce fichier a été omis, car le lieu de la prise de vue ne peut pas en être retiré.\n"
)
PACKET_BYTES = 64 << 10  # less is collected before it is sent
FILE_MODE, FOLDER_MODE = 0o644, 0o755  # if none is stored
WINDOWS = 0  # as the system that made an entry
WINDOWS_FILE, WINDOWS_FOLDER = 0x20, 0x10
FIRST_DATE, LAST_DATE = (1980, 1, 1, 0, 0, 0), (2107, 12, 31, 23, 59, 58)  # that a zip archive can hold
# The date of change in UTC: type, length, which dates follow, seconds since 1970. The usual date of a zip archive is in
# the time of an unknown zone.
DATE = struct.Struct("<HHBI")
DATE_TYPE, MODIFIED = 0x5455, 1
DATE_RANGE_S = range(-(1 << 31), 1 << 32)  # the usual date tells readers whether the number has a sign


def routes(calls: HttpCalls, archiving: Archiving, downloads: Downloads) -> list[Route]:
    endpoint = ZipDownload(calls, archiving, downloads).respond
    return [calls.route("/zip", endpoint, "FileService/DownloadFile", ["GET", "POST"])]


class ZipDownload:
    def __init__(self, calls: HttpCalls, archiving: Archiving, downloads: Downloads) -> None:
        self._calls = calls
        self._archiving = archiving
        self._downloads = downloads

    async def respond(self, request: Request) -> Response:
        caller = await self._calls.caller_of(request)
        form = await _form(request)
        entry_ids = list(dict.fromkeys(form.get("id", [])))
        if not 1 <= len(entry_ids) <= MAX_SELECTED:
            raise InvalidField(field="id", reason=f"must be there 1 to {MAX_SELECTED} times")
        selected, name = [serializers.folder_id(one) for one in entry_ids], form.get("name", [""])[0]
        return conditional.generated(request, await self.archive(caller, selected, name))

    async def archive(self, caller: Person, entry_ids: Sequence[str], name: str = "") -> Response:
        """Return these files and folders as one archive. Raises: Missing, ArchiveTooLarge, InvalidField."""
        selected = await self._archiving.select(caller, entry_ids)
        name = name or (len(selected) == 1 and selected[0].name) or ALL
        name = paths.check_name(name.removesuffix(ENDING), "name")

        async def write_body(write: Write) -> None:
            await self._send(caller, selected, write)

        headers = content_headers(f"{name}{ENDING}", "application/zip", download=True)
        return StreamedResponse(write_body, {**headers, "Cache-Control": "no-store"})

    async def _send(self, caller: Person, selected: Sequence[File | Folder], write: Write) -> None:
        output = _Output(write)
        with ZipFile(output, "w") as archive:  # type: ignore[call-overload]  # zipfile needs only what _Output has
            async for member in self._archiving.members(caller, selected):
                if isinstance(member.entry, File):
                    await self._add_file(caller, archive, member, output)
                else:
                    await self._archiving.check_access(caller)
                    archive.mkdir(_info(member.path, member.entry))
                await output.send()
        await output.send(is_end=True)

    async def _add_file(self, caller: Person, archive: ZipFile, member: Member, output: _Output) -> None:
        try:
            opened = await self._downloads.open(caller, member.entry.file_id)  # type: ignore[union-attr]
        except PositionStays:
            await self._archiving.check_access(caller)
            archive.writestr(_info(f"{member.path}.txt", member.entry), LEFT_OUT)
            return
        except Missing:
            if await self._archiving.is_deleted(caller, member):
                return
            raise
        await self._archiving.check_access(caller)
        info = _info(member.path, opened.file)
        info.file_size = opened.length  # decides whether the file needs the format for more than 2 GiB
        with archive.open(info, "w") as file:

            async def write_piece(piece: memoryview) -> None:
                file.write(piece)
                await output.send()

            await self._downloads.send(opened, write_piece, output.delivered_bytes)


class _Output:
    """What an archive is written to. It cannot seek, and holds what was not sent yet."""

    def __init__(self, write: Write) -> None:
        self.delivered_bytes = write.delivered_bytes
        self._write = write
        self._waiting: list[Buffer] = []

    def write(self, data: Buffer) -> int:
        self._waiting.append(data)
        return len(data)

    def flush(self) -> None:
        """Do nothing, because only `send` can wait for the client."""

    async def send(self, *, is_end: bool = False) -> None:
        """Send what was written, but let short pieces wait for more."""
        if sum(map(len, self._waiting)) < PACKET_BYTES and not is_end:
            return
        waiting, self._waiting = self._waiting, []
        short: list[Buffer] = []
        for data in waiting:
            if len(data) < PACKET_BYTES:
                short.append(data)
                continue
            if short:
                await self._write(b"".join(short))
                short = []
            await self._write(data)
        if short:
            await self._write(b"".join(short))


async def _form(request: Request) -> dict[str, list[str]]:
    """Return the parameters in the query and in the form."""
    text = request.url.query
    if request.method == "POST":
        text += "&" + (await body_of(request, FORM_BYTES, PATIENCE_S)).decode(errors="replace")
    if text.count("&") + text.count("%") > MAX_SELECTED + FORM_SLACK:  # each costs the parser a step
        raise InvalidField(field="id", reason=f"must be there 1 to {MAX_SELECTED} times")
    return parse_qs(text, keep_blank_values=True)


def _info(path: str, entry: File | Folder) -> ZipInfo:
    modified_ns = entry.attributes.modified_ns
    seconds = entry.modified_at // 1_000_000 if modified_ns is None else modified_ns // 1_000_000_000
    info = ZipInfo(path, min(max(time.gmtime(seconds)[:6], FIRST_DATE), LAST_DATE))
    if seconds in DATE_RANGE_S:
        info.extra = DATE.pack(DATE_TYPE, DATE.size - 4, MODIFIED, seconds % (1 << 32))
    if entry.attributes.is_foreign:
        info.create_system = WINDOWS  # has neither modes nor links, so unzip applies the umask
        info.external_attr = WINDOWS_FILE if isinstance(entry, File) else WINDOWS_FOLDER
    else:
        info.external_attr = _mode(path, entry) << 16 | (0 if isinstance(entry, File) else WINDOWS_FOLDER)
    info.CRC = 0  # mkdir expects it
    return info


def _mode(path: str, entry: File | Folder) -> int:
    """Return the type and permissions as on Unix. A link that leads out of its top folder becomes a text file."""
    mode, target = entry.attributes.mode, entry.attributes.link_target
    if target:
        return stat.S_IFLNK | 0o777 if stays_inside(target, max(0, path.count("/") - 1)) else stat.S_IFREG | FILE_MODE
    kind, usual = (stat.S_IFREG, FILE_MODE) if isinstance(entry, File) else (stat.S_IFDIR, FOLDER_MODE)
    return kind | (usual if mode is None else mode)
