"""Copy a whole database of any known schema into a folder, and put it back, while no gateway runs.

Unlike a restored backup, it is then exactly as it was, with sessions, keys and open uploads.
Call these functions inside `resetting.opened`.
"""

from __future__ import annotations

import json
import sqlite3
from contextlib import closing
from typing import TYPE_CHECKING, Any

import peewee

from cloudgrpc.meta import db, schema
from cloudgrpc.meta.database import copy_target, resetting
from cloudgrpc.meta.models import DATABASE

if TYPE_CHECKING:
    from pathlib import Path

SEQUENCES = "SELECT sequencename, last_value FROM pg_sequences WHERE schemaname = current_schema() AND last_value > 0"
KEY_TABLES = ("access_key", "passkey")
_FOREIGN_ERRORS: Any = peewee.__exception_wrapper__  # type: ignore[attr-defined] # for calls that bypass peewee


def save(folder: Path) -> None:
    """Fill an empty folder. The caller flushes it."""
    if not db.is_postgres():
        with _FOREIGN_ERRORS, closing(sqlite3.connect(folder / db.SQLITE_FILE)) as copy:
            DATABASE.obj.connection().backup(copy)
        return
    with _FOREIGN_ERRORS, DATABASE.obj.atomic():
        db.lift_timeouts()
        for table in (tables := resetting.existing_tables()):
            with (folder / table).open("wb") as file:
                DATABASE.obj.cursor().copy_expert(f"COPY {table} TO STDOUT", file)
        sequences = dict(DATABASE.execute_sql(SEQUENCES).fetchall())
        (folder / "facts.json").write_text(json.dumps([tables, schema.steps() if tables else [], sequences]))


def put_back(folder: Path) -> None:
    """Replace the database, in one transaction."""
    if not db.is_postgres():
        with _FOREIGN_ERRORS, closing(sqlite3.connect(f"file:{folder / db.SQLITE_FILE}?mode=rw", uri=True)) as copy:
            copy.backup(DATABASE.obj.connection())
        return
    tables, steps, sequences = json.loads((folder / "facts.json").read_text())
    do = DATABASE.execute_sql
    with _FOREIGN_ERRORS, DATABASE.obj.atomic():
        db.lift_timeouts()
        resetting.drop_tables()
        if not steps:
            return
        schema.migrate(steps[-1])
        do("SET CONSTRAINTS ALL IMMEDIATE")  # a table with pending triggers cannot be altered
        keys = do(copy_target.FOREIGN_KEYS, (tables,)).fetchall()
        for table, name, _ in keys:
            do(f"ALTER TABLE {table} DROP CONSTRAINT {name}")
        for table in tables:
            do(f"ALTER TABLE {table} DISABLE TRIGGER USER; TRUNCATE {table}")
            with (folder / table).open("rb") as file:
                DATABASE.obj.cursor().copy_expert(f"COPY {table} FROM STDIN", file)
            do(f"ALTER TABLE {table} ENABLE TRIGGER USER; ANALYZE {table}")
        for table, name, definition in keys:
            do(f"ALTER TABLE {table} ADD CONSTRAINT {name} {definition}")
        for name, value in sequences.items():
            do("SELECT setval(%s, GREATEST(%s, nextval(%s)))", (name, value, name))


def created_since(moment_us: int) -> list[int]:
    """Count the newer versions of files, accounts and completed payments."""
    ages = {"version": "created_at", "account": "created_at", "payment": "completed_at"}
    queries = (f"SELECT COUNT(*) FROM {table} WHERE {column} > {moment_us:d}" for table, column in ages.items())  # noqa: S608 - our own names
    return [DATABASE.execute_sql(query).fetchone()[0] for query in queries]


def read_keys() -> dict[str, list[dict[str, Any]]]:
    return {name: list(_table(name).select().dicts()) for name in KEY_TABLES}


def add_keys(keys: dict[str, list[dict[str, Any]]]) -> None:
    """Give the accounts of a restored database their keys, as far as its older schema has a place for them."""
    with DATABASE.obj.atomic():
        accounts = {account_id for (account_id,) in DATABASE.execute_sql("SELECT account_id FROM account").fetchall()}
        for name in set(keys) & set(resetting.existing_tables()):
            table = _table(name)
            columns = _columns(name)
            for row in (row for row in keys[name] if row["account_id"] in accounts):
                table.insert(**{column: row[column] for column in columns}).execute()


def _table(name: str) -> Any:
    return peewee.Table(name, _columns(name)).bind(DATABASE.obj)


def _columns(table: str) -> list[str]:
    return [column.name for column in DATABASE.obj.get_columns(table)]
