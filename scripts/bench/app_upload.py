"""Measure the gateway's CPU time for a large upload from Nextcloud's desktop app, against an earlier release."""

from __future__ import annotations

import os
import shutil
from contextlib import ExitStack, closing
from statistics import median
from typing import TYPE_CHECKING

from bench import ops, releases
from bench.web import WebBenchResult
from environment import ROOT
from support.clients.sync_folder import SyncFolder
from support.clusters.cluster import LocalCluster

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

TARGET_CPU_RATIO = 0.85


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    if not shutil.which("nextcloudcmd"):
        raise SystemExit("error: this needs nextcloudcmd")
    checkouts = [ROOT]
    if options.baseline:
        releases.unpack(options.baseline, disk / "baseline")
        checkouts.append(disk / "baseline")
    with ExitStack() as cleanup:
        clusters = []
        for number, checkout in enumerate(checkouts):
            cluster = LocalCluster(disk / f"cluster{number}", capacity_gb=100, as_deployed=True, production=True)
            cleanup.enter_context(closing(cluster))
            cluster.checkout = checkout
            cluster.settings = releases.filter_known_settings(checkout, cluster.settings)
            clusters.append(cluster.start())
        # Alternate between the releases, so that a change in the machine's speed affects both.
        rounds = [
            [_measure_upload(cluster, f"round{number}", options.size) for cluster in clusters]
            for number in range(options.rounds)
        ]
    ours, *before = map(median, zip(*rounds, strict=True))
    figures = [WebBenchResult("app upload: gateway CPU, s/GiB", ours)]
    if before:
        figures.append(WebBenchResult(f"  relative to {options.baseline}", ours / before[0], TARGET_CPU_RATIO))
    return figures


def _measure_upload(cluster: LocalCluster, name: str, size_bytes: int) -> float:
    """Sync one file to a new account, and return the gateway's CPU seconds per GiB."""
    user = cluster.enroll(f"{name}@example.org")
    with cluster.transaction("rw") as cursor:
        cursor.execute("UPDATE account SET quota_bytes = ?", [2 * size_bytes])
    computer = SyncFolder(user, cluster.folder / name)
    computer.sync()
    computer.write("large.bin", os.urandom(size_bytes))
    with ops.ResourceMeter(cluster).measuring() as (cpu_s, _):
        computer.sync()
    if cluster.used_bytes(user.email)[0] != size_bytes:
        raise RuntimeError("the app didn't upload the file")
    return cpu_s["gateway"] * ops.GIB / size_bytes
