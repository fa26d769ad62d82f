"""Test direct I/O, including file systems that accept O_DIRECT but then reject the I/O, as CIFS did before
Linux 6.10.
"""

from __future__ import annotations

import errno
import fcntl
import os
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.common.system.durable_io import (
    BLOCK_BYTES,
    MIN_DIRECT_BYTES,
    DiskOperations,
    FileImage,
    NewFile,
    write_durably,
)

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = [
    pytest.mark.quick,
    pytest.mark.skipif(not hasattr(os, "O_DIRECT"), reason="this system has no direct I/O"),
]
DATA = os.urandom(MIN_DIRECT_BYTES + 5)


def reject_direct_io(monkeypatch: pytest.MonkeyPatch, code: int) -> list[int]:
    """Make direct I/O fail with errno `code`, and return a list that collects the size of each flushed file."""
    flags: dict[int, int] = {}
    flushed: list[int] = []
    real_writev = os.writev

    def writev(descriptor: int, pieces: Any) -> int:
        if flags.get(descriptor):
            os.write(descriptor, bytes(len(DATA) + BLOCK_BYTES))  # a failed write can leave anything behind
            raise OSError(code, os.strerror(code))
        return real_writev(descriptor, pieces)

    def preadv(*_: object) -> int:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(fcntl, "fcntl", lambda descriptor, _, value: flags.update({descriptor: value}))
    monkeypatch.setattr(os, "writev", writev)
    monkeypatch.setattr(os, "preadv", preadv)
    monkeypatch.setattr(os, "fdatasync", lambda descriptor: flushed.append(os.fstat(descriptor).st_size))
    return flushed


def test_rejected_direct_io_falls_back_to_page_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    flushed = reject_direct_io(monkeypatch, errno.EINVAL)
    write_durably(DiskOperations(), NewFile(tmp_path / "aside", tmp_path / "chunk", [b"head", DATA]))
    assert flushed == [4 + len(DATA)]
    assert DiskOperations().read(tmp_path / "chunk", 4) == (b"head", DATA)


def test_disk_error_is_not_hidden_by_page_cache_fallback(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    reject_direct_io(monkeypatch, errno.EIO)
    with pytest.raises(OSError, match="Input/output"):
        write_durably(DiskOperations(), NewFile(tmp_path / "aside", tmp_path / "chunk", [DATA]))
    assert not list(tmp_path.iterdir())


@pytest.mark.on_disk
def test_reused_zero_copy_buffer_writes_no_stale_data(tmp_path: Path) -> None:
    image = FileImage(2 * len(DATA))
    for head, data in ((b"long", DATA * 2), (b"head", DATA[1:]), (b"larger head", DATA)):
        content = image.content(4, len(data))
        content[:] = data
        write_durably(DiskOperations(), NewFile(tmp_path / "aside", tmp_path / "chunk", [head, content]))
        assert (tmp_path / "chunk").read_bytes() == head + data
