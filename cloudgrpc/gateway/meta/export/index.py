"""Track the version of each file in an export folder, so that the next run doesn't have to read the file.

Like git's index, this is only a cache. Files that aren't in the index are compared by digest, so a lost or damaged
index only costs time. A disk can damage a file without changing its size or time, so indexed files take turns being
read too.
"""

from __future__ import annotations

import logging
import os
import sqlite3
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.errors import LocalFile

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

log = logging.getLogger(__name__)

SCHEMA = """
    CREATE TABLE file (version_id TEXT PRIMARY KEY, path TEXT UNIQUE, stamp TEXT);
    CREATE TABLE last_run (id INTEGER PRIMARY KEY, moment INTEGER);
"""

# An existing index may lack this table. Runs are counted by account, because `--user` exports only one.
RUN_COUNT_SCHEMA = "CREATE TABLE IF NOT EXISTS run_count (account_id TEXT PRIMARY KEY, runs INTEGER)"

# Every file is verified once in this many runs, which is monthly for a nightly export.
RUNS_PER_VERIFICATION = 30


class IndexedFile(NamedTuple):
    """A verified file. `stamp` changes when the file's size or time changes, in the drive or on disk."""

    version_id: str
    path: str
    stamp: str


class ExportIndex:
    """The index stored at `path`. The file is created on the first write."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._db = _open_intact(path)
        # The number of runs before this one, by account ID.
        self._run_counts: dict[str, int] = {}

    def find(self, version_id: str) -> IndexedFile | None:
        if self._db is None:
            return None
        row = self._db.execute("SELECT * FROM file WHERE version_id = ?", [version_id]).fetchone()
        return IndexedFile(*row) if row else None

    def is_due_for_verification(self, version_id: str, account_id: str) -> bool:
        """Return whether it's this file's turn to be read."""
        if self._db is None:
            return False
        if account_id not in self._run_counts:
            self._run_counts[account_id] = self._count_runs(account_id)
        row = self._db.execute("SELECT rowid FROM file WHERE version_id = ?", [version_id]).fetchone()
        return row is not None and (row[0] - self._run_counts[account_id]) % RUNS_PER_VERIFICATION == 0

    def record_run(self, account_ids: Iterable[str]) -> None:
        counts = [(account_id, self._count_runs(account_id) + 1) for account_id in account_ids]
        self._write(RUN_COUNT_SCHEMA, [()])
        self._write("INSERT OR REPLACE INTO run_count VALUES (?, ?)", counts)

    def moment(self) -> int:
        """Return the point in time that the last completed run exported, or 0 if it's unknown."""
        row = self._db.execute("SELECT moment FROM last_run").fetchone() if self._db else None
        return int(row[0]) if row else 0

    def set_snapshot_time(self, moment: int) -> None:
        self._write("INSERT OR REPLACE INTO last_run VALUES (1, ?)", [(moment,)])

    def remove(self, paths: Iterable[str]) -> None:
        self._write("DELETE FROM file WHERE path = ?", ((path,) for path in paths))

    def add(self, files: Iterable[IndexedFile]) -> None:
        self._write("INSERT OR REPLACE INTO file VALUES (?, ?, ?)", files)

    def close(self) -> None:
        if self._db is not None:
            self._db.close()

    def _count_runs(self, account_id: str) -> int:
        if self._db is None or not self._db.execute("SELECT 1 FROM sqlite_master WHERE name = 'run_count'").fetchone():
            return 0
        row = self._db.execute("SELECT runs FROM run_count WHERE account_id = ?", [account_id]).fetchone()
        return int(row[0]) if row else 0

    def _write(self, statement: str, rows: Iterable[tuple[str | int, ...]]) -> None:
        """Run a statement for each row, in one transaction. Raises: LocalFile."""
        try:
            if self._db is None:
                self._path.unlink(missing_ok=True)
                self._db = sqlite3.connect(self._path)
                self._db.executescript(SCHEMA)
            with self._db:
                self._db.executemany(statement, rows)
        except sqlite3.Error as error:
            raise LocalFile(path=self._path, reason=error) from error


def _open_intact(path: Path) -> sqlite3.Connection | None:
    """Open an index. Return None if it's missing, damaged or reached through a symlink."""
    if not path.is_file() or path.resolve() != path:
        return None
    # An earlier run under sudo may have left an index owned by root.
    if not os.access(path, os.R_OK | os.W_OK):
        return None
    connection = sqlite3.connect(path)
    try:
        # The export has already locked its folder, so SQLite doesn't need to lock the file for each lookup.
        connection.execute("PRAGMA locking_mode = EXCLUSIVE")
        connection.execute("SELECT stamp, moment FROM file, last_run LIMIT 1").fetchall()
        if connection.execute("PRAGMA quick_check").fetchall() == [("ok",)]:
            return connection
    except sqlite3.Error as error:
        log.debug("%s is unusable: %s", path, error)
    connection.close()
    return None
