"""Decode a body in the aws-chunked encoding: frames of content, an empty frame, and optional trailing headers.

Content is passed on as it arrives, so a frame's size doesn't affect memory use. The caller must not commit any of it
until `finish` has succeeded.
"""

from __future__ import annotations

import hashlib
import re
from typing import TYPE_CHECKING, NoReturn

from cloudgrpc.errors import S3RequestInvalid

if TYPE_CHECKING:
    from cloudgrpc.core.s3.signature import SignatureChain

MAX_LINE_BYTES = 128
MAX_TRAILER_BYTES = 1024

# A frame costs as much time as several kilobytes of content, so only this many may be smaller than the minimum.
MAX_TINY_FRAMES = 1000
TINY_FRAME_BYTES = 1024

TRAILER_SIGNATURE = "x-amz-trailer-signature"

_FRAME_HEADER = re.compile(rb"([0-9a-fA-F]{1,16})(?:;chunk-signature=([0-9a-f]{64}))?\r\n")


class FrameDecoder:
    """An incremental decoder. `chain` verifies the signatures, and is None if the frames aren't signed."""

    def __init__(self, chain: SignatureChain | None) -> None:
        self._chain = chain
        # The start of a frame's header, or of the line break after its content.
        self._line = bytearray()
        self._expects_line_break = False
        # The number of content bytes still to come in the current frame.
        self._left_bytes = 0
        self._signature = ""
        self._sha256 = hashlib.sha256()
        self._frame_count = 0
        self._content_bytes = 0
        # Everything after the last frame's header, or None until then.
        self._trailer: bytearray | None = None

    def feed(self, data: memoryview) -> list[memoryview]:
        """Return the content in the next piece of the body. Raises: S3RequestInvalid, S3SignatureInvalid."""
        pieces = []
        while data and self._trailer is None:
            if self._left_bytes:
                pieces.append(data[: self._left_bytes])
                data = data[self._left_bytes :]
                self._add_content(pieces[-1])
            else:
                data = data[self._read_line(data) :]
        if self._trailer is not None:
            if len(self._trailer) + len(data) > MAX_TRAILER_BYTES:
                _reject("has a trailer that's too long")
            self._trailer += data
        return pieces

    def finish(self) -> dict[str, str]:
        """Check that the body is complete, and return its trailing headers. Raises: the same errors as `feed`."""
        if self._trailer is None:
            _reject("ended before its final chunk")
        # Clients disagree about line endings and empty lines here.
        lines = [line.decode("latin-1").partition(":") for line in self._trailer.splitlines() if line]
        trailer = {name.strip().lower(): value.strip() for name, _, value in lines}
        signature = trailer.pop(TRAILER_SIGNATURE, "")
        if self._chain and trailer:
            signed = "".join(f"{name}:{value}\n" for name, value in sorted(trailer.items()))
            self._chain.check_trailer(hashlib.sha256(signed.encode()).hexdigest(), signature)
        return trailer

    def _read_line(self, data: memoryview) -> int:
        """Consume bytes up to the end of the current line, and return how many."""
        text, line_feed, _ = bytes(data[:MAX_LINE_BYTES]).partition(b"\n")
        self._line += text + line_feed
        if len(self._line) >= MAX_LINE_BYTES:
            _reject("has an invalid chunk header")
        if line_feed:
            if not self._expects_line_break:
                self._start_frame()
            elif self._line == b"\r\n":
                self._expects_line_break = False
            else:
                _reject("has a chunk that's longer than its declared size")
            self._line.clear()
        return len(text + line_feed)

    def _start_frame(self) -> None:
        header = _FRAME_HEADER.fullmatch(bytes(self._line))
        if header is None or bool(header[2]) != bool(self._chain):
            _reject("has an invalid chunk header")
        self._frame_count += 1
        if self._frame_count > MAX_TINY_FRAMES + self._content_bytes // TINY_FRAME_BYTES:
            _reject("has too many small chunks")
        self._left_bytes = int(header[1], 16)
        self._signature = (header[2] or b"").decode()
        self._sha256 = hashlib.sha256()
        if not self._left_bytes:
            self._end_frame()
            self._trailer = bytearray()

    def _add_content(self, piece: memoryview) -> None:
        self._left_bytes -= len(piece)
        self._content_bytes += len(piece)
        if self._chain:
            self._sha256.update(piece)
        if not self._left_bytes:
            self._end_frame()

    def _end_frame(self) -> None:
        self._expects_line_break = True
        if self._chain:
            self._chain.check_frame(self._sha256.hexdigest(), self._signature)


def _reject(problem: str) -> NoReturn:
    raise S3RequestInvalid(s3_code="IncompleteBody", reason=f"The aws-chunked body {problem}.")
