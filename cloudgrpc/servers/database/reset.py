"""Empty the configured database, for development."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_size
from cloudgrpc.errors import DatabaseInUse, DatabasePrecious, FolderInUse
from cloudgrpc.meta import db
from cloudgrpc.meta.database import resetting
from cloudgrpc.servers.data_folder import check_database, held
from cloudgrpc.terminal.terminal import check_can_ask, confirm_by_name

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.meta.database.resetting import Holdings

LEFT = """The database is now empty. The next gateway to start with it will create a new cluster.
Keep the node folders and secrets/. Backups don't include file contents, so a restore needs both.
To restore a backup, start the gateway and run: cloudgrpc admin backups
A new cluster will reject these folders. Start its nodes with a different --data-dir and,
if it uses certificates, a new join code from: cloudgrpc certs invite ID"""


def run(config: Config, args: argparse.Namespace) -> None:
    """Run `cloudgrpc admin reset-database`.

    Raises: UsageWrong, LocalFile, DatabaseInUse, DatabasePrecious, DatabaseUnavailable.
    """
    check_can_ask(args)
    description = db.describe(config.database, config.data_folder)
    path = config.data_folder / db.SQLITE_FILE
    if not config.database.host:
        check_database(path, "there's no database to empty")
    with _alone(config, description), resetting.opened(config.database, config.data_folder):
        found = resetting.holdings()
        if reason := _precious(found):
            if not args.force:
                raise DatabasePrecious(database=description, reason=reason)
            print(f"This database appears to be in production use: {reason}.")
        resetting.check_unused(description)
        print(_losses(description, found), flush=True)
        name = config.database.name if config.database.host else config.data_folder.name
        if not args.yes and not confirm_by_name(f"Type {name} to empty the database: ", name):
            return
        resetting.reset(description)
    print(LEFT)


@contextlib.contextmanager
def _alone(config: Config, description: str) -> Iterator[None]:
    """Lock the data folder to stop gateways from opening its SQLite database.

    PostgreSQL doesn't need a lock, because `resetting.check_unused` detects gateways by their database connections.
    """
    if config.database.host:
        yield
        return
    try:
        with held(config.data_folder):
            yield
    except FolderInUse as error:
        raise DatabaseInUse(database=description, user="a gateway or a copy operation") from error


def _precious(found: Holdings) -> str:
    if found.live_payments:
        return f"it has {found.live_payments} completed payments made with real money"
    if found.far_nodes:
        return f"nodes on other machines are online ({', '.join(found.far_nodes[:5])})"
    return ""


def _losses(description: str, found: Holdings) -> str:
    if found.is_empty:
        return f"{description} has no accounts or nodes."
    return (
        f"{description}. The following will be permanently deleted:\n  accounts  {found.accounts:,}\n  files     "
        f"{found.files:,}, {format_size(found.file_bytes)} including previous versions\n  payments  "
        f"{found.payments:,}\n  nodes     {found.nodes:,}"
    )
