"""Generate PostgreSQL PREPARE and EXECUTE statements for compiled queries, since psycopg2 doesn't support prepared
statements.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from decimal import Decimal
from typing import TYPE_CHECKING, NamedTuple

from psycopg2.extensions import AsIs

if TYPE_CHECKING:
    from collections.abc import Sequence

    from psycopg2.extensions import cursor

# bool comes first because it's a subclass of int. Decimal is what SUM returns. All other arguments are text.
SQL_TYPES = {
    bool: "boolean",
    int: "bigint",
    float: "numeric",
    Decimal: "numeric",
    bytes: "bytea",
    memoryview: "bytea",
    list: "text[]",
}


class ServerStatement(NamedTuple):
    """A prepared statement's name, its PREPARE SQL, and its EXECUTE SQL (which has placeholders)."""

    name: str
    prepare_sql: str
    execute_sql: str


@dataclass
class SqlStatement:
    """A compiled query. `order` maps each placeholder to an index into the arguments followed by the constants."""

    sql: str
    order: Sequence[int] = ()
    constants: tuple[object, ...] = ()
    _variants: dict[object, ServerStatement] = field(default_factory=dict)

    def parameters(self, arguments: Sequence[object]) -> list[object]:
        """Return the value of each placeholder."""
        values = (*arguments, *self.constants)
        return [values[index] for index in self.order]

    def for_server(self, arguments: Sequence[object], quoting: cursor, planning: str) -> ServerStatement:
        """Return the variant for these argument types. Each `planning` mode gets a separate plan."""
        key = (planning, *map(type, arguments))
        if key not in self._variants:
            self._variants[key] = self._build_variant(arguments, quoting, planning)
        return self._variants[key]

    def _build_variant(self, arguments: Sequence[object], quoting: cursor, planning: str) -> ServerStatement:
        # Constants are inlined so that a generic plan can use partial indexes. None is also inlined, because it has no
        # type.
        numbered = [None if value is None else AsIs(f"${number}") for number, value in enumerate(arguments, start=1)]
        body = quoting.mogrify(self.sql, self.parameters(numbered)).decode()
        definition = f"{_parenthesise([_sql_type(value) for value in arguments])} AS {body}"
        # Behind a pooler, gateways running different versions share sessions, so a name must always refer to the same
        # SQL.
        digest = hashlib.sha256(f"{planning} {definition}".encode()).hexdigest()
        name = f"cloudgrpc_{digest[:24]}"
        placeholders = _parenthesise(["%s"] * len(arguments))
        return ServerStatement(name, f"PREPARE {name}{definition}", f"EXECUTE {name}{placeholders}")


def _sql_type(value: object) -> str:
    return next((name for kind, name in SQL_TYPES.items() if isinstance(value, kind)), "text")


def _parenthesise(items: list[str]) -> str:
    return f"({', '.join(items)})" if items else ""
