"""Test flushing on macOS, where only F_FULLFSYNC gets data onto the physical medium.

These tests simulate F_FULLFSYNC on Linux and record which files it's called for.
"""

import errno
import fcntl
import os
import re
import sys
from pathlib import Path

import pytest

from cloudgrpc import config
from cloudgrpc.common.system import flushing
from cloudgrpc.common.system.durable_io import DiskOperations
from cloudgrpc.common.trust import private_files
from support.metadata.meta_database import opened

pytestmark = pytest.mark.quick

SOURCE = Path(flushing.__file__).parents[2]
F_FULLFSYNC = 51


class FakeMacSyscalls:
    def __init__(self):
        self.refusal = 0
        self.calls = []

    def fcntl(self, descriptor, command):
        assert command == F_FULLFSYNC
        if self.refusal:
            raise OSError(self.refusal, os.strerror(self.refusal))
        self.calls.append(("full", os.fstat(descriptor).st_ino))

    def fsync(self, descriptor):
        self.calls.append(("fsync", os.fstat(descriptor).st_ino))


@pytest.fixture
def mac(monkeypatch):
    mac = FakeMacSyscalls()
    monkeypatch.setattr(sys, "platform", "darwin")
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", F_FULLFSYNC, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", mac.fcntl)
    monkeypatch.setattr(os, "fsync", mac.fsync)
    return mac


@pytest.mark.parametrize(("refusal", "call"), [(0, "full"), (errno.ENOTSUP, "fsync"), (errno.ENOTTY, "fsync")])
def test_secret_file_and_folder_use_full_fsync_where_supported(mac, tmp_path, refusal, call):
    mac.refusal = refusal
    private_files.write_new(tmp_path / "kit", b"secret")
    assert mac.calls == [(call, (tmp_path / "kit").stat().st_ino), (call, tmp_path.stat().st_ino)]


def test_io_error_is_not_mistaken_for_unsupported_full_fsync(mac, tmp_path):
    mac.refusal = errno.EIO
    with (tmp_path / "chunk").open("wb") as file, pytest.raises(OSError, match="Input/output"):
        DiskOperations().fdatasync(file.fileno())


def test_flushing_many_files_ends_with_single_full_fsync(mac, tmp_path):
    with (tmp_path / "a").open("wb") as first, (tmp_path / "b").open("wb") as second:
        flushing.flush_each([first.fileno(), second.fileno()])
    assert [call for call, _ in mac.calls] == ["fsync", "fsync", "full"]


def test_sqlite_uses_full_fsync(tmp_path):
    with opened(config.Database(), tmp_path) as meta:
        assert meta.rows("PRAGMA fullfsync") == [(1,)]


def test_only_flush_modules_call_fsync_directly():
    callers = {path.name for path in SOURCE.rglob("*.py") if re.search(rb"os\.f(data)?sync\(", path.read_bytes())}
    assert callers == {"flushing.py", "shared_flush.py"}  # the latter only after a Linux-only call
