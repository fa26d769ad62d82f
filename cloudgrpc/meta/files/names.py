"""Fill the columns of an entry that follow from its name."""

from __future__ import annotations

from typing import Any, TypedDict

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.meta import prepared
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.models import DATABASE
from cloudgrpc.text.collation import sort_key

PAGE = 2_000


class NameColumns(TypedDict):
    name: str
    name_key: str
    sort_key: str


def name_columns(name: str) -> NameColumns:
    """Return the values that each writer of a name must store."""
    return {"name": name, "name_key": name_key(name), "sort_key": sort_key(name)}


def add_sort_keys() -> None:
    """Give their sort keys to the entries that an earlier release has stored."""
    after = ""
    while found := _without_key(after):
        given = ", ".join([f"({DATABASE.param}, {DATABASE.param})"] * len(found))
        DATABASE.execute_sql(
            f"UPDATE entry SET sort_key = given.column2 FROM (VALUES {given}) given WHERE entry_id = given.column1",  # noqa: S608 - placeholders
            [value for entry_id, name in found for value in (entry_id, sort_key(name))],
        )
        after = found[-1][0]


@prepared.rows(tuple[str, str])
def _without_key(after: str) -> Any:
    query = Entry.select(Entry.entry_id, Entry.name)
    query = query.where(Entry.entry_id > after, Entry.sort_key == "", Entry.name != "")
    return query.order_by(Entry.entry_id).limit(PAGE)
