"""Test what an admin is told when PostgreSQL isn't ready for the gateway, and that following the advice works."""

import os
import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest

from cloudgrpc import config
from cloudgrpc.errors import Exit, SqliteNotMoved
from cloudgrpc.gateway.process import unmoved_sqlite
from cloudgrpc.host.doctor import checks_database
from support.clusters.settings import IDLE
from support.metadata.meta_database import database_settings
from support.releases.earlier_releases import ARCHIVED_STEPS, unpack_database
from support.servers.postgres import query_postgres


@pytest.fixture
def stopped(make_cluster):
    return make_cluster(start=False, nodes=0, **IDLE)


@pytest.fixture
def ordinary_user(postgres_database):
    """The database, for a user who has all privileges on it but doesn't own it."""
    name = postgres_database.name
    query_postgres(postgres_database, f"CREATE USER {name}; GRANT ALL PRIVILEGES ON DATABASE {name} TO {name}")
    # The default since PostgreSQL 15.
    query_postgres(postgres_database, "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
    return replace(postgres_database, user=name)


def start_and_stop(cluster, database):
    cluster.database = database
    cluster.start_gateway()
    cluster.stop_gateway()


def run_rejected(cluster, database, *words):
    """Run a command that must fail, and return its error and its advice."""
    cluster.database = database
    result = cluster.run(*words, "--data-dir", str(cluster.data))
    assert result.returncode == Exit.NOT_NOW, result.stderr
    error, advice = result.stderr.splitlines()
    return error, advice


def list_doctor_advice(cluster):
    settings = config.Config(database=database_settings(cluster.database), data=config.Data(folder=str(cluster.data)))
    return [finding.to_do for finding in checks_database.run_checks(settings)]


def test_empty_postgres_is_rejected_only_while_sqlite_has_the_current_data(stopped, postgres_database):
    def empty_postgres():
        query_postgres(postgres_database, "DROP SCHEMA public CASCADE; CREATE SCHEMA public")

    # An unused SQLite file is ignored.
    start_and_stop(stopped, None)
    start_and_stop(stopped, postgres_database)
    empty_postgres()

    # It only goes back to SQLite on purpose, and then gets some data.
    error, advice = run_rejected(stopped, None, "gateway")
    assert "has moved to PostgreSQL" in error
    assert str(stopped.data / "sqlite-replaced") in advice
    (stopped.data / "sqlite-replaced").unlink()
    stopped.start_node("node1", ready=False)
    stopped.start_gateway()
    stopped.wait(stopped.online, what="the node")
    stopped.stop("node1")
    stopped.stop_gateway()
    for path in stopped.data.glob("metadata.sqlite3*"):
        os.utime(path, (1_700_000_000, 1_700_000_000))
    error, advice = run_rejected(stopped, postgres_database, "gateway")
    assert "metadata.sqlite3, last changed on 2023-11-14" in error
    assert "rename" in advice
    assert any("migrate-database" in advice for advice in list_doctor_advice(stopped))

    migrate = ("admin", "migrate-database", "--yes", "--data-dir", str(stopped.data))
    moved = stopped.run(*migrate)
    assert moved.returncode == Exit.OK
    assert "out of date" not in moved.stdout
    start_and_stop(stopped, postgres_database)
    assert "out of date" in stopped.run(*migrate).stdout
    # Now an empty database is a lost one.
    empty_postgres()
    start_and_stop(stopped, postgres_database)


def test_unmoved_sqlite_is_dated_by_its_write_ahead_log(tmp_path):
    path = unpack_database(ARCHIVED_STEPS[0], tmp_path)
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript("PRAGMA journal_mode = WAL; UPDATE account SET full_name = 'Changed'")
        os.utime(path, (0, 0))
        os.utime(f"{path}-wal", (1_700_000_000, 1_700_000_000))
        with pytest.raises(SqliteNotMoved, match="2023-11-14"):
            unmoved_sqlite.check(tmp_path)


def test_sqlite_with_accounts_but_no_nodes_counts_as_used(tmp_path):
    with closing(sqlite3.connect(unpack_database(ARCHIVED_STEPS[0], tmp_path))) as connection:
        connection.executescript("DELETE FROM node")
    with pytest.raises(SqliteNotMoved):
        unmoved_sqlite.check(tmp_path)


def test_unreadable_sqlite_counts_as_used_until_it_is_renamed(tmp_path):
    path = tmp_path / "metadata.sqlite3"
    path.write_bytes(b"damaged" * 1000)
    with pytest.raises(SqliteNotMoved):
        unmoved_sqlite.check(tmp_path)
    path.rename(tmp_path / "metadata.sqlite3.old")
    unmoved_sqlite.check(tmp_path)


def test_user_who_cannot_create_tables_is_given_the_fix(stopped, postgres_database, ordinary_user):
    start_and_stop(stopped, None)
    error, advice = run_rejected(stopped, ordinary_user, "gateway")
    assert "permission to create tables" in error
    assert advice in list_doctor_advice(stopped)
    assert run_rejected(stopped, ordinary_user, "admin", "migrate-database", "--yes") == (error, advice)
    query_postgres(postgres_database, advice.partition(": ")[2])
    start_and_stop(stopped, ordinary_user)


def test_tables_created_by_another_user_are_reported(stopped, postgres_database, ordinary_user):
    start_and_stop(stopped, postgres_database)
    query_postgres(postgres_database, f"GRANT CREATE ON SCHEMA public TO {ordinary_user.user}")
    error, advice = run_rejected(stopped, ordinary_user, "gateway")
    assert "read and write access" in error
    assert advice in list_doctor_advice(stopped)
    for (table,) in query_postgres(postgres_database, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'"):
        query_postgres(postgres_database, f"ALTER TABLE {table} OWNER TO {ordinary_user.user}")
    start_and_stop(stopped, ordinary_user)
