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

LEFT = """The database is empty. The next gateway that starts on it creates a new cluster.
Keep the nodes' folders and secrets/: a backup holds no file contents, and needs both.
To restore one, start the gateway and see: cloudgrpc admin backups
A new cluster refuses these folders. Start its nodes with another --data-dir and, if it
uses certificates, with a new code of: cloudgrpc certs invite ID"""


def run(config: Config, args: argparse.Namespace) -> None:
    """Run `cloudgrpc admin reset-database`.

    Raises: UsageWrong, LocalFile, DatabaseInUse, DatabasePrecious, DatabaseUnavailable.
    """
    check_can_ask(args)
    description = db.describe(config.database, config.data_folder)
    path = config.data_folder / db.SQLITE_FILE
    if not config.database.host:
        check_database(path, "there is no database to empty")
    with _alone(config, description), resetting.opened(config.database, config.data_folder):
        found = resetting.holdings()
        if reason := _precious(found):
            if not args.force:
                raise DatabasePrecious(database=description, reason=reason)
            print(f"It looks like one that people use: {reason}.")
        resetting.check_unused(description)
        print(_losses(description, found), flush=True)
        name = config.database.name if config.database.host else config.data_folder.name
        if not args.yes and not confirm_by_name(f"Type {name} to empty it: ", name):
            return
        resetting.reset(description)
    print(LEFT)


@contextlib.contextmanager
def _alone(config: Config, description: str) -> Iterator[None]:
    """Keep gateways from opening an SQLite database by locking its data folder.

    PostgreSQL needs no lock: `resetting.check_unused` detects gateways by their database connections.
    """
    if config.database.host:
        yield
        return
    try:
        with held(config.data_folder):
            yield
    except FolderInUse as error:
        raise DatabaseInUse(database=description, user="a gateway or a copy") from error


def _precious(found: Holdings) -> str:
    if found.live_payments:
        return f"{found.live_payments} payments with real money were completed"
    if found.far_nodes:
        return f"nodes on other machines are online ({', '.join(found.far_nodes[:5])})"
    return ""


def _losses(description: str, found: Holdings) -> str:
    if found.is_empty:
        return f"{description}: there are no accounts and no nodes."
    return (
        f"{description}. This will be permanently lost:\n"
        f"  accounts  {found.accounts:,}\n"
        f"  files     {found.files:,}, {format_size(found.file_bytes)} with their versions\n"
        f"  payments  {found.payments:,}\n"
        f"  nodes     {found.nodes:,}"
    )
