"""Go back to this version after a newer one has migrated the database."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import LocalFile
from cloudgrpc.languages import placeholders
from cloudgrpc.meta import db, schema_steps
from cloudgrpc.meta.backups import database_reset, snapshots, upgrade_backup
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.servers.data_folder import check_database
from cloudgrpc.servers.database.reset import lock_out_gateways
from cloudgrpc.servers.gateway import upgrade_backups
from cloudgrpc.terminal import render
from cloudgrpc.terminal.terminal import check_can_ask, confirm
from cloudgrpc.text.reasons import describe_os_error
from cloudgrpc.trust.secrets import load_existing_master_keys

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    from cloudgrpc.config import Config

DONE_MESSAGE = """The database has been rolled back. Start the server, which will be read-only at first.
{remedy:allow_changes}"""


def run(config: Config, args: argparse.Namespace) -> None:
    """Run `cloudgrpc admin rollback-database`.

    Raises: UsageWrong, LocalFile, BackupUnreadable, DatabaseInUse, DatabaseUnavailable, MasterKeyMissing.
    """
    check_can_ask(args)
    description = db.describe(config.database, config.data_folder)
    if not config.database.host:
        check_database(config.data_folder / db.SQLITE_FILE, "there's no database to roll back")
    with lock_out_gateways(config, description):
        with database_reset.connect(config.database, config.data_folder):
            if not upgrade_backup.is_from_newer_version():
                print(f"CloudGrpc {__version__} can already use this database, so there's nothing to roll back.")
                return
            database_reset.check_unused(description)
            path = _find_backup(config)
            print(_describe_losses(path), flush=True)
        if not args.yes and not confirm("Roll back the database?"):
            return
        _roll_back(config, path)
    print(placeholders.fill(DONE_MESSAGE, {}))


def _find_backup(config: Config) -> Path:
    """Return the newest backup that this version can restore. Raises: LocalFile."""
    paths = [upgrade_backups.get_path(config, step) for step in reversed(schema_steps.list_names())]
    for path in paths:
        if path.exists():
            return path
    raise LocalFile(
        path=paths[0],
        reason="there's no backup from before the upgrade; it may have expired, so start the newer version again",
    )


def _describe_losses(path: Path) -> str:
    """Verify the backup, and describe what restoring it would lose. Raises: BackupUnreadable, LocalFile."""
    try:
        with path.open("rb") as file:
            made_at = upgrade_backup.verify(file).made_at
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
    files, accounts, _ = snapshots.count_created_since(made_at)
    return (
        f"This restores {path}, from {render.local_time(format_rfc3339(made_at))}. Later changes will be lost:\n"
        f"  uploaded files  {files:,}\n"
        f"  new accounts    {accounts:,}\n"
        "Payments, revocations and device keys are kept. Everyone will be signed out, and named admin keys revoked."
    )


def _roll_back(config: Config, path: Path) -> None:
    keys = load_existing_master_keys(config)
    sealing.bind(lambda: keys)
    newer_tables = upgrade_backups.read_table_names(config)
    with path.open("rb") as file, closing(db.open_database(config.database, config.data_folder)) as database:
        database.call(upgrade_backup.roll_back, file, newer_tables)
