"""Move a damaged SQLite database out of the way of a recovery.

`--recover` only requests the move, in the state file. The server carries it out, because it has to stop the gateway
first. The request stays until every file has moved, so an interrupted move continues at the next start.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.language import tr
from cloudgrpc.gateway.process.data_folder import lock_data_folder
from cloudgrpc.host.serve.state import edit_state
from cloudgrpc.host.setup import recovery_damage

if TYPE_CHECKING:
    from pathlib import Path


def describe(data_folder: Path) -> str:
    return tr(
        "The database in {folder} is damaged, so the server can't start.\n"
        "To keep the damaged file and restore the backup from the disks, run:  {command}",
        folder=data_folder,
        command=format_command("serve", "--recover"),
    )


def move_aside(data_folder: Path) -> None:
    """Carry out the requested move. Raises: FolderInUse if a gateway is running; LocalFile."""
    with lock_data_folder(data_folder), edit_state(data_folder) as state:
        recovery_damage.move_database(data_folder, data_folder / state.move_database_to)
        state.move_database_to = ""
