"""`fork_server.py ROLE DESCRIPTOR MODULE…`: import modules once, and fork a process for each order of `warm_start`.

An order is a socket and the three standard streams. On that socket come the arguments, the folder and the environment.
The answers are the process ID and, at the end, the exit code.
"""

from __future__ import annotations

import gc
import importlib
import io
import json
import os
import pkgutil
import runpy
import select
import socket
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from cloudgrpc.system import late_imports


def serve(orders: socket.socket) -> dict[str, Any]:
    """Return only in a new process, with its order. No thread may exist here, because a fork would not have it."""
    running: dict[int, tuple[int, socket.socket]] = {}  # by a descriptor that becomes readable at the end
    while True:
        ready, _, _ = select.select([orders.fileno(), *running], [], [])
        for ended in running.keys() & ready:
            pid, line = running.pop(ended)
            os.close(ended)
            with line, suppress(OSError):
                line.send(b"%d" % os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
        if orders.fileno() not in ready:
            continue
        _, descriptors, _, _ = socket.recv_fds(orders, 1, 4)
        if not descriptors:
            os._exit(0)
        line, streams = socket.socket(fileno=descriptors[0]), descriptors[1:]
        if not (pid := os.fork()):
            orders.close()
            for descriptor, (_, other) in running.items():
                os.close(descriptor)
                other.close()
            return take_over(line, streams)
        running[os.pidfd_open(pid)] = pid, line
        for descriptor in streams:
            os.close(descriptor)


def take_over(line: socket.socket, streams: list[int]) -> dict[str, Any]:
    """Give this process the state in which a new Python would begin."""
    with line:
        order = json.loads(line.recv(1 << 18))
        if order["is_new_session"]:
            os.setsid()
        line.send(b"%d" % os.getpid())
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        os.dup2(streams[number], number)
        os.close(streams[number])
        old, raw = getattr(sys, name), io.FileIO(number, "w" if number else "r", closefd=False)
        buffer = raw if number else io.BufferedReader(raw)
        stream = io.TextIOWrapper(buffer, old.encoding, old.errors, "\n", write_through=True)
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)
    os.umask(order["umask"])
    os.chdir(order["folder"])
    os.environ.clear()
    os.environ.update(order["environment"])
    return order


def load(name: str) -> None:
    """Import a module. A name with a leading dot is the program's, and a package then comes with all its modules."""
    module = importlib.import_module(name, "cloudgrpc")
    if name.startswith("."):
        for inner in pkgutil.iter_modules(getattr(module, "__path__", []), f"{name}."):
            load(inner.name)


def main() -> None:
    gc.disable()
    _, role, descriptor, *modules = sys.argv
    Path("/proc/self/comm").write_text(role)  # for ps and top
    if role == "shell":
        late_imports.import_grpc()
    for module in modules:
        load(module)
    gc.freeze()
    words = serve(socket.socket(fileno=int(descriptor)))["words"]
    gc.enable()
    if words[0] == "-m":
        sys.argv = words[1:]
        runpy.run_module(words[1], run_name="__main__", alter_sys=True)
    else:
        sys.argv = words
        runpy.run_path(words[0], run_name="__main__")


if __name__ == "__main__":
    main()
