"""Test when files share a single flush, and that they're flushed individually otherwise."""

import os
from contextlib import ExitStack
from pathlib import Path

import pytest

from cloudgrpc.common.system import shared_flush

pytestmark = [pytest.mark.quick, pytest.mark.skipif(shared_flush._find_libc() is None, reason="needs Linux 5.17")]


@pytest.fixture
def handles(tmp_path):
    with ExitStack() as stack:
        yield [stack.enter_context((tmp_path / str(number)).open("wb")).fileno() for number in range(20)]


@pytest.fixture
def flush_files(tmp_path, monkeypatch):
    """Return a function that flushes files on a simulated machine and returns the handles that were fsynced."""

    def flush(handles, kind="ext4", dirty_kib=300):
        device, flushed = tmp_path.stat().st_dev, []
        mounts = f"9 1 999:9 / / rw - xfs b rw\n21 9 {os.major(device)}:{os.minor(device)} / /a rw - {kind} a rw\n"
        for name, text in {"MOUNTINFO": mounts, "MEMINFO": f"MemTotal: 900000 kB\nDirty:   {dirty_kib} kB\n"}.items():
            (tmp_path / name).write_text(text)
            monkeypatch.setattr(shared_flush, name, tmp_path / name)
        monkeypatch.setattr(os, "fsync", flushed.append)
        shared_flush.flush_all(handles)
        return flushed

    return flush


def test_many_files_share_one_flush(handles, flush_files):
    assert flush_files(handles) == handles[:1]


@pytest.mark.parametrize("machine", [{"kind": "fuseblk"}, {"kind": "cifs"}, {"dirty_kib": 500_000}])
def test_files_are_flushed_individually_if_shared_flush_is_unsafe_or_slow(handles, flush_files, machine):
    assert flush_files(handles, **machine) == handles


def test_files_on_different_file_systems_are_flushed_individually(handles, flush_files):
    with Path(os.devnull).open("rb") as other:
        assert flush_files([*handles, other.fileno()]) == [*handles, other.fileno()]


def test_shared_flush_error_is_raised(handles, flush_files, tmp_path):
    unflushable = os.open(tmp_path, os.O_PATH)
    with pytest.raises(OSError, match="Bad file descriptor"):
        flush_files([unflushable, *handles])
    os.close(unflushable)
