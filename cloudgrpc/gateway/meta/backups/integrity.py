"""Check the live database for damage that an ordinary query wouldn't notice."""

from __future__ import annotations

from cloudgrpc.errors import DatabaseDamaged
from cloudgrpc.gateway.meta.backups.backup import get_table_name
from cloudgrpc.gateway.meta.db import disable_timeouts, is_postgres
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.tables import TABLES


def check() -> None:
    """Read the whole database. Call this in a read transaction. Raises: DatabaseDamaged."""
    if is_postgres():
        _read_every_row()
        return
    # After a lost write, every page is valid but an index is missing rows. `quick_check` doesn't compare indexes with
    # their tables.
    (result,) = DATABASE.execute_sql("PRAGMA integrity_check(1)").fetchone()
    if result != "ok":
        raise DatabaseDamaged(reason=result.splitlines()[-1])


def _read_every_row() -> None:
    """Read every row, because PostgreSQL has no built-in integrity check but verifies each page it reads."""
    disable_timeouts()
    for table in TABLES:
        DATABASE.execute_sql(f"SELECT count(whole_row::text) FROM {get_table_name(table)} AS whole_row")  # noqa: S608 - our own tables
