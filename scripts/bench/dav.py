"""Measure WebDAV: a big file in turns with the page's routes, and small files by rclone in turns with other servers.

These are bare starlette, which the gateway cannot beat, and MinIO by S3 if `minio` is on the PATH.
"""

from __future__ import annotations

import os
import secrets
import shutil
import socket
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from statistics import median
from typing import TYPE_CHECKING

import psutil

from bench import ops
from bench.web import Figure
from environment import ROOT
from support.program import HOST, free_port

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from bench.ops import Bench, Sample

OURS = "WebDAV"
BARE = "bare starlette"
MINIO = "MinIO"

# MinIO once reached these rates on two cores.
MIN_FILES_S = {"up": 310, "down": 1500}

UNPACED = "--webdav-pacer-min-sleep"
UNLIMITED = {"limits_calls_per_second": 100_000, "limits_peer_calls_per_second": 100_000}


@dataclass(frozen=True)
class Server:
    # This is written in rclone's notation.
    remote: str
    options: Sequence[str]
    pids: Sequence[int]

    def cpu_s(self) -> float:
        return sum(sum(psutil.Process(pid).cpu_times()[:2]) for pid in self.pids)


def measure(disk: Path, files: Path, size: int, count: int, rounds: int) -> list[Figure]:
    if not shutil.which("rclone") or UNPACED not in _rclone(files, "help", "backend", "webdav"):
        raise SystemExit(f"error: this needs an rclone with {UNPACED}; older ones send only 100 requests a second")
    port = free_port()
    with ops.running(disk / "cluster", web_port=port, **UNLIMITED) as bench, ExitStack() as others:
        key = bench.user.add_key().key
        servers = {OURS: _webdav(port, key, [program.pid for program in bench.cluster.programs.values()])}
        servers[BARE] = others.enter_context(_bare(bench))
        if shutil.which("minio"):
            servers[MINIO] = others.enter_context(_minio(bench, disk / "minio"))
        figures = list(small_files(servers, files, count, rounds))
        others.close()
        return [*figures, *big_file(bench, key, ops.random_file(files / "big", size), rounds)]


def small_files(servers: dict[str, Server], files: Path, count: int, rounds: int) -> Iterator[Figure]:
    source = files / "small"
    back = files / "back"
    source.mkdir()
    for number in range(count):
        ops.random_file(source / f"{number:05}.bin", ops.SMALL_BYTES)
    speeds = defaultdict(list)
    costs = defaultdict(list)
    for number in range(rounds):
        for name, server in servers.items():
            remote = f"{server.remote}round{number}"
            for way, ends in (("up", (str(source), remote)), ("down", (remote, str(back)))):
                began = time.perf_counter()
                cpu_s = server.cpu_s()
                _rclone(files, "copy", *ends, "--transfers=8", "--retries=1", *server.options)
                speeds[way, name].append(count / (time.perf_counter() - began))
                costs[way, name].append((server.cpu_s() - cpu_s) / count * 1000)
            if any((back / one.name).read_bytes() != one.read_bytes() for one in source.iterdir()):
                raise RuntimeError(f"{name} returned other bytes")
            shutil.rmtree(back)
    for way, minimum in MIN_FILES_S.items():
        for name in servers:
            speed = median(speeds[way, name])
            yield Figure(f"small files {way}, {name}: files a second", speed, minimum=minimum if name == OURS else None)
            yield Figure(f"small files {way}, {name}: servers' CPU-ms a file", median(costs[way, name]))
            if name != OURS:
                yield Figure(f"small files {way}, {OURS} to {name}: ratio", median(speeds[way, OURS]) / speed)


def big_file(bench: Bench, key: str, source: Path, rounds: int) -> Iterator[Figure]:
    port = bench.cluster.settings["web_port"]
    for op in ("upload", "download"):
        what = source if op == "upload" else bench.user.resolve(f"/{source.name}").file.file_id
        works = {"the page": [f"{op}-http", port, what], OURS: [f"{op}-dav", port, key, source]}
        samples: dict[str, list[Sample]] = defaultdict(list)
        for _ in range(rounds):
            for name, work in works.items():
                bench.start_afresh()
                os.sync()
                samples[name].append(bench.run_clients([work])[0])
        max_cpu_s = None
        for name in works:
            row = ops.row_of(f"{op} by {name}", source.stat().st_size, samples[name])
            yield Figure(f"{row.op}: MiB/s", row.mib_s)
            yield Figure(f"{row.op}: gateway's CPU-s a GiB", row.cpu_s_per_gib["gateway"], max_cpu_s)
            yield Figure(f"{row.op}: gateway's growth, MiB", row.rss_growth_mib["gateway"], 200)
            max_cpu_s = row.cpu_s_per_gib["gateway"]


def _rclone(home: Path, *words: str) -> str:
    variables = {"PATH": os.environ["PATH"], "HOME": str(home), "AWS_EC2_METADATA_DISABLED": "true"}
    return subprocess.check_output(["rclone", "--quiet", *words], env=variables, text=True)


def _webdav(port: int, key: str, pids: Sequence[int]) -> Server:
    options = [f"--webdav-url=http://{HOST}:{port}/dav", "--webdav-vendor=owncloud", f"--webdav-bearer-token={key}"]
    return Server(":webdav:", [*options, f"{UNPACED}=0"], pids)


@contextmanager
def _bare(bench: Bench) -> Iterator[Server]:
    port = free_port()
    with _serving(
        bench, port, [sys.executable, str(ROOT / "scripts" / "bench" / "dav_bare.py"), str(port)], PYTHONPATH=str(ROOT)
    ) as pid:
        yield _webdav(port, "none", [pid])


@contextmanager
def _minio(bench: Bench, folder: Path) -> Iterator[Server]:
    port = free_port()
    password = secrets.token_hex(16)
    command = ["minio", "server", "--quiet", "--address", f"{HOST}:{port}", str(folder / "data")]
    login = {"MINIO_ROOT_USER": "bench", "MINIO_ROOT_PASSWORD": password}
    options = ["--s3-provider=Minio", f"--s3-endpoint=http://{HOST}:{port}"]
    options += ["--s3-access-key-id=bench", f"--s3-secret-access-key={password}"]
    with _serving(bench, port, command, HOME=str(folder), MINIO_UPDATE="off", MINIO_BROWSER="off", **login) as pid:
        _rclone(folder, "mkdir", ":s3:bench", *options)
        yield Server(":s3:bench/", options, [pid])


@contextmanager
def _serving(bench: Bench, port: int, command: Sequence[str], **variables: str) -> Iterator[int]:
    """Run a server, and yield its process ID once it listens."""

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((HOST, port)) == 0

    with subprocess.Popen(command, env={"PATH": os.environ["PATH"], **variables}, stdout=subprocess.DEVNULL) as server:
        try:
            bench.cluster.wait(listens, what=command[0])
            yield server.pid
        finally:
            server.kill()
