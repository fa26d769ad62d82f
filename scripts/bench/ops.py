"""Measure transfers with the real program, and compare them with bare gRPC.

The comparison with bare gRPC is called the roofline, because no program that uses gRPC can be faster. Rounds of the
program and of the roofline alternate. The result is the median of the rounds' ratios. So a machine that is slow for a
while does not distort it.

The roofline has less to do, because it touches no files. The program reads and writes real files, hashes them, and
flushes chunks to the nodes' disk. Only the client's own disk is left out. The files that it sends are in memory
(/dev/shm) if there is enough. It discards the downloaded files after verifying them.

The processes are restarted for every row of the result. Memory is the peak of a process (VmHWM) minus its size just
after the start.
"""

from __future__ import annotations

import json
import os
import resource
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, Any

import psutil

from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from bench.roofline import Roofline
from cloudgrpc.client.session import SessionStore, SignIn
from support.cluster import Cluster

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from support.clients.grpc_user import User

MIB, GIB = 1 << 20, 1 << 30
COPIES = 2
NODES = 3
SMALL_BYTES = 4 << 10
AT_ONCE = 8
# Long enough to fill every buffer, but shorter than silence_s, after which the gateway disconnects the reader.
STALL_S = 5.0
CAPACITY_MB = 1_000_000  # large, so that neither a quota nor a node's capacity limits the benchmark

Cost = dict[str, float]  # values for "client", "gateway" and "nodes"


@dataclass(frozen=True)
class Row:
    """One row of the result. None means that the value does not apply to this row."""

    op: str
    mib_s: float | None = None
    files_s: float | None = None
    roofline_mib_s: float | None = None
    ratio: float | None = None
    cpu_s_per_gib: Cost = field(default_factory=dict)
    rss_growth_mib: Cost = field(default_factory=dict)

    @property
    def cpu_total(self) -> float:
        return sum(self.cpu_s_per_gib.values())


@dataclass(frozen=True)
class Sample:
    """The measurements of one round."""

    seconds: float
    cpu_s: Cost
    growth_mib: Cost


class Meter:
    """Measures the CPU time and the memory of the gateway and the nodes."""

    def __init__(self, cluster: Cluster) -> None:
        self._pids = {name: program.pid for name, program in cluster.programs.items()}
        self._idle = {name: _status(pid, "VmRSS") for name, pid in self._pids.items()}

    @contextmanager
    def measuring(self) -> Iterator[tuple[Cost, Cost]]:
        """Yield two empty dictionaries: CPU seconds, and memory growth in MiB. They are filled when the block ends."""
        before = self._cpu()
        cpu_s: Cost = {}
        growth: Cost = {}
        yield cpu_s, growth
        spent = {name: after - before[name] for name, after in self._cpu().items()}
        grown = {name: (_status(pid, "VmHWM") - self._idle[name]) / 1024 for name, pid in self._pids.items()}
        gateway, nodes = spent.pop("gateway"), sum(spent.values())
        cpu_s.update(gateway=gateway, nodes=nodes)
        # For the nodes, take the highest value, because each single node must stay small.
        growth.update(gateway=grown.pop("gateway"), nodes=max(grown.values()))

    def peak_mib(self, name: str) -> float:
        return _status(self._pids[name], "VmHWM") / 1024

    def _cpu(self) -> dict[str, float]:
        times = {name: psutil.Process(pid).cpu_times() for name, pid in self._pids.items()}
        return {name: each.user + each.system for name, each in times.items()}


class Bench:
    """A running cluster with one user, for measuring transfers."""

    def __init__(self, cluster: Cluster, user: User, roofline: Callable[[int], Roofline], files: Path) -> None:
        self.cluster = cluster
        self.user = user
        self._roofline = roofline
        self._files = files
        self._meter = Meter(cluster)
        self._file_id = ""

    def start_afresh(self) -> None:
        """Restart all processes, so that the memory of earlier measurements does not count for the next row."""
        self.cluster.restart()
        self._meter = Meter(self.cluster)

    def upload(self, size: int, rounds: int) -> Row:
        source = random_file(self._files / "big", size)
        row = self._in_turns("upload", size, rounds, COPIES, lambda: self.upload_once(source))
        source.unlink()
        return row

    def download(self, size: int, rounds: int) -> Row:
        return self._in_turns("download", size, rounds, 1, lambda: self.download_once(size))

    def upload_once(self, source: Path) -> Sample:
        sample, (answer,) = self.run_clients([["upload", source]])
        self._file_id = answer["file_id"]
        return sample

    def download_once(self, size: int) -> Sample:
        """Download the file that was uploaded last. Raise an error if it does not have `size` bytes."""
        sample, (answer,) = self.run_clients([["download", self._file_id]])
        if answer["size"] != size:
            raise RuntimeError(f"{answer['size']} of {size} bytes came back")
        return sample

    def upload_at_once(self, size: int) -> Row:
        """Upload eight files at the same time, through separate connections. `size`: bytes of all files together."""
        each = size // AT_ONCE
        sources = [random_file(self._files / f"part{number}", each) for number in range(AT_ONCE)]
        sample, _ = self.run_clients([["upload", source] for source in sources])
        for source in sources:
            source.unlink()
        return row_of("upload-8", each * AT_ONCE, [sample], files=AT_ONCE)

    def upload_small(self, files: int, rounds: int) -> Row:
        """Upload a folder of small files with the shell's `upload` command.

        The time includes the start of the command.
        """
        return row_of(
            "upload-small", files * SMALL_BYTES, [self._upload_folder(files) for _ in range(rounds)], files=files
        )

    def download_stalled(self, size: int) -> Row:
        """Measure the memory while eight clients have started to download a file and then stopped reading."""
        with self._meter.measuring() as (cpu_s, growth):
            client = self._client(["stall", self._file_id, AT_ONCE])
            try:
                _send(client, "go")
                _expect(client, "stalled")
                time.sleep(STALL_S)
            finally:
                client.communicate()
        return Row(
            "download-stalled", cpu_s_per_gib=_per_gib({"client": 0.0, **cpu_s}, size), rss_growth_mib=dict(growth)
        )

    def _in_turns(self, op: str, size: int, rounds: int, copies: int, ours: Callable[[], Sample]) -> Row:
        samples, bare = [], []
        with self._roofline(copies) as roofline:
            for _ in range(rounds):
                os.sync()
                bare.append(roofline.measure(op, size // MIB)[0])
                os.sync()
                samples.append(ours())
        ratios = [size / MIB / sample.seconds / mib_s for sample, mib_s in zip(samples, bare, strict=True)]
        return row_of(op, size, samples, roofline_mib_s=median(bare), ratio=median(ratios))

    def _upload_folder(self, files: int) -> Sample:
        folder = Path(self._files / f"small{time.monotonic_ns()}")
        folder.mkdir()
        for number in range(files):
            random_file(folder / f"{number:05}.bin", SMALL_BYTES)
        with self._meter.measuring() as (cpu_s, growth):
            used, started = _children_cpu_s(), time.perf_counter()
            ran = self.cluster.run("shell", "upload", "-r", str(folder), timeout_s=600)
            seconds = time.perf_counter() - started
        if ran.returncode:
            raise RuntimeError(f"upload -r ended with {ran.returncode}:\n{ran.stdout}{ran.stderr}")
        return Sample(seconds, {"client": _children_cpu_s() - used, **cpu_s}, dict(growth))

    def run_clients(self, works: Sequence[Sequence[object]]) -> tuple[Sample, list[dict[str, Any]]]:
        """Run several clients at the same time. The measured time ends when the last one has finished."""
        clients = [self._client(work) for work in works]
        try:
            with self._meter.measuring() as (cpu_s, growth):
                started = time.perf_counter()
                for client in clients:
                    _send(client, "go")
                answers = [json.loads(_line(client)) for client in clients]
                seconds = time.perf_counter() - started
        finally:
            for client in clients:
                client.communicate()
        client_cpu_s = sum(answer["cpu_s"] for answer in answers)
        return Sample(seconds, {"client": client_cpu_s, **cpu_s}, dict(growth)), answers

    def _client(self, work: Sequence[object]) -> subprocess.Popen[str]:
        """Start a client process, and wait until it has imported its modules. It then waits for the signal to begin."""
        role, *rest = map(str, work)
        command = [sys.executable, str(ROOT / "scripts" / "bench" / "client.py"), role]
        client = subprocess.Popen(
            [*command, self.cluster.address, self.user.token, *rest],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            # These rows measure the gateway, to which rounds send the same file. direct.py has the other way.
            env=self.cluster.environment(direct=0, deduplicate=0),
        )
        _expect(client, "ready")
        return client


@contextmanager
def running(disk: Path, files: Path, **settings: Any) -> Iterator[Bench]:
    """Yield a benchmark with a running cluster and a user. Stop the cluster at the end.

    `disk`: where the nodes store their chunks. `files`: folder for the files to upload.
    """
    cluster = Cluster(
        disk,
        nodes=NODES,
        capacity_gb=CAPACITY_MB // 1024,
        quick=False,
        cluster_replication_factor=COPIES,
        cluster_write_quorum=COPIES,
        drive_new_account_mb=CAPACITY_MB // COPIES,
        **settings,
    )
    try:
        cluster.start()
        user = cluster.enroll("bench@example.org")
        home = disk / "home" / ".config" / "cloudgrpc"
        SessionStore(home).remember(cluster.address, SignIn(user.email, user.token))
        yield Bench(cluster, user, Roofline, files)
    finally:
        cluster.close()


def row_of(
    op: str,
    size: int,
    samples: Sequence[Sample],
    *,
    files: int = 1,
    roofline_mib_s: float | None = None,
    ratio: float | None = None,
) -> Row:
    """Return a row of the result: the medians over all rounds, and the highest memory growth."""
    seconds = median(sample.seconds for sample in samples)
    return Row(
        op,
        mib_s=size / MIB / seconds,
        files_s=files / seconds,
        roofline_mib_s=roofline_mib_s,
        ratio=ratio,
        cpu_s_per_gib=_per_gib({who: median(s.cpu_s[who] for s in samples) for who in samples[0].cpu_s}, size),
        rss_growth_mib={who: max(s.growth_mib[who] for s in samples) for who in samples[0].growth_mib},
    )


def random_file(path: Path, size: int) -> Path:
    """Write a file of random bytes, because compression on the way would improve the result otherwise."""
    with path.open("wb") as file:
        for start in range(0, size, MIB):
            file.write(os.urandom(min(MIB, size - start)))
    return path


def _per_gib(cpu_s: Cost, size: int) -> Cost:
    return {who: spent * GIB / size for who, spent in cpu_s.items()}


def _status(pid: int, key: str) -> int:
    """Return a value of /proc/PID/status in KiB."""
    lines = Path(f"/proc/{pid}/status").read_text(encoding="ascii", errors="replace").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{key}:"))


def _children_cpu_s() -> float:
    """Return the CPU seconds of all child processes that have ended."""
    spent = resource.getrusage(resource.RUSAGE_CHILDREN)
    return spent.ru_utime + spent.ru_stime


def _send(client: subprocess.Popen[str], word: str) -> None:
    if client.stdin is not None:
        client.stdin.write(f"{word}\n")
        client.stdin.flush()


def _line(client: subprocess.Popen[str]) -> str:
    line = client.stdout.readline() if client.stdout is not None else ""
    if not line:
        raise RuntimeError(f"a client ended with exit code {client.wait()}; what it said is above")
    return line


def _expect(client: subprocess.Popen[str], word: str) -> None:
    line = _line(client)
    if line.strip() != word:
        raise RuntimeError(f"a client said {line!r} instead of {word!r}")
