"""Measure S3 transfers, with the same clients on CloudGrpc, SeaweedFS and MinIO in turn.

The first two store and flush two copies, and MinIO stores 1.5. A server's CPU time includes its nodes or volume
servers. A large upload is also compared with one WebDAV PUT.
"""

from __future__ import annotations

import filecmp
import os
import random
import shutil
import time
from collections import defaultdict
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from statistics import median
from typing import TYPE_CHECKING

from bench import dav, local_minio, local_seaweedfs, ops, peers, s3_listings
from bench.machines import Stopwatch
from bench.results import MINIO, OURS, SEAWEEDFS
from bench.s3_clients import SMALL_FILE_CONCURRENCY, S3Clients
from bench.web import WebBenchResult
from environment import say
from support.processes.program import free_port

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator, Mapping
    from pathlib import Path

    from bench.ops import TransferBenchmark

MAX_CPU_RATIO = 1.5
# Memory use is compared with that for a file this many times smaller.
SMALLER_BY = 4

# After a transfer, a server has settled once it uses less than `IDLE_CORES` for one step.
SETTLING_STEP_S = 0.3
MAX_SETTLING_STEPS = 30
IDLE_CORES = 0.1

# The measurements of each round, keyed by method and then by server.
Watches = defaultdict[str, defaultdict[str, list[Stopwatch]]]


@dataclass(frozen=True)
class S3BenchServer:
    name: str
    clients: S3Clients
    pids: list[int]

    def measure(self, transfer: Callable[[], None]) -> Stopwatch:
        """Time a transfer. Its CPU time includes the background work that follows, so the next transfer's doesn't."""
        os.sync()
        watch = Stopwatch(self.pids)
        with watch:
            transfer()
        for _ in range(MAX_SETTLING_STEPS):
            step = Stopwatch(self.pids)
            with step:
                time.sleep(SETTLING_STEP_S)
            if step.servers_cpu_s < IDLE_CORES * SETTLING_STEP_S:
                break
            watch.servers_cpu_s += step.servers_cpu_s
        return watch


def measure(disk: Path, files: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    figures = list(_measure_transfers(disk, files, options)) if "transfers" in options.parts else []
    for part, engine in (("sqlite", "SQLite"), ("postgres", "PostgreSQL")):
        if part in options.parts:
            figures += s3_listings.measure(disk / part, engine, options)
    return figures


def _measure_transfers(disk: Path, files: Path, options: argparse.Namespace) -> Iterator[WebBenchResult]:
    if not shutil.which("rclone") or not shutil.which("curl"):
        raise SystemExit("error: this needs rclone and curl")
    source = ops.random_file(files / "big", options.size)
    with ops.running(disk / "cluster", web_port=free_port(), **dav.UNLIMITED) as bench:
        key = bench.user.add_key()
        port = bench.cluster.settings["web_port"]
        clients = S3Clients(port, key.s3_access_key_id, key.s3_secret_access_key, files)
        with ExitStack() as cleanup:
            servers = [S3BenchServer(OURS, clients, [program.pid for program in bench.cluster.programs.values()])]
            if shutil.which("weed"):
                seaweedfs = local_seaweedfs.LocalSeaweedFS(disk / "seaweedfs", cleanup)
                peer_clients = S3Clients(seaweedfs.serve_s3(), peers.KEY_ID, peers.SECRET, files)
                servers.append(S3BenchServer(SEAWEEDFS, peer_clients, seaweedfs.pids))
            else:
                say(local_seaweedfs.MISSING)
            if shutil.which("minio"):
                minio = local_minio.LocalMinIO(disk / "minio", cleanup)
                servers.append(
                    S3BenchServer(MINIO, S3Clients(minio.port, peers.KEY_ID, peers.SECRET, files), minio.pids)
                )
            else:
                say(local_minio.MISSING)
            yield from _measure_big_file(bench, key.key, servers, source, options.rounds)
            yield from _measure_small_files(servers, files, options)
        yield from _measure_memory(bench, clients, source)


def _measure_big_file(
    bench: TransferBenchmark, dav_key: str, servers: list[S3BenchServer], source: Path, rounds: int
) -> Iterator[WebBenchResult]:
    size_bytes = source.stat().st_size
    back = source.with_name("back")
    dav_job = ["upload-dav", bench.cluster.settings["web_port"], dav_key, source]
    dav_samples = []
    watches: Watches = defaultdict(lambda: defaultdict(list))
    for number in range(rounds):
        say(f"large file, round {number + 1} …")
        os.sync()
        dav_samples.append(bench.run_clients([dav_job])[0])
        for server in servers:
            for client, upload in server.clients.list_uploaders().items():
                transfer = partial(upload, source, f"{client}-{number}")
                watches[f"{client} upload"][server.name].append(server.measure(transfer))
            transfer = partial(server.clients.download_with_rclone, f"rclone-{number}", back)
            watches["rclone download"][server.name].append(server.measure(transfer))
            if not filecmp.cmp(source, back, shallow=False):
                raise RuntimeError(f"{server.name} returned other bytes")
            back.unlink()

    webdav = ops.summarise("WebDAV", size_bytes, dav_samples)
    dav_cpu_s = webdav.cpu_s_per_gib["gateway"] + webdav.cpu_s_per_gib["nodes"]
    yield WebBenchResult(f"{OURS}, WebDAV PUT: MiB/s", webdav.mib_s)
    yield WebBenchResult("  server CPU, s/GiB", dav_cpu_s)
    for method, by_server in watches.items():
        yield from _compare(
            method,
            by_server,
            amount=size_bytes / ops.MIB,
            speed_unit="MiB/s",
            cpu_scale=ops.GIB / size_bytes,
            cpu_unit="s/GiB",
        )
        if method.endswith("upload"):
            cpu_s = _find_median_cpu_s(by_server[OURS]) * ops.GIB / size_bytes
            yield WebBenchResult(f"{OURS}, {method}: CPU relative to WebDAV", cpu_s / dav_cpu_s, MAX_CPU_RATIO)


def _measure_small_files(
    servers: list[S3BenchServer], files: Path, options: argparse.Namespace
) -> Iterator[WebBenchResult]:
    names = [f"{number:05}.bin" for number in range(options.files)]
    shuffled_names = random.sample(names, len(names))
    downloaders: dict[str, Callable[[S3Clients, str, Path], None]] = {
        "in order": S3Clients.download_with_rclone,
        "shuffled": partial(S3Clients.download_with_curl, names=shuffled_names, connections=SMALL_FILE_CONCURRENCY),
        "in order, one connection": partial(S3Clients.download_with_curl, names=names, connections=1),
    }
    source = files / "small"
    source.mkdir()
    back = files / "small-back"
    watches: Watches = defaultdict(lambda: defaultdict(list))
    for number in range(options.rounds):
        say(f"small files, round {number + 1} …")
        for index, (order, download) in enumerate(downloaders.items()):
            # Each download gets new files, so that it finds nothing that an earlier one left in a server's cache.
            key = f"small-{number}-{index}"
            for name in names:
                ops.random_file(source / name, ops.SMALL_BYTES)
            for server in servers:
                transfer = partial(server.clients.upload_with_rclone, source, key)
                watches["4 KiB PUT"][server.name].append(server.measure(transfer))
                transfer = partial(download, server.clients, key, back)
                watches[f"4 KiB GET {order}"][server.name].append(server.measure(transfer))
                ops.check_same_size(back, source)
                shutil.rmtree(back)
    for method, by_server in watches.items():
        yield from _compare(
            method,
            by_server,
            amount=options.files,
            speed_unit="files/s",
            cpu_scale=1000 / options.files,
            cpu_unit="ms per file",
        )


def _compare(
    method: str,
    by_server: Mapping[str, list[Stopwatch]],
    *,
    amount: float,
    speed_unit: str,
    cpu_scale: float,
    cpu_unit: str,
) -> Iterator[WebBenchResult]:
    """Yield each server's speed and CPU time, and each peer's CPU time divided by ours.

    `amount` per second is in `speed_unit`, and CPU seconds times `cpu_scale` are in `cpu_unit`.
    """
    our_cpu_s = _find_median_cpu_s(by_server[OURS])
    for name, watches in by_server.items():
        cpu_s = _find_median_cpu_s(watches)
        yield WebBenchResult(f"{name}, {method}: {speed_unit}", amount / median(watch.seconds for watch in watches))
        yield WebBenchResult(f"  server CPU, {cpu_unit}", cpu_s * cpu_scale)
        # A tiny run can take less than one clock tick.
        if name != OURS and our_cpu_s:
            yield WebBenchResult("  its CPU time divided by ours", cpu_s / our_cpu_s)


def _find_median_cpu_s(watches: list[Stopwatch]) -> float:
    return median(watch.servers_cpu_s for watch in watches)


def _measure_memory(bench: TransferBenchmark, clients: S3Clients, source: Path) -> Iterator[WebBenchResult]:
    """Upload a smaller file and then the large one with each client, starting from a restarted gateway."""
    smaller = ops.random_file(source.with_name("smaller"), source.stat().st_size // SMALLER_BY)
    for client, upload in clients.list_uploaders().items():
        bench.restart()
        for file in (smaller, source):
            with bench.meter.measuring() as (_, growth_mib):
                upload(file, f"{client}-{file.name}")
            what = f"{client} upload of {file.stat().st_size // ops.MIB} MiB: extra gateway memory, MiB"
            yield WebBenchResult(what, growth_mib["gateway"])
