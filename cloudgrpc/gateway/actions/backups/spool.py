"""Buffer backups and segments in anonymous temporary files, which other processes can't open and a crash removes."""

from __future__ import annotations

import asyncio
import tempfile
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.core.backups.backup_format import BackupDigestCheck
from cloudgrpc.errors import LocalFile

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator
    from pathlib import Path
    from typing import BinaryIO


@contextmanager
def open_spool(folder: Path | None) -> Iterator[BinaryIO]:
    """Yield an empty file in `folder` or the system's temporary folder. Raises: LocalFile for any OSError."""
    try:
        with tempfile.TemporaryFile(dir=folder) as file:
            yield file
    except OSError as error:
        raise LocalFile(path=folder or "the temporary folder", reason=error.strerror or error) from error


async def receive(file: BinaryIO, pieces: AsyncIterator[bytes]) -> None:
    """Overwrite the file with an incoming backup, and verify its trailing digest. Raises: BackupUnreadable."""
    digest_check = BackupDigestCheck()

    def write(piece: bytes) -> None:
        file.write(piece)
        digest_check.update(piece)

    file.seek(0)
    file.truncate()
    async for piece in pieces:
        await asyncio.to_thread(write, piece)
    digest_check.check()
