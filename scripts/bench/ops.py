"""Run a cluster over loopback and measure the duration, CPU time and memory of transfers through its gateway.

Memory is a process's peak size (VmHWM) minus its size just after start-up.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, Any

import psutil

from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc.client.session import SessionStore, SignIn
from support.clusters.cluster import LocalCluster

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from support.clients.grpc_user import GrpcUser

MIB = 1 << 20
GIB = 1 << 30
COPIES = 2
NODES = 3
SMALL_BYTES = 4 << 10

# Large enough that neither a quota nor a node's capacity limits the benchmark.
CAPACITY_MB = 1_000_000

SETTINGS: dict[str, Any] = {
    "quick": False,
    "cluster_replication_factor": COPIES,
    "cluster_write_quorum": COPIES,
    "drive_new_account_mb": CAPACITY_MB // COPIES,
}

# Keyed by "client", "gateway" and "nodes".
Cost = dict[str, float]


@dataclass(frozen=True)
class TransferBenchRow:
    """The medians across all rounds, and the largest memory growth."""

    op: str
    mib_s: float
    cpu_s_per_gib: Cost
    rss_growth_mib: Cost


@dataclass(frozen=True)
class TransferBenchSample:
    """The measurements of one round."""

    seconds: float
    cpu_s: Cost
    growth_mib: Cost


class ResourceMeter:
    """Measures the CPU time and memory of the gateway and the nodes."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._pids = {name: program.pid for name, program in cluster.programs.items()}
        self._idle = {name: _read_status_kib(pid, "VmRSS") for name, pid in self._pids.items()}

    @contextmanager
    def measuring(self) -> Iterator[tuple[Cost, Cost]]:
        """Yield dicts for CPU seconds and memory growth in MiB, which are filled in when the block exits."""
        before = self._cpu()
        cpu_s: Cost = {}
        growth: Cost = {}
        yield cpu_s, growth
        spent = {name: after - before[name] for name, after in self._cpu().items()}
        grown = {name: (_read_status_kib(pid, "VmHWM") - self._idle[name]) / 1024 for name, pid in self._pids.items()}
        gateway = spent.pop("gateway")
        nodes = sum(spent.values())
        cpu_s.update(gateway=gateway, nodes=nodes)
        # Report the maximum across the nodes, because each individual node must stay small.
        growth.update(gateway=grown.pop("gateway"), nodes=max(grown.values()))

    def _cpu(self) -> dict[str, float]:
        times = {name: psutil.Process(pid).cpu_times() for name, pid in self._pids.items()}
        return {name: cpu.user + cpu.system for name, cpu in times.items()}


class TransferBenchmark:
    """A running cluster with one user, for measuring transfers."""

    def __init__(self, cluster: LocalCluster, user: GrpcUser) -> None:
        self.cluster = cluster
        self.user = user
        self.meter = ResourceMeter(cluster)

    def restart(self) -> None:
        """Restart all processes, so that memory used by earlier measurements doesn't affect the next one."""
        self.cluster.restart()
        self.meter = ResourceMeter(self.cluster)

    def run_clients(self, jobs: Sequence[Sequence[object]]) -> tuple[TransferBenchSample, list[dict[str, Any]]]:
        """Run several clients concurrently, measuring until the last one finishes."""
        clients = [self._start_client(job) for job in jobs]
        try:
            with self.meter.measuring() as (cpu_s, growth):
                started = time.perf_counter()
                for client in clients:
                    _send(client, "go")
                results = [json.loads(_read_line(client)) for client in clients]
                seconds = time.perf_counter() - started
        finally:
            for client in clients:
                client.communicate()
        client_cpu_s = sum(result["cpu_s"] for result in results)
        return TransferBenchSample(seconds, {"client": client_cpu_s, **cpu_s}, dict(growth)), results

    def _start_client(self, job: Sequence[object]) -> subprocess.Popen[str]:
        """Start a client process and wait until it has finished its imports and is ready for the start signal."""
        role, *rest = map(str, job)
        command = [sys.executable, str(ROOT / "scripts" / "bench" / "client.py"), role]
        client = subprocess.Popen(
            [*command, self.cluster.address, self.user.token, *rest],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            # Disable direct transfers to measure the gateway, and deduplication because every round sends the same
            # file.
            env=self.cluster.environment(direct=0, deduplicate=0),
        )
        _expect(client, "ready")
        return client


@contextmanager
def running(disk: Path, **settings: Any) -> Iterator[TransferBenchmark]:
    """Yield a `TransferBenchmark` with a running cluster and a user, and stop the cluster afterwards.

    The nodes store their chunks in `disk`.
    """
    cluster = LocalCluster(disk, nodes=NODES, capacity_gb=CAPACITY_MB // 1024, as_deployed=True, **SETTINGS, **settings)
    try:
        cluster.start()
        user = cluster.enroll("bench@example.org")
        home = disk / "home" / ".config" / "cloudgrpc"
        SessionStore(home).remember(cluster.address, SignIn(user.email, user.token))
        yield TransferBenchmark(cluster, user)
    finally:
        cluster.close()


def summarise(op: str, size: int, samples: Sequence[TransferBenchSample]) -> TransferBenchRow:
    seconds = median(sample.seconds for sample in samples)
    return TransferBenchRow(
        op,
        mib_s=size / MIB / seconds,
        cpu_s_per_gib=_per_gib({role: median(s.cpu_s[role] for s in samples) for role in samples[0].cpu_s}, size),
        rss_growth_mib={role: max(s.growth_mib[role] for s in samples) for role in samples[0].growth_mib},
    )


def random_file(path: Path, size: int) -> Path:
    """Write a file of random bytes, so that compression can't inflate the results."""
    with path.open("wb") as file:
        for start in range(0, size, MIB):
            file.write(os.urandom(min(MIB, size - start)))
    return path


def check_same_size(target: Path, source: Path) -> None:
    """Check that two files or folders have the same total size.

    Raises: RuntimeError.
    """
    arrived, sent = (
        sum(path.stat().st_size for path in (top, *top.rglob("*")) if path.is_file()) for top in (target, source)
    )
    if arrived != sent:
        raise RuntimeError(f"{arrived} of {sent} bytes came back")


def _per_gib(cpu_s: Cost, size: int) -> Cost:
    return {role: spent * GIB / size for role, spent in cpu_s.items()}


def _read_status_kib(pid: int, key: str) -> int:
    """Return a value from /proc/PID/status, in KiB."""
    lines = Path(f"/proc/{pid}/status").read_text(encoding="ascii", errors="replace").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{key}:"))


def _send(client: subprocess.Popen[str], text: str) -> None:
    if client.stdin is not None:
        client.stdin.write(f"{text}\n")
        client.stdin.flush()


def _read_line(client: subprocess.Popen[str]) -> str:
    line = client.stdout.readline() if client.stdout is not None else ""
    if not line:
        raise RuntimeError(f"a client ended with exit code {client.wait()}; what it said is above")
    return line


def _expect(client: subprocess.Popen[str], expected: str) -> None:
    line = _read_line(client)
    if line.strip() != expected:
        raise RuntimeError(f"a client said {line!r} instead of {expected!r}")
