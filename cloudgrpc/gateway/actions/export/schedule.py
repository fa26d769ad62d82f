"""Track when the nightly export last succeeded, and warn if it's overdue.

`setup` creates the record in the data folder, and each complete export to the scheduled folder renews it. The timer
belongs to the machine, so the record isn't stored in the database and doesn't move with the data to another server.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.common.system import clock
from cloudgrpc.common.trust import private_files
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.exported_account import EARLIER_FOLDER, INCOMPLETE_FOLDER, STATE_FOLDER
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, ExportOverdue

if TYPE_CHECKING:
    from pathlib import Path

RECORD_FILE = "nightly-export.json"

# Long enough that a disk that's only plugged in once a week doesn't trigger a warning.
OVERDUE_US = 8 * DAY_US


class ExportSchedule(msgspec.Struct, frozen=True):
    """The nightly export's folder. `since_at` is the time of its last success, or of its setup if there was none."""

    folder: str
    since_at: int


def read(data_folder: Path) -> ExportSchedule | None:
    try:
        return msgspec.json.decode((data_folder / RECORD_FILE).read_bytes(), type=ExportSchedule)
    except OSError, msgspec.DecodeError:
        return None


def renew(data_folder: Path, folder: Path) -> None:
    """Restart the countdown to the overdue warning. Raises: LocalFile."""
    private_files.write(data_folder / RECORD_FILE, msgspec.json.encode(ExportSchedule(str(folder), clock.wall_us())))


def list_entries(folder: Path) -> list[Path]:
    """Return the entries that exports have created in a folder, which may contain other files too. Raises: OSError."""
    state_folder = folder / STATE_FOLDER
    if not state_folder.is_dir():
        return []
    details = [file for file in folder.glob("*@*.json") if os.path.lexists(file.with_suffix(""))]
    accounts = [file.with_suffix("") for file in details]
    return [*details, *accounts, folder / EARLIER_FOLDER, folder / INCOMPLETE_FOLDER, state_folder]


async def get_warnings(data_folder: Path) -> list[AdminWarning]:
    schedule = read(data_folder)
    if schedule is None or clock.wall_us() - schedule.since_at < OVERDUE_US:
        return []
    return [ExportOverdue(folder=schedule.folder, since_at=schedule.since_at)]
