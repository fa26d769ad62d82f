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
from cloudgrpc.meta.database import copy_target
from cloudgrpc.meta.models import DATABASE
from support.settings import CALM
from support.waiting import wait_until
from upgrades.kept import unpack
from upgrades.test_upgrades import KEPT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.cluster import Cluster
    from support.servers.postgres import Database

    Made = Callable[..., Cluster]

pytestmark = pytest.mark.slow

# A script that runs the command and kills itself while writing the third batch of the `pace` table, after two batches
# have been copied.
DYING = """
import os
import signal
from cloudgrpc import cli
from cloudgrpc.meta.database import copy_target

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
def whole() -> Iterator[None]:
    """Restore the global database connection, which other tests use."""
    before = DATABASE.obj
    yield
    DATABASE.initialize(before)


def url(database: Database) -> str:
    return f"postgresql://{database.user}@{database.host}:{database.port}/{database.name}"


def words(folder: Path, subcommand: str, *more: str) -> list[str]:
    return ["admin", subcommand, "--data-dir", str(folder), *more]


def told(folder: Path, subcommand: str, *more: str, exit_code: int = Exit.OK) -> str:
    """Run a subcommand in-process, which is faster than starting the program, and return its output."""
    out = io.StringIO()
    with redirect_stdout(out), redirect_stderr(out):
        left = cli.run(words(folder, subcommand, *more))
    assert left == exit_code, out.getvalue()
    return out.getvalue()


def ask(database: Database, sql: str) -> list[tuple[Any, ...]]:
    place = {"host": database.host, "port": database.port, "user": database.user, "dbname": database.name}
    with closing(psycopg2.connect(**place)) as connection, connection, connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchall() if cursor.description else []


def test_a_drive_goes_on_where_it_is_moved_to(make_cluster: Made, postgres_database: Database) -> None:
    cluster = make_cluster(nodes=2, **CALM)
    alice = cluster.enroll("alice@example.org")
    file_id = alice.upload("a.bin", b"what she has" * 1000).file_id
    to = ["migrate-database", "--to", url(postgres_database), "--yes"]
    assert "in use by a gateway" in told(cluster.data, *to, exit_code=Exit.NOT_NOW)
    cluster.stop_gateway()
    assert "the databases are identical" in told(cluster.data, *to)
    cluster.database = postgres_database
    cluster.start_gateway()
    cluster.wait(lambda: len(cluster.online()) == 2, what="both nodes online")
    assert alice.download(file_id) == b"what she has" * 1000
    assert alice.upload("b.bin", b"more").success
    cluster.stop_gateway()
    assert "copy of this server's database with 1 accounts" in told(cluster.data, *to, exit_code=Exit.NOT_NOW)


def test_a_copy_that_is_killed_goes_on_where_it_was(make_cluster: Made, postgres_database: Database) -> None:
    cluster = make_cluster(start=False, nodes=0, **CALM)
    unpack(KEPT[-1], "sqlite", cluster.folder)
    rows = 5 * copy_target.BATCH
    many = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})"
    path = cluster.data / "metadata.sqlite3"
    _sqlite(path, f"{many} INSERT INTO pace SELECT 'made ' || i, i FROM n")
    environment = cluster.environment()
    command = [*words(cluster.data, "migrate-database"), "--to", url(postgres_database), "--yes"]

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

    killed = run("-c", DYING)
    assert killed.returncode == -signal.SIGKILL, killed.stderr
    assert _copied(postgres_database) == 2 * copy_target.BATCH

    cluster.database = postgres_database
    refused = cluster.start_gateway(ready=False)
    assert refused.wait(60) == Exit.NOT_NOW
    assert "run the same command again to resume it" in refused.tail()

    ran = run("-m", "cloudgrpc")
    assert ran.returncode == Exit.OK, ran.stderr
    assert "rows already copied" in ran.stdout
    assert ask(postgres_database, "SELECT COUNT(*) FROM pace WHERE name LIKE 'made %'") == [(rows,)]
    cluster.start_gateway()
    assert cluster.login("alice@example.org").resolve("/letter.txt").file.filename == "letter.txt"


def _copied(database: Database) -> int:
    if ask(database, "SELECT to_regclass('database_copy')") == [(None,)]:
        return 0
    return int(ask(database, "SELECT rows FROM database_copy WHERE words = 'pace'")[0][0])


def _sqlite(path: Path, sql: str) -> None:
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(sql)


def test_a_script_must_be_sure_and_a_source_must_be_there(tmp_path: Path) -> None:
    anywhere = "postgresql://nobody@127.0.0.1:1/none"
    assert "--yes" in told(tmp_path, "migrate-database", "--to", anywhere, exit_code=Exit.USAGE)
    assert "--yes" in told(tmp_path, "reset-database", exit_code=Exit.USAGE)
    assert "[database] host" in told(tmp_path, "migrate-database", "--yes", exit_code=Exit.USAGE)
    assert "no database" in told(tmp_path, "migrate-database", "--to", anywhere, "--yes", exit_code=Exit.NOT_NOW)
    assert "no database" in told(tmp_path, "reset-database", "--yes", exit_code=Exit.NOT_NOW)
    assert list(tmp_path.iterdir()) == []


def test_a_data_folder_that_cannot_be_looked_into_is_told(tmp_path: Path) -> None:
    closed = tmp_path / ("a" * 300)  # the name is too long, so even root cannot open it
    to = ["--to", "postgresql://nobody@127.0.0.1:1/none", "--yes"]
    assert "File name too long" in told(closed, "migrate-database", *to, exit_code=Exit.NOT_NOW)
    assert "File name too long" in told(closed, "reset-database", "--yes", exit_code=Exit.NOT_NOW)


def reset_when_unused(folder: Path, database: Database | None) -> str:
    """Reset a database once its sessions have closed, which on PostgreSQL lags behind the disconnect."""
    if database:
        sessions = f"SELECT 1 FROM pg_stat_activity WHERE datname = '{database.name}'"
        wait_until(lambda: not ask(replace(database, name="postgres"), sessions), "the sessions ending")
    return told(folder, "reset-database", "--yes")


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_a_development_database_is_emptied_and_says_what_is_lost(
    engine: str, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    unpack(KEPT[-1], engine, tmp_path, database)
    for name, value in (database.environment if database else {}).items():
        monkeypatch.setenv(name, value)
    old_drive = tmp_path / "data"
    said = reset_when_unused(old_drive, database)
    for line in ("accounts  4", "files     7, 13.5 KB", "payments  3", "nodes     2"):
        assert line in said
    assert "Keep the node folders" in said
    assert not re.search("(?i)delete|rm -r", said.replace("The following will be permanently deleted", ""))
    assert (old_drive / "node_storage_node1").is_dir()
    assert "has no accounts or nodes" in reset_when_unused(old_drive, database)


def test_a_reset_keeps_the_tables_of_other_programs(
    postgres_database: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unpack(KEPT[-1], "postgres", tmp_path, postgres_database)
    ask(postgres_database, "CREATE TABLE theirs (a INT)")
    for name, value in postgres_database.environment.items():
        monkeypatch.setenv(name, value)
    place = postgres_database
    with closing(
        psycopg2.connect(
            host=place.host, port=place.port, user=place.user, dbname=place.name, application_name="psql of ann"
        )
    ):
        assert "psql of ann on 127.0.0.1" in told(tmp_path / "data", "reset-database", "--yes", exit_code=Exit.NOT_NOW)
    reset_when_unused(tmp_path / "data", postgres_database)
    assert ask(postgres_database, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == [("theirs",)]


@pytest.mark.parametrize(
    ("sql", "reason"),
    [
        ("UPDATE payment SET mode = 'production' WHERE state = 'completed'", "1 completed payment.* real money"),
        ("UPDATE node SET host = '192.0.2.4', is_online = TRUE WHERE node_id = 'node2'", r"online \(node2\)"),
    ],
)
def test_what_people_use_is_not_emptied_by_mistake(tmp_path: Path, sql: str, reason: str) -> None:
    unpack(KEPT[-1], "sqlite", tmp_path)
    _sqlite(tmp_path / "data" / "metadata.sqlite3", sql)
    assert re.search(reason, told(tmp_path / "data", "reset-database", "--yes", exit_code=Exit.NOT_NOW))
    assert "accounts  4" in told(tmp_path / "data", "reset-database", "--yes", "--force")


def test_a_gateway_that_runs_keeps_its_database(calm_on_either: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in (calm_on_either.database.environment if calm_on_either.database else {}).items():
        monkeypatch.setenv(name, value)
    said = told(calm_on_either.data, "reset-database", "--yes", exit_code=Exit.NOT_NOW)
    assert "gateway" in said
    assert calm_on_either.rows("SELECT COUNT(*) FROM cluster") == [(1,)]
