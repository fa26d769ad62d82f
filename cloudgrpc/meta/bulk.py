"""Insert many rows that come from a backup or another database."""

from __future__ import annotations

import io
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from cloudgrpc.meta.db import is_postgres
from cloudgrpc.meta.files.models import EntryChange
from cloudgrpc.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

# No value can look like this, because `ESCAPED` doubles every backslash.
NULL = r"\N"

ESCAPED = str.maketrans({"\\": r"\\", "\n": r"\n", "\r": r"\r", "\t": r"\t"})


@contextmanager
def keeping_stamps() -> Iterator[None]:
    """Let the block's rows keep the stamps and sizes that they bring along, which triggers would count again.

    A stamp is a value that changes with anything in or below a folder. On PostgreSQL, a setting switches the triggers
    off. On SQLite, the changes that they have queued are deleted before the commit would apply them.
    """
    if is_postgres():
        DATABASE.execute_sql("SET LOCAL cloudgrpc.copying = 'on'")
        yield
        DATABASE.execute_sql("SET LOCAL cloudgrpc.copying = 'off'")
    else:
        yield
        EntryChange.delete().execute()


def copy_in(cursor: Any, into: str, rows: Iterable[Sequence[Any]]) -> None:
    """Insert into PostgreSQL. `into` is the table with its columns, such as "account (account_id, email)"."""
    cursor.copy_expert(f"COPY {into} FROM STDIN", io.StringIO("".join(map(_line, rows))))


def _line(row: Sequence[Any]) -> str:
    return "\t".join(NULL if value is None else str(value).translate(ESCAPED) for value in row) + "\n"
