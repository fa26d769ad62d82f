"""Compare one gateway with two on PostgreSQL, and measure maintenance and views with many files on both engines.

For maintenance and views, the files exist only as generated rows. The test PostgreSQL server doesn't flush its commits.
"""

from __future__ import annotations

import asyncio
import os
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count, cycle
from shutil import copytree
from typing import TYPE_CHECKING, Any

import psutil

from environment import ROOT, say

sys.path.insert(0, str(ROOT / "tests"))

from bench import views
from cloudgrpc import config
from cloudgrpc.gateway.actions.replication.audit import ChunkAudit
from cloudgrpc.gateway.actions.replication.chunk_copier import BATCH
from cloudgrpc.gateway.actions.replication.garbage_collection import PAGE
from cloudgrpc.gateway.meta import db
from cloudgrpc.gateway.meta.monitoring import cluster_totals
from cloudgrpc.gateway.meta.nodes.nodes import COPIES_AT_ONCE
from cloudgrpc.gateway.meta.replication import audit, copies, orphans, spread
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.metadata import generated
from support.metadata.meta_database import MASTER_KEYS, database_settings, opened, sealing_with
from support.runs.reaper import Reaper
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.servers.postgres import Database

Figures = dict[str, float]
MIB = 1 << 20
NODES = 3
COPIES = 2
USERS = 8

# The interval between CPU time samples. A PostgreSQL connection may close during a long task, and its CPU time can't be
# read after that.
SAMPLE_INTERVAL_S = 10

BACKEND_PIDS_SQL = (
    "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'"
)
SETTINGS: dict[str, Any] = {
    **IDLE,
    "capacity_gb": 1000,
    "drive_new_account_mb": 100_000,
    "limits_calls_per_second": 1_000_000,
    "limits_peer_calls_per_second": 1_000_000,
}
# The default intervals, but without backups or any check that would notice the generated chunks aren't on any node.
MAINTENANCE_SETTINGS: dict[str, Any] = {
    "cluster_offline_after_s": 600,
    "upkeep_inventory_s": 1_000_000,
    "upkeep_scrub_days": 10_000,
    "upkeep_backup_s": 0,
}


@dataclass(frozen=True)
class ScaleResults:
    """Three result tables, each keyed by column heading. A table is empty if its part wasn't measured."""

    gateways: dict[str, Figures]
    metadata: dict[str, Figures]
    views: dict[str, Figures]

    def __str__(self) -> str:
        return "\n\n".join(_format_table(columns) for columns in (self.gateways, self.metadata, self.views) if columns)


def measure(disk: Path, options: argparse.Namespace) -> ScaleResults:
    """Run each kind of load, then measure maintenance (with 10% and 100% of the files) and the views."""
    with ExitStack() as cleanup:
        server = Postgres(cleanup.enter_context(closing(Reaper())))
        cleanup.callback(server.stop)
        tables = ScaleResults(gateways={}, metadata={}, views={})
        if "gateways" in options.parts:
            tables.gateways.update(_measure_gateways(disk, server, options))
        if "upkeep" in options.parts:
            tables.metadata.update(_measure_metadata(disk / "SQLite", None, options))
            tables.metadata.update(_measure_metadata(disk / "PostgreSQL", server.fresh_database(), options))
        if "views" in options.parts:
            tables.views.update(_measure_views("SQLite", config.Database(), disk, options))
            tables.views.update(_measure_views("PostgreSQL", database_settings(server.fresh_database()), disk, options))
        return tables


def _measure_gateways(disk: Path, server: Postgres, options: argparse.Namespace) -> dict[str, Figures]:
    database = server.fresh_database()
    with (
        closing(
            LocalCluster(disk / "first", NODES, database=database, quick=False, as_deployed=True, **SETTINGS)
        ) as first,
        closing(
            LocalCluster(disk / "second", 0, database=database, quick=False, as_deployed=True, **SETTINGS)
        ) as second,
    ):
        first.start()
        users = [first.enroll(f"person{number}@example.org") for number in range(2 * USERS)]
        copytree(first.data / "secrets", second.data / "secrets")
        second.start()
        shared = [replace(user, cluster=cluster) for user, cluster in zip(users[USERS:], cycle([first, second]))]
        return {"one gateway": _measure_loads(users[:USERS], options), "two gateways": _measure_loads(shared, options)}


def _measure_loads(users: list[GrpcUser], options: argparse.Namespace) -> Figures:
    seconds = options.load_s * options.rounds
    size_mib = options.transfer_mib
    say("measuring requests and transfers …")
    data = os.urandom(size_mib * MIB)
    names = count()
    stored = {user.email: user.upload("large", data).file_id for user in users}
    loads: list[tuple[str, str, int, Callable[[GrpcUser], object]]] = [
        ("listings", "request", 16, lambda user: user.ls()),
        ("4 KiB uploads", "request", 16, lambda user: user.upload(str(next(names)), data[:4096])),
    ]
    for concurrency in options.transfers_at_once:
        loads.append((f"{size_mib} MiB uploads", "MiB", concurrency, lambda user: user.upload(str(next(names)), data)))
        loads.append((f"{size_mib} MiB downloads", "MiB", concurrency, lambda user: user.download(stored[user.email])))
    # Warm up, to open the database connections.
    _run_load(users, 16, lambda user: user.ls(), 0)
    figures = {}
    for name, unit, concurrency, work in loads:
        per_s, cpu_ms = _run_load(users, concurrency, work, seconds)
        size, rate = (size_mib, "MiB/s") if unit == "MiB" else (1, "requests/s")
        figures[f"{concurrency} concurrent {name}, {rate}"] = per_s * size
        figures[f"{concurrency} concurrent {name}, gateway CPU ms per {unit}"] = cpu_ms / size
    return figures


def _run_load(
    users: list[GrpcUser], at_once: int, work: Callable[[GrpcUser], object], seconds: float
) -> tuple[float, float]:
    """Return the requests per second, and the gateways' CPU milliseconds per request."""
    gateways = {psutil.Process(user.cluster.gateway.pid) for user in users}

    def cpu_s() -> float:
        return sum(sum(gateway.cpu_times()[:2]) for gateway in gateways)

    def repeat(number: int) -> int:
        done = 0
        while not done or time.monotonic() < started + seconds:
            work(users[number % len(users)])
            done += 1
        return done

    before_s = cpu_s()
    started = time.monotonic()
    with ThreadPoolExecutor(at_once) as pool:
        calls = sum(pool.map(repeat, range(at_once)))
    return calls / (time.monotonic() - started), (cpu_s() - before_s) * 1000 / calls


def _measure_metadata(folder: Path, postgres_db: Database | None, options: argparse.Namespace) -> dict[str, Figures]:
    files = options.rows
    columns = {}
    cluster = LocalCluster(
        folder, NODES, database=postgres_db, quick=False, as_deployed=True, capacity_gb=100_000, **MAINTENANCE_SETTINGS
    )
    with closing(cluster):
        account_id = cluster.start().enroll("person@example.org").user_id
        cluster.wait(lambda: not cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NULL"), what="inventories")
        for first, end in ((0, files // 10), (files // 10, files)):
            cluster.stop_gateway()
            with closing(
                db.open_database(database_settings(postgres_db) if postgres_db else config.Database(), cluster.data)
            ) as database:
                _generate_rows(database, account_id, first, end)
                figures = _measure_database(database, end, options.repair_batches)
            columns[f"{folder.name}, {end:,} files"] = figures | _measure_gateway(cluster, options)
    return columns


def _generate_rows(database: db.Database, account_id: str, first: int, end: int) -> None:
    say(f"generating metadata for {end:,} files …")
    database.call(generated.files, account_id, first, end, NODES)
    # Clear the audit's stored chunk totals (tallies), as after an upgrade or a restore.
    for table in ("audit_range", "range_tally", "total_tally"):
        _run_sql(database, f"DELETE FROM {table}")  # noqa: S608 - our own tables
    if db.is_postgres():
        engine: Any = database.engine
        with engine.connection_context(), engine.connection().cursor() as cursor:
            cursor.execute("SET statement_timeout = 0")
            cursor.execute("VACUUM ANALYZE")


def _measure_database(database: db.Database, files: int, repair_batches: int) -> Figures:
    """Measure the maintenance tasks that would otherwise need nodes that really store the chunks."""
    say("measuring the audit, repair and inventories …")
    figures = {
        "first chunk audit after upgrading or restoring, CPU s": measure_db_cpu_s(
            database, lambda: asyncio.run(ChunkAudit(database, config.Cluster(replication_factor=COPIES)).run_once())
        )
    }
    counts = database.call(cluster_totals.count, COPIES)
    if (counts.files, counts.chunks, counts.lost) != (files, files * generated.CHUNKS, 0):
        raise RuntimeError(f"the generated rows are not those of {files} files: {counts}")
    _run_sql(database, "UPDATE node SET is_online = FALSE, offline_since_at = 1 WHERE node_id = 'node1'")
    figures["repair batch of 2,000 chunks, CPU ms"] = 1000 * statistics.median(
        _measure_repair_s(database) for _ in range(repair_batches)
    )
    _run_sql(database, "UPDATE node SET is_online = TRUE, offline_since_at = NULL")
    figures["inventories, CPU ms per minute"] = (
        1000 * NODES * _measure_inventory_s(database) * 60 / config.Upkeep().inventory_s
    )
    postgres_bytes = "pg_database_size(current_database())"
    sqlite_bytes = "page_count * page_size"
    size = postgres_bytes if db.is_postgres() else f"{sqlite_bytes} FROM pragma_page_count, pragma_page_size"
    return figures | {"database, MB": _run_sql(database, f"SELECT {size}")[0][0] / 1e6}


def _measure_repair_s(database: db.Database) -> float:
    """Return the CPU time to find a batch of node1's chunks to repair and update the audit's totals."""

    async def batch() -> None:
        survey = await database.read(spread.take_survey, COPIES, 0)
        short = await database.read(copies.find_shortages, survey, BATCH)
        await database.run(audit.request_recount, [chunk.chunk_id for chunk in short])
        await ChunkAudit(database, config.Cluster(replication_factor=COPIES)).recount_changed()

    return measure_db_cpu_s(database, lambda: asyncio.run(batch()))


def _measure_inventory_s(database: db.Database) -> float:
    """Return the CPU time needed to compare every inventory page of a node that has all its chunks."""
    rows = _run_sql(database, "SELECT chunk_id FROM copy WHERE node_id = 'node1' ORDER BY chunk_id")
    ids = ["", *(chunk_id for (chunk_id,) in rows)]

    async def compare() -> None:
        for start in range(1, len(ids), PAGE):
            after = ids[start - 1]
            listed = ids[start : start + PAGE]
            listed_at, _ = await database.read(orphans.begin_page, "node1", after, COPIES_AT_ONCE)
            await database.read(orphans.find_differences, "node1", listed, (after, listed[-1]), listed_at, COPIES)

    return measure_db_cpu_s(database, lambda: asyncio.run(compare()))


def _measure_gateway(cluster: LocalCluster, options: argparse.Namespace) -> Figures:
    idle_s = options.idle_s * options.rounds
    say("measuring a gateway …")
    figures = {"gateway startup, s": _time_s(cluster.start_gateway)}
    status = partial(cluster.admin.GetSystemStatus, pb.SystemStatusRequest(admin_key=admin_key(cluster)))
    status(wait_for_ready=True)

    # Wait for the first maintenance run, which compiles its queries.
    time.sleep(options.warm_up_s)

    def serving() -> list[int]:
        return [cluster.gateway.pid, *(pid for (pid,) in (cluster.rows(BACKEND_PIDS_SQL) if cluster.database else []))]

    figures["status request, CPU ms"] = (
        1000 * _measure_cpu_s(serving, lambda: [status() for _ in range(options.status_calls)]) / options.status_calls
    )
    figures["idle minute without inventories, CPU ms"] = (
        1000 * _measure_cpu_s(serving, lambda: time.sleep(idle_s)) * 60 / idle_s
    )
    started = time.monotonic()
    pieces = cluster.admin.BackupMetadata(pb.BackupMetadataRequest(admin_key=admin_key(cluster)))
    figures["backup, MB"] = sum(len(piece.data) for piece in pieces) / 1e6
    return figures | {"backup, s": time.monotonic() - started}


def _measure_views(
    engine: str, settings: config.Database, disk: Path, options: argparse.Namespace
) -> dict[str, Figures]:
    """Measure the latency and CPU time of searching and viewing one account's photos."""
    latency_ms: Figures = {}
    cpu_ms: Figures = {}
    with sealing_with(MASTER_KEYS), opened(settings, disk) as meta:
        for name, call in views.prepare_calls(meta, options.rows):
            # Warm up: the first call compiles its queries.
            call()
            seconds: list[float] = []
            cpu_s = measure_db_cpu_s(meta.database, partial(_time_calls, call, options.view_calls, seconds))
            latency_ms[name] = 1000 * statistics.median(seconds)
            cpu_ms[name] = 1000 * cpu_s / options.view_calls
    return {f"{engine}, ms": latency_ms, f"{engine}, CPU ms": cpu_ms}


def _time_calls(call: Callable[[], object], call_count: int, seconds: list[float]) -> None:
    """Repeat a call, and append the duration of each repetition to `seconds`."""
    seconds.extend(_time_s(call) for _ in range(call_count))


def measure_db_cpu_s(database: db.Database, work: Callable[[], object]) -> float:
    """Return the CPU seconds that `work` uses in this process and in PostgreSQL."""
    return _measure_cpu_s(
        lambda: [os.getpid(), *(pid for (pid,) in (_run_sql(database, BACKEND_PIDS_SQL) if db.is_postgres() else []))],
        work,
    )


def _measure_cpu_s(pids: Callable[[], list[int]], work: Callable[[], object]) -> float:
    """Return the CPU seconds that the given processes use while `work` runs."""

    def used() -> dict[int, float]:
        found = {}
        for pid in pids():
            with suppress(psutil.NoSuchProcess):
                found[pid] = sum(psutil.Process(pid).cpu_times()[:2])
        return found

    before = used()
    last = dict[int, float]()
    with ThreadPoolExecutor(1) as pool:
        working = pool.submit(work)
        while wait([working], SAMPLE_INTERVAL_S).not_done:
            last |= used()
        working.result()
    return sum(cpu_s - before.get(pid, 0) for pid, cpu_s in (last | used()).items())


def _time_s(work: Callable[[], object]) -> float:
    started = time.monotonic()
    work()
    return time.monotonic() - started


def _run_sql(database: db.Database, statement: str) -> list[Any]:
    def run() -> list[Any]:
        cursor = database.engine.execute_sql(statement)  # type: ignore[no-untyped-call]
        return list(cursor.fetchall()) if cursor.description else []

    return database.call(run)


def _format_number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:,.2f}"


def _format_table(columns: dict[str, Figures]) -> str:
    lines = [f"| measurement | {' | '.join(columns)} |", "|---" * (len(columns) + 1) + "|"]
    for name in next(iter(columns.values())):
        values = [column.get(name) for column in columns.values()]
        cells = ["" if value is None else _format_number(value) for value in values]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return "\n".join(lines)
