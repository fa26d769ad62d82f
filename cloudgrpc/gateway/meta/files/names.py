"""Compute the entry columns that are derived from its name."""

from __future__ import annotations

from typing import TypedDict

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.files.paths import name_key


class NameColumns(TypedDict):
    name: str
    name_key: str
    sort_key: str


def name_columns(name: str) -> NameColumns:
    """Return the column values that must be stored whenever a name is written."""
    return {"name": name, "name_key": name_key(name), "sort_key": sort_key(name)}
