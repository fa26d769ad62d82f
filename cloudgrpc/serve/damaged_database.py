"""Detect a damaged SQLite database, and move it out of the way of a recovery.

`--recover` only requests the move, in the state file. The server carries it out, because it has to stop the gateway
first. The request stays until every file has moved, so an interrupted move continues at the next start.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.actions.backups.corruption_monitor import DAMAGE_FILE
from cloudgrpc.deployment import format_command
from cloudgrpc.meta.backups import inspection
from cloudgrpc.meta.db import SQLITE_FILE
from cloudgrpc.serve.state import edit_state
from cloudgrpc.servers.data_folder import lock_data_folder
from cloudgrpc.terminal.language import tr
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config


def is_damaged(config: Config) -> bool:
    """Check the whole database, which can take minutes. Raises: DatabaseUnavailable."""
    path = config.data_folder / SQLITE_FILE
    return not config.database.host and path.exists() and inspection.is_sqlite_damaged(path)


def describe(data_folder: Path) -> str:
    return tr(
        "The database in {folder} is damaged, so the server can't start.\n"
        "To keep the damaged file and restore the backup from the disks, run:  {command}",
        folder=data_folder,
        command=format_command("serve", "--recover"),
    )


def choose_folder_name() -> str:
    return time.strftime("damaged-database-%Y%m%d-%H%M%S", time.gmtime())


def move_aside(data_folder: Path) -> None:
    """Carry out the requested move. Raises: FolderInUse if a gateway is running; LocalFile."""
    with lock_data_folder(data_folder), edit_state(data_folder) as state:
        target = data_folder / state.move_database_to
        private_files.make_folder(target)
        for name in (SQLITE_FILE, f"{SQLITE_FILE}-wal", f"{SQLITE_FILE}-shm", DAMAGE_FILE):
            if (data_folder / name).exists():
                private_files.rename(data_folder / name, target / name)
        state.move_database_to = ""
