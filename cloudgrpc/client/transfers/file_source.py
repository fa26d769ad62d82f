"""Read a local file for upload, hashing it and splitting it into messages.

Each byte is hashed exactly once and in order, even if some parts are sent twice or not at all. A resumed upload also
reads and hashes the parts that the gateway already has, because only the checksum of the whole content proves that it's
the same file.
"""

from __future__ import annotations

import os
import sys
import threading
import time
import uuid
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from blake3 import blake3

from cloudgrpc.client.transfers.attributes import (
    attributes_from_stat,
    attributes_to_proto,
)
from cloudgrpc.client.transfers.local_files import check_local_name, fingerprint, local_fault, opened
from cloudgrpc.common.network.wire import pack_data
from cloudgrpc.common.system import files
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import CloudError, FileChanged, LocalFile
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from pathlib import Path

    from cloudgrpc.client.transfers.rate_limit import BandwidthLimiter

    # Called with the number of additional bytes, which is negative for bytes that have to be resent.
    OnProgress = Callable[[int], None]
    # Called with the path of a file that has grown, and the number of bytes that were read from it.
    OnGrown = Callable[[Path, int], None]

# Uploads larger than this are resumable. Smaller ones are quick enough to resend.
LONG_BYTES = 8 << 20

# An append updates a file's modification time first. Its size can lag behind by up to this long.
APPEND_S = 0.1

FIRST_PIECE_BYTES = 256 << 10
MIN_PIECE_BYTES = 64 << 10
# The message size grows if a message takes less than QUICK_S to send, and shrinks if it takes more than SLOW_S.
QUICK_S = 0.1
SLOW_S = 1.0


class Source:
    """A file to upload, as it was when it was opened. Thread-safe."""

    def __init__(self, path: Path, handle: int, on_grown: OnGrown | None = None) -> None:
        """Wrap an open file.

        If `on_grown` is given, other programs may append to the file. Otherwise it must not change at all.
        """
        self.path = path
        # The name to upload the file under.
        self.name = path.name
        # The version that the remote file must have: 0 if it must not exist, or None for any version.
        self.expected_version: int | None = None
        self._on_grown = on_grown
        self.state = os.fstat(handle)
        self.attributes = attributes_from_stat(path, self.state)
        # The number of bytes hashed so far, from the start of the file.
        self.hashed = 0
        self._handle = handle
        self._digest = blake3()
        # An aborted stream may still be reading when the next one starts.
        self._lock = threading.Lock()

    @property
    def size(self) -> int:
        """The file's size in bytes when it was opened."""
        return self.state.st_size

    def metadata(self, folder_id: str) -> pb.FileMetadata:
        """Build the metadata for a new upload of this file into a folder.

        Raises: LocalFile if the name isn't valid on the server.
        """
        return pb.FileMetadata(
            filename=check_local_name(self.path, self.name),
            file_size=self.size,
            parent_folder_id=folder_id,
            expected_version=self.expected_version,
            request_id=uuid.uuid4().hex,
            attributes=attributes_to_proto(self.attributes),
        )

    def read(self, start: int, buffer: memoryview) -> None:
        """Fill `buffer` from offset `start`, and hash any new bytes that continue the hashed prefix.

        Raises: FileChanged, OSError.
        """
        with self._lock:
            self._read(start, buffer)
            if start <= self.hashed:
                self._digest.update(buffer[self.hashed - start :])
                self.hashed = max(self.hashed, start + len(buffer))
            # A small upload completes as soon as its last byte is sent, so check it now. A large upload is checked just
            # before it's finalised.
            if self._on_grown and start + len(buffer) == self.size <= LONG_BYTES:
                self.check_unchanged()

    def part(self, start: int, length: int) -> memoryview:
        """Read like `read`, but into a new buffer, and return that buffer."""
        buffer = memoryview(bytearray(length))
        self.read(start, buffer)
        return buffer

    def hash_until(self, end: int, on_hashed: OnProgress) -> None:
        """Read and hash the file up to offset `end`, calling `on_hashed` with the size of each read.

        Raises: FileChanged, LocalFile.
        """
        buffer = memoryview(bytearray(max(0, min(CHUNK_BYTES, end - self.hashed))))
        while self.hashed < end:
            length = min(len(buffer), end - self.hashed)
            try:
                self.read(self.hashed, buffer[:length])
            except OSError as error:
                raise local_fault(error, self.path) from error
            on_hashed(length)

    @property
    def checksum(self) -> str:
        """The checksum of the bytes hashed so far, as "blake3:<hex>"."""
        return f"blake3:{self._digest.hexdigest()}"

    def whole_checksum(self, on_read: OnProgress = lambda _: None) -> str:
        """Read the whole file separately from the upload, and return its checksum.

        Raises: FileChanged, LocalFile.
        """
        digest = blake3()
        buffer = memoryview(bytearray(min(CHUNK_BYTES, self.size)))
        for start in range(0, self.size, CHUNK_BYTES):
            piece = buffer[: self.size - start]
            try:
                self._read(start, piece)
            except OSError as error:
                raise local_fault(error, self.path) from error
            digest.update(piece)
            on_read(len(piece))
        return f"blake3:{digest.hexdigest()}"

    def fingerprint(self, folder_id: str) -> str:
        """Return the key that identifies an unfinished upload of this content into a folder."""
        return fingerprint(self.path, self.state, folder_id, self.name)

    def check_unchanged(self) -> None:
        """Check that the bytes read are a consistent snapshot of the file.

        Call this after the whole file has been read.

        Raises: FileChanged.
        """
        if self._check_for_change() and self._on_grown:
            # The file has grown, so check that the bytes already read haven't changed. A log only appends, but a
            # database also rewrites earlier bytes.
            if self.whole_checksum() != self.checksum:
                raise FileChanged(path=self.path)
            self._on_grown(self.path, self.size)

    def is_as_opened(self) -> bool:
        """Return whether the file still has the size and modification time it had when it was opened."""
        state = os.fstat(self._handle)
        return (state.st_size, state.st_mtime_ns) == (self.size, self.state.st_mtime_ns)

    def _check_for_change(self) -> bool:
        """Return whether the file has grown.

        Raises: FileChanged if it has changed in any other way, or if it has grown and that isn't allowed.
        """
        state = os.fstat(self._handle)
        if (state.st_size, state.st_mtime_ns) == (self.size, self.state.st_mtime_ns):
            return False
        if self._on_grown and state.st_size == self.size:
            time.sleep(APPEND_S)
            state = os.fstat(self._handle)
        if not self._on_grown or state.st_size <= self.size:
            raise FileChanged(path=self.path)
        return True

    def _read(self, start: int, buffer: memoryview) -> None:
        length = 0
        while length < len(buffer):
            count = files.read_at(self._handle, buffer[length:], start + length)
            if not count:
                break
            length += count
        # Check after every read, so that an upload never mixes old and new content.
        self._check_for_change()
        if length < len(buffer):
            raise FileChanged(path=self.path)


class Spool(Source):
    """A temporary copy of content whose size isn't known in advance, such as input from a pipe."""

    def __init__(self, path: Path, handle: int, attributes: FileAttributes = NO_ATTRIBUTES) -> None:
        super().__init__(path, handle)
        self.attributes = attributes

    def fingerprint(self, folder_id: str) -> str:
        return blake3(os.fsencode(f"{self.whole_checksum()}/{folder_id}/{self.name}")).hexdigest()


class Pieces:
    """The messages of one upload stream. gRPC iterates over them in its own thread."""

    def __init__(
        self,
        source: Source,
        start: int,
        end: int,
        on_progress: OnProgress,
        chunk_bytes: int = CHUNK_BYTES,
        *,
        limit: BandwidthLimiter | None = None,
    ) -> None:
        """Prepare to send the bytes from `start`, which must be a chunk boundary, to `end`."""
        self._source = source
        self._limit = limit
        self._at = start
        self._start = start
        self._end = end
        self._on_progress = on_progress
        self._chunk_bytes = chunk_bytes
        # Shared between gRPC's thread and the thread that waits for the response.
        self._lock = threading.Lock()
        self._is_stopped = False
        self._piece_bytes = FIRST_PIECE_BYTES
        self.fault: CloudError | None = None

    def after(self, head: bytes) -> Iterator[bytes]:
        """Yield `head`, followed by the content.

        If an error occurs, iteration stops early and the error is saved in `fault`, because gRPC would only print a
        raised exception.
        """
        yield head
        while self._at < self._end and not self._is_stopped:
            # Never let a message span two chunks, or the gateway would have to keep an extra message in memory per
            # chunk.
            to_boundary = self._chunk_bytes - self._at % self._chunk_bytes
            length = min(self._piece_bytes, to_boundary, self._end - self._at)
            if self._limit:
                length = min(length, self._limit.piece_bytes)
                self._limit.wait(length)
            try:
                piece = pack_data(self._source.part(self._at, length))
            except (CloudError, OSError) as error:
                self.fault = error if isinstance(error, CloudError) else local_fault(error, self._source.path)
                return
            with self._lock:
                if self._is_stopped:
                    return
                self._at += length
                self._on_progress(length)
            started = time.monotonic()
            yield piece
            self._adjust_piece_size(time.monotonic() - started)

    def settle(self) -> None:
        """Stop after a successful request, counting any bytes the gateway didn't need as progress."""
        with self._lock:
            self._is_stopped = True
            self._on_progress(self._end - self._at)

    def take_back(self) -> None:
        """Stop after a failure and roll back the progress, because the next attempt resends these bytes."""
        with self._lock:
            self._is_stopped = True
            self._on_progress(self._start - self._at)

    def _adjust_piece_size(self, elapsed_s: float) -> None:
        """Adjust the message size to the connection speed.

        Large messages are the most efficient, but on a slow connection they would make the stream look idle and stall
        the progress bar.
        """
        if elapsed_s < QUICK_S:
            self._piece_bytes = min(self._piece_bytes * 2, CHUNK_BYTES)
        elif elapsed_s > SLOW_S:
            self._piece_bytes = max(self._piece_bytes // 2, MIN_PIECE_BYTES)


@contextmanager
def source_of(path: Path, on_grown: OnGrown | None = None) -> Iterator[Source]:
    """Open a file for upload. Raises: LocalFile.

    An upload has to declare its size, so a file that reports the wrong size (as files in /proc do) is copied to a
    temporary file first. If `on_grown` is given, the file may grow during the upload, and the callback is called if it
    does.
    """
    with opened(path) as handle:
        source = Source(path, handle, on_grown)
        if _is_size_accurate(handle, source.state):
            yield source
        else:
            with spool_to_file(path, read_pieces(path, handle), source.attributes) as copy:
                yield copy


@contextmanager
def spool_to_file(path: Path, pieces: Iterable[bytes], attributes: FileAttributes = NO_ATTRIBUTES) -> Iterator[Source]:
    """Write `pieces` to a temporary file, to be uploaded under the name of `path`. Raises: LocalFile."""
    with ExitStack() as stack:
        try:
            import tempfile

            copy = stack.enter_context(tempfile.TemporaryFile(buffering=0))
            for piece in pieces:
                written = 0
                while written < len(piece):
                    written += copy.write(piece[written:])
        except OSError as error:
            reason = f"couldn't write a temporary copy ({error.strerror}); set TMPDIR to a different folder"
            raise LocalFile(path=path, reason=reason) from error
        yield Spool(path, copy.fileno(), attributes)


def read_pieces(path: Path, handle: int) -> Iterator[bytes]:
    """Yield the contents of a file descriptor until EOF. `path` is used in errors. Raises: LocalFile."""
    try:
        while piece := os.read(handle, FIRST_PIECE_BYTES):
            yield piece
    except OSError as error:
        raise local_fault(error, path) from error


def _is_size_accurate(handle: int, state: os.stat_result) -> bool:
    """Return whether a file's reported size matches its content.

    Files in /proc and /sys report the wrong size, and they use no disk blocks.
    """
    if sys.platform == "win32" or state.st_blocks:
        return True
    try:
        last = os.pread(handle, 2, max(0, state.st_size - 1))
    except OSError:
        return False
    return len(last) == min(1, state.st_size) or os.fstat(handle).st_size != state.st_size
