"""Measure one gateway against two, and what the metadata of many files costs, on PostgreSQL.

The files of the second part exist only as generated rows. The tests' PostgreSQL does not flush its commits.
"""

from __future__ import annotations

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from itertools import count, cycle
from shutil import copytree
from typing import TYPE_CHECKING, Any

import psutil

from environment import ROOT, say

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc import config
from cloudgrpc.meta import db
from cloudgrpc.meta.monitoring import census
from cloudgrpc.meta.replication import spread
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.cluster import CALM, Cluster
from support.reaper import Reaper
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import User

Figures = dict[str, float]
MIB = 1 << 20
NODES, COPIES, USERS, TRANSFER_MIB = 3, 2, 8, 8
GOAL_FILES, FILE_BYTES, CHUNKS = 100_000_000, 10_000_000, 3  # 1 PB; CHUNKS for each file
START = "start of the gateway, s"
SETTINGS: dict[str, Any] = {
    **CALM,
    "capacity_gb": 1000,
    "drive_new_account_mb": 100_000,
    "limits_calls_per_second": 1_000_000,
    "limits_peer_calls_per_second": 1_000_000,
}
# IDs, digests and keys differ in each row, as real ones do. Otherwise a backup would compress too well.
FILL = """
CREATE TEMPORARY VIEW f AS SELECT generate_series(%(first)s, %(end)s - 1) AS n;
CREATE TEMPORARY VIEW c AS SELECT n, p, md5('c' || n || '-' || p) AS id FROM f, generate_series(0, %(chunks)s - 1) p;
INSERT INTO entry (entry_id, account_id, parent_id, kind, name, name_key, created_at, modified_at)
    SELECT md5('d' || n / 100), account_id, root_id, 'folder', 'd' || n, 'd' || n, created_at, created_at
    FROM f, account WHERE mod(n, 100) = 0;
INSERT INTO entry (entry_id, account_id, parent_id, kind, name, name_key, version_id, created_at, modified_at)
    SELECT md5('f' || n), account_id, md5('d' || n / 100), 'file', 'recording-' || n, 'recording-' || n,
        md5('v' || n), created_at + n, created_at + n FROM f, account;
INSERT INTO version (version_id, entry_id, number, size_bytes, digest, wrapped_key, mime_type, made_by, created_at)
    SELECT md5('v' || n), md5('f' || n), 1, %(bytes)s, encode(sha512(int8send(n)), 'base64'),
        encode(sha384(int8send(n)), 'base64'), 'video/mp4', email, created_at + n FROM f, account;
INSERT INTO chunk (chunk_id, length, checksum, is_sealed, created_at)
    SELECT id, %(bytes)s / %(chunks)s, encode(sha256(id::bytea), 'hex'), true, created_at + n FROM c, account;
INSERT INTO extent (version_id, position, chunk_id, length) SELECT md5('v' || n), p, id, %(bytes)s / %(chunks)s FROM c;
INSERT INTO copy (chunk_id, node_id, state, created_at)
    SELECT id, 'node' || 1 + mod(n + p + k, %(nodes)s), 'good', created_at + n
    FROM c, generate_series(1, %(copies)s) k, account;
DROP VIEW c, f;
"""


@dataclass(frozen=True)
class Scale:
    """Two tables, each by the headings of its columns."""

    gateways: dict[str, Figures]
    metadata: dict[str, Figures]

    def __str__(self) -> str:
        return f"{_table(self.gateways)}\n\n{_table(self.metadata)}"


def measure(disk: Path, files: int, seconds: float) -> Scale:
    """Run each kind of load for `seconds`. Then measure the rows of a quarter of `files`, and of all."""
    with ExitStack() as cleanup:
        server = Postgres(cleanup.enter_context(closing(Reaper())))
        cleanup.callback(server.stop)
        return Scale(_gateways(disk, server, seconds), _metadata(disk, server, files))


def _gateways(disk: Path, server: Postgres, seconds: float) -> dict[str, Figures]:
    database = server.fresh_database()
    with (
        closing(Cluster(disk / "first", NODES, database=database, quick=False, **SETTINGS)) as first,
        closing(Cluster(disk / "second", 0, database=database, quick=False, **SETTINGS)) as second,
    ):
        first.start()
        users = [first.enroll(f"person{number}@example.org") for number in range(2 * USERS)]
        copytree(first.data / "secrets", second.data / "secrets")
        second.start()
        shared = [replace(user, cluster=each) for user, each in zip(users[USERS:], cycle([first, second]))]
        return {"one gateway": _loads(users[:USERS], seconds), "two gateways": _loads(shared, seconds)}


def _loads(users: list[User], seconds: float) -> Figures:
    say("measuring calls and transfers …")
    data, names = os.urandom(TRANSFER_MIB * MIB), count()
    stored = {user.email: user.upload("large", data).file_id for user in users}
    loads: list[tuple[str, str, int, Callable[[User], object]]] = [
        ("listings", "call", 16, lambda user: user.ls()),
        ("uploads of 4 KiB", "call", 16, lambda user: user.upload(str(next(names)), data[:4096])),
    ]
    for at_once in (8, 64):
        loads.append(("uploads of 8 MiB", "MiB", at_once, lambda user: user.upload(str(next(names)), data)))
        loads.append(("downloads of 8 MiB", "MiB", at_once, lambda user: user.download(stored[user.email])))
    _load(users, 16, lambda user: user.ls(), 0)  # opens the connections to the database
    figures = {}
    for name, unit, at_once, work in loads:
        per_s, cpu_ms = _load(users, at_once, work, seconds)
        size, rate = (TRANSFER_MIB, "MiB/s") if unit == "MiB" else (1, "calls/s")
        figures[f"{at_once} {name} at once, {rate}"] = per_s * size
        figures[f"{at_once} {name} at once, gateway's CPU ms a {unit}"] = cpu_ms / size
    return figures


def _load(users: list[User], at_once: int, work: Callable[[User], object], seconds: float) -> tuple[float, float]:
    """Return the calls a second, and the gateways' CPU milliseconds for each."""
    gateways = {psutil.Process(user.cluster.gateway.pid) for user in users}

    def cpu_s() -> float:
        return sum(sum(gateway.cpu_times()[:2]) for gateway in gateways)

    def repeat(number: int) -> int:
        done = 0
        while not done or time.monotonic() < began + seconds:
            work(users[number % len(users)])
            done += 1
        return done

    before_s, began = cpu_s(), time.monotonic()
    with ThreadPoolExecutor(at_once) as pool:
        calls = sum(pool.map(repeat, range(at_once)))
    return calls / (time.monotonic() - began), (cpu_s() - before_s) * 1000 / calls


def _metadata(disk: Path, server: Postgres, files: int) -> dict[str, Figures]:
    place, few = server.fresh_database(), files // 4
    settings = config.Database(host=place.host, port=place.port, name=place.name, user=place.user)
    with (
        closing(Cluster(disk / "rows", NODES, database=place, quick=False, **SETTINGS)) as cluster,
        closing(db.open_database(settings, disk)) as database,
    ):
        cluster.start().enroll("person@example.org")
        cluster.kill(*cluster.programs)  # nodes would report that they have none of these chunks
        _fill(database, 0, few)
        small = _costs(cluster, database, few)
        _fill(database, few, files)
        large = _costs(cluster, database, files)
    # A start reads no files or chunks. The other figures are taken to grow in proportion.
    goal = {name: float(f"{value * GOAL_FILES / files:.2g}") for name, value in large.items() if name != START}
    return {f"{few:,} files": small, f"{files:,} files": large, "100 M files, 1 PB (extrapolated)": goal}


def _fill(database: db.Database, first: int, end: int) -> None:
    say(f"generating the rows of {end:,} files …")
    shape = {"first": first, "end": end, "chunks": CHUNKS, "bytes": FILE_BYTES, "nodes": NODES, "copies": COPIES}
    engine: Any = database.engine
    with engine.connection_context(), engine.connection().cursor() as cursor:
        cursor.execute("SET statement_timeout = 0")
        cursor.execute("SET session_replication_role = replica")  # skips the slow checks of foreign keys
        cursor.execute(FILL, shape)
        cursor.execute("VACUUM ANALYZE")


def _costs(cluster: Cluster, database: db.Database, files: int) -> Figures:
    ((size_bytes,),) = cluster.rows("SELECT pg_database_size(current_database())")
    figures: Figures = {"database, MB": size_bytes / 1e6}

    def timed(name: str, work: Callable[[], Any]) -> Any:
        began = time.monotonic()
        result = work()
        figures[name] = time.monotonic() - began
        return result

    timed("repair scan, s", lambda: database.call(spread.look, COPIES, 0))
    counted = timed("count for status and metrics, s", lambda: database.call(census.count, COPIES))
    if (counted.files, counted.chunks, counted.lost) != (files, files * CHUNKS, 0):
        raise RuntimeError(f"the generated rows are not those of {files} files: {counted}")
    timed(START, cluster.start_gateway)
    request = pb.BackupMetadataRequest(admin_key=admin_key(cluster))
    pieces = cluster.admin.BackupMetadata(request, wait_for_ready=True)
    figures["backup, MB"] = timed("backup, s", lambda: sum(len(piece.data) for piece in pieces)) / 1e6
    cluster.stop_gateway()
    return figures


def _table(columns: dict[str, Figures]) -> str:
    lines = [f"| measurement | {' | '.join(columns)} |", "|---" * (len(columns) + 1) + "|"]
    for name in next(iter(columns.values())):
        values = [column.get(name) for column in columns.values()]
        cells = ["" if value is None else f"{value:,.{0 if value >= 10 else 2}f}" for value in values]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return "\n".join(lines)
