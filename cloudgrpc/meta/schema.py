"""Create and update the database schema by numbered migrations."""

from __future__ import annotations

import importlib.util
from typing import TYPE_CHECKING

from playhouse.migrations import Runner

from cloudgrpc.errors import CopyUnfinished, SchemaNewer
from cloudgrpc.meta import schema_steps
from cloudgrpc.meta.accounts import mailboxes, notices, quota
from cloudgrpc.meta.db import is_postgres, lift_timeouts, now
from cloudgrpc.meta.files import invalid_names, missing_types, names, totals
from cloudgrpc.meta.models import DATABASE, Cluster, new_id
from cloudgrpc.meta.photos import media
from cloudgrpc.meta.sharing import ended_shares, share_names

if TYPE_CHECKING:
    from collections.abc import Collection

    import peewee

# This is the arbitrary number of a PostgreSQL advisory lock. It is the same in all gateways.
LOCK = 0x636C6F7564

# While a database is being copied from SQLite to PostgreSQL, the new one has this table, see meta.database.copy_target.
COPYING = "database_copy"

# The triggers of `meta.database.change_triggers` have names that begin with this. No migration creates them.
MARKING_PREFIX = "change_log_"

SQLITE_TRIGGERS = "SELECT name, tbl_name FROM sqlite_master WHERE type = 'trigger'"
POSTGRES_TRIGGERS = """SELECT tgname, relname FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
    WHERE NOT tgisinternal AND pg_table_is_visible(tgrelid)"""


def migrate(last: str | None = None) -> list[str]:
    """Apply the missing migrations in order, all of them or up to `last`, and return their names.

    Gateways that start at the same time wait for each other.

    Raises: SchemaNewer if the database has migrations that this version does not know. CopyUnfinished if the copy from
    SQLite to this database is not complete. In both cases the database is not changed.
    """
    # The first check comes before the wait for the lock, because a running copy holds the lock until its end.
    _check_copy_finished()
    _lock_schema()
    # The second check is needed, because a copy may have begun and failed during the wait.
    _check_copy_finished()
    runner = Runner(DATABASE.obj, directory=str(schema_steps.FOLDER), table_name="schema_step")
    unknown = sorted(step.name for step in runner.status() if step.path is None)
    if unknown:
        raise SchemaNewer(steps=", ".join(unknown))
    if any(not step.applied for step in runner.status()):
        # They name columns, which a migration may drop. The gateway creates them again.
        drop_marking_triggers()
    applied: list[str] = runner.up(last)
    if applied and applied[-1] == schema_steps.known()[-1]:
        fill_derived()
    return applied


def marking_triggers() -> dict[str, str]:
    """Return the table of each trigger that marks changes for the change log, by the trigger's name."""
    found = DATABASE.execute_sql(POSTGRES_TRIGGERS if is_postgres() else SQLITE_TRIGGERS).fetchall()
    return {name: table for name, table in found if name.startswith(MARKING_PREFIX)}


def drop_marking_triggers() -> None:
    for name, table in marking_triggers().items():
        DATABASE.execute_sql(f"DROP TRIGGER {name} ON {table}" if is_postgres() else f"DROP TRIGGER {name}")


def fill_derived() -> None:
    """Compute the columns that an older database or backup lacks and that follow from other rows.

    This uses today's code, which needs today's schema. So it runs after the last migration, and never inside one.
    """
    invalid_names.replace_controls()
    names.add_sort_keys()
    share_names.name_older_shares()
    share_names.replace_controls()
    ended_shares.watch_older()
    quota.recount_items()
    mailboxes.record_existing()
    missing_types.fill()
    media.add_missing()
    notices.add_missing_jobs()
    totals.recount()


def fill_restored(steps_of_backup: Collection[str]) -> None:
    """Call `fill` of the migrations that a restored backup lacks, where the defaults of new columns are not enough."""
    for name in sorted(set(steps()) - set(steps_of_backup)):
        spec = importlib.util.spec_from_file_location(name, schema_steps.FOLDER / f"{name}.py")
        if spec and spec.loader:
            spec.loader.exec_module(migration := importlib.util.module_from_spec(spec))
            if hasattr(migration, "fill"):
                migration.fill(DATABASE.obj)


def _check_copy_finished() -> None:
    """Check that the database is not an incomplete copy. Raises: CopyUnfinished."""
    engine: peewee.Database = DATABASE.obj
    if engine.table_exists(COPYING):
        raise CopyUnfinished


def steps() -> list[str]:
    """Return the names of the migrations that were applied to this database, in order."""
    return sorted(name for (name,) in DATABASE.execute_sql("SELECT name FROM schema_step").fetchall())


def is_new() -> bool:
    """Return whether no gateway has opened this database yet."""
    return not Cluster.select().exists()


def cluster_id() -> str:
    """Return the ID of the cluster to which this database belongs. In a new database, create the cluster.

    Gateways that open a new database at the same time get the same ID.
    """
    _lock_schema()
    row = Cluster.get_or_none()
    if row is None:
        row = Cluster.create(cluster_id=new_id(), created_at=now())
    return row.cluster_id


def _lock_schema() -> None:
    """Lock the schema until the transaction ends. SQLite needs no lock, because it has only one writer at a time."""
    lift_timeouts()
    if is_postgres():
        DATABASE.execute_sql("SELECT pg_advisory_xact_lock(%s)", (LOCK,))
