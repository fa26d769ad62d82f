"""Run SeaweedFS on loopback as a WebDAV server that stores two copies of each file.

It doesn't flush them: strace shows that its WebDAV server ignores `fs.configure -fsync`.
"""

from __future__ import annotations

import os
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

VOLUME_SERVERS = 3
# The master only accepts volume servers after an election, which takes half a minute on a busy machine.
START_TIMEOUT_S = 180
TWO_COPIES = "001"
WARM_UP_FILES = 100
WARM_UP_THREADS = 8


@contextmanager
def serve_webdav(folder: Path) -> Iterator[int]:
    """Start a master, the volume servers, a filer and its WebDAV server, and yield the WebDAV port."""
    env = {"PATH": os.environ["PATH"], "HOME": str(folder)}
    with ExitStack() as cleanup:

        def start(name: str, *args: str) -> None:
            (folder / name).mkdir(parents=True)
            log = cleanup.enter_context((folder / f"{name}.log").open("wb"))
            command = ["weed", "-logdir=.", *args, f"-ip.bind={HOST}"]
            process = subprocess.Popen(command, cwd=folder / name, env=env, stdout=log, stderr=log)
            cleanup.enter_context(process)
            cleanup.callback(process.kill)

        def start_server(name: str, *args: str) -> str:
            """Start a server, and return its address in SeaweedFS's format, which includes the gRPC port."""
            port, grpc_port = free_port(), free_port()
            start(name, *args, f"-ip={HOST}", f"-port={port}", f"-port.grpc={grpc_port}")
            return f"{HOST}:{port}.{grpc_port}"

        replication = f"-defaultReplication={TWO_COPIES}"
        master = start_server("master", "master", "-mdir=.", "-peers=none", replication, "-telemetry=false")
        for number in range(VOLUME_SERVERS):
            start_server(f"volume{number}", "volume", "-dir=.", "-max=100", f"-master={master}")
        filer = start_server("filer", "filer", f"-master={master}", "-localSocket=filer.sock")
        port = free_port()
        start("webdav", "webdav", f"-port={port}", f"-filer={filer}", "-cacheDir=.", f"-replication={TWO_COPIES}")
        wait_until(lambda: _can_upload(port, "warm-up"), "SeaweedFS", START_TIMEOUT_S)
        wait_until(lambda: _can_upload_concurrently(port), "SeaweedFS's volumes", START_TIMEOUT_S)
        yield port


def _can_upload_concurrently(port: int) -> bool:
    """While a new cluster is creating its volumes, single uploads work but concurrent ones stall or fail."""
    with ThreadPoolExecutor(WARM_UP_THREADS) as pool:
        return all(pool.map(lambda number: _can_upload(port, f"warm-up-{number}"), range(WARM_UP_FILES)))


def _can_upload(port: int, name: str) -> bool:
    request = urllib.request.Request(f"http://{HOST}:{port}/{name}", b"warm-up", method="PUT")
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=START_TIMEOUT_S):
            return True
    except OSError:
        return False
