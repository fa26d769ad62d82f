"""Remember when the nightly export last succeeded, and warn when that is long ago.

`setup` creates the record in the data folder, and each complete export to its folder renews it. The timer belongs to
the machine, so the record is not in the database, and does not follow the drive to another server.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.monitoring.concerns import Concern, ExportOverdue
from cloudgrpc.system import clock
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    from pathlib import Path

RECORD = "nightly-export.json"
# An export keeps its index in this subfolder, which also marks a folder as an export.
STATE_FOLDER = ".cloudgrpc-export"
EARLIER_FOLDER = "earlier"
INCOMPLETE_FOLDER = "incomplete"

# A disk that leaves its drawer once a week causes no warning.
OVERDUE_US = 8 * DAY_US


class Schedule(msgspec.Struct, frozen=True):
    """The folder of the nightly export. `since_at` is its last success, or else when it was set up."""

    folder: str
    since_at: int


def read(data_folder: Path) -> Schedule | None:
    try:
        return msgspec.json.decode((data_folder / RECORD).read_bytes(), type=Schedule)
    except (OSError, msgspec.DecodeError):
        return None


def renew(data_folder: Path, folder: Path) -> None:
    """Count the time until the warning from now. Raises: LocalFile."""
    private_files.write(data_folder / RECORD, msgspec.json.encode(Schedule(str(folder), clock.wall_us())))


async def concerns(data_folder: Path) -> list[Concern]:
    schedule = read(data_folder)
    if schedule is None or clock.wall_us() - schedule.since_at < OVERDUE_US:
        return []
    return [ExportOverdue(folder=schedule.folder, since_at=schedule.since_at)]
