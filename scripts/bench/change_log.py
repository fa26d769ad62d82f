"""Measure the change log's overhead per save, its daily traffic, and the recovery time of a large server."""

from __future__ import annotations

import os
import time
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING, Any

import psutil

from bench import scale
from bench.web import WebBenchResult
from environment import say

# isort: split
from bench.crowd_database import DeployedPostgres
from bench.log_monitor import FINISHED_BACKUP_QUERY, BackupByteCounter
from cloudgrpc import config
from cloudgrpc.gateway.meta import db
from support.clusters.cluster import LocalCluster
from support.metadata import generated

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

SAVE_BYTES = 4096
TURNS = 20
HOUR_S = 3600
STEP_TIMEOUT_S = 2 * HOUR_S

# Raised rate limits, so that a single client can save as fast as possible.
UNTHROTTLED: dict[str, Any] = {"limits_calls_per_second": 1_000_000, "limits_peer_calls_per_second": 1_000_000}


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    figures: list[WebBenchResult] = []
    if "saves" in options.parts:
        figures += measure_saves(disk / "SQLite", None, options.files)
        with ExitStack() as cleanup:
            figures += measure_saves(disk / "PostgreSQL", DeployedPostgres.started(cleanup), options.files)
    if "day" in options.parts:
        figures += measure_day(disk / "day", options.hours, options.saves_an_hour)
    if "recovery" in options.parts:
        figures += measure_recovery(disk / "recovery", options.rows, options.files)
    return figures


def measure_saves(folder: Path, postgres: DeployedPostgres | None, count: int) -> Iterator[WebBenchResult]:
    """Time small saves on two clusters, one with the change log and one without.

    The clusters take turns, so that both run under the same machine conditions.
    """
    say(f"saving on {folder.name} …")
    with ExitStack() as cleanup:

        def start(name: str, **settings: Any) -> GrpcUser:
            database = postgres.fresh_database() if postgres else None
            cluster = LocalCluster(
                folder / name, 2, database=database, quick=False, as_deployed=True, **UNTHROTTLED, **settings
            )
            cleanup.callback(cluster.close)
            return cluster.start().enroll("person@example.org")

        users = {"on": start("on"), "off": start("off", upkeep_backup_s=0)}
        _wait_for_log(users["on"].cluster)
        cpu_before_s = {name: _cpu_s(user.cluster) for name, user in users.items()}
        seconds = dict.fromkeys(users, 0.0)
        turns = min(TURNS, count)
        saves_per_turn = count // turns
        for _ in range(turns):
            for name, user in users.items():
                seconds[name] += _save(user, saves_per_turn)
        _wait_for_log(users["on"].cluster)
        cpu_s = {name: _cpu_s(user.cluster) - cpu_before_s[name] for name, user in users.items()}
    yield WebBenchResult(
        f"{folder.name}: saving 4 kB without the log, ms", 1000 * seconds["off"] / (turns * saves_per_turn)
    )
    yield WebBenchResult("  elapsed time relative to no log", seconds["on"] / seconds["off"], maximum=1.1)
    yield WebBenchResult(
        "  gateway, database and node CPU time relative to no log", cpu_s["on"] / cpu_s["off"], maximum=1.1
    )


def measure_day(folder: Path, hours: int, saves_per_hour: int) -> Iterator[WebBenchResult]:
    """Count the bytes a node receives in a simulated day.

    Each file gets its own log segment, which is the worst case.
    """
    say("simulating two days …")
    with closing(LocalCluster(folder, 2, movable=True, production=True)) as cluster:
        user = cluster.start().enroll("person@example.org")
        user.token = user.add_key("phone").key
        cluster.run_round("backups", "change log", "backup copies")
        for count in (saves_per_hour, 0):
            received = BackupByteCounter(cluster.node_folder("node1"))
            for _ in range(hours):
                for _ in range(count):
                    _save(user, 1)
                    cluster.run_round("change log")
                    received.scan()
                    cluster.run_round("backup copies")
                cluster.pass_time(HOUR_S)
                cluster.advance_to_heartbeat()
                cluster.run_round("change log", "backups", "backup copies")
            yield WebBenchResult(
                f"{hours} hours with {hours * count} individual files: kB per node", received.scan() / 1000
            )


def measure_recovery(folder: Path, files: int, later_files: int) -> Iterator[WebBenchResult]:
    """Time the recovery of a SQLite server with generated files in its backup and real ones in its log."""
    settings = scale.MAINTENANCE_SETTINGS | UNTHROTTLED
    with closing(LocalCluster(folder, 2, quick=False, as_deployed=True, capacity_gb=100_000, **settings)) as cluster:
        user = cluster.start().enroll("person@example.org")
        # Give the generated files a separate account that never uploads. Their encryption keys can't be unwrapped, so
        # they would count as damaged in an account that has its own key.
        archive = cluster.enroll("archive@example.org")
        cluster.wait(lambda: not cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NULL"), what="inventories")
        cluster.stop_gateway()
        say(f"generating metadata for {files:,} files …")
        with closing(db.open_database(config.Database(), cluster.data)) as database:
            database.call(generated.files, archive.user_id, 0, files, 2)

        say("backing up …")
        received = BackupByteCounter(cluster.node_folder("node1"))
        del cluster.settings["upkeep_backup_s"]
        cluster.start_gateway()
        _wait_for_log(cluster)
        yield WebBenchResult(f"full backup of {files:,} files: MB", received.scan() / 1e6)
        _save(user, later_files)
        _wait_for_log(cluster)

        say("recovering …")
        cluster.kill_gateway()
        for path in cluster.data.glob(f"{db.SQLITE_FILE}*"):
            path.unlink()
        cluster.start_gateway()
        cluster.wait(lambda: len(cluster.online()) == 2, what="the nodes")
        cpu_before_s = _cpu_s(cluster)
        began_s = time.monotonic()
        args = ("admin", "--data-dir", str(cluster.data), "backups", "--restore", "newest", "--yes")
        result = cluster.run(*args, timeout_s=STEP_TIMEOUT_S)
        yield WebBenchResult(f"recovery with {later_files:,} more files in the log: s", time.monotonic() - began_s)
        yield WebBenchResult("  gateway and node CPU time: s", _cpu_s(cluster) - cpu_before_s)
        if cluster.rows("SELECT COUNT(*) FROM version") != [(files + later_files,)]:
            raise RuntimeError(f"the recovered drive lacks files: {result.stderr}")


def _save(user: GrpcUser, count: int) -> float:
    """Upload small files one at a time and return the elapsed seconds."""
    began_s = time.monotonic()
    for _ in range(count):
        user.upload(os.urandom(8).hex(), os.urandom(SAVE_BYTES))
    return time.monotonic() - began_s


def _wait_for_log(cluster: LocalCluster) -> None:
    cluster.wait(lambda: cluster.rows(FINISHED_BACKUP_QUERY), STEP_TIMEOUT_S, "the first backup")
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM change_mark WHERE is_urgent"), STEP_TIMEOUT_S, "the log")


def _cpu_s(cluster: LocalCluster) -> float:
    """Return the total CPU time of the gateway, its open PostgreSQL connections and the nodes."""
    pids = [program.pid for program in cluster.programs.values()]
    if cluster.database:
        pids += [pid for (pid,) in cluster.rows(f"{scale.BACKEND_PIDS_SQL} AND application_name <> ''")]
    times = [psutil.Process(pid).cpu_times() for pid in pids]
    return sum(cpu.user + cpu.system for cpu in times)
