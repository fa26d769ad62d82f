"""Test a backup by restoring it into a temporary database, and record the last success in the data folder."""

from __future__ import annotations

import time
from contextlib import closing
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.admin.commands import backup_file
from cloudgrpc.common.language import tr, trn
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.certificate_authority import DAY_S
from cloudgrpc.common.trust.secrets import load_existing_master_keys
from cloudgrpc.config import Database
from cloudgrpc.core.units import format_day
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta import db, schema
from cloudgrpc.gateway.meta.backups import restoring
from cloudgrpc.gateway.meta.encryption import sealing, stored_keys
from cloudgrpc.gateway.process.restore_folders import create_scratch_folder
from cloudgrpc.host.doctor.checks_database import report_damaged_keys
from cloudgrpc.host.doctor.findings import DoctorFinding, from_error, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.config import Config

CHECK = "restore"
# The gateway looks for this name in the report to distinguish damaged keys from a backup that can't be restored.
KEYS_CHECK = "keys"

# A marker file whose modification time is the time of the last successful restore test.
MARKER_FILE = "restore-tried"

VALID_DAYS = 90


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    advice = tr("Fetch one of your saved backups, then run: {cloudgrpc:doctor --try-restore FILE}")
    marker = config.data_folder / MARKER_FILE
    if not marker.exists():
        yield make_problem(CHECK, tr("never tested on this machine"), advice)
        return
    last_tested_s = marker.stat().st_mtime
    message = tr("last tested successfully on {day}", day=format_day(int(last_tested_s * 1_000_000)))
    yield (
        make_problem(CHECK, message, advice)
        if time.time() - last_tested_s > VALID_DAYS * DAY_S
        else make_ok(CHECK, message)
    )


def try_restore(config: Config, path: Path) -> DoctorFinding:
    """Test restoring a backup with this machine's master keys, without opening the live database.

    This implements `doctor --try-restore`. A success is recorded in the data folder, so that `doctor --production` can
    report its date later.
    """
    try:
        made_at = backup_file.read(path).made_at
        with create_scratch_folder(config.data_folder) as folder:
            rows, damaged_keys = _restore(config, path, folder)
        if damaged_keys:
            return report_damaged_keys(KEYS_CHECK, damaged_keys)
        message = trn(
            "{path} (created {time}, {n} row) can be restored with this machine's keys",
            "{path} (created {time}, {n} rows) can be restored with this machine's keys",
            sum(rows.values()),
            path=path,
            time=made_at,
        )
        private_files.write(config.data_folder / MARKER_FILE, f"{made_at}\n".encode())
    except CloudError as error:
        return from_error(CHECK, error)
    except OSError as error:
        message = tr(
            "couldn't run the test in {data_folder}: {reason}",
            data_folder=config.data_folder,
            reason=describe_os_error(error),
        )
        return make_problem(
            CHECK, message, tr("Run doctor as the same user as the gateway, and with the same data folder.")
        )
    return make_ok(CHECK, message)


def _restore(config: Config, path: Path, folder: Path) -> tuple[dict[str, int], int]:
    """Restore the backup at `path` into a new SQLite database in `folder`, and unwrap all its keys.

    Return the number of rows in each table and the number of damaged keys.

    `sealing.bind` temporarily gives this process the machine's master keys, so the test also shows whether they match
    the backup.
    """
    keys = load_existing_master_keys(config)
    sealing.bind(lambda: keys)
    try:
        with path.open("rb") as file, closing(db.open_database(Database(), folder)) as database:
            database.call(schema.migrate)
            restored = database.call(restoring.restore, file, "doctor")
            return restored.rows, database.call(stored_keys.check, with_files=True).damaged_count
    finally:
        sealing.bind(None)
