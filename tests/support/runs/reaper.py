"""Kill every process that a test run started when the run ends, even if the run itself was killed.

Each process inherits the run's ID in an environment variable. A separate watcher process reads from a pipe that only
the run keeps open. When the pipe closes, the watcher kills every process with that ID and removes the run's folders.

Runs can be nested: scripts/test.py, pytest and each pytest worker have their own ID and watcher.
"""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import uuid
from contextlib import suppress
from pathlib import Path

# The interpreter that runs scripts/test.py doesn't have psutil. That's fine, because the watcher runs in a different
# interpreter.
with suppress(ImportError):
    import psutil

MARK = "TEST_RUNS"  # environment variable listing the IDs of the runs that a process belongs to
CLEAN_EXIT = "ended well"
POSTGRES_GRACE_S = 10  # time for PostgreSQL to remove its shared memory before it is killed


class Reaper:
    """Marks every process that this process starts from now on, and starts the watcher.

    `python` is an interpreter that has psutil installed.
    """

    def __init__(self, python: Path | str = sys.executable) -> None:
        run = uuid.uuid4().hex
        # The watcher must not have this variable, or the watcher of an outer run would kill it.
        unmarked = {key: value for key, value in os.environ.items() if key != MARK}
        self._watcher = subprocess.Popen(
            [str(python), "-I", __file__, run],
            cwd="/",
            env=unmarked,
            stdin=subprocess.PIPE,
            # Otherwise, a program reading this process's output would also wait for the watcher to exit.
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        os.environ[MARK] = " ".join([*os.environ.get(MARK, "").split(), run])

    def new_folder(self, prefix: str) -> Path:
        """Create a temporary folder. It is removed automatically only if the run is killed."""
        folder = Path(tempfile.mkdtemp(prefix=prefix))
        self.remove_if_killed(folder)
        return folder

    def remove_if_killed(self, folder: Path) -> None:
        self._send(str(folder))

    def close(self) -> None:
        """Kill this run's remaining processes, and wait for them to exit."""
        self._send(CLEAN_EXIT)
        self._watcher.communicate()

    def _send(self, line: str) -> None:
        assert self._watcher.stdin is not None
        self._watcher.stdin.write(f"{line}\n".encode())
        self._watcher.stdin.flush()


def mark() -> dict[str, str]:
    """Return the run IDs variable, for processes that don't inherit the whole environment."""
    return {key: value for key, value in os.environ.items() if key == MARK}


def watch(run: str) -> None:
    lines = sys.stdin.read().splitlines()
    kill_all(run)
    if CLEAN_EXIT not in lines:
        for folder in lines:
            shutil.rmtree(folder, ignore_errors=True)


def kill_all(run: str) -> None:
    """Kill all of a run's processes.

    Repeat until none are left, because a process may have just started another.
    """
    grace_deadline = time.monotonic() + POSTGRES_GRACE_S
    while processes := find_processes(run):
        for process in processes:
            with suppress(psutil.Error):
                # SIGKILL would leave PostgreSQL's shared memory behind. SIGQUIT makes it shut down immediately.
                is_graceful = process.name() == "postgres" and time.monotonic() < grace_deadline
                process.send_signal(signal.SIGQUIT if is_graceful else signal.SIGKILL)
        psutil.wait_procs(processes, timeout=0.1)


def find_processes(run: str) -> list[psutil.Process]:
    processes = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):  # the process has exited, or belongs to another user
            if run in process.environ().get(MARK, "").split():
                processes.append(process)
    return processes


if __name__ == "__main__":
    watch(sys.argv[1])
