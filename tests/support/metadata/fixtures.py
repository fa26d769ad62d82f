"""Fixtures for metadata tests, which run on both SQLite and a real PostgreSQL server."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.db import SQLITE_FILE
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.tables import TABLES
from support.metadata.meta_database import MASTER_KEYS, Meta, database_settings, fresh_meta, opened

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.servers.postgres import Postgres


@pytest.fixture
def keyring() -> Iterator[None]:
    """Encrypt new content, as a cluster does by default."""
    sealing.bind(lambda: MASTER_KEYS)
    yield
    sealing.bind(None)


@pytest.fixture
def unsealed(keyring: None) -> None:
    """Store new content unencrypted, so that a stored chunk is exactly as long as its data."""
    sealing.bind(None)


@pytest.fixture(params=["sqlite", "postgres"])
def settings(request: pytest.FixtureRequest, keyring: None) -> config.Database:
    """Return the settings of an empty database for this test, once on SQLite and once on PostgreSQL."""
    if request.param == "sqlite":
        return config.Database()
    return database_settings(request.getfixturevalue("postgres_database"))


@pytest.fixture(scope="session")
def postgres_meta(postgres: Postgres, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Meta]:
    """Open a database that many tests share.

    Each test empties it, which is ten times faster than creating a new database.
    """
    with fresh_meta(postgres, tmp_path_factory) as meta:
        yield meta


@pytest.fixture(scope="session")
def sqlite_file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Create a SQLite file with the schema but no data, for tests to copy."""
    folder = tmp_path_factory.mktemp("schema")
    with opened(config.Database(), folder) as meta:
        meta.run(schema.migrate)
        meta.run(schema.cluster_id)
    return folder / SQLITE_FILE


@pytest.fixture(params=["sqlite", "postgres"])
def database(request: pytest.FixtureRequest, tmp_path: Path, keyring: None) -> Iterator[Meta]:
    """Open a metadata database with the schema and no data, once on SQLite and once on PostgreSQL."""
    if request.param == "sqlite":
        shutil.copy(request.getfixturevalue("sqlite_file"), tmp_path)
        with opened(config.Database(), tmp_path) as meta:
            yield meta
        return
    meta = request.getfixturevalue("postgres_meta")
    DATABASE.initialize(meta.database.engine)  # an earlier test may have opened another database
    meta.database.damage = ""  # or reported damage, which stops all deletions
    # DELETE is faster than TRUNCATE, which creates new files. The `replica` role disables foreign key checks.
    empty = [f"DELETE FROM {table._meta.table_name}" for table in TABLES]
    meta.sql("; ".join(["SET LOCAL session_replication_role = replica", *empty]))
    meta.run(schema.cluster_id)
    yield meta


@pytest.fixture
def new_database(settings: config.Database, tmp_path: Path) -> Iterator[Meta]:
    """Open a database like `database`, but one that no other test has used.

    A test that measures queries needs this, because rows deleted by earlier tests affect PostgreSQL's plans.
    """
    with opened(settings, tmp_path) as meta:
        meta.run(schema.migrate)
        meta.run(schema.cluster_id)
        yield meta


@pytest.fixture
def alice(database: Meta) -> Caller:
    """Create an account in `database`. Tests with a real gateway use the `user` fixture instead."""
    return database.enroll()


@pytest.fixture
def bob(database: Meta) -> Caller:
    return database.enroll()
