"""Download a single file, resuming after interruptions, and verify its content.

After a lost connection, only the rest of the same version is requested. If an earlier process left a partial file, its
bytes are hashed first. If the final checksum then doesn't match, the download restarts from the beginning.
"""

from __future__ import annotations

import time
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

import grpc
from blake3 import blake3

from cloudgrpc.client.transfers.attributes import download_attributes
from cloudgrpc.client.transfers.local_files import destination
from cloudgrpc.client.transfers.partial_file import forget_others, part_of
from cloudgrpc.client.transfers.retries import AWAY_OR_SLOW
from cloudgrpc.common.network.rpc import PIECE_BYTES
from cloudgrpc.common.network.wire import split_data
from cloudgrpc.common.system import files
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, DIRECT_THRESHOLD_BYTES
from cloudgrpc.errors import ContentDiffers, Missing
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator
    from pathlib import Path
    from typing import BinaryIO

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.partial_file import PartialFile, Replace
    from cloudgrpc.client.transfers.rate_limit import BandwidthLimiter
    from cloudgrpc.client.transfers.retries import Calls

# Ranges have a minimum size because the gateway reads a whole chunk for each one.
MIN_RANGE_BYTES = 64 << 10

# A connection counts as fast if a chunk arrives within this time. Slower connections gain nothing from direct
# downloads, because nodes only deliver whole chunks.
QUICK_S = 0.5

# After a download larger than this, leftover partial files from other versions are deleted.
LITTER_BYTES = 8 << 20


@dataclass(frozen=True)
class Downloaded:
    """A finished download. `checksum` is "blake3:<hex>", and `size` is in bytes."""

    path: Path
    checksum: str
    size: int
    version: int
    # The number of bytes reused from an earlier process instead of being downloaded again.
    kept_bytes: int


class Reader:
    """Reads one remote file. The first response pins the version for all later reads."""

    def __init__(self, session: Session, calls: Calls, file_id: str, version: int) -> None:
        """Set up the reader without sending any requests. A `version` of 0 means the latest."""
        self.file_id = file_id
        self.version = version
        self._session = session
        self._calls = calls

    @contextmanager
    def stream(
        self, offset: int, length: int | None = None, *, piece_bytes: int = PIECE_BYTES
    ) -> Iterator[tuple[pb.FileInfo, Iterator[memoryview]]]:
        """Open the file at byte `offset`, and yield its details and an iterator over its bytes.

        Large ranges may be downloaded directly from the nodes. The gateway sets `suits_direct` when that's possible,
        and then sends no content if the client set `prefers_direct`. With a rate limit, everything comes through the
        gateway in small ranges.

        Each piece is only valid until the next one is requested. `piece_bytes` is the size of pieces that come from
        nodes. `length` is the number of bytes to read, or None to read to the end.

        Raises: any error from the gateway, including during iteration.
        """
        limit = self._calls.limit
        if limit is None:
            connectivity = self._session.gateway.node_reach
            prefers_direct = connectivity.is_line_quick and connectivity.is_worth_trying
            with ExitStack() as call:
                info, relayed = call.enter_context(self._open_download(offset, length, prefers_direct=prefers_direct))
                if not info.suits_direct:
                    yield info, relayed
                    return
                with closing(self._read_from_fastest(info, relayed, call, piece_bytes)) as pieces:
                    yield info, pieces
            return
        with self._open_download(offset, 0) as (info, _):
            end = info.file_size if length is None else min(info.file_size, offset + length)
        with closing(self._read_throttled(offset, end, limit)) as pieces:
            yield info, pieces

    def _read_from_fastest(
        self, info: pb.FileInfo, relayed: Iterator[memoryview], call: ExitStack, piece_bytes: int
    ) -> Generator[memoryview]:
        """Yield bytes from the gateway, switching to the nodes once they're known to be faster.

        The switch happens at a chunk boundary, provided that a chunk has arrived quickly, some nodes are reachable
        (`connectivity.share`) and enough bytes remain. Closing `call` ends the gateway's stream. Anything the nodes
        can't deliver falls back to the gateway.
        """
        connectivity = self._session.gateway.node_reach
        token = self._session.token
        offset = info.offset
        end = info.offset + info.length
        started = time.monotonic()
        connectivity.probe_nodes(token, wait=False)
        for piece in relayed:
            yield piece
            offset += len(piece)
            if not offset % CHUNK_BYTES and offset - info.offset >= CHUNK_BYTES:
                connectivity.is_line_quick |= time.monotonic() - started < QUICK_S
                started = time.monotonic()
                if connectivity.is_line_quick and connectivity.share and end - offset > DIRECT_THRESHOLD_BYTES:
                    break
        call.close()
        if offset < end:
            # Imported lazily, because loading the encryption code would slow down every command's startup.
            from cloudgrpc.client.transfers.direct.download import DirectDownload

            connectivity.probe_nodes(token, wait=True)
            download = DirectDownload(self._session, self.file_id, info, self._read_via_gateway)
            offset = yield from download.iter_pieces(self._calls, offset, end, piece_bytes)
        if offset < end:
            yield from self._read_via_gateway(offset, end - offset)

    def _read_via_gateway(self, offset: int, length: int) -> Generator[memoryview]:
        with self._open_download(offset, length) as (_, pieces):
            yield from pieces

    def _read_throttled(self, start: int, end: int, limit: BandwidthLimiter) -> Generator[memoryview]:
        """Yield bytes at the rate limit by requesting about one second's worth at a time.

        Simply reading one stream slowly wouldn't work, because gRPC would fetch megabytes ahead.
        """
        step = max(limit.bytes_s, MIN_RANGE_BYTES)
        for offset in range(start, end, step):
            length = min(step, end - offset)
            limit.wait(length)
            yield from self._read_via_gateway(offset, length)

    @contextmanager
    def _open_download(
        self, offset: int, length: int | None, *, prefers_direct: bool = False
    ) -> Iterator[tuple[pb.FileInfo, Iterator[memoryview]]]:
        """Start a download from the gateway, and yield the file's details and an iterator over its bytes.

        The response pins `self.version` so that later requests read the same content. With `prefers_direct`, the
        gateway sends only the details if the nodes can serve this range.
        """
        request = pb.DownloadFileRequest(
            session_token=self._session.token,
            file_id=self.file_id,
            version=self.version,
            offset=offset,
            length=length,
            prefers_direct=prefers_direct,
        )
        call = self._session.gateway.download(request)
        with self._calls.track_call(call):
            try:
                info = pb.DownloadFileResponse.FromString(next(call, b"")).file_info
                self.version = info.version
                yield info, (split_data(message)[0] for message in call)
            except grpc.RpcError as failure:
                raise self._session.gateway.error_of(failure) from failure

    def info(self) -> pb.FileInfo:
        """Return the file's details without its content. Raises: any error from the gateway."""

        def ask() -> pb.FileInfo:
            with self.stream(0, 0) as (info, _):
                return info

        return self._calls.call_with_retries(ask, AWAY_OR_SLOW)


class FileDownload:
    """A download to a local file, which only gets its final name once every byte has been verified."""

    def __init__(
        self,
        reader: Reader,
        calls: Calls,
        target: Path,
        is_exact: bool,
        meter: Meter,
        *,
        replace: Replace = files.replace,
    ) -> None:
        """Set up the download without sending any requests.

        `target` is the file to write. If it's a folder and `is_exact` is false, the file is created inside it under its
        remote name.
        """
        self._reader = reader
        self._calls = calls
        self._target = target
        self._is_exact = is_exact
        self._meter = meter
        self._replace = replace
        self._part: PartialFile | None = None
        self._attributes = NO_ATTRIBUTES
        # The number of bytes left by an earlier process.
        self._resumed_bytes = 0

    @property
    def kept_bytes(self) -> int:
        """The number of bytes that a later download of this version can reuse."""
        return self._present_bytes if self._part and self._part.is_resumable else 0

    def run(self) -> Downloaded:
        """Download the file and return the result.

        Raises: LocalFile, ContentDiffers, any error from the gateway; InvalidField for a name that could escape the
        folder.
        """
        with ExitStack() as stack:
            while True:
                try:
                    return self._calls.call_with_retries(
                        lambda: self._resume(stack), AWAY_OR_SLOW, lambda: self._present_bytes
                    )
                except (ContentDiffers, Missing) as error:
                    resumed_bytes = self._resumed_bytes
                    self._resumed_bytes = 0
                    self._start_over()
                    # The damage may be in the bytes left by an earlier process, so a resumed download is retried once
                    # from scratch.
                    if not resumed_bytes or isinstance(error, Missing):
                        raise

    @property
    def _present_bytes(self) -> int:
        """The number of bytes in the partial file, including any that haven't been hashed yet."""
        return self._part.size + self._part.unread if self._part else 0

    def _resume(self, stack: ExitStack) -> Downloaded:
        """Request the missing bytes and finish the download. `stack` keeps the partial file open."""
        with self._reader.stream(self._present_bytes, piece_bytes=CHUNK_BYTES) as (info, pieces):
            path = destination(self._target, None if self._is_exact else info.filename)
            part = self._part or self._open_part(stack, path, info)
            if not part.unread:
                return self._receive(part, info, pieces, path)
        # The gateway's response revealed a partial file left by an earlier process. Now that the stream is closed, hash
        # that file's bytes, then request only the rest.
        part.read_again(self._meter.kept)
        return self._resume(stack)

    def _open_part(self, stack: ExitStack, path: Path, info: pb.FileInfo) -> PartialFile:
        """Open and lock this version's partial file, and record how many bytes it already contains."""
        self._attributes = download_attributes(path, info)
        # Keep the file private until its own mode is applied, because that mode may be restrictive.
        is_private = self._attributes.mode is not None
        part = stack.enter_context(part_of(path, self._reader.file_id, info.version, is_private=is_private))
        self._part = part
        if part.unread > info.file_size:
            part.start_over()
        self._resumed_bytes = part.unread
        return part

    def _receive(self, part: PartialFile, info: pb.FileInfo, pieces: Iterator[memoryview], path: Path) -> Downloaded:
        """Append the pieces to the partial file, verify its size and checksum, and rename it to `path`.

        After a large download, `forget_others` deletes partial files left over from other versions.

        Raises: ContentDiffers.
        """
        if info.offset != part.size:
            raise ContentDiffers(name=info.filename)
        for piece in pieces:
            if part.size + len(piece) > info.file_size:
                raise ContentDiffers(name=info.filename)
            part.write(piece)
            self._meter.moved(len(piece))
        if (part.size, part.checksum) != (info.file_size, info.checksum):
            raise ContentDiffers(name=info.filename)
        part.rename_to(path, self._attributes, replace=self._replace)
        if part.size > LITTER_BYTES:
            forget_others(path, self._reader.file_id)
        return Downloaded(path, info.checksum, info.file_size, info.version, self._resumed_bytes)

    def _start_over(self) -> None:
        if self._part is not None:
            self._meter.moved(-self._part.size)
            self._part.start_over()


@dataclass(frozen=True)
class Extent:
    """A byte range of a file: `length` bytes starting at `start`."""

    start: int = 0
    # None means up to the end of the file.
    length: int | None = None


def copy_out(reader: Reader, calls: Calls, out: BinaryIO, extent: Extent, meter: Meter) -> pb.FileInfo:
    """Write a file's bytes to `out` as they arrive, and return the file's details.

    A whole file is only verified at the end, after its bytes have been written. A partial range can't be verified.

    Raises: ContentDiffers, OSError, any error from the gateway.
    """
    digest = blake3()
    written = 0

    def resume() -> pb.FileInfo:
        nonlocal written
        remaining = None if extent.length is None else extent.length - written
        with reader.stream(extent.start + written, remaining) as (info, pieces):
            expected_bytes = info.file_size - extent.start if extent.length is None else extent.length
            for piece in pieces:
                if written + len(piece) > expected_bytes:
                    raise ContentDiffers(name=info.filename)
                # Copy pieces that are in a reused buffer, because `out` may keep a reference to them.
                out.write(piece if piece.readonly else bytes(piece))
                digest.update(piece)
                written += len(piece)
                meter.moved(len(piece))
        is_whole = not extent.start and expected_bytes == info.file_size
        if written != expected_bytes or (is_whole and info.checksum != f"blake3:{digest.hexdigest()}"):
            raise ContentDiffers(name=info.filename)
        return info

    return calls.call_with_retries(resume, AWAY_OR_SLOW, lambda: written)
