"""Match typed text against a column regardless of case and accents, which the databases' LIKE doesn't ignore."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import fn

from cloudgrpc.base.text.collation import fold
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import tree

if TYPE_CHECKING:
    from peewee import Expression, Field


def contains(column: Field[Any], text: str) -> Expression:
    """Return the condition that a column contains the text. This reads the column's distinct non-ASCII values."""
    folded = fold(text)
    has_accents = tree.text_bytes(column) != fn.LENGTH(column)
    values = rows(column.model.select(column).where(has_accents).distinct())
    matches = [value for (value,) in values if folded in fold(value)]
    # A search that matches more values than fit in a statement still finds those that are spelt as it was typed.
    condition: Expression = (
        column.contains(folded) | column.contains(text) | column.in_(matches[: tree.IDS_PER_STATEMENT])
    )
    return condition
