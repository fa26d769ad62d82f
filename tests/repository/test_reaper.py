"""Check that a test run's processes, folders and shared memory are cleaned up, no matter how the run ends."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import psutil
import pytest

from support.processes.program import PATIENCE_S, ROOT
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

pytestmark = pytest.mark.slow

# A test run that starts a child process in a new session. The child ignores SIGHUP, SIGINT and SIGTERM. The run prints
# the child's process ID and the path of a folder.
RUN_SCRIPT = """
import subprocess, sys, time
from pathlib import Path
from support.runs.reaper import Reaper

reaper = Reaper()
folder = reaper.new_folder("cloudgrpc-test-reaper-")
stubborn = "import signal, time; [signal.signal(n, signal.SIG_IGN) for n in (1, 2, 15)]; print(flush=1); time.sleep(99)"
child = subprocess.Popen([sys.executable, "-c", stubborn], start_new_session=True, stdout=subprocess.PIPE)
child.stdout.readline()
print(child.pid, folder, flush=True)
sys.stdin.readline()
reaper.close()
"""

# scripts/test.py runs these tests on one worker. The worker is killed during the first test, and the whole run during
# the second.
TESTS = r"""
import os, time
from pathlib import Path

def note(cluster, *more):
    (Path(__file__).parent / "noted").write_text(" ".join(map(str, [os.getpid(), cluster.gateway.pid, *more])) + "\n")
    time.sleep(600)

def test_with_postgres(make_cluster, postgres):
    server = (postgres.folder / "data" / "postmaster.pid").read_text().split()[0]
    note(make_cluster(nodes=0), server, postgres.folder)

def test_after_it(make_cluster, tmp_path):
    note(make_cluster(nodes=0), tmp_path)
"""


class ChildTestRun:
    """A test run in a separate process, along with the child process and folder that it created."""

    def __init__(self) -> None:
        self.process = subprocess.Popen(
            [sys.executable, "-c", RUN_SCRIPT],
            env={**os.environ, "PYTHONPATH": str(ROOT / "tests"), "PYTHONSAFEPATH": "1"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self.process.stdout is not None
        pid, folder = self.process.stdout.readline().split()
        self.child, self.folder = psutil.Process(int(pid)), Path(folder)


@pytest.fixture
def start_run() -> Iterator[Callable[[], ChildTestRun]]:
    runs: list[ChildTestRun] = []

    def start() -> ChildTestRun:
        runs.append(ChildTestRun())
        return runs[-1]

    yield start
    for run in runs:
        run.process.kill()
        run.process.communicate()


def has_exited(process: psutil.Process) -> bool:
    return not process.is_running() or process.status() == psutil.STATUS_ZOMBIE


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGHUP, signal.SIGINT])
def test_killed_run_cleans_up_only_its_own_processes_and_folders(
    start_run: Callable[[], ChildTestRun], number: signal.Signals
) -> None:
    ours, other = start_run(), start_run()
    ours.process.send_signal(number)
    wait_until(lambda: has_exited(ours.child), "the end of its process")
    wait_until(lambda: not ours.folder.exists(), "the end of its folder")
    assert other.child.is_running()
    assert other.folder.exists()


def test_normal_exit_waits_for_processes_and_keeps_remaining_folders(
    start_run: Callable[[], ChildTestRun],
) -> None:
    run = start_run()
    run.process.communicate("\n", timeout=PATIENCE_S)
    assert has_exited(run.child)
    assert run.folder.exists()
    run.folder.rmdir()


def test_killed_worker_and_killed_test_script_leave_nothing_behind(tmp_path: Path) -> None:
    tests = tmp_path / "test_noting.py"
    tests.write_text(TESTS)
    noted = tmp_path / "noted"

    def is_noted() -> bool:
        return noted.exists() and noted.read_text().endswith("\n")

    command = [ROOT / "scripts" / "test.py", "-c", ROOT / "pyproject.toml", "-p", "conftest", "-n", "1", tests]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "tests")}
    with (tmp_path / "said").open("wb") as output:
        script = subprocess.Popen([sys.executable, *map(str, command)], env=environment, stdout=output, stderr=output)
    try:
        wait_until(is_noted, "the first test", 5 * PATIENCE_S)
        worker, gateway, server, folder = noted.read_text().split()
        noted.unlink()
        first = [psutil.Process(int(pid)) for pid in (gateway, server)]
        shared_memory = shared_memory_files(first[1])
        os.kill(int(worker), signal.SIGKILL)
        wait_until(lambda: all(map(has_exited, first)), "the end of the killed worker's processes")
        wait_until(lambda: not Path(folder).exists(), "the end of PostgreSQL's folder")
        assert not any(map(Path.exists, shared_memory))

        wait_until(is_noted, "the second test, on a new worker", 5 * PATIENCE_S)
        worker, gateway, folder = noted.read_text().split()
        rest = [*psutil.Process(script.pid).children(recursive=True), psutil.Process(int(gateway))]
        assert int(worker) in {process.pid for process in rest}
        script.kill()
        wait_until(lambda: all(map(has_exited, rest)), "the end of everything else")
        wait_until(lambda: not Path(folder).exists(), "the end of the test's folder")
    finally:
        script.kill()
        script.wait()
        print((tmp_path / "said").read_text())


def shared_memory_files(process: psutil.Process) -> list[Path]:
    """Return a process's shared memory files, which are left behind if it's killed.

    This only works on Linux.
    """
    if not psutil.LINUX:
        return []
    files = [Path(mapped.path) for mapped in process.memory_maps() if mapped.path.startswith("/dev/shm/")]
    assert files
    return files
