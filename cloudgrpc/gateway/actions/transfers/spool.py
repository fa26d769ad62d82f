"""Temporarily store bytes on the gateway's disk, such as a file of unknown size or a slow client's chunk.

The temporary file has no name and its key is only kept in memory, so a crash leaves nothing behind.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import secrets
import shutil
import tempfile
from typing import IO, TYPE_CHECKING

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from cloudgrpc.common.system.durable_io import FULL_ERRNOS
from cloudgrpc.errors import ServerFull

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

PIECE_BYTES = 1 << 20

# The space to leave free on the disk, which may also contain the database.
RESERVE_BYTES = 1 << 30

# A smaller reserve that applies to a spool's first piece. Thousands of these pieces can be waiting at the same time.
MIN_RESERVE_BYTES = 128 << 20

# The status only calls a disk low below this fraction of its size, so a small disk's reserve is no larger.
LOW_DISK_FRACTION = 1 / 5

# Data smaller than this stays in memory, and no file is created.
MEMORY_BYTES = 32 << 10

# The AES block size.
BLOCK_BYTES = 16


class SpoolFile:
    """A file that is written once and then read."""

    def __init__(self, file: IO[bytes], folder: Path, reserve_bytes: int, min_reserve_bytes: int) -> None:
        self.size_bytes = 0
        self._file = file
        self._folder = folder
        self._reserve_bytes = reserve_bytes
        self._min_reserve_bytes = min_reserve_bytes
        self._read_bytes = 0
        self._key = algorithms.AES(secrets.token_bytes(32))
        cipher = Cipher(self._key, modes.CTR(bytes(BLOCK_BYTES)))
        self._encryptor = cipher.encryptor()
        self._decryptor = cipher.decryptor()

    async def write(self, *pieces: bytes | bytearray | memoryview) -> None:
        """Append bytes. Raises: ServerFull if the disk is nearly full."""

        def write_all() -> None:
            for piece in pieces:
                self.write_sync(piece)

        await asyncio.to_thread(write_all)

    async def read(self) -> memoryview:
        """Return the next bytes, or an empty view at the end."""
        return memoryview(await asyncio.to_thread(self._read))

    async def read_all(self) -> list[memoryview]:
        """Return all remaining bytes in pieces."""
        return await asyncio.to_thread(lambda: [memoryview(piece) for piece in iter(self._read, b"")])

    def write_sync(self, data: bytes | bytearray | memoryview) -> None:
        """Append bytes like `write`, but in the current thread."""
        reserve_bytes = self._reserve_bytes if self.size_bytes >= PIECE_BYTES else self._min_reserve_bytes
        if self.size_bytes + len(data) > MEMORY_BYTES:
            disk = shutil.disk_usage(self._folder)
            if disk.free < min(reserve_bytes, max(self._min_reserve_bytes, disk.total * LOW_DISK_FRACTION)):
                raise ServerFull
        with _reporting_full_disk():
            self.size_bytes += self._file.write(self._encryptor.update(data))

    def read_at(self, offset: int, length: int) -> memoryview:
        """Return up to `length` bytes starting at `offset`. This runs in the current thread, and is thread-safe."""
        block, skipped = divmod(offset, BLOCK_BYTES)
        self._file.flush()
        data = os.pread(self._file.fileno(), skipped + length, offset - skipped)
        return memoryview(Cipher(self._key, modes.CTR(block.to_bytes(BLOCK_BYTES))).decryptor().update(data))[skipped:]

    def _read(self) -> bytes:
        self._file.seek(self._read_bytes)
        data = self._decryptor.update(self._file.read(PIECE_BYTES))
        self._read_bytes += len(data)
        return data


@contextlib.contextmanager
def open_spool(
    folder: Path, reserve_bytes: int = RESERVE_BYTES, min_reserve_bytes: int = MIN_RESERVE_BYTES
) -> Iterator[SpoolFile]:
    with _reporting_full_disk():
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with tempfile.SpooledTemporaryFile(MEMORY_BYTES, dir=str(folder)) as file:
        yield SpoolFile(file, folder, reserve_bytes, min_reserve_bytes)


@contextlib.contextmanager
def _reporting_full_disk() -> Iterator[None]:
    """Raise ServerFull if the disk has free space but has run out of inodes, or the user's disk quota is used up."""
    try:
        yield
    except OSError as error:
        if error.errno in FULL_ERRNOS:
            raise ServerFull from error
        raise
