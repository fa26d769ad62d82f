"""Put a row in every table, so that tests of copying, backing up and restoring also cover tables added later."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import AutoField, ForeignKeyField

from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups.backup import get_table_name
from cloudgrpc.gateway.meta.models import Table, get_fields
from cloudgrpc.gateway.meta.tables import TABLES

if TYPE_CHECKING:
    from collections.abc import Iterable

    from support.metadata.meta_database import Meta

# Values that need escaping, or that don't fit a narrower column.
VALUES_BY_TYPE = {
    "TEXT": "\\x41 \\N\t\n'\"é\U0001f40d",
    "BLOB": bytes(range(256)),
    "INT": 7,
    "BIGINT": (1 << 53) + 1,
    "BOOL": True,
}
# The columns that only accept certain values.
VALUES_BY_COLUMN = {"link.access": "read"}
# Every commit empties this table.
ALWAYS_EMPTY = {"entry_change"}


def fill_empty_tables(meta: Meta) -> None:
    """Add a made-up row to each empty table, and fail if any is left. The database must already have some files."""
    meta.run(_insert_rows)
    meta.run(quota.recount_items)
    assert {name for name, rows in meta.digest().items() if not rows} == ALWAYS_EMPTY


def read_tables(tables: Iterable[type[Table]], **without: str) -> dict[str, list[dict[str, Any]]]:
    """Return the rows of these tables by table name, in the same form on both engines.

    `without` maps a table name to a space-separated list of columns to omit.
    """
    contents = {}
    for table in tables:
        name = get_table_name(table)
        fields = [field for field in get_fields(table) if field.name not in without.get(name, "").split()]
        rows = [
            {key: bytes(value) if isinstance(value, memoryview) else value for key, value in row.items()}
            for row in table.select(*fields).dicts()
        ]
        contents[name] = sorted(rows, key=repr)
    return contents


def _insert_rows() -> None:
    for table in TABLES:
        if get_table_name(table) not in ALWAYS_EMPTY and not table.select().exists():
            fields = [field for field in get_fields(table) if not isinstance(field, AutoField)]
            table.insert({field: _make_value(field) for field in fields}).execute()


def _make_value(field: Any) -> object:
    if isinstance(field, ForeignKeyField):
        return field.rel_model.select(field.rel_field).scalar()
    # Triggers copy this column to tables where it's a foreign key.
    if field.column_name == "account_id":
        return Account.select(Account.account_id).scalar()
    column = f"{get_table_name(field.model)}.{field.column_name}"
    return VALUES_BY_COLUMN.get(column, VALUES_BY_TYPE[field.field_type])
