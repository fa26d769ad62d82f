"""Create and update the database schema using numbered migrations."""

from __future__ import annotations

from typing import TYPE_CHECKING

from playhouse.migrations import Runner

from cloudgrpc.errors import CopyUnfinished, SchemaNewer
from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.gateway.meta.db import disable_timeouts, is_postgres, now
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.models import DATABASE, Cluster, new_id

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    import peewee

# An arbitrary PostgreSQL advisory lock ID, shared by all gateways.
SCHEMA_LOCK_ID = 0x636C6F7564

# A table that exists in the target database during a copy from SQLite to PostgreSQL. See meta.backups.copy_target.
COPY_MARKER_TABLE = "database_copy"

# The name prefix of the triggers in `meta.backups.change_triggers`. They aren't created by migrations.
CHANGE_TRIGGER_PREFIX = "change_log_"

SQLITE_TRIGGERS = "SELECT name, tbl_name FROM sqlite_master WHERE type = 'trigger'"
POSTGRES_TRIGGERS = """SELECT tgname, relname FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
    WHERE NOT tgisinternal AND pg_table_is_visible(tgrelid)"""


def migrate(last: str | None = None, *, back_up: Callable[[], None] | None = None) -> list[str]:
    """Apply pending migrations in order, up to `last` if given, and return their names.

    Gateways that start at the same time wait for each other. `back_up` is called before the first change, and only if
    there's a migration to apply.

    Raises: SchemaNewer if the database has migrations that this version doesn't know about. CopyUnfinished if the copy
    from SQLite to this database is incomplete. In both cases, the database is left unchanged.
    """
    # Check before waiting for the lock, because a running copy holds the lock until it finishes.
    _check_copy_finished()
    _lock_schema()
    # Check again, because a copy may have started and failed while we were waiting.
    _check_copy_finished()
    runner = Runner(DATABASE.obj, directory=str(schema_steps.FOLDER), table_name="schema_step")
    unknown = sorted(step.name for step in runner.status() if step.path is None)
    if unknown:
        raise SchemaNewer(steps=", ".join(unknown))
    if any(not step.applied for step in runner.status()):
        if back_up:
            back_up()
        # The triggers refer to columns that a migration may drop. The gateway recreates them afterwards.
        drop_change_triggers()
    needs_backfills = backfills.are_needed(runner.applied())
    applied: list[str] = runner.up(last)
    if needs_backfills and applied[-1:] == schema_steps.list_names()[-1:]:
        backfills.run()
    return applied


def list_change_triggers() -> dict[str, str]:
    """Return the triggers that record changes for the change log, as a map from trigger name to table name."""
    triggers = DATABASE.execute_sql(POSTGRES_TRIGGERS if is_postgres() else SQLITE_TRIGGERS).fetchall()
    return {name: table for name, table in triggers if name.startswith(CHANGE_TRIGGER_PREFIX)}


def drop_change_triggers() -> None:
    for name, table in list_change_triggers().items():
        DATABASE.execute_sql(f"DROP TRIGGER {name} ON {table}" if is_postgres() else f"DROP TRIGGER {name}")


def _check_copy_finished() -> None:
    """Check that the database is not an incomplete copy. Raises: CopyUnfinished."""
    engine: peewee.Database = DATABASE.obj
    if engine.table_exists(COPY_MARKER_TABLE):
        raise CopyUnfinished


def list_applied_migrations() -> list[str]:
    """Return the names of the migrations that were applied to this database, in order."""
    return sorted(name for (name,) in DATABASE.execute_sql("SELECT name FROM schema_step").fetchall())


def check_not_newer(known_migrations: Collection[str]) -> list[str]:
    """Check that a newer gateway hasn't migrated the database, and return its migrations. Raises: SchemaNewer."""
    applied = list_applied_migrations()
    if unknown := [name for name in applied if name not in known_migrations]:
        raise SchemaNewer(steps=", ".join(unknown))
    return applied


def has_tables() -> bool:
    """Return whether a gateway or a copy from SQLite has created the tables."""
    return bool(DATABASE.obj.table_exists("schema_step"))


def is_new() -> bool:
    """Return whether no gateway has opened this database yet."""
    return not Cluster.select().exists()


def cluster_id() -> str:
    """Return the ID of the cluster this database belongs to, creating the cluster if the database is new.

    Gateways that open a new database at the same time get the same ID.
    """
    _lock_schema()
    row = Cluster.get_or_none()
    if row is None:
        row = Cluster.create(cluster_id=new_id(), created_at=now())
    return row.cluster_id


def _lock_schema() -> None:
    """Lock the schema until the transaction ends. SQLite needs no lock, because it has only one writer at a time."""
    disable_timeouts()
    if is_postgres():
        DATABASE.execute_sql("SELECT pg_advisory_xact_lock(%s)", (SCHEMA_LOCK_ID,))
