"""Simulate a deployment's machines with network namespaces and run programs on them, with no outside access."""

from __future__ import annotations

import os
import subprocess
import time
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING

import psutil

from bench.ops import NODES, SETTINGS

# isort: split
# The tests folder is only on `sys.path` after the imports above.
from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.gateway_credentials import LOOPBACK_NAMES, certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from support.clusters.home_cluster import HomeCluster
from support.faults.namespaces import Internet
from support.processes.installed_programs import search_path
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from pathlib import Path

    from support.faults.namespaces import NetworkHost

COMMAND_TIMEOUT_S = 150.0


class BenchSite:
    """A front machine, three storage machines and a client. Closing `cleanup` stops everything on them."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.folder = folder
        self._closing = cleanup
        self.internet = cleanup.enter_context(Internet())
        self.storage = [self.internet.host() for _ in range(NODES)]
        self.cluster = cluster = self.add_cluster("cloudgrpc")
        self.front = cluster.hosts["gateway"]
        self.client = self.internet.host()
        # The other storage systems use the gateway's certificate, so that all TLS handshakes cost the same.
        credentials = Credentials(cluster.certs, GATEWAY_IDENTITY)
        self.certs = folder / "certs"
        # MinIO expects these file names.
        self.certificate = self.certs / "public.crt"
        self.key = self.certs / "private.key"
        (self.certs / "CAs").mkdir(parents=True)
        (self.certs / "CAs" / "ca.crt").write_bytes(cluster.ca.read_bytes())
        self.certificate.write_bytes(credentials.tls.certificate)
        self.key.write_bytes(credentials.tls.key)

    def add_cluster(self, name: str) -> HomeCluster:
        """Create a cluster with its own front machine, without starting it."""
        cluster = HomeCluster(self.folder / name, self.internet, web_port=free_port(), as_deployed=True, **SETTINGS)
        self._closing.enter_context(closing(cluster))
        names = [*LOOPBACK_NAMES, *(host.address for host in (cluster.hosts["gateway"], *self.storage))]
        certify(cluster.authority, Credentials(cluster.certs, GATEWAY_IDENTITY), names)
        return cluster

    def serve(self, host: NetworkHost, name: str, words: Iterable[object], env: Mapping[str, str] | None = None) -> int:
        """Start a server in a new folder called `name` and return its process ID."""
        home = self.folder / name
        home.mkdir()
        command = [*host.inside.prefix, *map(str, words)]
        env = self._environment(env)
        with (self.folder / f"{name}.log").open("wb") as log:
            server = subprocess.Popen(command, cwd=home, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self._closing.enter_context(server)
        self._closing.callback(server.kill)
        return server.pid

    def run(
        self, host: NetworkHost, words: Iterable[object], env: Mapping[str, str] | None = None, text: str = ""
    ) -> str:
        """Run a command with `text` as its input and return its output.

        Raises: RuntimeError, TimeoutExpired.
        """
        command = [*host.inside.prefix, *map(str, words)]
        result = subprocess.run(
            command,
            cwd=self.folder,
            env=self._environment(env),
            input=text,
            capture_output=True,
            text=True,
            timeout=COMMAND_TIMEOUT_S,
            check=False,
        )
        if result.returncode:
            raise RuntimeError(f"exit code {result.returncode}: {(result.stderr or result.stdout)[-500:]}")
        return result.stdout

    def curl(self, host: NetworkHost, *words: object) -> None:
        self.run(host, ["curl", "-q", "-fsS", "--no-progress-meter", "--cacert", self.cluster.ca, *words])

    def _environment(self, env: Mapping[str, str] | None) -> dict[str, str]:
        """Build a minimal environment without the developer's proxies and credentials."""
        return {"PATH": search_path(), "HOME": str(self.folder), "TMPDIR": str(self.folder), **(env or {})}


class Stopwatch:
    """Measures a block's elapsed time, and the CPU time of the servers and of clients that exit during it."""

    seconds = 0.0
    servers_cpu_s = 0.0
    client_cpu_s = 0.0

    def __init__(self, server_pids: Iterable[int] = ()) -> None:
        self._servers = [psutil.Process(pid) for pid in server_pids]

    def __enter__(self) -> None:
        self._began = self._read()

    def __exit__(self, *_: object) -> None:
        spent = (after - before for before, after in zip(self._began, self._read(), strict=True))
        self.seconds, self.servers_cpu_s, self.client_cpu_s = spent

    def _read(self) -> tuple[float, float, float]:
        own = os.times()
        servers = sum(sum(server.cpu_times()[:2]) for server in self._servers)
        return time.perf_counter(), servers, own.children_user + own.children_system
