"""Unpack the source and the archived databases of earlier releases."""

from __future__ import annotations

import functools
import subprocess
import tarfile
from typing import IO, TYPE_CHECKING, cast

from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.gateway.meta.db import SQLITE_FILE
from support.processes.program import ROOT
from upgrades.saved_archives import HERE, archive_path

if TYPE_CHECKING:
    from pathlib import Path


STEPS = schema_steps.list_names()
ARCHIVED_STEPS = sorted(path.name.removesuffix(".sqlite.tar.gz") for path in HERE.glob("*_*.sqlite.tar.gz"))


def check_out(commit, folder):
    archive = subprocess.check_output(["git", "archive", commit, "cloudgrpc", "config.toml"], cwd=ROOT)
    folder.mkdir()
    subprocess.run(["tar", "-xC", folder], input=archive, check=True)
    return folder


def unpack_database(step: str, folder: Path) -> Path:
    path = folder / SQLITE_FILE
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(read_archived_database(step))
    return path


@functools.cache
def read_archived_database(step: str) -> bytes:
    """Extract only the database from the archive, since unpacking hundreds of node folders is slow."""
    with (
        tarfile.open(archive_path(step, "sqlite")) as packed,
        cast("IO[bytes]", packed.extractfile(f"data/{SQLITE_FILE}")) as file,
    ):
        return file.read()
