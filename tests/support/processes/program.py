"""Start, stop, freeze and kill real CloudGrpc processes, and find free ports for them."""

from __future__ import annotations

import fcntl
import functools
import os
import random
import signal
import socket
import subprocess
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.network import rpc
from support.clusters import moved_clock
from support.processes import forked, launcher
from support.processes.environment import ROOT
from support.runs.waiting import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Iterable

FAULTS = ROOT / "tests" / "support" / "faults"  # contains the launchers
DISK = "/var/tmp"  # some systems keep /tmp in memory
HOST = "127.0.0.1"


class ClusterProcess:
    """One process in a test cluster. It can be restarted after it exits."""

    def __init__(self, name: str, words: list[str], environment: dict[str, str], logs: Path) -> None:
        self.name = name
        self.words = words
        self.environment = environment
        self.out = logs / f"{name}.out"
        self.err = logs / f"{name}.err"
        self.launcher: Path | None = None
        # Environment variables for `processes/launcher.py`, which adds the test clock and other controls.
        self.controls: dict[str, str] = {}
        # A wrapper command, such as nsenter, that runs first and then execs the program.
        self.prefix: list[str] = []
        # Tests of start-up itself turn this off, so that the process does its own imports.
        self.may_fork = True
        self._process: forked.Process | None = None
        self._said_before = 0

    def start(self) -> None:
        if self.is_running:
            raise RuntimeError(f"{self.name} is running already")
        entry = self.launcher
        environment = {**self.environment, **self.controls}
        if self.controls:
            entry = Path(launcher.__file__)
            if self.launcher:
                environment[launcher.INNER_LAUNCHER] = str(self.launcher)
        with self.out.open("ab") as out, self.err.open("ab") as err:
            self._said_before = out.tell()
            self._process = forked.start(
                self.words,
                launcher=entry,
                prefix=self.prefix,
                may_fork=self.may_fork,
                # This folder contains neither config.toml nor .env.
                cwd=self.out.parent,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=err,
            )

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def pid(self) -> int:
        return self._require_process().pid

    @property
    def output(self) -> str:
        """The process's standard output since it was last started."""
        with self.out.open("rb") as out:
            out.seek(self._said_before)
            return out.read().decode(errors="replace")

    def wait(self, seconds: float = PATIENCE_S) -> int:
        """Wait for the process to exit, and return its exit code, or -N if it was killed by signal N."""
        return self._require_process().wait(seconds)

    def stop(self, seconds: float = PATIENCE_S) -> int:
        """Stop the process with SIGTERM, and return its exit code."""
        self._require_process().terminate()
        return self.wait(seconds)

    def kill(self) -> None:
        """Kill the process with SIGKILL. Do nothing if it is not running."""
        kill_all([self])

    def pause(self) -> None:
        self._require_process().send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self._require_process().send_signal(signal.SIGCONT)

    def notify_clock_moved(self) -> None:
        self._require_process().send_signal(moved_clock.MOVED)

    def tail(self, lines: int = 60) -> str:
        sections = [f"--- {path.name}\n" + _read_tail(path, lines) for path in (self.out, self.err) if path.exists()]
        return "\n".join(sections)

    def _require_process(self) -> forked.Process:
        if self._process is None:
            raise RuntimeError(f"{self.name} was never started")
        return self._process


def run_to_end(command: list[str], timeout_s: float = 120, **options: Any) -> subprocess.CompletedProcess[Any]:
    """Run a command without input, and capture its output."""
    return subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout_s, check=False, **options
    )


def kill_all(programs: Iterable[ClusterProcess]) -> None:
    """Kill all the processes before waiting for any of them, because each takes a moment to exit."""
    processes = [program._process for program in programs if program._process is not None]
    for process in processes:
        process.kill()
    for process in processes:
        process.wait()


def package_index_environment() -> dict[str, str]:
    """Return an environment in which pip can find the developer's configuration.

    tests/conftest.py hides that configuration from all other programs.
    """
    return {key: value for key, value in os.environ.items() if key != "XDG_CONFIG_HOME"}


# These ports are below the ephemeral range, so an outgoing connection can't take the port of a stopped node.
PORTS = range(20_000, 32_000)
_allocated_ports: set[int] = set()


def free_port() -> int:
    return free_ports(1)


def free_ports(count: int) -> int:
    """Return the first of `count` consecutive free ports.

    Each port is handed out only once, and never to two concurrent test runs.
    """
    while True:
        first = random.choice(PORTS)
        ports = range(first, first + count)
        if _allocated_ports.isdisjoint(ports) and all(map(_try_reserve, ports)) and all(map(_is_free, ports)):
            _allocated_ports.update(ports)
            return first


def _try_reserve(port: int) -> bool:
    """Try to reserve a port for this process, and return whether that succeeded.

    Each port corresponds to one byte of a shared file, which only one process can lock.
    """
    try:
        fcntl.lockf(_port_locks(), fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
    except BlockingIOError, PermissionError:
        return False
    return True


@functools.cache
def _port_locks() -> int:
    """Return the shared lock file's descriptor. Keep it open, because closing it releases all the locks."""
    path = Path(DISK) / f"cloudgrpc-ports-{os.getuid()}"
    return os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)


def _is_free(port: int) -> bool:
    with closing(socket.socket()) as listener, suppress(OSError):
        listener.bind((HOST, port))
        return True
    return False


def is_responding(port: int) -> bool:
    """Return whether a gRPC server responds on this port within 0.3 s."""
    if not _is_listening(port):  # gRPC would notice too, but would wait 0.2 s before retrying
        return False
    with closing(grpc.insecure_channel(f"{HOST}:{port}", options=rpc.CHANNEL_OPTIONS)) as channel:
        try:
            grpc.channel_ready_future(channel).result(timeout=0.3)
        except grpc.FutureTimeoutError:
            return False
        return True


def _is_listening(port: int) -> bool:
    with suppress(OSError), closing(socket.create_connection((HOST, port), timeout=1)):
        return True
    return False


def _read_tail(path: Path, lines: int) -> str:
    return "\n".join(path.read_text(encoding="utf-8", errors="replace").splitlines()[-lines:])
