"""A restore drops indexes and constraints while loading rows. Test that they're recreated and reject bad rows."""

from __future__ import annotations

import io
import sqlite3
import tarfile
from contextlib import closing
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.backup_format import DIGEST_BYTES, FORMAT, BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.encryption.rotation import parse_master_keys
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.gateway.meta.backups import backup, restoring
from cloudgrpc.gateway.meta.db import SQLITE_FILE
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.models import DATABASE
from support.metadata import generated
from support.metadata.backups import another_database, back_up, find_faults, restore
from support.metadata.meta_database import sealing_with
from upgrades.saved_archives import archive_path

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.metadata.meta_database import Meta

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.lengthy]

# More rows than fit in a single INSERT.
FILES = 130
FILE_TABLES = ("entry", "version", "chunk", "extent", "copy", "media")
SQLITE_SCHEMA = ["SELECT name, sql FROM sqlite_master"]
POSTGRES_SCHEMA = [
    "SELECT indexname, indexdef FROM pg_indexes WHERE schemaname = 'public'",
    "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace",
    "SELECT tgname, pg_get_triggerdef(oid) FROM pg_trigger WHERE NOT tgisinternal",
]
DATABASE_FILE = f"data/{SQLITE_FILE}"
KEY_FILE = "data/secrets/master.key"
# The last migration of each release before 0.6.0.
RELEASED_SCHEMAS = ["0001_first", "0014_webdav", "0017_office_and_scale", "0018_bad_days", "0020_selling"]


@pytest.fixture(params=["sqlite", "postgres"])
def target(request: pytest.FixtureRequest, tmp_path: Path, full_backup: bytes) -> Iterator[Meta]:
    """Yield an empty database.

    This fixture depends on `full_backup` because only one database can be open at a time.
    """
    with another_database(request, request.param, tmp_path / "target") as meta:
        yield meta


@pytest.fixture(scope="module")
def full_backup(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> bytes:
    with another_database(request, "sqlite", tmp_path_factory.mktemp("source")) as meta:
        account_id = meta.enroll().account_id
        meta.add_node("node1")
        meta.add_node("node2")
        meta.run(generated.files, account_id, 0, FILES, 2)
        meta.run(backfills.run)
        return back_up(meta)


def read_schema(meta: Meta) -> list[Any]:
    queries = POSTGRES_SCHEMA if meta.is_postgres else SQLITE_SCHEMA
    return sorted((row for query in queries for row in meta.rows(query)), key=repr)


def read_parts(data: bytes) -> list[Any]:
    return list(backup_format.read([data[:-DIGEST_BYTES]], with_empty=True))


def read_rows(data: bytes, table: str) -> list[list[Any]]:
    return sorted((row for part in read_parts(data)[1:] if part.heading.table == table for row in part.rows), key=repr)


def change_last_row(data: bytes, table: str, changes: dict[str, Any]) -> bytes:
    """Return a backup with a valid digest in which the last row of `table` is modified.

    A value of `...` is copied from the previous row.
    """
    parts = read_parts(data)
    part = [part for part in parts[1:] if part.heading.table == table][-1]
    for column, value in changes.items():
        index = part.heading.columns.index(column)
        part.rows[-1][index] = part.rows[-2][index] if value is ... else value
    return b"".join(backup_format.write(parts))


def test_restore_keeps_every_row_index_constraint_and_trigger(target: Meta, full_backup: bytes) -> None:
    schema_before = read_schema(target)
    restore(target, full_backup)
    assert read_schema(target) == schema_before
    second_backup = back_up(target)
    for table in FILE_TABLES:
        assert len(read_rows(full_backup, table)) >= FILES
        assert read_rows(second_backup, table) == read_rows(full_backup, table), table
    target.check_totals()


def test_restore_rejects_broken_references_and_duplicates_and_changes_nothing(target: Meta, full_backup: bytes) -> None:
    schema_before = read_schema(target)
    rows_before = target.digest()
    cases: list[tuple[str, dict[str, Any]]] = [
        ("entry", {"parent_id": "missing"}),
        ("entry", {"account_id": "missing"}),
        ("version", {"entry_id": "missing"}),
        ("extent", {"version_id": "missing"}),
        ("extent", {"chunk_id": "missing"}),
        ("copy", {"chunk_id": "missing"}),
        ("copy", {"node_id": "missing"}),
        ("media", {"version_id": "missing"}),
        ("entry", {"parent_id": ..., "name_key": ...}),
        ("entry", {"entry_number": ...}),
        ("copy", {"chunk_id": ..., "node_id": ...}),
        ("copy", {"state": "unknown"}),
        ("chunk", {"checksum": None}),
    ]
    for table, changes in cases:
        with pytest.raises(BackupUnreadable, match="inconsistent"):
            restore(target, change_last_row(full_backup, table, changes))
        assert read_schema(target) == schema_before, (table, changes)
    assert target.digest() == rows_before
    assert restore(target, full_backup).rows["version"] == FILES


@pytest.mark.parametrize("target", ["sqlite"], indirect=True)
def test_sqlite_restore_sorts_on_disk_and_later_writes_use_memory_again(target: Meta, full_backup: bytes) -> None:
    in_files = 1
    in_memory = 2

    def read_temp_store() -> int:
        return int(DATABASE.execute_sql("PRAGMA temp_store").fetchone()[0])

    def restore_and_read_temp_store() -> int:
        restoring.restore(io.BytesIO(full_backup), "boss")
        return read_temp_store()

    assert target.run(restore_and_read_temp_store) == in_files
    assert target.run(read_temp_store) == in_memory


def back_up_old_database(old: sqlite3.Connection) -> bytes:
    """Return a backup with the tables and columns of an earlier release."""
    steps = [name for (name,) in old.execute("SELECT name FROM schema_step")]
    ((cluster_id,),) = old.execute("SELECT cluster_id FROM cluster")
    parts: list[BackupHeader | TableRows] = [BackupHeader(FORMAT, "old", steps, cluster_id, made_at=1, engine="sqlite")]
    for table in map(backup.get_table_name, backup.INCLUDED_TABLES):
        types = dict(old.execute("SELECT name, type FROM pragma_table_info(?)", [table]))
        if not types:
            continue
        rows = [list(row) for row in old.execute(f"SELECT * FROM {table} ORDER BY rowid")]
        for row in rows:
            for index, column_type in enumerate(types.values()):
                if column_type == "BOOLEAN" and row[index] is not None:
                    row[index] = bool(row[index])
        parts.append(TableRows(BackupTableHeading(table, list(types)), rows))
    return b"".join(backup_format.write(parts))


@pytest.mark.parametrize("step", RELEASED_SCHEMAS)
def test_restore_accepts_backups_of_earlier_releases(target: Meta, step: str, tmp_path: Path) -> None:
    with tarfile.open(archive_path(step, "sqlite")) as packed:
        files = {name: packed.extractfile(name) for name in packed.getnames() if name in {DATABASE_FILE, KEY_FILE}}
        contents = {name: file.read() for name, file in files.items() if file}
    keys = parse_master_keys(contents[KEY_FILE].decode(), KEY_FILE) if KEY_FILE in contents else None
    (tmp_path / SQLITE_FILE).write_bytes(contents[DATABASE_FILE])
    with closing(sqlite3.connect(tmp_path / SQLITE_FILE)) as old:
        old_backup = back_up_old_database(old)
    schema_before = read_schema(target)

    with sealing_with(keys):
        restore(target, old_backup)
        assert find_faults(target) == []

    assert read_schema(target) == schema_before
    for table in ("entry", "version", "chunk", "extent", "copy"):
        # A restore adds rows for the chunks of unfinished uploads.
        old_keys = {row[:2] for row in map(tuple, read_rows(old_backup, table))}
        assert old_keys
        assert old_keys <= {row[:2] for row in target.rows(f"SELECT * FROM {table}")}
    assert not target.rows("SELECT 1 FROM entry WHERE entry_number IS NULL OR sort_key = '' AND name <> ''")
    target.check_totals()
