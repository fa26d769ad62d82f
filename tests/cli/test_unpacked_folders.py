"""Test behaviour specific to the packaged executable: cleaning up after killed processes, and handling Ctrl-C only
once.
"""

from __future__ import annotations

import fcntl
import os
import signal
import subprocess
import sys
import time
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.system import executable
from cloudgrpc.common.system.executable import (
    LOCK_FILE,
    MARKER_FILE,
    debounce_signal,
    prepare_process,
    remove_leftovers,
)

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow

HOUR_S = 3600
# A script that behaves like the packaged program after its loader has started it. The test process acts as the loader.
PACKAGED_PROGRAM = """
import sys
sys.frozen, sys._MEIPASS = True, sys.argv[1]
from cloudgrpc.common.system.executable import prepare_process
prepare_process()
print("settled in", flush=True)
input()
"""


def make_unpacked(parent: Path, loader: int, *, age_s: float = 0, runs: bool = True, name: str = "abcDEF") -> Path:
    """Create a folder like the one the loader unpacks. `runs` means the program has already started in it."""
    folder = parent / f"_MEI{loader:08x}{name}"
    folder.mkdir(mode=0o700)
    (folder / MARKER_FILE).touch()
    if runs:
        (folder / LOCK_FILE).touch()
    timestamp = time.time() - age_s
    for path in (folder / MARKER_FILE, folder):
        os.utime(path, (timestamp, timestamp))
    return folder


@pytest.fixture
def dead_pid() -> int:
    """Return the ID of a process that has exited."""
    process = subprocess.Popen([sys.executable, "-c", ""])
    process.wait()
    return process.pid


@pytest.fixture
def own_folder(tmp_path: Path) -> Path:
    return make_unpacked(tmp_path, os.getppid(), name="myOWN0")


@pytest.fixture
def sleeper() -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE) as process:
        yield process
        process.kill()


def test_sweep_removes_folder_of_killed_process_immediately(own_folder: Path, dead_pid: int) -> None:
    leftover = make_unpacked(own_folder.parent, dead_pid)
    assert remove_leftovers(own_folder.parent, own_folder) == [leftover]
    assert [path.name for path in own_folder.parent.iterdir()] == [own_folder.name]


def test_sweep_keeps_locked_folder_even_if_loader_has_exited(own_folder: Path, dead_pid: int) -> None:
    locked = make_unpacked(own_folder.parent, dead_pid, age_s=HOUR_S)
    with (locked / LOCK_FILE).open("rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_SH)
        assert remove_leftovers(own_folder.parent, own_folder) == []
    assert remove_leftovers(own_folder.parent, own_folder) == [locked]


def test_sweep_keeps_folder_while_its_loader_is_running(own_folder: Path, sleeper: subprocess.Popen[bytes]) -> None:
    make_unpacked(own_folder.parent, sleeper.pid)
    assert remove_leftovers(own_folder.parent, own_folder) == []


@pytest.mark.linux
def test_sweep_removes_folder_if_pid_was_reused_or_is_zombie(
    own_folder: Path, sleeper: subprocess.Popen[bytes]
) -> None:
    leftover = make_unpacked(own_folder.parent, sleeper.pid, age_s=HOUR_S)
    assert remove_leftovers(own_folder.parent, own_folder) == [leftover]
    recent = make_unpacked(own_folder.parent, sleeper.pid)
    sleeper.kill()
    os.waitid(os.P_PID, sleeper.pid, os.WEXITED | os.WNOWAIT)
    assert remove_leftovers(own_folder.parent, own_folder) == [recent]


def test_sweep_removes_leftover_with_same_pid_as_own_loader(own_folder: Path) -> None:
    leftover = make_unpacked(own_folder.parent, os.getppid())
    assert remove_leftovers(own_folder.parent, own_folder) == [leftover]
    assert own_folder.exists()


def test_sweep_removes_partly_unpacked_folder_once_it_is_old(own_folder: Path, dead_pid: int) -> None:
    partial = make_unpacked(own_folder.parent, dead_pid, runs=False)
    assert remove_leftovers(own_folder.parent, own_folder) == []
    an_hour_ago = time.time() - HOUR_S
    os.utime(partial, (an_hour_ago, an_hour_ago))
    assert remove_leftovers(own_folder.parent, own_folder) == [partial]


def test_sweep_never_touches_unrelated_files(own_folder: Path, dead_pid: int, tmp_path: Path) -> None:
    another = make_unpacked(own_folder.parent, dead_pid, age_s=HOUR_S, name="otherP")
    (another / MARKER_FILE).unlink()
    real = tmp_path / "kept"
    real.mkdir()
    (real / MARKER_FILE).touch()
    (real / LOCK_FILE).touch()
    (own_folder.parent / f"_MEI{dead_pid:08x}linked").symlink_to(real)
    (own_folder.parent / f"_MEI{dead_pid:08x}a_file").touch()
    (own_folder.parent / "_MEIabcdef").mkdir()
    before = sorted(own_folder.parent.rglob("*"))
    assert remove_leftovers(own_folder.parent, own_folder) == []
    assert sorted(own_folder.parent.rglob("*")) == before


def test_folder_in_use_is_locked_against_tmp_cleaners(tmp_path: Path) -> None:
    """systemd-tmpfiles skips a folder and all its contents if the folder is locked with flock(2)."""
    folder = tmp_path / f"_MEI{os.getpid():08x}abcdef"
    folder.mkdir()
    command = [sys.executable, "-c", PACKAGED_PROGRAM, str(folder)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        assert process.stdout.readline() == b"settled in\n"
        own = os.open(folder, os.O_RDONLY)
        with pytest.raises(BlockingIOError):
            fcntl.flock(own, fcntl.LOCK_EX | fcntl.LOCK_NB)
        process.communicate(b"\n")
        fcntl.flock(own, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.close(own)


def test_duplicate_signal_forwarded_by_loader_is_ignored(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    received: list[int] = []
    monkeypatch.setattr(executable, "SAME_S", 3600.0)
    monkeypatch.setattr(sys, "_MEIPASS", str(tmp_path / "_MEI00000001abcdef"), raising=False)
    handle = debounce_signal(lambda number, _: received.append(number))
    for number in (signal.SIGINT, signal.SIGINT, signal.SIGTERM):
        handle(number, None)
    assert received == [signal.SIGINT, signal.SIGTERM]
    monkeypatch.setattr(executable, "SAME_S", 0.0)
    handle(signal.SIGINT, None)
    assert received == [signal.SIGINT, signal.SIGTERM, signal.SIGINT]


def test_running_from_source_leaves_signals_and_environment_unchanged(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LD_LIBRARY_PATH", "/mine")
    handler = signal.getsignal(signal.SIGINT)
    prepare_process()
    assert signal.getsignal(signal.SIGINT) is handler
    assert os.environ["LD_LIBRARY_PATH"] == "/mine"
    assert executable.library_path_env() == {}
    assert debounce_signal(handler) is handler  # type: ignore[arg-type]


def test_executable_finds_time_zones_without_the_python_that_built_it() -> None:
    program = """
import sys, sysconfig
sysconfig.get_config_vars()["TZPATH"] = "/absent/share/zoneinfo"
sys.modules["tzdata"] = None
sys.frozen = True
from cloudgrpc import cli
cli.executable.prepare_process()
from cloudgrpc.gateway.meta.accounts import locales
sys.exit(not locales.is_known_zone("Africa/Douala"))
"""
    subprocess.run([sys.executable, "-c", program], check=True)
