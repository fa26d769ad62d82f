"""Measure one user's small saves and lookups with PostgreSQL a few milliseconds away, and with SQLite."""

from __future__ import annotations

import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from typing import TYPE_CHECKING

import environment
from bench import releases
from bench.ops import ResourceMeter
from bench.web import WebBenchResult

# isort: split
from support.clients.dav_client import DavClient
from support.clusters.cluster import LocalCluster
from support.metadata.database_trips import MAX_TRIPS, SAVED_BYTES, count_save_trips
from support.runs.reaper import Reaper
from support.servers.postgres import Database, Postgres
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable
    from pathlib import Path

ROUND_TRIP_MS = 2

# As many as Nextcloud's desktop app sends concurrently.
PARALLEL_UPLOADS = 6
DOCUMENT_BYTES = 150_000


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    checkouts = {"this checkout": environment.ROOT}
    if options.baseline:
        checkouts[options.baseline] = disk / "baseline"
        releases.unpack(options.baseline, disk / "baseline")
    figures = []
    for engine in options.parts:
        with ExitStack() as cleanup:
            apps = dict[str, DavClient]()
            for name, checkout in checkouts.items():
                database, proxy = _start_distant_postgres(cleanup) if engine == "postgres" else (None, None)
                apps[name] = _start_cluster(cleanup, disk / f"{engine}-{len(apps)}", checkout, database)
                if proxy:
                    counts = [count_save_trips(apps[name], proxy) for _ in range(options.repeats)]
                    for save in MAX_TRIPS:
                        figures.append(
                            WebBenchResult(f"{name}: trips for {save}", min(count[save] for count in counts))
                        )
            # The checkouts take turns. The first round only warms up the connections.
            rounds = [
                {name: _measure_round(app, options.files) for name, app in apps.items()}
                for _ in range(options.rounds + 1)
            ]
        for name in checkouts:
            for label in rounds[0][name]:
                median = statistics.median(results[name][label] for results in rounds[1:])
                figures.append(WebBenchResult(f"{name}: {label}, {engine}", median))
    return figures


def _start_distant_postgres(cleanup: ExitStack) -> tuple[Database, TcpProxy]:
    postgres = Postgres(cleanup.enter_context(closing(Reaper())))
    cleanup.callback(postgres.stop)
    proxy = cleanup.enter_context(TcpProxy(postgres.port))
    proxy.up.delay_s = proxy.down.delay_s = ROUND_TRIP_MS / 2000
    return replace(postgres.fresh_database(), port=proxy.port), proxy


def _start_cluster(cleanup: ExitStack, folder: Path, checkout: Path, database: Database | None) -> DavClient:
    cluster = LocalCluster(folder, 2, database=database, as_deployed=True, production=True)
    cleanup.callback(cluster.close)
    cluster.checkout = checkout
    cluster.settings = releases.filter_known_settings(checkout, cluster.settings)
    return DavClient(cluster.start().enroll("bench@example.org"), "/remote.php/webdav", for_device=True)


def _measure_round(app: DavClient, files: int) -> dict[str, float]:
    paths = [f"/{os.urandom(8).hex()}.bin" for _ in range(files)]
    save_rate = _measure_rate(lambda path: app("PUT", path, 201, os.urandom(SAVED_BYTES)), paths)
    lookup_rate = _measure_rate(lambda path: app("HEAD", path, 200), paths)
    with ResourceMeter(app.user.cluster).measuring() as (cpu_s, _):
        _measure_rate(lambda path: app("PUT", f"{path}.docx", 201, os.urandom(DOCUMENT_BYTES)), paths)
    return {
        "files per second": save_rate,
        "lookups per second": lookup_rate,
        "gateway CPU-ms per 150 kB file": cpu_s["gateway"] * 1000 / files,
    }


def _measure_rate(request: Callable[[str], object], paths: list[str]) -> float:
    started_s = time.monotonic()
    with ThreadPoolExecutor(PARALLEL_UPLOADS) as threads:
        list(threads.map(request, paths))
    return len(paths) / (time.monotonic() - started_s)
