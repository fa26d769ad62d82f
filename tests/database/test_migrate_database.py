"""Test `admin migrate-database` and `admin reset-database` with real gateways and killed processes."""

from __future__ import annotations

import io
import re
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing, redirect_stderr, redirect_stdout
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import psycopg2
import pytest

from cloudgrpc import cli
from cloudgrpc.errors import Exit
from cloudgrpc.gateway.meta.backups import copy_target
from cloudgrpc.gateway.meta.models import DATABASE
from support.clusters.settings import IDLE
from support.releases.earlier_releases import ARCHIVED_STEPS
from support.runs.waiting import wait_until
from upgrades.saved_archives import unpack

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster
    from support.servers.postgres import Database

    ClusterFactory = Callable[..., LocalCluster]

# The archive whose accounts, files and payments the reset tests count.
SMALL_SERVER = "0033_sign_up_change"

pytestmark = pytest.mark.slow

# A script that runs the command and kills itself while writing the third batch of the `pace` table, after two batches
# have been copied.
KILL_MID_COPY_SCRIPT = """
import os
import signal
from cloudgrpc import cli
from cloudgrpc.gateway.meta.backups import copy_target

copy_in, copied = copy_target._copy_in, []

def copy_in_and_die(heading, rows):
    copy_in(heading, rows)
    copied.append(heading.table)
    if copied.count("pace") == 3:
        os.kill(os.getpid(), signal.SIGKILL)

copy_target._copy_in = copy_in_and_die
cli.main()
"""


@pytest.fixture(autouse=True)
def restore_global_database() -> Iterator[None]:
    """Restore the global database connection, which other tests use."""
    before = DATABASE.obj
    yield
    DATABASE.initialize(before)


def database_url(database: Database) -> str:
    return f"postgresql://{database.user}@{database.host}:{database.port}/{database.name}"


def words(folder: Path, subcommand: str, *extra_args: str) -> list[str]:
    return ["admin", subcommand, "--data-dir", str(folder), *extra_args]


def run_admin(folder: Path, subcommand: str, *extra_args: str, exit_code: int = Exit.OK) -> str:
    """Run a subcommand in-process, which is faster than starting the program, and return its output."""
    out = io.StringIO()
    with redirect_stdout(out), redirect_stderr(out):
        actual_code = cli.run(words(folder, subcommand, *extra_args))
    assert actual_code == exit_code, out.getvalue()
    return out.getvalue()


def query_postgres(database: Database, sql: str) -> list[tuple[Any, ...]]:
    connect_args = {"host": database.host, "port": database.port, "user": database.user, "dbname": database.name}
    with closing(psycopg2.connect(**connect_args)) as connection, connection, connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchall() if cursor.description else []


def test_cluster_keeps_working_after_migration_to_postgres(
    make_cluster: ClusterFactory, postgres_database: Database
) -> None:
    cluster = make_cluster(nodes=2, **IDLE)
    alice = cluster.enroll("alice@example.org")
    file_id = alice.upload("a.bin", b"what she has" * 1000).file_id
    args = ["migrate-database", "--to", database_url(postgres_database), "--yes"]
    assert "in use by a gateway" in run_admin(cluster.data, *args, exit_code=Exit.NOT_NOW)
    cluster.stop_gateway()
    assert "the databases are identical" in run_admin(cluster.data, *args)
    cluster.database = postgres_database
    cluster.start_gateway()
    cluster.wait(lambda: len(cluster.online()) == 2, what="both nodes online")
    assert alice.download(file_id) == b"what she has" * 1000
    assert alice.upload("b.bin", b"more").success
    cluster.stop_gateway()
    assert "copy of this server's database (accounts: 1," in run_admin(cluster.data, *args, exit_code=Exit.NOT_NOW)


@pytest.mark.release
def test_killed_migration_resumes_where_it_stopped(make_cluster: ClusterFactory, postgres_database: Database) -> None:
    cluster = make_cluster(start=False, nodes=0, **IDLE)
    unpack(ARCHIVED_STEPS[-1], "sqlite", cluster.folder)
    rows = 5 * copy_target.BATCH
    numbers_cte = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})"
    path = cluster.data / "metadata.sqlite3"
    _execute_sqlite(path, f"{numbers_cte} INSERT INTO pace SELECT 'made ' || i, i FROM n")
    environment = cluster.environment()
    command = [*words(cluster.data, "migrate-database"), "--to", database_url(postgres_database), "--yes"]

    def run(*program: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [sys.executable, *program, *command],
            cwd=cluster.logs,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=90,
            check=False,
        )

    killed = run("-c", KILL_MID_COPY_SCRIPT)
    assert killed.returncode == -signal.SIGKILL, killed.stderr
    assert _count_copied_rows(postgres_database) == 2 * copy_target.BATCH

    cluster.database = postgres_database
    gateway = cluster.start_gateway(ready=False)
    assert gateway.wait(60) == Exit.NOT_NOW
    assert "run the same command again to resume it" in gateway.tail()

    result = run("-m", "cloudgrpc")
    assert result.returncode == Exit.OK, result.stderr
    assert "rows already copied" in result.stdout
    assert query_postgres(postgres_database, "SELECT COUNT(*) FROM pace WHERE name LIKE 'made %'") == [(rows,)]
    cluster.start_gateway()
    assert cluster.login("alice@example.org").resolve("/letter.txt").file.filename == "letter.txt"


def _count_copied_rows(database: Database) -> int:
    if query_postgres(database, "SELECT to_regclass('database_copy')") == [(None,)]:
        return 0
    return int(query_postgres(database, "SELECT rows FROM database_copy WHERE words = 'pace'")[0][0])


def _execute_sqlite(path: Path, sql: str) -> None:
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(sql)


def test_migrate_and_reset_require_yes_flag_and_existing_database(tmp_path: Path) -> None:
    unused_url = "postgresql://nobody@127.0.0.1:1/none"
    assert "--yes" in run_admin(tmp_path, "migrate-database", "--to", unused_url, exit_code=Exit.USAGE)
    assert "--yes" in run_admin(tmp_path, "reset-database", exit_code=Exit.USAGE)
    assert "[database] host" in run_admin(tmp_path, "migrate-database", "--yes", exit_code=Exit.USAGE)
    assert "no database" in run_admin(tmp_path, "migrate-database", "--to", unused_url, "--yes", exit_code=Exit.NOT_NOW)
    assert "no database" in run_admin(tmp_path, "reset-database", "--yes", exit_code=Exit.NOT_NOW)
    assert list(tmp_path.iterdir()) == []


def test_inaccessible_data_folder_is_reported(tmp_path: Path) -> None:
    inaccessible = tmp_path / ("a" * 300)  # the name is too long, so even root cannot open it
    args = ["--to", "postgresql://nobody@127.0.0.1:1/none", "--yes"]
    assert "File name too long" in run_admin(inaccessible, "migrate-database", *args, exit_code=Exit.NOT_NOW)
    assert "File name too long" in run_admin(inaccessible, "reset-database", "--yes", exit_code=Exit.NOT_NOW)


def reset_when_unused(folder: Path, database: Database | None) -> str:
    """Reset a database once its sessions have closed, which on PostgreSQL lags behind the disconnect."""
    if database:
        sessions = f"SELECT 1 FROM pg_stat_activity WHERE datname = '{database.name}'"
        wait_until(lambda: not query_postgres(replace(database, name="postgres"), sessions), "the sessions ending")
    return run_admin(folder, "reset-database", "--yes")


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.both_databases
def test_reset_empties_development_database_and_lists_what_is_lost(
    engine: str, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    unpack(SMALL_SERVER, engine, tmp_path, database)
    for name, value in (database.environment if database else {}).items():
        monkeypatch.setenv(name, value)
    old_drive = tmp_path / "data"
    output = reset_when_unused(old_drive, database)
    for line in ("accounts  4", "files     7, 13.5 KB", "payments  3", "nodes     2"):
        assert line in output
    assert "Keep the node folders" in output
    assert not re.search("(?i)delete|rm -r", output.replace("The following will be permanently deleted", ""))
    assert (old_drive / "node_storage_node1").is_dir()
    assert "has no accounts or nodes" in reset_when_unused(old_drive, database)


def test_reset_keeps_tables_of_other_programs(
    postgres_database: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unpack(ARCHIVED_STEPS[-1], "postgres", tmp_path, postgres_database)
    query_postgres(postgres_database, "CREATE TABLE theirs (a INT)")
    for name, value in postgres_database.environment.items():
        monkeypatch.setenv(name, value)
    target = postgres_database
    with closing(
        psycopg2.connect(
            host=target.host, port=target.port, user=target.user, dbname=target.name, application_name="psql of ann"
        )
    ):
        assert "psql of ann on 127.0.0.1" in run_admin(
            tmp_path / "data", "reset-database", "--yes", exit_code=Exit.NOT_NOW
        )
    reset_when_unused(tmp_path / "data", postgres_database)
    assert query_postgres(postgres_database, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == [
        ("theirs",)
    ]


@pytest.mark.parametrize(
    ("sql", "reason"),
    [
        ("UPDATE payment SET mode = 'production' WHERE state = 'completed'", "1 completed payment.* real money"),
        ("UPDATE node SET host = '192.0.2.4', is_online = TRUE WHERE node_id = 'node2'", r"online \(node2\)"),
    ],
)
def test_reset_requires_force_with_real_payments_or_online_nodes(tmp_path: Path, sql: str, reason: str) -> None:
    unpack(SMALL_SERVER, "sqlite", tmp_path)
    _execute_sqlite(tmp_path / "data" / "metadata.sqlite3", sql)
    assert re.search(reason, run_admin(tmp_path / "data", "reset-database", "--yes", exit_code=Exit.NOT_NOW))
    assert "accounts  4" in run_admin(tmp_path / "data", "reset-database", "--yes", "--force")


def test_reset_is_rejected_while_gateway_is_running(
    any_db_cluster: LocalCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in (any_db_cluster.database.environment if any_db_cluster.database else {}).items():
        monkeypatch.setenv(name, value)
    output = run_admin(any_db_cluster.data, "reset-database", "--yes", exit_code=Exit.NOT_NOW)
    assert "gateway" in output
    assert any_db_cluster.rows("SELECT COUNT(*) FROM cluster") == [(1,)]
