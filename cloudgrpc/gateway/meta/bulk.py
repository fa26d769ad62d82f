"""Bulk-insert rows from a backup or another database."""

from __future__ import annotations

import io
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from cloudgrpc.gateway.meta.db import is_postgres
from cloudgrpc.gateway.meta.files.models import EntryChange
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

# No real value can look like this, because `ESCAPES` doubles every backslash.
NULL = r"\N"

ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n", "\r": r"\r", "\t": r"\t"})


@contextmanager
def preserve_change_tokens() -> Iterator[None]:
    """Preserve the change tokens and sizes of rows inserted in the block, which triggers would count again.

    A change token is a value that changes whenever anything in or below a folder changes. On PostgreSQL, a setting
    disables the triggers. On SQLite, the changes they queue are deleted before the commit can apply them.
    """
    if is_postgres():
        DATABASE.execute_sql("SET LOCAL cloudgrpc.copying = 'on'")
        yield
        DATABASE.execute_sql("SET LOCAL cloudgrpc.copying = 'off'")
    else:
        yield
        EntryChange.delete().execute()


def copy_in(cursor: Any, into: str, rows: Iterable[Sequence[Any]]) -> None:
    """Insert rows using PostgreSQL's COPY. `into` is the table and columns: "account (account_id, email)"."""
    columns = [_encode_column(values) for values in zip(*rows, strict=True)]
    lines = [*map("\t".join, zip(*columns, strict=True)), ""]
    cursor.copy_expert(f"COPY {into} FROM STDIN", io.StringIO("\n".join(lines)))


def _encode_column(values: Sequence[Any]) -> list[str]:
    """Return values in COPY's text format. Escaping is slow and rarely needed, so check the whole column first."""
    texts = list(map(_encode_value if bytes in map(type, values) else str, values))
    joined = "".join(texts)
    if any(chr(code) in joined for code in ESCAPES):
        texts = [text.translate(ESCAPES) for text in texts]
    if None in values:
        texts = [NULL if value is None else text for value, text in zip(values, texts, strict=True)]
    return texts


def _encode_value(value: object) -> str:
    return rf"\x{value.hex()}" if isinstance(value, bytes) else str(value)
