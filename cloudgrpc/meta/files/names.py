"""Compute the entry columns that are derived from its name."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.models import DATABASE
from cloudgrpc.text.collation import sort_key

if TYPE_CHECKING:
    from peewee import ModelSelect

PAGE = 2_000


class NameColumns(TypedDict):
    name: str
    name_key: str
    sort_key: str


def name_columns(name: str) -> NameColumns:
    """Return the column values that must be stored whenever a name is written."""
    return {"name": name, "name_key": name_key(name), "sort_key": sort_key(name)}


def add_sort_keys() -> None:
    """Backfill the sort keys of entries that were stored by an earlier release."""
    after = ""
    while batch := _list_without_sort_key(after):
        params = ", ".join([f"({DATABASE.param}, {DATABASE.param})"] * len(batch))
        DATABASE.execute_sql(
            f"UPDATE entry SET sort_key = given.column2 FROM (VALUES {params}) given WHERE entry_id = given.column1",  # noqa: S608 - placeholders
            [value for entry_id, name in batch for value in (entry_id, sort_key(name))],
        )
        after = batch[-1][0]


@prepared.rows(tuple[str, str])
def _list_without_sort_key(after: str) -> ModelSelect[Entry]:
    query = Entry.select(Entry.entry_id, Entry.name)
    query = query.where(Entry.entry_id > after, Entry.sort_key == "", Entry.name != "")
    return query.order_by(Entry.entry_id).limit(PAGE)
