"""Measure whole commands of the shell, through the gateway and straight to the nodes, with and without TLS.

Every time includes the start of the command. Peers and ways take turns, each after the disk has caught up, and the
median of the rounds counts. Sources are in memory where there is space, and downloads go to the nodes' disk. Like
curl's file, the chunks have been read once before they are timed.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import ExitStack, closing
from statistics import median
from typing import TYPE_CHECKING

import environment
from bench.ops import AT_ONCE, CAPACITY_MB, COPIES, GIB, MIB, NODES, SMALL_BYTES, Meter, Sample, random_file

# isort: split
# Only now is the folder of the tests on the path.
from bench import peers
from cloudgrpc.client.session import SessionStore, SignIn
from cloudgrpc.network.rpc import BATCH_FILES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import small_file
from support.cluster import Cluster
from support.tls_cluster import TlsCluster

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

Figures = dict[str, dict[str, float]]  # by row and column
Rounds = defaultdict[tuple[str, str], list[float]]

COLUMNS = ("gateway", "direct", "peer", "gateway, TLS", "direct, TLS", "peer, TLS")
LISTED_PER_FILE = 10  # the listed folder has this many times as many files as are transferred
SHORT_ROUNDS = 3  # in each round, for commands that take less than a second
# Title, decimals and target of each row.
ROWS = {
    "down": ("download {size}, MiB/s", 0, "≥ 800 where the peer reaches 1,200"),
    "down_ratio": ("ratio to curl from {server}", 2, "≥ 0.7"),
    "up": ("upload {size}, two flushed copies, MiB/s", 0, ""),
    "up_ratio": ("ratio to writing them in flushed files of 4 MiB", 2, "≥ 0.7"),
    "small_up": ("{files:,} files of 4 KiB up, a second", 0, "≥ 800"),
    "small_down": ("the same down", 0, "≥ 2,000"),
    "list": ("list {listed:,}, s", 2, "≤ 0.4"),
    "start": ("list an empty folder, s; peer: only `import grpc`", 2, "≤ 0.15"),
    "library": ("start Python and create a `Drive`, s", 2, "< 0.2"),
    "up_cpu": ("servers' CPU seconds a GiB, up", 2, "≤ 1.5"),
    "down_cpu": ("the same down", 2, "≤ 0.4"),
    "up_8": ("8 clients at once, up, MiB/s in all", 0, "as one client"),
    "down_8": ("the same down", 0, "as one client"),
    "gateway_mib": ("gateway's peak memory with 8 clients, MiB", 0, "< 150"),
}


class Run:
    """The measurements on one cluster. `sources` is a folder that `_make_sources` has filled."""

    def __init__(self, cluster: Cluster, sources: Path, rounds: Rounds) -> None:
        self._cluster = cluster
        self._sources = sources
        self._rounds = rounds
        self._size = (sources / "big").stat().st_size
        self._out = cluster.folder / "out"
        self._trust = {"tls_ca_file": cluster.ca} if isinstance(cluster, TlsCluster) else {}
        self._user = cluster.enroll("bench@example.org")
        store = SessionStore(cluster.folder / "home" / ".config" / "cloudgrpc")
        store.remember(cluster.address, SignIn(self._user.email, self._user.token))
        # Untimed, so that Python has compiled what the later commands import.
        self._commands("direct", ["upload", sources / "warm-up"])
        self._commands("direct", ["download", "warm-up"])

    def big_file(self, server: peers.FileServer) -> None:
        peer_s = peers.flushed_write_s(self._emptied(), self._size * COPIES)
        self._note("up", "peer", self._size / MIB / peer_s)
        folders = {way: self._new_folder() for way in ("direct", "gateway")}
        for way, folder in folders.items():
            self._note_big("up", way, peer_s, self._commands(way, ["upload", self._sources / "big", "--to", folder]))
        download = ["download", f"{folders['direct']}/big", "-o", self._out]
        self._commands("direct", download)
        peer_s = server.fetch_s(self._emptied() / "big")
        self._note("down", "peer", self._size / MIB / peer_s)
        for way in folders:
            self._note_big("down", way, peer_s, self._commands(way, download))
            self._check_arrived(self._size)

    def at_once(self, way: str) -> None:
        """Let eight clients move a quarter of the size each. With less, their starts would take most of the time."""
        folder, parts = self._new_folder(), sorted((self._sources / "parts").iterdir())
        size = sum(part.stat().st_size for part in parts)
        up = self._commands(way, *(["upload", part, "--to", folder] for part in parts))
        downloads = [["download", f"{folder}/{part.name}", "-o", self._out] for part in parts]
        self._commands(way, *downloads)
        down = self._commands(way, *downloads)
        self._check_arrived(size)
        self._note("up_8", way, size / MIB / up.seconds)
        self._note("down_8", way, size / MIB / down.seconds)
        self._note("gateway_mib", way, Meter(self._cluster).peak_mib("gateway"))

    def small_files(self, count: int) -> None:
        folder = self._new_folder()
        up = self._commands("gateway", ["upload", "-r", self._sources / "small", "--to", folder])
        self._note("small_up", "gateway", count / up.seconds)
        for _ in range(SHORT_ROUNDS):
            down = self._commands("gateway", ["download", "-r", folder, "-o", self._out])
            self._check_arrived(count * SMALL_BYTES)
            self._note("small_down", "gateway", count / down.seconds)

    def lists(self, count: int) -> None:
        full, empty = self._user.mkdir("full"), self._new_folder()
        attributes = pb.FileAttributes(modified_ns=time.time_ns(), mode=0o644)
        files = [small_file(f"{number:06}.jpg", b"", folder=full, attributes=attributes) for number in range(count)]
        for start in range(0, count, BATCH_FILES):
            if any(outcome.error_code for outcome in self._user.upload_small(*files[start : start + BATCH_FILES])):
                raise RuntimeError("the folder to list could not be filled")
        for _ in range(SHORT_ROUNDS):
            self._note("list", "gateway", self._commands("gateway", ["ls", "/full"]).seconds)
            self._note("start", "gateway", self._commands("gateway", ["ls", empty]).seconds)
            self._note("start", "peer", self._python_s("import grpc"))
            self._note("library", "gateway", self._python_s("from cloudgrpc import Drive; Drive().close()"))

    def _python_s(self, program: str) -> float:
        started = time.perf_counter()
        subprocess.run([sys.executable, "-c", program], env=self._cluster.environment(**self._trust), check=True)
        return time.perf_counter() - started

    def _commands(self, way: str, *lines: Sequence[object]) -> Sample:
        """Run commands at the same time, and measure until the last has ended."""
        sending = self._cluster.environment(**self._trust, deduplicate=0)  # every round sends the same files
        env = sending | ({"CLOUDGRPC_DIRECT": "0"} if way == "gateway" else {})
        shell, quiet = [sys.executable, "-m", "cloudgrpc", "shell"], subprocess.DEVNULL
        out = self._emptied()
        with Meter(self._cluster).measuring() as (cpu_s, growth), ExitStack() as stack:
            started, clients = time.perf_counter(), []
            for line in lines:
                client = subprocess.Popen([*shell, *map(str, line)], cwd=out, env=env, stdin=quiet, stdout=quiet)
                clients.append(stack.enter_context(client))
                stack.callback(client.kill)
            if any(client.wait() for client in clients):
                raise RuntimeError(f"{lines[0][0]} failed; what it said is above")
            return Sample(time.perf_counter() - started, cpu_s, growth)

    def _emptied(self) -> Path:
        if self._out.exists():
            _hollow_out(self._out.rename(self._out.with_name(f"used{time.monotonic_ns()}")))
        self._out.mkdir()
        os.sync()
        return self._out

    def _check_arrived(self, size: int) -> None:
        arrived = sum(path.stat().st_size for path in self._out.rglob("*") if path.is_file())
        if arrived != size:
            raise RuntimeError(f"{arrived} of {size} bytes came back")

    def _new_folder(self) -> str:
        name = str(time.monotonic_ns())
        self._user.mkdir(name)
        return f"/{name}"

    def _note_big(self, row: str, way: str, peer_s: float, sample: Sample) -> None:
        self._note(row, way, self._size / MIB / sample.seconds)
        self._note(f"{row}_ratio", way, peer_s / sample.seconds)
        self._note(f"{row}_cpu", way, sum(sample.cpu_s.values()) * GIB / self._size)

    def _note(self, row: str, way: str, value: float) -> None:
        self._rounds[row, f"{way}, TLS" if self._trust else way].append(value)


def measure(disk: Path, sources: Path, size: int, files: int, rounds: int) -> Figures:
    _make_sources(sources, size, files)
    measured: Rounds = defaultdict(list)
    for number in range(rounds):
        for kind in (Cluster, TlsCluster):
            environment.say(f"round {number + 1}, {'with' if kind is TlsCluster else 'without'} TLS …")
            with closing(_cluster(kind, disk / f"{kind.__name__}{number}")) as cluster:
                run = Run(cluster.start(), sources, measured)
                # First and in this order, because a process keeps the memory that it once needed.
                run.at_once("direct")
                run.at_once("gateway")
                with peers.serving(sources / "big", cluster) as server:
                    run.big_file(server)
                run.small_files(files)
                run.lists(files * LISTED_PER_FILE)
            _hollow_out(cluster.folder)
    return {row: {way: median(measured[row, way]) for way in COLUMNS if measured[row, way]} for row in ROWS}


def table(figures: Figures, size: int, files: int) -> str:
    """Return the figures as Markdown, then their targets. Small files and lists go only through the gateway."""
    facts = {"size": f"{size >> 20:,} MiB", "files": files, "listed": files * LISTED_PER_FILE}
    lines = [f"| measurement | {' | '.join(COLUMNS)} |", "|---" * (len(COLUMNS) + 1) + "|"]
    targets = []
    for row, (template, digits, target) in ROWS.items():
        title = template.format(server=peers.server_name(), **facts)
        cells = [f"{figures[row][way]:,.{digits}f}" if way in figures[row] else "" for way in COLUMNS]
        lines.append(f"| {' | '.join([title, *cells])} |")
        targets += [f"- {title}: {target}"] if target else []
    return "\n".join([*lines, "", "Targets:", *targets])


def _cluster(kind: type[Cluster], folder: Path) -> Cluster:
    return kind(
        folder,
        nodes=NODES,
        capacity_gb=CAPACITY_MB // 1024,
        quick=False,
        cluster_replication_factor=COPIES,
        cluster_write_quorum=COPIES,
        drive_new_account_mb=CAPACITY_MB // COPIES,
    )


def _hollow_out(folder: Path) -> None:
    """Free the space of large files, but delete none. ext4 without a journal creates files slowly after deletions."""
    for path in folder.rglob("*"):
        if path.is_file() and path.stat().st_size > MIB:
            os.truncate(path, 0)


def _make_sources(folder: Path, size: int, files: int) -> None:
    random_file(folder / "big", size)
    random_file(folder / "warm-up", 12 * MIB)  # large enough to go straight to the nodes
    part = random_file(folder / "part", size // 4)
    for name in ("parts", "small"):
        (folder / name).mkdir()
    for number in range(AT_ONCE):
        (folder / "parts" / str(number)).hardlink_to(part)
    for number in range(files):
        random_file(folder / "small" / f"{number:05}.bin", SMALL_BYTES)
