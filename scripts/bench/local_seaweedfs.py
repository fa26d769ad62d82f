"""Run SeaweedFS on loopback as a WebDAV or S3 server that stores two copies of each file.

Over WebDAV, it doesn't flush them: strace shows that this server ignores `fs.configure -fsync`.
"""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

from bench.peers import KEYS
from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from contextlib import ExitStack
    from pathlib import Path

VOLUME_SERVERS = 3
# The master only accepts volume servers after an election, which takes half a minute on a busy machine.
START_TIMEOUT_S = 180
TWO_COPIES = "001"
WARM_UP_FILES = 100
WARM_UP_THREADS = 8
MISSING = "skipping SeaweedFS: install it as docs/developing/benchmarks.md describes, and add --peers DIR/bin"


class LocalSeaweedFS:
    """A master, the volume servers and a filer. Closing `cleanup` stops them."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.pids: list[int] = []
        self._folder = folder
        self._cleanup = cleanup
        self._env = {"PATH": os.environ["PATH"], "HOME": str(folder), **KEYS}
        replication = f"-defaultReplication={TWO_COPIES}"
        self._master = self._start_server("master", "master", "-mdir=.", "-peers=none", replication, "-telemetry=false")
        for number in range(VOLUME_SERVERS):
            self._start_server(f"volume{number}", "volume", "-dir=.", "-max=100", f"-master={self._master}")
        self._filer = self._start_server("filer", "filer", f"-master={self._master}", "-localSocket=filer.sock")

    def serve_webdav(self) -> int:
        """Start the WebDAV server, and return its port once the whole cluster is ready."""
        port = free_port()
        options = f"-port={port}", f"-filer={self._filer}", "-cacheDir=.", f"-replication={TWO_COPIES}"
        self._start("webdav", "webdav", *options)
        wait_until(lambda: _can_upload(port, "warm-up"), "SeaweedFS", START_TIMEOUT_S)
        wait_until(lambda: _can_upload_concurrently(port), "SeaweedFS's volumes", START_TIMEOUT_S)
        return port

    def serve_s3(self) -> int:
        """Start the S3 server, which accepts `KEYS` and flushes what it stores, and return its port."""
        # Unlike S3, WebDAV can check that the cluster is ready without signing its requests.
        self.serve_webdav()
        shell = ["weed", "-logdir=.", "shell", f"-master={self._master}", f"-filer={self._filer}"]
        flushing = b"fs.configure -locationPrefix=/buckets/ -fsync -apply\n"
        subprocess.run(shell, cwd=self._folder, env=self._env, input=flushing, capture_output=True, check=True)
        port = free_port()
        ports = f"-port={port}", f"-port.grpc={free_port()}", "-port.iceberg=0"
        self._start("s3", "s3", *ports, f"-filer={self._filer}", "-localSocket=s3.sock")
        wait_until(lambda: is_listening(port), "SeaweedFS's S3 server", START_TIMEOUT_S)
        return port

    def _start(self, name: str, *args: str) -> None:
        (self._folder / name).mkdir(parents=True)
        log = self._cleanup.enter_context((self._folder / f"{name}.log").open("wb"))
        command = ["weed", "-logdir=.", *args, f"-ip.bind={HOST}"]
        process = subprocess.Popen(command, cwd=self._folder / name, env=self._env, stdout=log, stderr=log)
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        self.pids.append(process.pid)

    def _start_server(self, name: str, *args: str) -> str:
        """Start a server, and return its address in SeaweedFS's format, which includes the gRPC port."""
        port, grpc_port = free_port(), free_port()
        self._start(name, *args, f"-ip={HOST}", f"-port={port}", f"-port.grpc={grpc_port}")
        return f"{HOST}:{port}.{grpc_port}"


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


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
