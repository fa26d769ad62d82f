"""Measure database work in a way that doesn't depend on the machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.gateway.meta.db import is_postgres, prefer_indexes
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Callable


def measure_work(function: Callable[[], object]) -> int:
    """Run a function, and return the number of SQLite VM steps it took or PostgreSQL rows it read."""
    if is_postgres():
        prefer_indexes()  # as PostgreSQL does for large tables
        ours = "pg_class WHERE relnamespace = 'public'::regnamespace"
        read = f"SELECT SUM(pg_stat_get_xact_tuples_returned(oid)) FROM {ours}"
        (before,) = DATABASE.execute_sql(read).fetchone()
        function()
        return int(DATABASE.execute_sql(read).fetchone()[0] - before)
    steps: list[None] = []
    connection: Any = DATABASE.obj.connection()
    connection.set_progress_handler(lambda: steps.append(None), 1)
    function()
    connection.set_progress_handler(None, 1)
    return len(steps)
