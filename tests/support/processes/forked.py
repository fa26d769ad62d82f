"""Start the program's processes from a fork server, so that they don't each pay the import cost.

They are real processes that a test can signal, freeze and kill. Tests of start-up itself use `subprocess` instead.
"""

from __future__ import annotations

import atexit
import json
import os
import select
import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, Self

import psutil

from support.processes.environment import clean_environment
from support.runs import reaper

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SERVER = Path(__file__).with_name("fork_server.py")
SERVER_BY_ROLE = {
    "gateway": "gateway",
    "node": "node",
    "shell": "shell",
    "pay": "shell",
    "admin": "admin",
    "certs": "certs",
    "secrets": "secrets",
    "export": "export",
}

# Python, the dynamic loader and gRPC read these variables before or during import, so a forked process can't pick up
# new values.
READ_AT_START = ("PYTHON", "LANG", "LC_", "LD_", "GRPC_")
# Exceptions to the prefixes above: despite their names, these variables are CloudGrpc settings.
READ_LATER = ("GRPC_SERVER_",)

# A stream is an open file, a file descriptor, `subprocess.PIPE` or `subprocess.DEVNULL`.
Stream = IO[Any] | int

# Captured before any test runs, because the test that happens to start a fork server may have changed the environment.
_SERVER_ENVIRONMENT = clean_environment()

_servers: dict[str, socket.socket] = {}
_servers_lock = threading.Lock()


def start(
    words: Sequence[str],
    *,
    env: Mapping[str, str],
    launcher: Path | None = None,
    prefix: Sequence[str] = (),
    may_fork: bool = True,
    **options: Any,
) -> Process:
    """Start `cloudgrpc` with the given arguments, forking if that makes no difference to the process.

    The process gets its own session, so that Ctrl-C only reaches pytest. `launcher` is a Python file to run instead of
    `-m cloudgrpc`, and `prefix` is a command to put in front of Python. The other options are the same as for
    `ForkedProcess`.
    """
    entry = [str(launcher)] if launcher else ["-m", "cloudgrpc"]
    arguments = [*entry, *words]
    if may_fork and not prefix and _can_fork(words, env):
        return ForkedProcess(SERVER_BY_ROLE[words[0]], arguments, env=env, **options)
    return subprocess.Popen([*prefix, sys.executable, *arguments], env=env, start_new_session=True, **options)


def run(words: Sequence[str], timeout_s: float = 120, **options: Any) -> subprocess.CompletedProcess[Any]:
    """Run `cloudgrpc` with the given arguments and no input, and capture its output."""
    with start(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options) as process:
        try:
            out, err = process.communicate(timeout=timeout_s)
        finally:
            process.kill()
    return subprocess.CompletedProcess(process.args, process.wait(), out, err)


def _can_fork(words: Sequence[str], environment: Mapping[str, str]) -> bool:
    # On macOS, system libraries that are already loaded may crash after a fork.
    if sys.platform != "linux" or not words or words[0] not in SERVER_BY_ROLE:
        return False
    return _startup_variables(environment) == _startup_variables(_SERVER_ENVIRONMENT)


def _startup_variables(environment: Mapping[str, str]) -> dict[str, str]:
    return {
        name: value
        for name, value in environment.items()
        if name.startswith(READ_AT_START) and not name.startswith(READ_LATER)
    }


def _request_fork(role: str, files: list[int]) -> None:
    with _servers_lock:
        if role not in _servers:
            _servers[role] = _start_server(role)
        socket.send_fds(_servers[role], [b"!"], files)


def _start_server(role: str) -> socket.socket:
    ours, theirs = socket.socketpair()
    with theirs:
        server = subprocess.Popen(
            [sys.executable, str(SERVER), role],
            cwd="/",
            env={**_SERVER_ENVIRONMENT, **reaper.mark()},
            stdin=theirs,
            stdout=subprocess.DEVNULL,
            start_new_session=True,
        )
    # Exit handlers run in reverse order, so the socket is closed first, which makes the server exit.
    atexit.register(server.wait)
    atexit.register(ours.close)
    return ours


class ForkedProcess:
    """A process started by a fork server. Implements the parts of `subprocess.Popen` that the tests use."""

    def __init__(
        self,
        role: str,
        arguments: list[str],
        *,
        cwd: Path,
        env: Mapping[str, str],
        stdin: Stream,
        stdout: Stream,
        stderr: Stream,
        text: bool = False,
    ) -> None:
        self.args = [sys.executable, *arguments]
        self.returncode: int | None = None
        self._is_text = text
        self._waiting = threading.Lock()
        self._conversation, theirs = socket.socketpair()
        with theirs, ExitStack() as their_ends:
            self.stdin, their_input = self._connect(stdin, "w", their_ends)
            self.stdout, their_output = self._connect(stdout, "r", their_ends)
            self.stderr, their_errors = self._connect(stderr, "r", their_ends)
            _request_fork(role, [their_input, their_output, their_errors, theirs.fileno()])
        request = {"arguments": arguments, "folder": str(cwd), "environment": dict(env), "umask": _umask()}
        self._conversation.sendall(f"{json.dumps(request)}\n".encode())
        self.pid = self._read_number()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for pipe in filter(None, [self.stdout, self.stderr, self.stdin]):
            with suppress(BrokenPipeError):
                pipe.close()
        self.wait()

    def poll(self) -> int | None:
        """Return the exit code, or None if the process is still running."""
        if self.returncode is None and self._has_exited():
            return self.wait()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the process, and return its exit code, or -N if it was killed by signal N."""
        with self._waiting:
            if self.returncode is None:
                if not self._has_report(timeout):
                    raise subprocess.TimeoutExpired(self.args, timeout)
                self.returncode = self._read_number()
                self._conversation.close()
            return self.returncode

    def communicate(self, data: Any = None, timeout: float | None = None) -> tuple[Any, Any]:
        """Send the input, wait for the process to exit, and return (stdout, stderr). Kill it on timeout."""
        with ThreadPoolExecutor() as threads:
            threads.submit(_write_all, self.stdin, data)
            out = threads.submit(_read_all, self.stdout)
            err = threads.submit(_read_all, self.stderr)
            try:
                self.wait(timeout)
            finally:
                self.kill()
            return out.result(), err.result()

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)

    def _has_report(self, timeout_s: float | None) -> bool:
        """Return whether the waiter reports the exit code within the timeout."""
        report = select.poll()
        report.register(self._conversation, select.POLLIN)
        return bool(report.poll(None if timeout_s is None else timeout_s * 1000))

    def _has_exited(self) -> bool:
        # Once the waiter has reported the exit code, the PID may have been reused by another process. A ValueError
        # means that another thread has just read the report and closed the socket.
        try:
            if self._has_report(timeout_s=0):
                return True
        except ValueError:
            return True
        # The report arrives slightly after the process exits, so check with the kernel too.
        try:
            return psutil.Process(self.pid).status() == psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return True

    def _connect(self, stream: Stream, our_mode: str, their_ends: ExitStack) -> tuple[IO[Any] | None, int]:
        """Return our end of the stream (None unless it's a pipe) and the file descriptor for the child."""
        if not isinstance(stream, int):
            return None, stream.fileno()
        if stream == subprocess.DEVNULL:
            devnull = os.open(os.devnull, os.O_RDWR)
            their_ends.callback(os.close, devnull)
            return None, devnull
        if stream != subprocess.PIPE:
            return None, stream
        reading, writing = os.pipe()
        ours, theirs = (reading, writing) if our_mode == "r" else (writing, reading)
        their_ends.callback(os.close, theirs)
        return os.fdopen(ours, our_mode if self._is_text else f"{our_mode}b"), theirs

    def _read_number(self) -> int:
        """Read a number from one line, byte by byte so that the next line stays in the socket."""
        line = b""
        while not line.endswith(b"\n"):
            byte = self._conversation.recv(1)
            if not byte:
                raise RuntimeError(f"the fork server ended while it ran {self.args}; see its stderr")
            line += byte
        return int(line)


Process = ForkedProcess | subprocess.Popen[Any]


def _umask() -> int:
    """Return this process's umask. `os.umask` would have to change it, which would affect other threads."""
    status = Path("/proc/self/status").read_text(encoding="utf-8")
    return int(status.partition("Umask:")[2].split()[0], 8)


def _write_all(pipe: IO[Any] | None, data: Any) -> None:
    if pipe is None:
        return
    # The process may exit without reading its input.
    with suppress(BrokenPipeError), pipe:
        if data:
            pipe.write(data)


def _read_all(pipe: IO[Any] | None) -> Any:
    if pipe is None:
        return None
    with pipe:
        return pipe.read()
