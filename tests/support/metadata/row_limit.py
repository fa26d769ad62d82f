"""Fail any write transaction that changes too many rows, in the test process or its clusters' gateways.

SQLite has a single writer, so a large transaction makes everyone wait. The guard only sees the data that a test
creates, so any feature whose work grows with the size of a drive needs one test with a few thousand items. Only SQLite
is checked, because it counts rows for free and both databases run the same steps.
"""

from __future__ import annotations

import functools
import os
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.gateway.meta.db import Database, is_postgres
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.sqlite_writer import MAX_CHANGED_ROWS

if TYPE_CHECKING:
    from collections.abc import Callable

# Migrations, restores and the change log have to be atomic, and no user's request starts them.
EXEMPT_MODULES = (
    "cloudgrpc.gateway.actions.backups.",
    "cloudgrpc.gateway.meta.backups.",
    "cloudgrpc.gateway.meta.schema",
    "cloudgrpc.host.database.",
)


class TooManyRowsChanged(AssertionError):
    pass


def log_path() -> Path:
    """Return the file that lists the violations of this test process and its clusters."""
    return Path(tempfile.gettempdir()) / f"cloudgrpc-row-limit-{os.getpid()}"


def take_violations() -> str:
    """Return the violations since the last call, one per line."""
    log = log_path()
    if not log.exists():
        return ""
    violations = log.read_text()
    log.unlink()
    return violations


def install(log: Path) -> None:
    """Check every write in this process from now on. Violations are rolled back and added to `log`."""
    run, call = Database.run, Database.call

    async def guarded_run(database: Database, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        return await run(database, _guard(function, log), *args, **kwargs)

    def guarded_call(database: Database, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        return call(database, _guard(function, log), *args, **kwargs)

    Database.run = guarded_run  # type: ignore[method-assign, assignment]
    Database.call = guarded_call  # type: ignore[method-assign, assignment]


def _guard(function: Callable[..., Any], log: Path) -> Callable[..., Any]:
    named = function
    while isinstance(named, functools.partial):
        named = named.func
    module = getattr(named, "__module__", None) or ""
    # The tests' own functions may insert any number of rows, to set up a large drive quickly.
    if is_postgres() or not module.startswith("cloudgrpc.") or module.startswith(EXEMPT_MODULES):
        return function

    def guarded(*args: Any, **kwargs: Any) -> Any:
        connection = DATABASE.connection()
        changes_before = connection.total_changes
        result = function(*args, **kwargs)
        row_count = connection.total_changes - changes_before
        if row_count > MAX_CHANGED_ROWS:
            message = (
                f"{module}.{getattr(named, '__name__', named)} changed {row_count:,} rows in one transaction, but the"
                f" limit is {MAX_CHANGED_ROWS:,}. Split it into steps: see actions/large_operations.py."
            )
            with log.open("a") as file:
                file.write(f"{message}\n")
            raise TooManyRowsChanged(message)
        return result

    return guarded
