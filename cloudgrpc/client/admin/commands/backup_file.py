"""Save a backup on the admin's computer, and verify a backup before restoring it.

An interrupted download never leaves a partial file under the backup's name.
"""

from __future__ import annotations

import os
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.system.files import is_replaceable, write_private
from cloudgrpc.common.system.flushing import flush_folder
from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import BackupUnreadable, LocalFile, NameTaken

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from cloudgrpc.client.progress import Meter

BLOCK_BYTES = 1 << 20


@dataclass(frozen=True)
class BackupSummary:
    """A summary of a backup, taken from its header and rows."""

    # An RFC 3339 timestamp in UTC.
    made_at: str
    cluster_id: str
    # The CloudGrpc version that wrote the backup.
    program: str
    engine: str
    size: int
    # The number of rows in each table.
    rows: dict[str, int]


def check_target(path: Path, may_replace: bool) -> None:
    """Check that a backup can be written to `path`.

    Raises: NameTaken; LocalFile if the path isn't a regular file.
    """
    if not os.path.lexists(path):
        return
    if not may_replace:
        raise NameTaken.with_message(f"{path} already exists. Use --force to overwrite it.")
    if not is_replaceable(path):
        raise LocalFile(path=path, reason="isn't a regular file")


def write(path: Path, blocks: Iterable[bytes]) -> BackupSummary:
    """Write a backup to `path`, verify it and return its summary.

    An existing file is only replaced once the whole backup is on disk.

    Raises: BackupUnreadable, LocalFile.
    """
    with _wrap_os_errors(path):
        write_private(path, _verify_stream(blocks))
        flush_folder(path.absolute().parent)
    return read(path)


def read(path: Path) -> BackupSummary:
    """Verify a backup, including every row, and return its summary.

    The first pass verifies the checksum at the end of the file (the seal). The second parses everything before the
    checksum and counts the rows in each table.

    Raises: BackupUnreadable, LocalFile.
    """
    with _wrap_os_errors(path):
        size = path.stat().st_size
        for _ in _verify_stream(_read_prefix(path, size)):
            pass
        parts = backup_format.read(_read_prefix(path, size - backup_format.DIGEST_BYTES))
        header = next(parts, None)
        if not isinstance(header, backup_format.BackupHeader):
            raise BackupUnreadable(reason="its header is missing")
        rows: Counter[str] = Counter()
        for part in parts:
            if isinstance(part, backup_format.TableRows):
                rows[part.heading.table] += len(part.rows)
    return BackupSummary(
        format_rfc3339(header.made_at), header.cluster_id, header.program, header.engine, size, dict(rows)
    )


def read_blocks(path: Path, meter: Meter) -> Iterator[bytes]:
    """Yield a backup file in blocks, reporting progress to `meter`. Raises: LocalFile."""
    with _wrap_os_errors(path):
        for block in _read_prefix(path, path.stat().st_size):
            yield block
            meter.moved(len(block))


def _verify_stream(blocks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield a backup's blocks unchanged, then verify the trailing checksum. Raises: BackupUnreadable."""
    digest_check = backup_format.BackupDigestCheck()
    for block in blocks:
        digest_check.update(block)
        yield block
    digest_check.check()


def _read_prefix(path: Path, size: int) -> Iterator[bytes]:
    """Yield the first `size` bytes of the file."""
    with path.open("rb") as file:
        while size > 0:
            block = file.read(min(size, BLOCK_BYTES))
            if not block:
                break
            size -= len(block)
            yield block


@contextmanager
def _wrap_os_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
