"""The gateway's side of the decoder: start a worker, send it files and validate the responses."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import subprocess
from functools import partial
from typing import TYPE_CHECKING, TypeVar

import msgspec

from cloudgrpc.common.system import executable
from cloudgrpc.core.photos.media import SIGNATURE
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import DecoderUnavailable
from cloudgrpc.gateway.decoder.messages import (
    COMMAND,
    DISK_VARIABLE,
    LENGTH_BYTES,
    MAX_CONVERSION_S,
    MAX_RESULT_BYTES,
    OCR_VARIABLE,
    STARTED,
    URGENT_VARIABLE,
    DecodeResult,
    DocumentText,
    ExtractedText,
    LocationResult,
    Place,
    PlaceRequest,
    ScanRequest,
)

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterable, Awaitable, Callable
    from pathlib import Path

    from cloudgrpc.gateway.decoder.messages import (
        AnyRequest,
        Conversion,
        Extraction,
        Location,
        LocationRequest,
        Request,
        TextRequest,
    )

    Content = AsyncIterable[bytes | memoryview]
    ChunkWriter = Callable[[bytes], Awaitable[None]]

T = TypeVar("T")

# The timeout for starting the worker and fetching the content from the nodes.
SEND_TIMEOUT_S = 100.0

# The slowest acceptable transfer rate for a conversion's content.
MIN_SEND_BYTES_S = 200_000
# The same for content search. Nobody is waiting, and a file that arrives too slowly would be fetched again every day.
MIN_TEXT_SEND_BYTES_S = 10_000

DECODE_TIMEOUT_S = 60.0

# Reading for search only gets otherwise idle CPU time.
READ_TEXT_TIMEOUT_S = 900.0

# The maximum number of bytes JSON needs for one character.
MAX_JSON_CHAR_BYTES = 6

# The allowed ratio of a conversion's wall-clock time to its CPU time, for busy machines.
MAX_SLOWDOWN = 10

# The idle time after which the worker is stopped to free its memory.
IDLE_TIMEOUT_S = 60.0

# Makes the child reuse memory and allocate huge pages. Page faults used to take a quarter of a photo's CPU time.
MALLOC_TUNABLES = (
    f"glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold={32 << 20}:glibc.malloc.trim_threshold={64 << 20}"
)


class Decoder:
    """Decodes one file at a time. The worker starts with the first file, and restarts on demand after exiting.

    `disk`: the folder where a video is stored while it's being converted. `is_for_ocr` lets it run tesseract.
    """

    def __init__(self, disk: Path | None = None, *, is_for_ocr: bool = False, is_urgent: bool = False) -> None:
        self._is_urgent = is_urgent
        self._is_for_ocr = is_for_ocr
        self._disk = str(disk.resolve()) if disk else ""
        self._control: socket.socket | None = None
        # The last worker is the active one. Any others are shutting down.
        self._workers: list[subprocess.Popen[bytes]] = []
        self._idle: asyncio.TimerHandle | None = None

    async def decode(self, request: Request, content: Content) -> DecodeResult | None:
        """Return the result for a file, or None if the child crashed, timed out or sent an invalid response.

        Raises: DecoderUnavailable if the failure wasn't caused by the file, and anything `content` raises.
        """
        return await self._run(request, content, SEND_TIMEOUT_S, partial(_receive_result, request))

    async def convert(self, request: Conversion, content: Content, take: ChunkWriter) -> bool:
        """Convert a file and pass the output to `take` in chunks. Return False where `decode` would return None.

        Raises: the same errors as `decode`, and anything `take` raises.
        """
        send_s = SEND_TIMEOUT_S + request.size_bytes / MIN_SEND_BYTES_S
        return bool(await self._run(request, content, send_s, partial(_receive_file, request, take)))

    async def extract(self, request: Extraction, content: Content) -> ExtractedText | None:
        """Return the text of a PDF or workbook. Return None or raise in the same cases as `decode`."""
        return await self._run(request, content, SEND_TIMEOUT_S, partial(_receive_document, request))

    async def read_text(self, request: TextRequest | ScanRequest, content: Content) -> DocumentText | None:
        """Return a document's text for content search. Return None or raise in the same cases as `decode`."""
        send_s = SEND_TIMEOUT_S + request.size_bytes / MIN_TEXT_SEND_BYTES_S
        return await self._run(request, content, send_s, partial(_receive_text, request))

    async def can_read_scans(self) -> bool:
        """Return whether tesseract can read a blank page inside the sandbox. Raises: DecoderUnavailable."""
        return await self.read_text(ScanRequest(size_bytes=0, max_letters=1000, page=0), iter_pieces(b"")) is not None

    async def read_location(self, request: LocationRequest, content: Content) -> LocationResult | None:
        """Return the location in a piece of a photo. Return None or raise in the same cases as `decode`."""
        send_s = SEND_TIMEOUT_S + request.size_bytes / MIN_TEXT_SEND_BYTES_S
        receive = partial(_receive_json, response_type=LocationResult, max_bytes=MAX_RESULT_BYTES)
        return await self._run(request, content, send_s, receive)

    async def find_place(self, location: Location) -> list[str]:
        """Return the towns and the country at a location. Raises: DecoderUnavailable."""
        receive = partial(_receive_json, response_type=Place, max_bytes=MAX_RESULT_BYTES)
        place = await self._run(PlaceRequest(location), iter_pieces(b""), SEND_TIMEOUT_S, receive)
        if place is None:
            raise DecoderUnavailable(reason="the table of towns couldn't be read")
        return place.lines

    async def _run(
        self,
        request: AnyRequest,
        content: Content,
        send_s: float,
        receive: Callable[[asyncio.StreamReader], Awaitable[T | None]],
    ) -> T | None:
        """Send one file to a new child within `send_s`, and return the response read by `receive`.

        If `receive` returns None, the file is at fault. A failure while sending isn't the file's fault, and raises
        DecoderUnavailable. In both cases the worker is stopped. After a success it's kept for `IDLE_TIMEOUT_S` so the
        next file starts quickly.
        """
        if self._idle:
            self._idle.cancel()
        result = None
        try:
            with contextlib.ExitStack() as stack:
                try:
                    async with asyncio.timeout(send_s):
                        reader, writer = await asyncio.open_unix_connection(sock=self._connect())
                        stack.callback(writer.transport.abort)
                        await _send_request(reader, writer, request, content)
                except (OSError, EOFError) as error:
                    raise DecoderUnavailable(reason=str(error) or "the file took too long to arrive") from error
                result = await receive(reader)
        finally:
            if result is None:
                # Stopping the worker also kills any child that's still running.
                self._stop_worker()
            else:
                self._idle = asyncio.get_running_loop().call_later(IDLE_TIMEOUT_S, self._stop_worker)
        return result

    async def close(self) -> None:
        self._stop_worker()
        for worker in self._workers:
            await asyncio.to_thread(worker.wait)

    def _connect(self) -> socket.socket:
        """Return a socket connected to a new child, starting the worker first if necessary.

        The other end of the socket is passed to the worker over `_control`, and the worker forks a child to serve it.
        """
        self._workers = [worker for worker in self._workers if worker.poll() is None]
        if not self._workers:
            self._stop_worker()
        self._control = self._control or self._start_worker()
        ours, theirs = socket.socketpair()
        with theirs, contextlib.ExitStack() as on_error:
            on_error.enter_context(ours)
            socket.send_fds(self._control, [b"."], [theirs.fileno()])
            on_error.pop_all()
        return ours

    def _start_worker(self) -> socket.socket:
        """Start a worker and return the control socket attached to its stdin. Closing the socket stops the worker.

        The worker inherits almost none of the gateway's environment, which may contain secrets.
        """
        ours, theirs = socket.socketpair()
        with theirs:
            worker = executable.spawn_self(
                [COMMAND],
                {
                    "PATH": os.environ.get("PATH", os.defpath),
                    "GLIBC_TUNABLES": MALLOC_TUNABLES,
                    DISK_VARIABLE: self._disk,
                    OCR_VARIABLE: "1" if self._is_for_ocr else "",
                    URGENT_VARIABLE: "1" if self._is_urgent else "",
                },
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                cwd="/",
                # Ctrl-C must reach only the gateway.
                start_new_session=True,
            )
        self._workers.append(worker)
        return ours

    def _stop_worker(self) -> None:
        if self._control:
            self._control.close()
        self._control = None


async def iter_pieces(content: bytes | bytearray) -> AsyncGenerator[memoryview]:
    """Yield content that is already in memory, in pieces, so that the socket's buffer doesn't copy all of it."""
    for offset in range(0, len(content), CHUNK_BYTES):
        yield memoryview(content)[offset : offset + CHUNK_BYTES]


async def _send_request(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, request: AnyRequest, content: Content
) -> None:
    """Wait for the child to confirm it's sandboxed, then send the request and content. Raises: EOFError."""
    if await reader.read(1) != STARTED:
        raise EOFError("the decoder process didn't start")
    writer.write(msgspec.json.encode(request) + b"\n")
    async for piece in content:
        if writer.is_closing():
            raise EOFError("the decoder process exited")
        writer.write(piece)
        await writer.drain()


async def _receive_result(request: Request, reader: asyncio.StreamReader) -> DecodeResult | None:
    """Read the child's result. Return None if it times out, is malformed or contains invalid images.

    A crafted file may have compromised the child, so both images must start with the JPEG signature and fit the
    requested sizes. The exception is a result that explains why it has no images (`problem`) or reports a missing
    program (`needs`).
    """
    result = await _receive_json(reader, DecodeResult, MAX_RESULT_BYTES)
    if result is None:
        return None
    images = (result.thumbnail, request.thumbnail_bytes), (result.preview, request.preview_bytes)
    are_valid = all(image.startswith(SIGNATURE) and len(image) <= limit for image, limit in images)
    return result if are_valid or result.problem or result.needs else None


async def _receive_document(request: Extraction, reader: asyncio.StreamReader) -> ExtractedText | None:
    document = await _receive_json(reader, ExtractedText, request.max_letters * MAX_JSON_CHAR_BYTES)
    return document if document and len(document.text) <= request.max_letters else None


async def _receive_text(request: TextRequest | ScanRequest, reader: asyncio.StreamReader) -> DocumentText | None:
    document = await _receive_json(reader, DocumentText, request.max_letters * MAX_JSON_CHAR_BYTES, READ_TEXT_TIMEOUT_S)
    return document if document and len(document.text) <= request.max_letters else None


async def _receive_json[T](
    reader: asyncio.StreamReader, response_type: type[T], max_bytes: int, timeout_s: float = DECODE_TIMEOUT_S
) -> T | None:
    """Read the child's JSON response, stopping after `max_bytes`. Return None on a timeout or malformed data."""
    response = bytearray()
    try:
        async with asyncio.timeout(timeout_s):
            while len(response) <= max_bytes:
                data = await reader.read(max_bytes)
                if not data:
                    break
                response += data
        return msgspec.json.decode(response, type=response_type)
    except OSError, ValueError, RecursionError, msgspec.MsgspecError:
        return None


async def _receive_file(request: Conversion, take: ChunkWriter, reader: asyncio.StreamReader) -> int | None:
    """Pass the converted file to `take` in chunks and return its length, or None if the child failed.

    On a busy machine, the child may take up to `MAX_SLOWDOWN` times its CPU time. A file that reaches `max_bytes` was
    truncated at that limit, so it counts as a failure.
    """
    try:
        async with asyncio.timeout(min(request.cpu_s * MAX_SLOWDOWN, MAX_CONVERSION_S)):
            length = int.from_bytes(await reader.readexactly(LENGTH_BYTES))
        if length >= request.max_bytes:
            return None
        for offset in range(0, length, CHUNK_BYTES):
            await take(await asyncio.wait_for(reader.readexactly(min(CHUNK_BYTES, length - offset)), DECODE_TIMEOUT_S))
    except OSError, EOFError:
        return None
    return length
