"""Test whether PostgreSQL's disk has space for new pages."""

from contextlib import suppress

import peewee

from cloudgrpc.gateway.meta.models import DATABASE

# About 1 MB, which is what a few hundred uploads add.
ROWS = 30_000


def write_new_pages() -> None:
    """Fill a temporary table, unless the database user isn't allowed to create one."""
    with suppress(peewee.ProgrammingError), DATABASE.atomic():
        DATABASE.execute_sql(f"CREATE TEMPORARY TABLE growth_test ON COMMIT DROP AS SELECT generate_series(1, {ROWS})")
