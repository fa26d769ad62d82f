"""Migrate an empty database once, so that each test cluster can start from a copy.

Migrations account for two thirds of a new gateway's start-up time. They run in a separate process, because a process's
models are bound to a single database, which a test may be using.
"""

from __future__ import annotations

import functools
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.db import SQLITE_FILE
from support.processes.program import ROOT

if TYPE_CHECKING:
    from support.servers.postgres import Database

MIGRATE = """
import json, sys
from pathlib import Path
from cloudgrpc import config
from cloudgrpc.gateway.meta import db, schema

database = db.open_database(config.Database(**json.loads(sys.argv[2])), Path(sys.argv[1]))
database.call(schema.migrate)
database.close()
"""


def copy_into(data_folder: Path) -> None:
    """Copy a migrated database into a data folder that has none. It doesn't belong to a cluster yet."""
    file = data_folder / SQLITE_FILE
    if not file.exists():
        file.touch(mode=0o600)
        file.write_bytes(_migrated_file())


def migrate_postgres(database: Database) -> None:
    """Migrate an empty PostgreSQL database to the current schema. It doesn't belong to a cluster yet."""
    with tempfile.TemporaryDirectory() as folder:
        _migrate(folder, {"host": database.host, "port": database.port, "name": database.name, "user": database.user})


@functools.cache
def _migrated_file() -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        _migrate(folder, {})
        return (Path(folder) / SQLITE_FILE).read_bytes()


def _migrate(data_folder: str, settings: dict[str, object]) -> None:
    subprocess.run([sys.executable, "-c", MIGRATE, data_folder, json.dumps(settings)], cwd=ROOT, check=True)
