"""However the one-file executable exits, it leaves no process behind, and the next start deletes its unpacked
folder.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from typing import TYPE_CHECKING

import psutil
import pytest

from cloudgrpc.common.system.executable import LOCK_FILE, MARKER_FILE
from cloudgrpc.errors import Exit
from support.processes.program import PATIENCE_S, free_port
from support.releases.executable import (
    CHILD_PROCESSES,
    ExecutableDemoCluster,
    ExecutableSandbox,
    kill,
    process_tree,
    still_running,
    wait,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

pytestmark = pytest.mark.executable


@pytest.fixture
def workspace(tmp_path: Path) -> ExecutableSandbox:
    return ExecutableSandbox(tmp_path)


@pytest.fixture
def sandbox(workspace: ExecutableSandbox) -> Iterator[subprocess.Popen[str]]:
    """Start the payment sandbox, a server that starts quickly."""
    with workspace.start("pay", "sandbox", "--port", str(free_port())) as process:
        assert process.stdout
        assert "listens on" in process.stdout.readline()
        processes = process_tree(psutil.Process(process.pid))
        yield process
        kill(processes)


@pytest.mark.parametrize(
    ("number", "exit_code"), [(signal.SIGTERM, Exit.OK), (signal.SIGINT, Exit.OK), (signal.SIGHUP, -signal.SIGHUP)]
)
def test_signalled_server_exits_with_same_code_as_from_source(
    workspace: ExecutableSandbox, sandbox: subprocess.Popen[str], number: signal.Signals, exit_code: int
) -> None:
    sandbox.send_signal(number)
    assert sandbox.wait(PATIENCE_S) == exit_code
    assert workspace.folders() == []


def test_killing_loader_stops_server_and_next_start_cleans_up(
    workspace: ExecutableSandbox, sandbox: subprocess.Popen[str]
) -> None:
    processes = process_tree(psutil.Process(sandbox.pid))
    assert len(processes) == 2
    (leftover,) = workspace.folders()
    sandbox.kill()
    wait(lambda: not still_running(processes), "their end")
    assert workspace.folders() == [leftover]
    assert workspace.run("--version").returncode == Exit.OK
    assert workspace.folders() == []


def test_loader_reports_killed_server_and_cleans_up(
    workspace: ExecutableSandbox, sandbox: subprocess.Popen[str]
) -> None:
    (main,) = psutil.Process(sandbox.pid).children()
    main.kill()
    assert sandbox.wait(PATIENCE_S) == -signal.SIGKILL
    assert workspace.folders() == []


@pytest.mark.parametrize("victim", [lambda demo: demo.loader, lambda demo: demo.main], ids=["loader", "main"])
def test_killed_demo_leaves_no_child_processes(
    tmp_path: Path, victim: Callable[[ExecutableDemoCluster], psutil.Process]
) -> None:
    demo = ExecutableDemoCluster(tmp_path).launch()
    processes = process_tree(demo.loader)
    assert len(processes) == CHILD_PROCESSES + 2
    try:
        victim(demo).kill()
        demo.process.wait(PATIENCE_S)
        wait(lambda: not still_running(processes), "their end")
    finally:
        kill(processes)
    assert demo.run("--version").returncode == Exit.OK
    assert demo.folders() == []


def test_cleanup_skips_folders_in_use_or_created_by_other_programs(
    workspace: ExecutableSandbox, sandbox: subprocess.Popen[str]
) -> None:
    """Cleanup keeps folders in use, another program's folder, a folder still being unpacked, and a regular file."""
    used = workspace.folders()
    exited_process = subprocess.Popen([sys.executable, "-c", ""])
    exited_process.wait()
    others, young, old = (f"_MEI{exited_process.pid:08x}{letters}" for letters in ("others", "young0", "old000"))
    for name in (others, young, old):
        (workspace.unpacked / name / "base").mkdir(parents=True)
    for name in (young, old):
        (workspace.unpacked / name / MARKER_FILE).touch()
    (workspace.unpacked / f"_MEI{exited_process.pid:08x}a_file").touch()
    an_hour_ago = time.time() - 3600
    os.utime(workspace.unpacked / old, (an_hour_ago, an_hour_ago))
    os.utime(workspace.unpacked / others, (an_hour_ago, an_hour_ago))
    assert workspace.run("--version").returncode == Exit.OK
    assert workspace.folders() == sorted([*used, others, young, f"_MEI{exited_process.pid:08x}a_file"])
    (workspace.unpacked / young / LOCK_FILE).touch()
    assert workspace.run("--version").returncode == Exit.OK
    assert young not in workspace.folders()
    assert sandbox.poll() is None
    sandbox.terminate()
    sandbox.wait(PATIENCE_S)
    assert set(used).isdisjoint(workspace.folders())
