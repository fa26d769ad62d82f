"""Empty the configured database, for development."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from cloudgrpc.base.languages import placeholders
from cloudgrpc.client.terminal.terminal import check_can_ask, confirm_by_name
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import DatabaseInUse, DatabasePrecious, FolderInUse
from cloudgrpc.gateway.meta import db
from cloudgrpc.gateway.meta.backups import database_reset
from cloudgrpc.gateway.process.data_folder import check_database, lock_data_folder

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.meta.backups.database_reset import DatabaseContents

DONE_MESSAGE = """The database is now empty. The next gateway to start with it will create a new cluster.
Keep the node folders and secrets/. Backups don't include file contents, so a restore needs both.
To restore a backup, start the gateway and run: {cloudgrpc:admin backups}
A new cluster will reject these folders. Start its nodes with a different --data-dir and,
if it uses certificates, a new join code from: {cloudgrpc:certs invite ID}"""


def run(config: Config, args: argparse.Namespace) -> None:
    """Run `cloudgrpc admin reset-database`.

    Raises: UsageWrong, LocalFile, DatabaseInUse, DatabasePrecious, DatabaseUnavailable.
    """
    check_can_ask(args)
    description = db.describe(config.database, config.data_folder)
    path = config.data_folder / db.SQLITE_FILE
    if not config.database.host:
        check_database(path, "there's no database to empty")
    with _lock_out_gateways(config, description), database_reset.connect(config.database, config.data_folder):
        contents = database_reset.count_contents()
        if reason := _detect_production_use(contents):
            if not args.force:
                raise DatabasePrecious(database=description, reason=reason)
            print(f"This database appears to be in production use: {reason}.")
        database_reset.check_unused(description)
        print(_describe_losses(description, contents), flush=True)
        name = config.database.name if config.database.host else config.data_folder.name
        if not args.yes and not confirm_by_name(f"Type {name} to empty the database: ", name):
            return
        database_reset.reset(description)
    print(placeholders.fill(DONE_MESSAGE, {}))


@contextlib.contextmanager
def _lock_out_gateways(config: Config, description: str) -> Iterator[None]:
    """Lock the data folder to stop gateways from opening its SQLite database.

    PostgreSQL doesn't need a lock, because `database_reset.check_unused` detects gateways by their database
    connections.
    """
    if config.database.host:
        yield
        return
    try:
        with lock_data_folder(config.data_folder):
            yield
    except FolderInUse as error:
        raise DatabaseInUse(database=description, user="a gateway or a copy operation") from error


def _detect_production_use(contents: DatabaseContents) -> str:
    if contents.live_payments:
        return f"it has {contents.live_payments} completed payments made with real money"
    if contents.far_nodes:
        return f"nodes on other machines are online ({', '.join(contents.far_nodes[:5])})"
    return ""


def _describe_losses(description: str, contents: DatabaseContents) -> str:
    if contents.is_empty:
        return f"{description} has no accounts or nodes."
    return (
        f"{description}. The following will be permanently deleted:\n  accounts  {contents.accounts:,}\n  files     "
        f"{contents.files:,}, {format_size(contents.file_bytes)} including previous versions\n  payments  "
        f"{contents.payments:,}\n  nodes     {contents.nodes:,}"
    )
