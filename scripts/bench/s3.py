"""Measure S3 transfers, with the same clients on CloudGrpc and SeaweedFS in turn. Both store and flush two copies.

A server's CPU time includes its nodes or volume servers. A large upload is also compared with one WebDAV PUT.
"""

from __future__ import annotations

import filecmp
import os
import shutil
from collections import defaultdict
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from statistics import median
from typing import TYPE_CHECKING

from bench import dav, local_seaweedfs, ops, peers, s3_listings
from bench.machines import Stopwatch
from bench.results import OURS, SEAWEEDFS
from bench.s3_clients import S3Clients
from bench.web import WebBenchResult
from environment import say
from support.processes.program import free_port

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from bench.ops import TransferBenchmark

MAX_CPU_RATIO = 1.5
# Memory use is compared with that for a file this many times smaller.
SMALLER_BY = 4


@dataclass(frozen=True)
class S3BenchServer:
    name: str
    clients: S3Clients
    pids: list[int]

    def measure(self, transfer: Callable[[], None]) -> Stopwatch:
        os.sync()
        watch = Stopwatch(self.pids)
        with watch:
            transfer()
        return watch


def measure(disk: Path, files: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    figures = list(_measure_transfers(disk, files, options)) if "transfers" in options.parts else []
    for part, engine in (("sqlite", "SQLite"), ("postgres", "PostgreSQL")):
        if part in options.parts:
            figures += s3_listings.measure(disk / part, engine, options)
    return figures


def _measure_transfers(disk: Path, files: Path, options: argparse.Namespace) -> Iterator[WebBenchResult]:
    if not shutil.which("rclone"):
        raise SystemExit("error: this needs rclone")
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
    watches: dict[tuple[str, str], list[Stopwatch]] = defaultdict(list)
    for number in range(rounds):
        say(f"large file, round {number + 1} …")
        os.sync()
        dav_samples.append(bench.run_clients([dav_job])[0])
        for server in servers:
            for client, upload in server.clients.list_uploaders().items():
                transfer = partial(upload, source, f"{client}-{number}")
                watches[server.name, f"{client} upload"].append(server.measure(transfer))
            transfer = partial(server.clients.download_with_rclone, f"rclone-{number}", back)
            watches[server.name, "rclone download"].append(server.measure(transfer))
            if not filecmp.cmp(source, back, shallow=False):
                raise RuntimeError(f"{server.name} returned other bytes")
            back.unlink()

    webdav = ops.summarise("WebDAV", size_bytes, dav_samples)
    dav_cpu_s = webdav.cpu_s_per_gib["gateway"] + webdav.cpu_s_per_gib["nodes"]
    yield WebBenchResult(f"{OURS}, WebDAV PUT: MiB/s", webdav.mib_s)
    yield WebBenchResult("  server CPU, s/GiB", dav_cpu_s)
    for (name, method), measured in watches.items():
        cpu_s = median(watch.servers_cpu_s for watch in measured) * ops.GIB / size_bytes
        seconds = median(watch.seconds for watch in measured)
        yield WebBenchResult(f"{name}, {method}: MiB/s", size_bytes / ops.MIB / seconds)
        yield WebBenchResult("  server CPU, s/GiB", cpu_s)
        if name == OURS and method.endswith("upload"):
            yield WebBenchResult("  CPU relative to WebDAV", cpu_s / dav_cpu_s, MAX_CPU_RATIO)


def _measure_small_files(
    servers: list[S3BenchServer], files: Path, options: argparse.Namespace
) -> Iterator[WebBenchResult]:
    source = files / "small"
    source.mkdir()
    for number in range(options.files):
        ops.random_file(source / f"{number:05}.bin", ops.SMALL_BYTES)
    seconds: dict[str, list[float]] = defaultdict(list)
    for number in range(options.rounds):
        for server in servers:
            key = f"small-{number}"
            back = files / f"{server.name}-{key}"
            upload = server.measure(partial(server.clients.upload_with_rclone, source, key))
            download = server.measure(partial(server.clients.download_with_rclone, key, back))
            ops.check_same_size(back, source)
            seconds[f"{server.name}, rclone upload"].append(upload.seconds)
            seconds[f"{server.name}, rclone download"].append(download.seconds)
    for name, rounds in seconds.items():
        yield WebBenchResult(f"{name}: small files per second", options.files / median(rounds))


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
