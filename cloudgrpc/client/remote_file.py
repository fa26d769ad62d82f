"""Read a stored file through a Python file object."""

from __future__ import annotations

import errno
import io
import operator
from typing import TYPE_CHECKING

from blake3 import blake3

from cloudgrpc.client.transfers.file_download import Extent
from cloudgrpc.errors import ContentDiffers

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.transfers.transfer import Transfers

# The block size doubles during sequential reads and resets after a seek.
MIN_BLOCK_BYTES = 256 << 10
MAX_BLOCK_BYTES = 16 << 20


class RemoteFile(io.RawIOBase):
    """Reads one version of a file in blocks.

    No request stays open between blocks, so the caller can pause for any length of time. A file that is read from start
    to end is verified before its last block is returned.
    """

    mode = "rb"

    def __init__(self, transfers: Transfers, place: RemotePlace, version: int = 0) -> None:
        """Open a version of a file (0 for the latest). Reads use that version even if the file is replaced."""
        self._transfers = transfers
        # Save a request by reusing the entry from the lookup, if it's the right version and includes the checksum.
        entry = place.file if place.file and place.file.checksum and not version else None
        self._reader = transfers.reader(place.entry_id, entry.version if entry else version)
        self._info = entry or self._reader.info()
        self.name = place.path
        self.size = self._info.file_size
        self._position = 0
        self._block_start = 0
        # Number of contiguous bytes hashed so far, from the start of the file.
        self._hashed = 0
        self._block = b""
        self._digest = blake3()

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        origin = {io.SEEK_SET: 0, io.SEEK_CUR: self._position, io.SEEK_END: self.size}.get(whence)
        if origin is None or origin + offset < 0:
            raise OSError(errno.EINVAL, "Invalid seek position", self.name)
        self._position = origin + operator.index(offset)
        return self._position

    def readinto(self, buffer: WriteableBuffer) -> int:
        """Fill `buffer` from the cached block, downloading a new block if the position is outside it."""
        if self._position >= self.size:
            return 0
        view = memoryview(buffer).cast("B")
        start = self._position - self._block_start
        if not 0 <= start < len(self._block):
            # A read that continues from the end of the block is sequential, so double the block size.
            ahead = 2 * start if start == len(self._block) else 0
            self._block = self._fetch(min(max(len(view), ahead, MIN_BLOCK_BYTES), MAX_BLOCK_BYTES))
            self._block_start = self._position
            start = 0
        piece = memoryview(self._block)[start : start + len(view)]
        view[: len(piece)] = piece
        self._position += len(piece)
        return len(piece)

    def readall(self) -> bytes:
        rest = self._fetch(self.size) if self._position < self.size else b""
        self._position += len(rest)
        return rest

    def close(self) -> None:
        self._block = b""
        super().close()

    def _fetch(self, max_bytes: int) -> bytes:
        """Download up to `max_bytes` from the current position, without advancing it.

        Data that extends the already hashed part of the file is added to the hash. Once the whole file is hashed, the
        digest is compared with the stored checksum.

        Raises: ContentDiffers.
        """
        start = self._position
        out = io.BytesIO()
        self._transfers.copy_out(self._reader, out, Extent(start, min(max_bytes, self.size - start)))
        block = out.getvalue()
        if start <= self._hashed < start + len(block):
            self._digest.update(memoryview(block)[self._hashed - start :])
            self._hashed = start + len(block)
        if self._hashed == self.size and self._info.checksum != f"blake3:{self._digest.hexdigest()}":
            raise ContentDiffers(name=self.name)
        return block
