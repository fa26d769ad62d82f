"""Measure WebDAV: a large file against the web app's routes, and small files via rclone and nextcloudcmd.

The small files are sent in turn to this checkout and the baseline, on both database engines, and to two peers.
`rclone serve webdav` keeps one plain copy and has no database. SeaweedFS writes two, but unlike us it doesn't flush
them. Each server is measured over loopback, and over a connection with a round trip of 150 ms.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections import defaultdict
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from statistics import median
from typing import TYPE_CHECKING

from bench import local_seaweedfs, ops, releases
from bench.crowd_database import DeployedPostgres
from bench.results import SEAWEEDFS
from bench.web import WebBenchResult
from environment import ROOT, say
from support.clients.sync_folder import SyncFolder
from support.clusters.cluster import LocalCluster
from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from bench.ops import TransferBenchmark, TransferBenchSample
    from support.clients.grpc_user import GrpcUser

OURS = "WebDAV"
PEER = "rclone serve webdav"

# The target speed-up over the baseline for small file uploads.
TARGET_SPEEDUP = 2

SLOW_ROUND_TRIP_MS = 150
# Over the slow connection, more files would only make the run longer.
MAX_SLOW_FILES = 100

PACER_FLAG = "--webdav-pacer-min-sleep"
UNLIMITED = {"limits_calls_per_second": 100_000, "limits_peer_calls_per_second": 100_000}


@dataclass(frozen=True)
class DavBenchServer:
    """A WebDAV server under test. `user` is None for a peer, which Nextcloud's app can't sync with."""

    port: int
    path: str = ""
    key: str = "none"
    user: GrpcUser | None = None

    @property
    def address(self) -> str:
        return f"http://{HOST}:{self.port}{self.path}"


def measure(disk: Path, files: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    if not shutil.which("rclone") or PACER_FLAG not in run_rclone(files, "help", "backend", "webdav"):
        raise SystemExit(f"error: this needs an rclone with {PACER_FLAG}; older ones send only 100 requests a second")
    if not shutil.which("nextcloudcmd"):
        raise SystemExit("error: this needs nextcloudcmd")
    figures = list(measure_small_files(disk, files, options))
    with ops.running(disk / "cluster", web_port=free_port(), **UNLIMITED) as bench:
        source = ops.random_file(files / "big", options.size)
        return [*figures, *measure_big_file(bench, bench.user.add_key().key, source, options.rounds)]


def measure_small_files(disk: Path, files: Path, options: argparse.Namespace) -> Iterator[WebBenchResult]:
    peers = _measure_peers(disk, files, options)
    for name, rates in peers.items():
        for method, rate in rates.items():
            yield WebBenchResult(f"{name}, {method}: files per second", rate)
    if options.baseline:
        releases.unpack(options.baseline, disk / "baseline")

    for engine in ("SQLite", "PostgreSQL"):
        before = {}
        with _running_cluster(disk / engine, ROOT, engine) as server:
            ours = _measure_rates(server, files / engine, options)
        if options.baseline:
            with _running_cluster(disk / f"{engine}-before", disk / "baseline", engine) as server:
                before = _measure_rates(server, files / f"{engine}-before", options)
        for method, rate in ours.items():
            yield WebBenchResult(f"{engine}, {method}: files per second", rate)
            for name, rates in peers.items():
                if method in rates:
                    yield WebBenchResult(f"  speed relative to {name}", rate / rates[method])
            if before:
                target = TARGET_SPEEDUP if method.endswith("upload") else None
                yield WebBenchResult(f"  speed relative to {options.baseline}", rate / before[method], minimum=target)


def _measure_peers(disk: Path, files: Path, options: argparse.Namespace) -> dict[str, dict[str, float]]:
    peers = {}
    with _running_rclone(disk / "peer") as server:
        peers[PEER] = _measure_rates(server, files / "peer", options)
    if shutil.which("weed"):
        with ExitStack() as cleanup:
            port = local_seaweedfs.LocalSeaweedFS(disk / "seaweedfs", cleanup).serve_webdav()
            peers[SEAWEEDFS] = _measure_rates(DavBenchServer(port), files / "seaweedfs", options)
    else:
        say(local_seaweedfs.MISSING)
    return peers


def _measure_rates(server: DavBenchServer, home: Path, options: argparse.Namespace) -> dict[str, float]:
    """Return the median files per second for each client, direction and connection."""
    rates = defaultdict(list)
    slow_count = min(options.files, MAX_SLOW_FILES)
    with TcpProxy(server.port) as proxy:
        proxy.up.delay_s = proxy.down.delay_s = SLOW_ROUND_TRIP_MS / 2000
        distant = replace(server, port=int(proxy.address.rpartition(":")[2]))
        for number in range(options.rounds):
            for method, spent_s in _run_round(server, home / f"round{number}", options.files):
                rates[method].append(options.files / spent_s)
            for method, spent_s in _run_round(distant, home / f"slow{number}", slow_count):
                rates[f"{method}, {SLOW_ROUND_TRIP_MS} ms"].append(slow_count / spent_s)
    return {method: median(rounds) for method, rounds in rates.items()}


def _run_round(server: DavBenchServer, home: Path, count: int) -> Iterator[tuple[str, float]]:
    source = home / "small"
    back = home / "back"
    source.mkdir(parents=True)
    names = [f"{number:05}.bin" for number in range(count)]
    for name in names:
        ops.random_file(source / name, ops.SMALL_BYTES)
    remote = f":webdav:{home.name}"
    flags = [f"--webdav-url={server.address}", "--webdav-vendor=owncloud", f"--webdav-bearer-token={server.key}"]
    flags += [f"{PACER_FLAG}=0", "--transfers=8", "--retries=1"]
    yield "rclone upload", _time_call(lambda: run_rclone(home, "copy", str(source), remote, *flags))
    yield "rclone download", _time_call(lambda: run_rclone(home, "copy", remote, str(back), *flags))
    if any((back / name).read_bytes() != (source / name).read_bytes() for name in names):
        raise RuntimeError(f"{server.address} returned other bytes")

    if server.user:
        # The app syncs an account's whole drive, so give it a new, empty account.
        computer = SyncFolder(server.user.cluster.enroll(f"{home.name}@example.org"), home / "computer")
        computer.port = server.port
        for name in names:
            computer.write(name, os.urandom(ops.SMALL_BYTES))
        yield "nextcloudcmd upload", _time_call(computer.sync)


def _time_call(work: Callable[[], object]) -> float:
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def measure_big_file(bench: TransferBenchmark, key: str, source: Path, rounds: int) -> Iterator[WebBenchResult]:
    port = bench.cluster.settings["web_port"]
    for op in ("upload", "download"):
        file_arg = source if op == "upload" else bench.user.resolve(f"/{source.name}").file.file_id
        jobs = {"web app": [f"{op}-http", port, file_arg], OURS: [f"{op}-dav", port, key, source]}
        samples: dict[str, list[TransferBenchSample]] = defaultdict(list)
        for _ in range(rounds):
            for name, job in jobs.items():
                bench.restart()
                os.sync()
                samples[name].append(bench.run_clients([job])[0])
        max_cpu_s = None
        for name in jobs:
            row = ops.summarise(f"{name} {op}", source.stat().st_size, samples[name])
            yield WebBenchResult(f"{row.op}: MiB/s", row.mib_s)
            yield WebBenchResult(f"{row.op}: gateway CPU, s/GiB", row.cpu_s_per_gib["gateway"], max_cpu_s)
            yield WebBenchResult(f"{row.op}: extra gateway memory, MiB", row.rss_growth_mib["gateway"], 200)
            max_cpu_s = row.cpu_s_per_gib["gateway"]


def run_rclone(home: Path, *words: str) -> str:
    variables = {"PATH": os.environ["PATH"], "HOME": str(home), "AWS_EC2_METADATA_DISABLED": "true"}
    return subprocess.check_output(["rclone", "--quiet", *words], env=variables, text=True)


@contextmanager
def _running_cluster(folder: Path, checkout: Path, engine: str) -> Iterator[DavBenchServer]:
    """Run a cluster with the production defaults, so that the per-client limits apply too."""
    with ExitStack() as cleanup:
        database = DeployedPostgres.started(cleanup).fresh_database() if engine == "PostgreSQL" else None
        cluster = LocalCluster(folder, capacity_gb=100, database=database, as_deployed=True, production=True)
        cleanup.callback(cluster.close)
        cluster.checkout = checkout
        cluster.settings = releases.filter_known_settings(checkout, cluster.settings)
        user = cluster.start().enroll("bench@example.org")
        yield DavBenchServer(int(str(cluster.settings["web_port"])), "/dav", user.add_key().key, user)


@contextmanager
def _running_rclone(folder: Path) -> Iterator[DavBenchServer]:
    port = free_port()
    folder.mkdir()
    command = ["rclone", "--quiet", "serve", "webdav", "--addr", f"{HOST}:{port}", str(folder)]
    with subprocess.Popen(command, env={"PATH": os.environ["PATH"], "HOME": str(folder.parent)}) as server:
        try:
            wait_until(lambda: local_seaweedfs.is_listening(port), PEER)
            yield DavBenchServer(port)
        finally:
            server.kill()
