"""Test that a backup to a file leaves no partial file behind if the command is killed."""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import pytest

from cloudgrpc.common.system.files import write_private
from support.processes.program import ROOT

KILLED_WRITER = """
import os, signal, sys
from pathlib import Path
from cloudgrpc.client.admin.commands import backup_file

def pieces():
    yield bytes(1 << 20)
    os.kill(os.getpid(), signal.SIGKILL)

backup_file.write(Path(sys.argv[1]), pieces())
"""


def test_killed_backup_leaves_only_previous_file(tmp_path):
    try:
        os.close(os.open(tmp_path, os.O_TMPFILE | os.O_WRONLY))
    except AttributeError, OSError:
        pytest.skip("this file system has no files without a name")
    path = tmp_path / "drive.backup"
    path.write_bytes(b"earlier")

    writer = subprocess.run([sys.executable, "-c", KILLED_WRITER, path], cwd=ROOT, check=False)

    assert writer.returncode == -signal.SIGKILL
    assert list(tmp_path.iterdir()) == [path]
    assert path.read_bytes() == b"earlier"


@pytest.mark.parametrize("has_unnamed_files", [True, False])
def test_private_file_is_replaced_atomically(tmp_path, monkeypatch, has_unnamed_files):
    if not has_unnamed_files:
        monkeypatch.delattr(os, "O_TMPFILE", raising=False)
    path = tmp_path / "drive.backup"

    def broken_off():
        yield b"half"
        raise ConnectionError

    write_private(path, [b"earlier"])
    write_private(path, [b"la", b"ter"])
    with pytest.raises(ConnectionError):
        write_private(path, broken_off())

    assert list(tmp_path.iterdir()) == [path]
    assert path.read_bytes() == b"later"
    assert path.stat().st_mode & 0o777 == 0o600
