"""Back up a database that still has an older schema.

The backup is an ordinary backup file with only the tables and columns of the older schema, so the older release can
restore it too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import peewee

from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.backups import (
    backup,
    database_reset,
)
from cloudgrpc.gateway.meta.db import is_postgres
from cloudgrpc.gateway.meta.models import DATABASE, Cluster, get_fields

if TYPE_CHECKING:
    from typing import BinaryIO

    from cloudgrpc.gateway.meta.models import Table


def has_cluster() -> bool:
    """Return whether a gateway has used this database, at any schema version."""
    return backup.get_table_name(Cluster) in database_reset.list_existing_tables() and not schema.is_new()


def write(file: BinaryIO, program: str) -> backup.BackupResult:
    """Write a backup from inside the transaction that is about to migrate the database. Raises: OSError."""
    existing = database_reset.list_existing_tables()
    tables = [table for table in backup.INCLUDED_TABLES if backup.get_table_name(table) in existing]
    if is_postgres():
        # A write transaction has no snapshot, and an older gateway on another machine may still be running.
        DATABASE.execute_sql(f"LOCK TABLE {', '.join(map(backup.get_table_name, tables))} IN SHARE MODE")
    return backup.write_rows(file, program, list(map(_build_section, tables)), schema.list_applied_migrations())


def _build_section(table: type[Table]) -> backup.BackupSection:
    """Select the columns that exist in the database, including any that the model no longer defines."""
    name = backup.get_table_name(table)
    known = {field.column_name: field for field in get_fields(table)}
    columns = [column.name for column in DATABASE.obj.get_columns(name)]
    fields: list[Any] = [known.get(column) or peewee.Field(column_name=column) for column in columns]
    selected = [known.get(column) or peewee.Entity(column) for column in columns]
    return backup.BackupSection(name, fields, backup.select_all(table).columns(*selected))
