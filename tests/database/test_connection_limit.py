"""Tests that calls wait for a connection when PostgreSQL allows only a few, and leave some for other programs."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace

import psycopg2
import pytest

from cloudgrpc import config
from cloudgrpc.gateway.meta import pooler_check
from cloudgrpc.gateway.meta.backups import inspection
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.host.doctor import checks_database
from support.metadata.meta_database import database_settings, opened
from support.runs.waiting import wait_until
from support.servers.pgbouncer import pooled
from support.servers.postgres import query_postgres

pytestmark = [pytest.mark.quick, pytest.mark.lengthy, pytest.mark.usefixtures("keyring")]

LIMIT = 9
COUNT_POOL = "SELECT count(*) FROM pg_stat_activity WHERE usename = session_user AND application_name ~ 'gateway'"


@pytest.fixture
def limited(postgres_database):
    user = f"limited_{postgres_database.name}"
    query_postgres(postgres_database, f"CREATE ROLE {user} LOGIN CONNECTION LIMIT {LIMIT}")
    return replace(postgres_database, user=user)


def connect(place):
    return closing(psycopg2.connect(host=place.host, port=place.port, dbname=place.name, user=place.user))


def run_concurrently(meta, sql):
    async def run_all():
        return await asyncio.gather(*(meta.database.run(DATABASE.execute_sql, sql) for _ in range(60)))

    return asyncio.run(run_all())


def test_busy_pool_leaves_connections_for_doctor_and_shrinks_for_others(limited, tmp_path):
    with opened(database_settings(limited), tmp_path) as meta, ExitStack() as others:

        def has_grown():
            run_concurrently(meta, "SELECT pg_sleep(0.02)")
            return meta.rows(COUNT_POOL) == [(6,)]

        wait_until(has_grown, "a pool of six")
        for _ in range(2):
            others.enter_context(connect(limited))
        assert inspection.inspect_postgres(database_settings(limited)).max_connections == LIMIT
        wait_until(lambda: meta.rows(COUNT_POOL) == [(4,)], "a pool of four")


def test_calls_wait_while_server_is_full_and_share_one_connection(postgres, limited, tmp_path):
    with opened(database_settings(limited), tmp_path) as meta, ThreadPoolExecutor() as threads, ExitStack() as others:
        taken = [others.enter_context(connect(limited)) for _ in range(LIMIT)]
        waiting = threads.submit(run_concurrently, meta, "SELECT 1")
        rejection = f'too many connections for role "{limited.user}"'
        wait_until(lambda: rejection in (postgres.folder / "log").read_text(errors="replace"), "a rejected connection")
        taken[0].close()
        assert len(waiting.result()) == 60


def test_rejected_login_keeps_working_connections_and_warns_until_it_works(postgres_database, limited, tmp_path):
    query_postgres(postgres_database, f"ALTER ROLE {limited.user} CONNECTION LIMIT 6")
    with opened(database_settings(limited), tmp_path) as meta:

        def grow_to(size):
            run_concurrently(meta, "SELECT pg_sleep(0.02)")
            return meta.rows(COUNT_POOL)[0][0] >= size

        wait_until(lambda: grow_to(4), "a pool of four")
        query_postgres(postgres_database, f"ALTER ROLE {limited.user} NOLOGIN CONNECTION LIMIT {LIMIT}")
        (warning,) = wait_until(lambda: grow_to(0) and meta.database.get_warnings(), "a warning")
        assert "not permitted to log in" in warning.message
        assert grow_to(4)

        query_postgres(postgres_database, f"ALTER ROLE {limited.user} LOGIN")
        wait_until(lambda: grow_to(5), "a larger pool")
        assert meta.database.get_warnings() == []


@pytest.mark.slow
def test_doctor_names_session_mode_of_pooler(postgres_database, tmp_path):
    assert pooler_check.find_problem(database_settings(postgres_database)) is None
    with pooled(postgres_database, tmp_path) as database:
        assert pooler_check.find_problem(database_settings(database)) is None
    with pooled(postgres_database, tmp_path, sessions=2, mode="session") as database, ExitStack() as gateway:
        settings = config.Config(database=database_settings(database))
        finding = next(checks_database.run_checks(settings))
        assert (finding.status, "in session mode" in finding.words) == ("note", True)
        for _ in range(2):
            gateway.enter_context(connect(database)).cursor().execute("SELECT 1")
        (finding,) = checks_database.run_checks(settings)
        assert (finding.status, "pool_mode = transaction" in finding.to_do) == ("wrong", True)
