"""Test one migration's data change with rows that today's code has created."""

from __future__ import annotations

import importlib
import io
from contextlib import closing

import peewee
from msgspec.structs import replace
from playhouse.migrations import Runner

from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.backup_format import BackupTableHeading, TableRows
from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.gateway.meta.backups import restoring
from cloudgrpc.gateway.meta.models import DATABASE


def run_fill(database, migration):
    module = importlib.import_module(f"cloudgrpc.gateway.meta.migrations.{migration}")
    database.run(lambda: module.fill(DATABASE.obj))


def backdate_backup(data, last_step):
    """Return a backup without the migrations, tables and columns that were added after `last_step`."""
    header, *batches = restoring.read_parts(io.BytesIO(data), with_empty=True)
    with closing(peewee.SqliteDatabase(":memory:")) as old:
        steps = Runner(old, directory=str(schema_steps.FOLDER), table_name="schema_step").up(last_step)
        known = {table: {column.name for column in old.get_columns(table)} for table in old.get_tables()}
    parts = [replace(header, schema=steps)]
    for batch in batches:
        table, columns = batch.heading.table, batch.heading.columns
        if kept := [index for index, name in enumerate(columns) if name in known.get(table, ())]:
            heading = BackupTableHeading(table, [columns[index] for index in kept])
            parts.append(TableRows(heading, [[row[index] for index in kept] for row in batch.rows]))
    return b"".join(backup_format.write(iter(parts)))
