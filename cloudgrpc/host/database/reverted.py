"""Tell the server that its database was reverted to a snapshot, which it can't always find out by itself."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.terminal import check_can_ask, confirm
from cloudgrpc.errors import UsageWrong
from cloudgrpc.gateway.meta import db, schema, schema_steps
from cloudgrpc.gateway.meta.backups import rollback, upgrade_backup
from cloudgrpc.gateway.process.data_folder import check_database

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config


def run(config: Config, args: argparse.Namespace) -> None:
    """Run `cloudgrpc admin mark-reverted`. Raises: UsageWrong, LocalFile, DatabaseUnavailable."""
    check_can_ask(args)
    if not config.database.host:
        check_database(config.data_folder / db.SQLITE_FILE, "there's no database to mark")
    with closing(db.open_database(config.database, config.data_folder)) as database:
        if not database.call(_has_current_schema):
            raise UsageWrong(reason="this version hasn't used the database yet; start the gateway with users kept out")
        if not args.yes and not confirm("Sign everyone out, and tell sync apps to upload their newer files again?"):
            return
        database.call(rollback.mark_reverted)
    print("Everyone has been signed out, and sync apps will keep their newer files. You can now let users connect.")


def _has_current_schema() -> bool:
    return upgrade_backup.has_cluster() and set(schema.list_applied_migrations()) == set(schema_steps.list_names())
