"""Start a worker, hand it files, and check what comes back. This is the gateway's side."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import subprocess
from functools import partial
from typing import TYPE_CHECKING, TypeVar

import msgspec

from cloudgrpc.core.photos.media import SIGNATURE
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.decoder.messages import (
    COMMAND,
    DISK,
    LENGTH_BYTES,
    LONGEST_S,
    MAX_RESULT_BYTES,
    STARTED,
    Document,
    Result,
)
from cloudgrpc.errors import DecoderUnavailable
from cloudgrpc.system import executable

if TYPE_CHECKING:
    from collections.abc import AsyncIterable, Awaitable, Callable
    from pathlib import Path

    from cloudgrpc.decoder.messages import AnyRequest, Conversion, Extraction, Request

    Content = AsyncIterable[bytes | memoryview]
    Take = Callable[[bytes], Awaitable[None]]

T = TypeVar("T")

# The worker must start, and the content must come from the nodes, within this time.
SEND_S = 100.0

# The content for a conversion may arrive as slowly as this.
SLOWEST_BYTES_S = 200_000

DECODE_S = 60.0

# JSON needs at most this many bytes for one letter.
JSON_LETTER_BYTES = 6

# On a busy machine, a conversion may take this many times its processor time.
SLOWDOWN = 10

# After this idle time the worker ends, which frees its memory.
IDLE_S = 60.0

# A child reuses its memory, and takes it in huge pages. Page faults were a quarter of a photo's CPU time.
ALLOCATION = f"glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold={32 << 20}:glibc.malloc.trim_threshold={64 << 20}"


class Decoder:
    """Decodes one file at a time. Its worker starts with the first file, and again after it has ended.

    `disk`: the folder in which a video waits during its conversion.
    """

    def __init__(self, disk: Path | None = None) -> None:
        self._disk = str(disk.resolve()) if disk else ""
        self._control: socket.socket | None = None
        # The last worker is in use, and the others are ending.
        self._workers: list[subprocess.Popen[bytes]] = []
        self._idle: asyncio.TimerHandle | None = None

    async def decode(self, request: Request, content: Content) -> Result | None:
        """Return the result for a file, or None if its child crashed, took too long or answered nonsense.

        Raises: DecoderUnavailable if the file is not to blame, and what `content` raises.
        """
        return await self._run(request, content, SEND_S, partial(_receive, request))

    async def convert(self, request: Conversion, content: Content, take: Take) -> bool:
        """Pass the new file to `take` in chunks. Return False where `decode` returns None. Raises: as both."""
        send_s = SEND_S + request.size_bytes / SLOWEST_BYTES_S
        return bool(await self._run(request, content, send_s, partial(_receive_file, request, take)))

    async def extract(self, request: Extraction, content: Content) -> Document | None:
        """Return the text of a PDF or a workbook. Return None and raise where `decode` does."""
        return await self._run(request, content, SEND_S, partial(_receive_document, request))

    async def _run(
        self,
        request: AnyRequest,
        content: Content,
        send_s: float,
        receive: Callable[[asyncio.StreamReader], Awaitable[T | None]],
    ) -> T | None:
        """Send one file to a new child within `send_s`, and return what `receive` reads from it.

        None from `receive` blames the file. A failure while sending does not, and raises DecoderUnavailable. After
        either, the worker is stopped. After a success it stays for IDLE_S, so that the next file starts quickly.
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
                        await _send(reader, writer, request, content)
                except (OSError, EOFError) as error:
                    raise DecoderUnavailable(reason=str(error) or "the file took too long to arrive") from error
                result = await receive(reader)
        finally:
            if result is None:
                # Stopping the worker also ends a child that still runs.
                self._stop()
            else:
                self._idle = asyncio.get_running_loop().call_later(IDLE_S, self._stop)
        return result

    async def close(self) -> None:
        self._stop()
        for worker in self._workers:
            await asyncio.to_thread(worker.wait)

    def _connect(self) -> socket.socket:
        """Return a socket to a new child, starting the worker first if none runs.

        The other end of the socket goes to the worker over `_control`, and the worker forks a child for it.
        """
        self._workers = [worker for worker in self._workers if worker.poll() is None]
        if not self._workers:
            self._stop()
        self._control = self._control or self._start()
        ours, theirs = socket.socketpair()
        with theirs, contextlib.ExitStack() as on_error:
            on_error.enter_context(ours)
            socket.send_fds(self._control, [b"."], [theirs.fileno()])
            on_error.pop_all()
        return ours

    def _start(self) -> socket.socket:
        """Start a worker, and return the control socket that is its standard input. Closing that ends the worker.

        The worker gets almost none of the gateway's environment, which may hold secrets.
        """
        ours, theirs = socket.socketpair()
        with theirs:
            worker = executable.start_own(
                [COMMAND],
                {"PATH": os.environ.get("PATH", os.defpath), "GLIBC_TUNABLES": ALLOCATION, DISK: self._disk},
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                cwd="/",
                # Ctrl-C must reach only the gateway.
                start_new_session=True,
            )
        self._workers.append(worker)
        return ours

    def _stop(self) -> None:
        if self._control:
            self._control.close()
        self._control = None


async def _send(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, request: AnyRequest, content: Content
) -> None:
    """Wait until the child reports that it is confined, then send the request and the content. Raises: EOFError."""
    if await reader.read(1) != STARTED:
        raise EOFError("the decoder process didn't start")
    writer.write(msgspec.json.encode(request) + b"\n")
    async for piece in content:
        if writer.is_closing():
            raise EOFError("the decoder process exited")
        writer.write(piece)
        await writer.drain()


async def _receive(request: Request, reader: asyncio.StreamReader) -> Result | None:
    """Read the child's result. Return None if it comes late, is malformed, or has invalid pictures.

    A crafted file may have taken the child over. So both pictures must begin like a JPEG and keep to the requested
    sizes, unless the result says why there are none (`problem`) or names a missing program (`needs`).
    """
    result = await _receive_json(reader, Result, MAX_RESULT_BYTES)
    if result is None:
        return None
    pictures = (result.thumbnail, request.thumbnail_bytes), (result.preview, request.preview_bytes)
    are_valid = all(picture.startswith(SIGNATURE) and len(picture) <= limit for picture, limit in pictures)
    return result if are_valid or result.problem or result.needs else None


async def _receive_document(request: Extraction, reader: asyncio.StreamReader) -> Document | None:
    document = await _receive_json(reader, Document, request.max_letters * JSON_LETTER_BYTES)
    return document if document and len(document.text) <= request.max_letters else None


async def _receive_json(reader: asyncio.StreamReader, answer_type: type[T], max_bytes: int) -> T | None:
    """Read the child's answer, and stop after `max_bytes`. Return None if it comes late or is malformed."""
    answer = bytearray()
    try:
        async with asyncio.timeout(DECODE_S):
            while len(answer) <= max_bytes:
                more = await reader.read(max_bytes)
                if not more:
                    break
                answer += more
        return msgspec.json.decode(answer, type=answer_type)
    except (OSError, ValueError, RecursionError, msgspec.MsgspecError):
        return None


async def _receive_file(request: Conversion, take: Take, reader: asyncio.StreamReader) -> int | None:
    """Pass the converted file to `take` in chunks, and return its length, or None if the child failed.

    The child may need SLOWDOWN times its processor time on a busy machine. A file that reaches `max_bytes` was cut off
    at that limit, and counts as a failure.
    """
    try:
        async with asyncio.timeout(min(request.cpu_s * SLOWDOWN, LONGEST_S)):
            length = int.from_bytes(await reader.readexactly(LENGTH_BYTES))
        if length >= request.max_bytes:
            return None
        for offset in range(0, length, CHUNK_BYTES):
            await take(await asyncio.wait_for(reader.readexactly(min(CHUNK_BYTES, length - offset)), DECODE_S))
    except (OSError, EOFError):
        return None
    return length
