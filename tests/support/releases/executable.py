"""Run the built executable as on a user's machine: in its own folder, with an almost empty environment."""

from __future__ import annotations

import os
import platform
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

import psutil

from cloudgrpc import __version__
from support.clients.shell_user import ShellTerminal
from support.processes.program import HOST, PATIENCE_S, ROOT, free_port, free_ports, package_index_environment
from support.runs.reaper import mark
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable

FILE = ROOT / "dist" / "cloudgrpc"
FOLDER = ROOT / "dist" / f"cloudgrpc-{__version__}-{platform.system().lower()}-{platform.machine()}"
ARCHIVE = FOLDER.with_name(f"{FOLDER.name}.tar.gz")
RELEASE_0_4_0 = "1df63262"
RELEASE_0_5_0 = "ab349c22"
RELEASE_0_6_0 = "0e1ede37"
RELEASE_0_9_0 = "048d977e"
RELEASE_0_10_0 = "1f656d580"
RELEASE_0_11_0 = "f0f694021"
# The cache of earlier release archives, with one folder per commit.
RELEASED_ARCHIVES = Path("/var/tmp/cloudgrpc-released")
NODES = 2
CHILD_PROCESSES = NODES + 2  # the nodes, the gateway and the payment sandbox
# A script that makes the terminal the process's controlling terminal, as a login does, so that Ctrl-C sends a signal to
# the process.
CLAIM_TTY_SCRIPT = (
    "import fcntl, os, sys, termios; fcntl.ioctl(0, termios.TIOCSCTTY, 0); os.execv(sys.argv[1], sys.argv[1:])"
)


def copy_checkout(target: Path) -> None:
    """Copy the files that a fresh clone would have, including uncommitted changes."""
    list_command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(list_command, cwd=ROOT, text=True).split("\0"):
        if name and os.path.lexists(ROOT / name):
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, target / name, follow_symlinks=False)


def choose_python(source: Path) -> str:
    """Return the Python that a source tree's users have. Up to 0.10.0, that's Debian's."""
    return sys.executable if (source / ".python-version").exists() else "/usr/bin/python3"


def released_archive(commit: str) -> Path:
    """Return the archive of an earlier release.

    The first call builds it with that release's own build script, which takes a few minutes.
    """
    cached = RELEASED_ARCHIVES / commit
    if not cached.exists():
        RELEASED_ARCHIVES.mkdir(mode=0o700, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=RELEASED_ARCHIVES) as source:
            sources = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
            subprocess.run(["tar", "-xC", source], input=sources, check=True)
            environment = package_index_environment()
            environment.pop("PYTHONPATH", None)
            command = [choose_python(Path(source)), "scripts/build.py", "--onedir"]
            subprocess.run(command, cwd=source, env=environment, check=True)
            Path(source, "dist").rename(cached)
    (archive,) = cached.glob("*.tar.gz")
    return archive


class ExecutableSandbox:
    """A folder for running the executable. It contains the home folder and the unpacked files."""

    def __init__(self, folder: Path, program: Path = FILE) -> None:
        self.folder, self.program = folder, program
        self.unpacked = folder / "tmp"
        self.unpacked.mkdir()

    @property
    def environment(self) -> dict[str, str]:
        """The executable's environment. PATH is omitted so that it can't find an installed Python."""
        return {"TMPDIR": str(self.unpacked), "HOME": str(self.folder), **mark()}

    def run(self, *words: str, said: str = "", **environment: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [str(self.program), *words],
            cwd=self.folder,
            env={**self.environment, **environment},
            input=said,
            capture_output=True,
            text=True,
            timeout=90,
            check=False,
        )

    def start(self, *words: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [str(self.program), *words],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )

    def terminal(self, *words: str) -> ShellTerminal:
        command = [sys.executable, "-c", CLAIM_TTY_SCRIPT, str(self.program), *words]
        environment = {**self.environment, "TERM": "xterm-256color", "PROMPT_TOOLKIT_NO_CPR": "1"}
        return ShellTerminal(command, self.folder, environment)

    def folders(self) -> list[str]:
        """Return the names of the folders that the executable is currently unpacked into."""
        return sorted(path.name for path in self.unpacked.iterdir())


class ExecutableDemoCluster(ExecutableSandbox):
    """A demo cluster that runs until `close` is called."""

    def __init__(self, folder: Path, program: Path = FILE) -> None:
        super().__init__(folder, program)
        self.port, self.node_port = free_port(), free_ports(NODES)
        self.address = f"{HOST}:{self.port}"
        self.log = folder / "demo.out"
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def words(self) -> list[str]:
        ports = ["--gateway-port", str(self.port), "--node-port", str(self.node_port)]
        return ["demo-cluster", "--nodes", str(NODES), *ports]

    @property
    def environment(self) -> dict[str, str]:
        quick = {"CLOUDGRPC_NODE_DISK_RESERVE_MB": "1", "CLOUDGRPC_CLUSTER_HEARTBEAT_S": "1"}
        return {**super().environment, **quick}

    def launch(self) -> ExecutableDemoCluster:
        with self.log.open("wb") as log:
            self._process = subprocess.Popen(
                [str(self.program), *self.words],
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        wait(lambda: "Press Ctrl-C to stop" in self.screen, "the demo's screen", lambda: self.screen)
        return self

    @property
    def screen(self) -> str:
        return self.log.read_text()

    @property
    def process(self) -> subprocess.Popen[bytes]:
        assert self._process is not None
        return self._process

    @property
    def loader(self) -> psutil.Process:
        """The process that the user started: PyInstaller's loader."""
        return psutil.Process(self.process.pid)

    @property
    def main(self) -> psutil.Process:
        """The loader's child process, in which the program runs."""
        (main,) = self.loader.children()
        return main

    def shell(self, *words: str, said: str = "") -> subprocess.CompletedProcess[str]:
        return self.run("shell", "--gateway", self.address, *words, said=said)

    def code(self, email: str, seen: int = 0) -> str:
        """Wait until the gateway has printed more than `seen` codes for `email`, and return the latest."""
        wait(lambda: len(self._codes(email)) > seen, "a code", lambda: self.screen)
        return self._codes(email)[-1]

    def _codes(self, email: str) -> list[str]:
        return re.findall(rf"OTP code for {email}: (\d{{6}}) ", self.screen)

    def close(self) -> None:
        if self._process is not None and self._process.poll() is None:
            self._process.send_signal(signal.SIGINT)
            self._process.wait(PATIENCE_S)


def process_tree(process: psutil.Process) -> list[psutil.Process]:
    return [process, *process.children(recursive=True)]


def still_running(processes: list[psutil.Process]) -> list[psutil.Process]:
    return [process for process in processes if process.is_running() and process.status() != psutil.STATUS_ZOMBIE]


def kill(processes: list[psutil.Process]) -> None:
    """Kill processes that a failed test left behind."""
    for process in still_running(processes):
        process.kill()


def loaded_libraries(process: psutil.Process) -> str:
    """Return the list of libraries that a process has loaded. This works only on Linux."""
    return Path(f"/proc/{process.pid}/maps").read_text()


def wait(predicate: Callable[[], object], what: str, describe: Callable[[], str] = str) -> None:
    wait_until(predicate, what, 2 * PATIENCE_S, describe)
