"""A fork server, which imports one of the program's roles once and then forks a process for each request.

Importing the gateway takes seconds of CPU time, while a fork takes milliseconds. The client is in `forked.py`.

    fork server             reads requests from the socket on its stdin, and exits when the socket closes
      waiter                one per request; reports the process ID, and later the exit code
        program             runs in its own session, with the request's arguments, folder, environment and streams

The program exits through Python's normal shutdown, as if it had been started with `python -m cloudgrpc`.
"""

from __future__ import annotations

import gc
import importlib
import io
import json
import os
import runpy
import signal
import socket
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from cloudgrpc import cli

# Each request passes stdin, stdout, stderr and a control socket for the new process.
FDS_PER_REQUEST = 4


def import_role(role: str) -> None:
    """Import what `cli.run` imports for this role."""
    gc.disable()
    os.environ["GRPC_VERBOSITY"] = "ERROR" if role in {"gateway", "node"} else "NONE"
    importlib.import_module("cloudgrpc.config")
    importlib.import_module((cli.MODULES | cli.UTILITY_MODULES)[role])
    if role == "node":
        # Preload the translation catalogues. Every node needs them at start-up, to write the README that it leaves on
        # its disk for the admin's heirs.
        importlib.import_module("cloudgrpc.node.disk_readme").build_content()
    gc.freeze()


def serve() -> dict[str, Any]:
    """Fork for each request. Return the request, but only in the process that will run the program."""
    requests = socket.socket(fileno=os.dup(0))
    signal.signal(signal.SIGCHLD, reap_waiters)
    while True:
        message, files, _, _ = socket.recv_fds(requests, 1, FDS_PER_REQUEST)
        if not message:
            os._exit(0)
        if os.fork() == 0:
            requests.close()
            # If a waiter kept the socket open, requests to a dead server would hang instead of failing.
            with Path(os.devnull).open("rb") as devnull:
                os.dup2(devnull.fileno(), 0)
            return fork_and_wait(files)
        for file in files:
            os.close(file)


def reap_waiters(*_: object) -> None:
    """Wait for the waiters that have exited. If the kernel reaped them, their programs' CPU time would be lost."""
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def fork_and_wait(files: list[int]) -> dict[str, Any]:
    """Fork the program's process, and return the request there. The parent, or waiter, never returns."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    *streams, control_fd = files
    with socket.socket(fileno=control_fd) as control:
        with control.makefile("rb") as reader:
            request = json.loads(reader.readline())
        pid = os.fork()
        if pid == 0:
            os.setsid()
            for number, stream in enumerate(streams):
                os.dup2(stream, number)
                os.close(stream)
            control.sendall(f"{os.getpid()}\n".encode())
            return request
        try:
            for stream in streams:
                os.close(stream)
            _, status = os.waitpid(pid, 0)
            control.sendall(f"{os.waitstatus_to_exitcode(status)}\n".encode())
        finally:
            os._exit(0)


def reopen_streams() -> None:
    """Replace Python's standard streams with unbuffered ones.

    The inherited streams remember what type of file the fork server was using.
    """
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        old = getattr(sys, name)
        raw = io.FileIO(number, "r" if name == "stdin" else "w", closefd=False)
        raw.name = f"<{name}>"
        binary = io.BufferedReader(raw) if name == "stdin" else raw
        new = io.TextIOWrapper(binary, old.encoding, old.errors, newline="\n", write_through=True)
        setattr(sys, name, new)
        setattr(sys, f"__{name}__", new)


def become_program(request: dict[str, Any]) -> None:
    os.chdir(request["folder"])
    os.umask(request["umask"])
    os.environ.clear()
    os.environ.update(request["environment"])
    time.tzset()
    reopen_streams()
    gc.enable()
    arguments = request["arguments"]
    if arguments[0] == "-m":
        sys.argv = arguments[1:]
        runpy.run_module(arguments[1], run_name="__main__", alter_sys=True)
    else:
        sys.argv = arguments
        runpy.run_path(arguments[0], run_name="__main__")


if __name__ == "__main__":
    import_role(sys.argv[1])
    become_program(serve())
