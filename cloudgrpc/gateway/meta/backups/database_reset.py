"""Count what a database contains, and reset it by dropping all of CloudGrpc's tables in one transaction."""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import peewee

from cloudgrpc.base.old_formats.backups import FORMER_TABLES
from cloudgrpc.errors import DatabaseInUse, DatabaseUnavailable
from cloudgrpc.gateway.meta import connection, db, schema
from cloudgrpc.gateway.meta.backups.backup import get_table_name
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.tables import TABLES

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc import config

# Snapshots and resets also work on a database that hasn't been migrated yet.
OWN_TABLES = [*(get_table_name(table) for table in TABLES), *FORMER_TABLES, "schema_step", schema.COPY_MARKER_TABLE]


@dataclass(frozen=True)
class DatabaseContents:
    accounts: int
    files: int
    # The total size of all versions.
    file_bytes: int
    payments: int
    # The number of completed payments that used real money.
    live_payments: int
    nodes: int
    # The IDs of online nodes on other machines.
    far_nodes: list[str]

    @property
    def is_empty(self) -> bool:
        return not (self.accounts or self.files or self.payments or self.nodes)


def count_contents() -> DatabaseContents:
    """Count what the database contains. Tables that are missing in an older schema count as empty."""
    tables = set(list_existing_tables())

    def count_rows(table: str, what: str = "COUNT(*)", where: str = "1 = 1") -> int:
        found = _query(f"SELECT {what} FROM {table} WHERE {where}")[0][0] if table in tables else 0  # noqa: S608
        return int(found)

    online = _query("SELECT node_id, host FROM node WHERE is_online ORDER BY node_id") if "node" in tables else []
    return DatabaseContents(
        accounts=count_rows("account"),
        files=count_rows("entry", where="kind = 'file'"),
        file_bytes=count_rows("version", "COALESCE(SUM(size_bytes), 0)"),
        payments=count_rows("payment"),
        live_payments=count_rows("payment", where="mode = 'production' AND completed_at IS NOT NULL"),
        nodes=count_rows("node"),
        far_nodes=[node_id for node_id, host in online if not _is_localhost(host)],
    )


@contextmanager
def connect(settings: config.Database, folder: Path) -> Iterator[None]:
    """Connect this process to PostgreSQL if `settings` has a host, or otherwise to SQLite in `folder`.

    Raises: DatabaseUnavailable.
    """
    engine: peewee.Database
    if settings.host:
        engine = peewee.PostgresqlDatabase(settings.name, **connection.build_parameters(settings, "reset-database"))
    else:
        # Leave foreign keys off, because SQLite would check them for every deleted row.
        engine = peewee.SqliteDatabase(
            str(folder / db.SQLITE_FILE), pragmas=db.DURABILITY_PRAGMAS, timeout=db.LOCK_WAIT_S, lock_type="IMMEDIATE"
        )
    DATABASE.initialize(engine)
    try:
        engine.connect()
        yield
    except (peewee.OperationalError, peewee.InterfaceError, peewee.ProgrammingError, peewee.InternalError) as error:
        reason = next(iter(str(error).strip().splitlines()), "no reason given")
        raise DatabaseUnavailable(reason=reason) from error
    finally:
        engine.close()


def reset(database: str) -> None:
    """Drop all CloudGrpc tables and no others. `database` is the name to use in errors. Raises: DatabaseInUse."""
    with DATABASE.obj.atomic():
        if db.is_postgres():
            # A gateway that starts during the reset waits for this lock, then finds an empty database.
            _execute(f"SELECT pg_advisory_xact_lock({schema.SCHEMA_LOCK_ID})")
        check_unused(database)
        drop_tables()
    if not db.is_postgres():
        _execute("VACUUM")
        _execute("PRAGMA wal_checkpoint(TRUNCATE)")


def drop_tables() -> None:
    if tables := list_existing_tables():
        for names in [", ".join(tables)] if db.is_postgres() else tables:
            _execute(f"DROP TABLE {names}")


def check_unused(database: str) -> None:
    """Check that no other program is connected to PostgreSQL.

    SQLite doesn't need this check, because a running gateway locks the database folder.

    Raises: DatabaseInUse.
    """
    if not db.is_postgres():
        return
    users = _query(
        "SELECT application_name, client_addr::text, COUNT(*) FROM pg_stat_activity WHERE datname = current_database()"
        " AND backend_type = 'client backend' AND pid <> pg_backend_pid() GROUP BY 1, 2 ORDER BY 1, 2"
    )
    if users:
        clients = ", ".join(
            f"{ascii(name)[1:-1] or 'a program'} on {host or 'this machine'}" for name, host, _ in users
        )
        raise DatabaseInUse(database=database, user=clients)


def list_existing_tables() -> list[str]:
    engine: peewee.Database = DATABASE.obj
    names: list[str] = engine.get_tables()
    return [name for name in names if name in OWN_TABLES]


def _is_localhost(host: str) -> bool:
    return host in {"localhost", "::1"} or host.startswith("127.")


def _query(sql: str) -> list[Any]:
    return list(DATABASE.execute_sql(sql).fetchall())


def _execute(sql: str) -> None:
    DATABASE.execute_sql(sql)
