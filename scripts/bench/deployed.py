"""Benchmark a realistic CloudGrpc deployment, alternating with SeaweedFS and MinIO on the same machines.

Each timing covers a whole command. Uploads end with `sync`, so that every system pays for writing all its copies. A
large file is downloaded once as a warm-up before the timed download.
"""

from __future__ import annotations

import os
import shutil
import time
import zipfile
from contextlib import ExitStack
from typing import TYPE_CHECKING

import environment
from bench import peers, releases
from bench.drive import Drive
from bench.high_latency import HighLatencyBenchmark
from bench.machines import BenchSite, Stopwatch
from bench.ops import GIB, MIB, NODES, SMALL_BYTES, check_same_size, random_file
from bench.results import BEFORE, MINIO, ONE_BY_ONE, OURS, SEAWEEDFS, SERVE, DeploymentResults

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    System = Drive | peers.ObjectStore

ZIPPED_PER_FILE = 2


class DeploymentBenchmark:
    """Compares the storage systems on one site. `files` is the folder for the client's files."""

    def __init__(self, site: BenchSite, files: Path, results: DeploymentResults) -> None:
        self._site = site
        self._files = files
        self._results = results

    def run_rounds(self, systems: dict[str, System], size: int, count: int, rounds: int) -> None:
        big = random_file(self._files / "big", size)
        small = self._create_small_files("small", count)
        for number in range(rounds):
            environment.say(f"round {number + 1} …")
            # A system's background work can slow down the next one, so the order alternates.
            for name, system in reversed(systems.items()) if number % 2 else systems.items():
                with self._results.attempt(f"large file, {name}"):
                    self._measure_big_file(name, system, big)
                with self._results.attempt(f"small files, {name}"):
                    for row, watch in self._time_round_trip(system, small).items():
                        self._results.record(f"small_{row}", name, count / watch.seconds)

    def measure_zip(self, drive: Drive, count: int, rounds: int) -> None:
        source = self._create_small_files("zipped", count)
        host = self._site.client
        drive.prepare("zip")
        drive.upload(host, source, "zip")
        for _ in range(rounds):
            self._results.record("zip", ONE_BY_ONE, self._download(drive, source, "zip").servers_cpu_s)
            with (watch := Stopwatch(drive.pids)):
                drive.download_zip(host, f"/zip/{source.name}", self._files / "zip")
            with zipfile.ZipFile(self._files / "zip") as archive:
                if sum(member.file_size for member in archive.infolist()) != count * SMALL_BYTES:
                    raise RuntimeError("the archive is not complete")
            self._results.record("zip", OURS, watch.servers_cpu_s)

    def _measure_big_file(self, name: str, system: System, source: Path) -> None:
        size = source.stat().st_size
        for row, watch in self._time_round_trip(system, source).items():
            self._results.record(row, name, size / MIB / watch.seconds)
            self._results.record(f"{row}_cpu", name, watch.servers_cpu_s * GIB / size)
            self._results.record(f"{row}_client_cpu", name, watch.client_cpu_s * GIB / size)

    def _time_round_trip(self, system: System, source: Path) -> dict[str, Stopwatch]:
        folder = str(time.monotonic_ns())
        system.prepare(folder)
        os.sync()
        with (up := Stopwatch(system.pids)):
            system.upload(self._site.client, source, folder)
            os.sync()
        if source.is_file():
            self._download(system, source, folder)
        return {"up": up, "down": self._download(system, source, folder)}

    def _download(self, system: System, source: Path, folder: str) -> Stopwatch:
        out = self._files / "out"
        shutil.rmtree(out, ignore_errors=True)
        out.mkdir()
        with (watch := Stopwatch(system.pids)):
            system.download(self._site.client, source, folder, out)
        check_same_size(out, source)
        return watch

    def _create_small_files(self, name: str, count: int) -> Path:
        (self._files / name).mkdir()
        for number in range(count):
            random_file(self._files / name / f"{number:05}.bin", SMALL_BYTES)
        return self._files / name


def measure(disk: Path, files: Path, options: argparse.Namespace) -> DeploymentResults:
    """Run the selected parts of the main table. On Ctrl-C, return the results so far."""
    results = DeploymentResults()
    parts = options.parts
    try:
        with ExitStack() as cleanup:
            site = BenchSite(disk, cleanup)
            drive = Drive(site, site.cluster, site.storage)
            comparison = DeploymentBenchmark(site, files, results)
            if "zip" in parts:
                with results.attempt("zip"):
                    comparison.measure_zip(drive, options.files * ZIPPED_PER_FILE, options.rounds)
            if "far" in parts:
                environment.say("measuring with high latency …")
                with results.attempt("high latency"):
                    HighLatencyBenchmark(site, drive, files, options.size // options.far_divisor, results).measure()
            systems: dict[str, System] = {OURS: drive} if "near" in parts else {}
            if systems:
                with results.attempt(f"starting {SERVE}"):
                    systems[SERVE] = _start_like_serve(site)
            if systems and options.baseline:
                with results.attempt(f"starting {options.baseline}"):
                    systems[BEFORE] = _start_baseline(site, options.baseline)
            for name, start in (
                {SEAWEEDFS: peers.start_seaweedfs, MINIO: peers.start_minio}.items() if "peers" in parts else ()
            ):
                with results.attempt(f"starting {name}"):
                    systems[name] = start(site)
            if systems:
                comparison.run_rounds(systems, options.size, options.files, options.rounds)
    except KeyboardInterrupt:
        results.failures.append("the run was stopped")
    return results


def _start_baseline(site: BenchSite, commit: str) -> Drive:
    cluster = site.add_cluster("baseline")
    cluster.checkout = site.folder / "baseline-source"
    releases.unpack(commit, cluster.checkout)
    cluster.settings = releases.filter_known_settings(cluster.checkout, cluster.settings)
    return Drive(site, cluster, site.storage)


def _start_like_serve(site: BenchSite) -> Drive:
    """Start a cluster as `serve` and Docker do: its nodes are on the gateway's machine, without direct transfers."""
    cluster = site.add_cluster("serve")
    cluster.settings["node_direct"] = False
    return Drive(site, cluster, [cluster.hosts["gateway"]] * NODES)


def table(results: DeploymentResults, options: argparse.Namespace) -> str:
    size_mib = options.size // MIB
    return results.table(
        options.baseline,
        files=options.files,
        zipped=options.files * ZIPPED_PER_FILE,
        size=f"{size_mib:,} MiB",
        far_size=f"{size_mib // options.far_divisor:,} MiB",
    )
