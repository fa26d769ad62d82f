"""Start the program as a fork of a Python that has already imported the modules of its role.

Imports take most of a start, and the tests start a thousand processes. Each is still a process of its own, which runs
the program from its entry point. Tests of the start itself use `subprocess`. With --soak, every start is cold.
"""

from __future__ import annotations

import functools
import json
import os
import re
import select
import socket
import subprocess
import sys
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.cli import MODULES

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SERVER = Path(__file__).resolve().with_name("fork_server.py")
# For each role, the modules and packages that it usually imports after its start.
LATER = {
    "gateway": [
        ".meta.migrations",
        ".api.http",
        ".api.webdav",
        ".servers.http_listener",
        ".integrations.campay.client",
        ".integrations.campay.http",
        "uvloop",
        "encodings.idna",
    ],
    "node": ["uvloop", "encodings.idna", "cryptography.x509"],
    "shell": [".shell.commands", ".shell.transfers", ".shell.files", "grpc._channel", "cmd2"],
    "admin": [".admin.client", "grpc._channel"],
}
# Variables that take effect before the program runs. Each combination of them needs a fork server of its own.
READ_EARLY = re.compile(r"PYTHON|LANG|LC_|TZ$|LD_|TMPDIR|SSL_|OPENSSL|GRPC_(TRACE|VERBOSITY)|TEST_RUNS")

_servers: dict[tuple[str, ...], tuple[subprocess.Popen[bytes], socket.socket]] = {}
_starting = threading.Lock()
_enabled = threading.Event()


def enable(is_wanted: bool) -> None:
    """Choose warm or cold starts, until the next test begins."""
    (_enabled.set if is_wanted and _has_pidfd() else _enabled.clear)()


def close() -> None:
    while _servers:
        server, orders = _servers.popitem()[1]
        orders.close()
        server.wait()


def popen(command: Sequence[str], **options: Any) -> subprocess.Popen[Any]:
    """Do as Popen. The start is warm for `python -m cloudgrpc ROLE …` and `python LAUNCHER.py ROLE …`."""
    environment, words = options["env"], command[3 if command[1:2] == ["-m"] else 2 :]
    is_usual = environment.get("PYTHONUNBUFFERED") and environment.get("PYTHONPATH") == str(SERVER.parents[2])
    if _enabled.is_set() and is_usual and command[0] == sys.executable and words and words[0] in LATER:
        return _Forked(_server(words[0], _for_grpc(words) | environment), list(map(str, command)), **options)
    return subprocess.Popen(command, **options)


def run(
    command: Sequence[str], said: Any = None, timeout_s: float = 120, **options: Any
) -> subprocess.CompletedProcess[Any]:
    """Do as `subprocess.run`, and capture the output. `said`: the input."""
    stdin = subprocess.DEVNULL if said is None else subprocess.PIPE
    with popen(command, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options) as process:
        try:
            out, err = process.communicate(said, timeout_s)
        finally:
            process.kill()
    return subprocess.CompletedProcess(process.args, process.returncode, out, err)


class _Forked(subprocess.Popen[Any]):
    """A child of a fork server, which reports its end."""

    def __init__(self, orders: socket.socket, command: list[str], **options: Any) -> None:
        self._orders = orders
        self._reading = threading.Lock()
        self._order = {
            "words": command[1:],
            "folder": str(options.get("cwd") or Path.cwd()),
            "environment": options["env"],
            "umask": int(Path("/proc/self/status").read_text().partition("Umask:")[2].split()[0], 8),
            "is_new_session": options.get("start_new_session", False),
        }
        super().__init__(command, **options)

    def _execute_child(self, *arguments: Any) -> None:
        pipes = stdin, _, _, stdout, _, stderr = arguments[10:16]
        streams = [number if given == -1 else given for number, given in enumerate((stdin, stdout, stderr))]
        self._line, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            self._line.send(json.dumps(self._order).encode())
            socket.send_fds(self._orders, [b"."], [theirs.fileno(), *streams])
        self._close_pipe_fds(*pipes)  # type: ignore[attr-defined]
        self.pid = int(self._line.recv(16))

    def poll(self) -> int | None:
        return self._exit_code_within(0)

    def wait(self, timeout: float | None = None) -> int:
        if self._exit_code_within(timeout) is None:
            raise subprocess.TimeoutExpired(self.args, timeout or 0)
        return self.returncode

    def _exit_code_within(self, seconds: float | None) -> int | None:
        if self.returncode is None:
            ending = select.poll()
            ending.register(self._line, select.POLLIN)
            if ending.poll(None if seconds is None else max(0, seconds) * 1000):
                with self._reading:
                    if self.returncode is None:
                        self.returncode = int(self._line.recv(16))
                        self._line.close()
        return self.returncode


def _for_grpc(words: Sequence[str]) -> dict[str, str]:
    """Return the variables that the program would set before it imports gRPC."""
    if words[0] not in {"gateway", "node"}:
        return {"GRPC_VERBOSITY": "NONE"}
    has_certificates = "--data-dir" in words and Path(words[words.index("--data-dir") + 1], "certs").is_dir()
    return {"GRPC_TRACE": "handshaker"} if has_certificates or "--join" in words else {}


def _server(role: str, environment: Mapping[str, str]) -> socket.socket:
    early = {name: value for name, value in sorted(environment.items()) if READ_EARLY.match(name)}
    key = (role, *map("=".join, early.items()))
    with _starting:
        if key not in _servers:
            orders, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
            with theirs:
                modules = [MODULES[role], ".cli", ".config", *LATER[role]]
                server = subprocess.Popen(
                    [sys.executable, str(SERVER), role, str(theirs.fileno()), *modules],
                    env=early,
                    cwd="/",
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.DEVNULL,
                    pass_fds=[theirs.fileno()],
                    start_new_session=True,
                )
            _servers[key] = server, orders
        return _servers[key][1]


@functools.cache
def _has_pidfd() -> bool:
    try:
        os.close(os.pidfd_open(os.getpid()))
    except (AttributeError, OSError):  # not Linux, or an old one
        return False
    return True
