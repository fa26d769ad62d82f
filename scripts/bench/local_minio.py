"""Run MinIO on loopback, as one process with three drives and one parity shard, so that it survives losing a drive."""

from __future__ import annotations

import os
import subprocess
import urllib.request
from typing import TYPE_CHECKING

from bench.local_seaweedfs import START_TIMEOUT_S
from bench.peers import MINIO_SETTINGS

# isort: split
from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from contextlib import ExitStack
    from pathlib import Path

DRIVES = 3
MISSING = "skipping MinIO: install it as docs/developing/benchmarks.md describes, and add --peers DIR/bin"


class LocalMinIO:
    """A server that's ready for requests. Closing `cleanup` stops it."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.port = free_port()
        folder.mkdir(parents=True)
        drives = [str(folder / f"drive{number}") for number in range(DRIVES)]
        command = ["minio", "server", f"--address={HOST}:{self.port}", *drives]
        env = {"PATH": os.environ["PATH"], "HOME": str(folder), **MINIO_SETTINGS}
        log = cleanup.enter_context((folder / "minio.log").open("wb"))
        process = cleanup.enter_context(subprocess.Popen(command, cwd=folder, env=env, stdout=log, stderr=log))
        cleanup.callback(process.kill)
        self.pids = [process.pid]
        wait_until(self._is_ready, "MinIO", START_TIMEOUT_S)

    def _is_ready(self) -> bool:
        url = f"http://{HOST}:{self.port}/minio/health/cluster"
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=START_TIMEOUT_S):
                return True
        except OSError:
            return False
