"""Unpacks the archives written by make.py: a data folder, a database dump and a list of the expected contents."""

from __future__ import annotations

import json
import subprocess
import tarfile
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.servers.postgres import wheel_install

if TYPE_CHECKING:
    from support.servers.postgres import Database

HERE = Path(__file__).resolve().parent
ENGINES = ("sqlite", "postgres")
# The schemas of 0.10.0 and of the last release, which also name their archives.
SCHEMA_0_10_0 = "0034_s3"
LAST_RELEASE = "0048_teams"
BACKUP_FILE = "metadata.backup"


def archive_path(step: str, engine: str) -> Path:
    return HERE / f"{step}.{engine}.tar.gz"


def unpack(step: str, engine: str, folder: Path, database: Database | None = None) -> dict[str, Any]:
    """Unpack an archive into `folder`, load its dump into the empty `database`, and return the expected data."""
    with tarfile.open(archive_path(step, engine)) as packed:
        # This filter preserves folder permissions.
        packed.extractall(folder, filter="tar")
    if database is not None:
        load_dump(folder / "database.sql", database)
    expected: dict[str, Any] = json.loads((folder / "truth.json").read_text())
    return expected


def load_dump(dump: Path, database: Database) -> None:
    args = ["-h", database.host, "-p", str(database.port), "-U", database.user, "-d", database.name]
    psql = [str(wheel_install() / "bin" / "psql"), "-q", "-X", "-v", "ON_ERROR_STOP=1", "-f", str(dump), *args]
    subprocess.run(psql, stdout=subprocess.DEVNULL, check=True)


def list_periods(user) -> list[list[Any]]:
    """Return the size and dates of each period in a user's plan."""
    sources = user.cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=user.token)).sources
    return [[source.storage_bytes, source.valid_from, source.valid_until] for source in sources if source.valid_until]
