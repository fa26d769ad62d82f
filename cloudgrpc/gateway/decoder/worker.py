"""The decoder worker: fork a child for each socket that the gateway passes on stdin, one at a time.

A child compromised by a malicious file exits after that file, so it never sees another customer's files.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import socket
import tempfile
import traceback
from pathlib import Path

from cloudgrpc.gateway.decoder import job
from cloudgrpc.gateway.decoder.messages import MAX_CONVERSION_S

SHM_FOLDER = Path("/dev/shm")  # noqa: S108 - only the parent of a private folder


def run() -> int:
    """Serve requests until the gateway closes stdin or exits."""
    job.warm_up()
    control = socket.socket(fileno=0)
    while sockets := socket.recv_fds(control, 1, 1)[1]:
        parent = SHM_FOLDER if os.access(SHM_FOLDER, os.W_OK) else None
        with tempfile.TemporaryDirectory(prefix="cloudgrpc-preview-", dir=parent) as scratch:
            _supervise(control, sockets[0], scratch)
    return 0


def _supervise(control: socket.socket, connection: int, scratch: str) -> None:
    """Run a child until it exits, it times out, or the gateway moves on.

    `connection` is the descriptor of the file's socket. A pipe becomes readable when the child exits, and `control`
    becomes readable when the gateway sends the next file or closes that socket. The child's whole process group is then
    killed, so no ffmpeg process is left running.
    """
    exit_read_fd, exit_write_fd = os.pipe()
    child = os.fork()
    if not child:
        _run_child(connection, scratch)
    # The child makes the same call, and may get there first.
    with contextlib.suppress(OSError):
        os.setpgid(child, child)
    os.close(connection)
    os.close(exit_write_fd)
    # The timeout ensures the child is killed even if the gateway hangs.
    select.select([exit_read_fd, control.fileno()], [], [], 2 * MAX_CONVERSION_S)
    # macOS raises PermissionError if every process in the group has already exited.
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(child, signal.SIGKILL)
    os.waitpid(child, 0)
    os.close(exit_read_fd)


def _run_child(connection: int, scratch: str) -> None:
    """Serve one file in the forked child, then exit. Never returns.

    The child leads its own process group, so the worker can kill it along with any programs it starts.
    """
    try:
        os.setpgid(0, 0)
        # Replace stdin with /dev/null. Otherwise the child could receive later files through it.
        os.dup2(1, 0)
        job.serve(socket.socket(fileno=connection), scratch)
    except Exception:  # noqa: BLE001 - nothing may return into the worker's loop
        traceback.print_exc()
    finally:
        os._exit(0)
