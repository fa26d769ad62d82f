"""Copy the source, or turn a copy into a later version, whose migration adds a table and a column."""

from __future__ import annotations

import shutil
from contextlib import contextmanager
from typing import TYPE_CHECKING

from support.processes.program import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

NEXT_STEP = "9999_next"
MIGRATION = """
def up(_migrator, db):
    db.execute_sql("CREATE TABLE pet (name TEXT PRIMARY KEY, account_id TEXT REFERENCES account (account_id))")
    db.execute_sql("ALTER TABLE account ADD COLUMN motto TEXT")
"""


def copy_source(folder: Path) -> Path:
    """Copy what's needed to run this version or build its image to a new folder, and return the folder."""
    # Leave out the data and secrets of a server that a developer has started from this checkout.
    private = shutil.ignore_patterns("data", "recovered", "secrets", "tls", ".env")
    shutil.copytree(ROOT / "scripts/deploy", folder / "scripts/deploy", ignore=private)
    for name in ("cloudgrpc", "scripts/locks"):
        shutil.copytree(ROOT / name, folder / name, symlinks=True)
    for name in (".dockerignore", "config.toml", "LICENSE", "pyproject.toml", "README.md"):
        shutil.copy(ROOT / name, folder)
    return folder


@contextmanager
def add_next_migration(folder: Path) -> Iterator[Path]:
    """Temporarily turn a copy of the source into the later version."""
    migration = folder / f"cloudgrpc/gateway/meta/migrations/{NEXT_STEP}.py"
    migration.write_text(MIGRATION)
    table_list = folder / "cloudgrpc/gateway/meta/backups/database_reset.py"
    original = table_list.read_text()
    table_list.write_text(f'{original}OWN_TABLES.append("pet")\n')
    yield folder
    migration.unlink()
    table_list.write_text(original)
