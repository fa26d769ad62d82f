"""Handle signals, library paths and temporary files when the program runs as a one-file executable.

On every launch, PyInstaller's loader unpacks the executable into a folder, runs the program from there, waits for it to
exit, and removes the folder:

  $TMPDIR/_MEI<loader's process ID in hex><6 letters>/
    cloudgrpc-unpacked      the first file unpacked; marks the folder as belonging to this program
    cloudgrpc-running       created when the program starts; locked by every process using the folder

If the loader is killed, the folder is left behind. The next launch removes it, provided that its loader has exited and
no process holds the lock.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import re
import shutil
import signal
import sys
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system import locks

if TYPE_CHECKING:
    import subprocess
    from collections.abc import Callable, Mapping, Sequence

# build.spec uses the same file name.
MARKER_FILE = "cloudgrpc-unpacked"

LOCK_FILE = "cloudgrpc-running"
FOLDER_PATTERN = re.compile(r"_MEI([0-9A-Fa-f]{8})\w{6}")
LIBRARY_PATH_VAR = "LD_LIBRARY_PATH"

# The environment variable that tells our child processes that they share their parent's unpacked folder.
UNPACKED_FOLDER_VAR = "_CLOUDGRPC_UNPACKED_AT"

# PR_SET_PDEATHSIG, from linux/prctl.h.
PR_SET_PDEATHSIG = 1

# A folder modified within this time may still be being unpacked by its loader.
UNPACK_GRACE_S = 60.0

# A signal repeated within this time is treated as a duplicate forwarded by the loader.
SAME_S = 0.5

LOADER_POLL_S = 0.5


def prepare_process() -> None:
    """Set up signals, library paths, time zones and the unpacked folder.

    Every process calls this once, before doing anything else.
    """
    # Restore Python's SIGINT handler, which `__main__` removed during startup.
    if signal.getsignal(signal.SIGINT) is signal.SIG_DFL:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if not getattr(sys, "frozen", False):
        return
    _restore_library_path()
    # The Python that built this executable may have kept time zones in its own folder, which isn't on this machine.
    os.environ.setdefault("PYTHONTZPATH", "/usr/share/zoneinfo")
    folder = Path(getattr(sys, "_MEIPASS", ""))
    loader = get_loader_pid(folder)
    # A one-folder build doesn't need unpacking, so it has no loader.
    if loader is None:
        return
    # A child process running from its parent's folder only needs to keep that folder from being removed.
    if os.environ.get(UNPACKED_FOLDER_VAR) == str(folder):
        _lock_shared_folder(folder)
        return
    _exit_with_loader(loader)
    os.environ[UNPACKED_FOLDER_VAR] = str(folder)
    _lock_own_folder(folder)
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, debounce_signal(signal.default_int_handler))
    atexit.register(_ignore_signals)
    remove_leftovers(folder.parent, own=folder)


def debounce_signal(handle: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a signal handler to ignore repeats within `SAME_S` seconds, if a loader started this process.

    Ctrl-C in a terminal signals both this process and the loader, which forwards the signal to this process. The
    duplicate would interrupt the work started by the first signal, such as stopping child processes.
    """
    if get_loader_pid(Path(getattr(sys, "_MEIPASS", ""))) is None:
        return handle
    handled_at: dict[int, float] = {}

    def handle_once(number: int, frame: object) -> Any:
        now = time.monotonic()
        if now - handled_at.get(number, -SAME_S) < SAME_S:
            return None
        handled_at[number] = now
        return handle(number, frame)

    return handle_once


def _ignore_signals() -> None:
    """Ignore further signals while Python shuts down.

    Python has removed its handlers by then, so a late signal forwarded by the loader would change the exit code.
    """
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)


def get_loader_pid(folder: Path) -> int | None:
    """Return the process ID of the loader that unpacked `folder`, or None if it isn't an unpacked folder."""
    match = FOLDER_PATTERN.fullmatch(folder.name)
    return int(match[1], 16) if match else None


def spawn_self(words: Sequence[str], environment: Mapping[str, str], **options: Any) -> subprocess.Popen[Any]:
    """Start this program as a subprocess with the given arguments, passing `options` to `subprocess.Popen`.

    The child gets `environment`, plus the variables it needs to find this code, none of which are secret. It doesn't
    inherit any other variables from this process.
    """
    import subprocess

    prefixes = ("_PYI_", UNPACKED_FOLDER_VAR, "PYTHON", LIBRARY_PATH_VAR, "TMPDIR")
    inherited = {name: value for name, value in os.environ.items() if name.startswith(prefixes)}
    if getattr(sys, "frozen", False):
        command = [sys.executable]
        inherited = inherited | library_path_env()
    else:
        folders = os.pathsep.join(filter(None, [str(Path(__file__).parents[3]), os.environ.get("PYTHONPATH")]))
        command = [sys.executable, "-m", "cloudgrpc"]
        inherited = inherited | {"PYTHONPATH": folders, "PYTHONSAFEPATH": "1"}
    return subprocess.Popen([*command, *words], env={**environment, **inherited}, **options)  # noqa: S603 - our own program


def library_path_env() -> dict[str, str]:
    """Return the environment variable that points our own child processes to the bundled libraries.

    Never pass it to other programs, because they need the system libraries.
    """
    folder = getattr(sys, "_MEIPASS", "")
    if not folder or sys.platform != "linux":
        return {}
    return {LIBRARY_PATH_VAR: os.pathsep.join(filter(None, [folder, os.environ.get(LIBRARY_PATH_VAR)]))}


def remove_leftovers(parent: Path, own: Path) -> list[Path]:
    """Remove the folders in `parent` that killed processes left behind, and return their paths."""
    with contextlib.suppress(OSError):
        folders = [Path(entry.path) for entry in os.scandir(parent) if FOLDER_PATTERN.fullmatch(entry.name)]
        return [folder for folder in folders if folder != own and _remove_leftover(folder, get_loader_pid(own))]
    return []


def _remove_leftover(folder: Path, own_loader: int | None) -> bool:
    """Remove a folder if it belongs to this program and is unused. Return whether it was removed.

    The `MARKER_FILE` file identifies the folder as ours. A folder is unused if its loader has exited and no process
    holds its `LOCK_FILE`. `own_loader` is the process ID of the current loader.
    """
    with contextlib.suppress(OSError), contextlib.ExitStack() as files:
        status = folder.lstat()
        marker = (folder / MARKER_FILE).lstat()
        if status.st_uid != os.geteuid() or folder.is_symlink():
            return False
        loader = get_loader_pid(folder) or 0
        # Containers reuse process IDs, so another folder named after the current loader's ID is left over from an
        # earlier launch.
        if loader != own_loader and not _has_loader_exited(loader, marker.st_mtime):
            return False
        try:
            lock = files.enter_context((folder / LOCK_FILE).open("rb"))
        except FileNotFoundError:
            # The program in this folder hasn't started yet. Its loader may be running in another container, where this
            # process can't see it.
            if abs(time.time() - status.st_mtime) < UNPACK_GRACE_S:
                return False
        else:
            locks.acquire(lock.fileno())
        # Hold the lock until the folder is removed, so that no other process removes it at the same time.
        shutil.rmtree(folder, ignore_errors=True)
        return True
    return False


def _has_loader_exited(loader: int, unpacked_at: float) -> bool:
    """Return whether a folder's loader has exited.

    A zombie counts as exited. A process that is newer than the folder is a different program reusing the process ID.
    """
    try:
        os.kill(loader, 0)
    except ProcessLookupError:
        return True
    except OSError:
        return False
    try:
        state, *fields = Path(f"/proc/{loader}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        # macOS has no /proc.
        return False
    # `fields[18]` is the process's start time, in clock ticks since boot.
    started_at = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) + int(fields[18]) / os.sysconf("SC_CLK_TCK")
    return state in "ZX" or started_at > unpacked_at + 1


def _lock_own_folder(folder: Path) -> None:
    """Lock the unpacked folder until this process exits.

    If the file system doesn't support locks, other launches only check whether the loader is still running.
    """
    new = folder / f"{LOCK_FILE}-new"
    with contextlib.suppress(OSError):
        new.touch(mode=0o600)
        _lock(new)
        # Rename the file after locking it, so that it never exists unlocked under its final name.
        new.rename(folder / LOCK_FILE)
        # This lock keeps systemd-tmpfiles from deleting old files in the folder.
        _lock(folder)


def _lock_shared_folder(folder: Path) -> None:
    with contextlib.suppress(OSError):
        _lock(folder / LOCK_FILE)
        _lock(folder)


def _lock(path: Path) -> None:
    locks.acquire(os.open(path, os.O_RDONLY | os.O_CLOEXEC), is_shared=True)


def _exit_with_loader(loader: int) -> None:
    """Make this process exit when its loader dies, so that `kill -9` on the loader also stops the program.

    Our child processes detect the exit through their standard input.
    """
    if sys.platform == "linux":
        import ctypes

        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    else:
        threading.Thread(target=_watch_loader, args=(loader,), name="loader", daemon=True).start()
    # The loader may have exited before the code above took effect.
    if os.getppid() != loader:
        os.kill(os.getpid(), signal.SIGKILL)


def _watch_loader(loader: int) -> None:
    while os.getppid() == loader:
        time.sleep(LOADER_POLL_S)
    os.kill(os.getpid(), signal.SIGKILL)


def _restore_library_path() -> None:
    """Restore the user's original library path.

    This process has already loaded the bundled libraries, and any programs it starts need the system libraries.
    """
    original = os.environ.pop(f"{LIBRARY_PATH_VAR}_ORIG", None)
    os.environ.pop(LIBRARY_PATH_VAR, None)
    if original is not None:
        os.environ[LIBRARY_PATH_VAR] = original
