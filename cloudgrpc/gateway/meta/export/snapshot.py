"""Load the data for an export from a metadata backup into a temporary database, which also stores its tasks.

A restore would take several times as long, because it validates and derives everything. SQLite keeps the database in an
anonymous file, which limits memory use and leaves nothing behind after a crash.
"""

# ruff: noqa: S608 - all names in these statements come from COLUMNS

from __future__ import annotations

import sqlite3
from contextlib import closing, contextmanager
from enum import StrEnum
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from cloudgrpc.core.backups.backup_format import BackupHeader, TableRows
from cloudgrpc.core.files.exported_account import FORMAT, ExportedAccount, ExportedAlbum, ExportedCaption
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import LocalFile
from cloudgrpc.gateway.meta.backups import restoring
from cloudgrpc.gateway.meta.migrations import old_backups

if TYPE_CHECKING:
    from collections.abc import Iterator
    from contextlib import AbstractContextManager
    from typing import BinaryIO


# The first column of each table is indexed.
COLUMNS = {
    "account": "account_id, email, full_name, root_id, wrapped_key, hides_screenshots",
    "entry": (
        "parent_id, entry_id, account_id, name, version_id, created_at, modified_at, modified_ns, is_hidden, "
        "is_locked, trashed_at, purged_at"
    ),
    "version": (
        "version_id, entry_id, size_bytes, digest, wrapped_key, claimed_by, created_at, modified_ns, mode, link_target"
    ),
    "extent": "version_id, position, chunk_id, length",
    "chunk": "chunk_id, is_sealed",
    "album": "account_id, album_id, name, is_selection, created_at",
    "album_member": "album_id, entry_id, number",
    "caption": "account_id, entry_id, text, people",
    "favourite": "account_id, entry_id",
    "media": "account_id, version_id, taken_at, dated_by",
    "hidden_day": "account_id, day",
}

# `place` stores each exported entry's path, relative to its account's folder. `task` stores the planned work.
SCHEMA = """
    PRAGMA journal_mode = OFF;
    PRAGMA temp_store = FILE;
    PRAGMA cache_size = -16384;
    CREATE TABLE place (account_id, entry_id, version_id, path, original_name);
    CREATE TABLE task (action, path, account_id, entry_row, former_path);
"""

# The fields of `StoredEntry`.
ENTRY_FIELDS = """
    entry.rowid, entry.entry_id, entry.name, IFNULL(entry.version_id, ''), IFNULL(size_bytes, 0),
    COALESCE(version.modified_ns, version.created_at * 1000, entry.modified_ns, entry.modified_at * 1000), mode,
    IFNULL(link_target, ''), IFNULL(digest, ''), IFNULL(wrapped_key, ''), IFNULL(claimed_by, ''),
    version.rowid IS NOT NULL
"""

# Queries that find rows with dangling references, which occur in backups of a damaged database.
DANGLING = (
    "SELECT 1 FROM account WHERE root_id <> '' AND root_id NOT IN (SELECT entry_id FROM entry)",
    "SELECT 1 FROM entry WHERE parent_id IS NOT NULL AND parent_id NOT IN (SELECT entry_id FROM entry)",
    "SELECT 1 FROM version WHERE entry_id NOT IN (SELECT entry_id FROM entry)",
    "SELECT 1 FROM extent WHERE version_id NOT IN (SELECT version_id FROM version)",
)

# The entries that can't be reached from a root folder or from the trash, because a folder above them is unknown.
UNREACHABLE = """
    WITH RECURSIVE reachable (entry_id) AS (
        SELECT root_id FROM account UNION SELECT entry_id FROM entry WHERE parent_id IS NULL
        UNION SELECT entry.entry_id FROM reachable JOIN entry ON entry.parent_id = reachable.entry_id)
    SELECT entry_id, parent_id, account_id, modified_at FROM entry WHERE entry_id NOT IN reachable
"""


class SnapshotAccount(NamedTuple):
    account_id: str
    email: str
    full_name: str
    root_id: str
    wrapped_key: str
    hides_screenshots: bool


class StoredEntry(NamedTuple):
    """A file with its newest version, or a folder (`version_id` is ""). See the Version model for the fields."""

    row: int
    entry_id: str
    name: str
    version_id: str
    size_bytes: int
    modified_ns: int
    mode: int | None
    link_target: str
    digest: str
    wrapped_key: str
    claimed_by: str
    has_version_row: bool


class StoredExtent(NamedTuple):
    position: int
    chunk_id: str
    length: int
    is_sealed: bool


class ExportAction(StrEnum):
    SET_ASIDE = "set aside"
    FOLDER = "folder"
    FILE = "file"


class ExportTask(NamedTuple):
    """An entry to write to a path in the export folder. Its content may already be there, at `former_path`."""

    path: str
    account_id: str
    entry: StoredEntry
    former_path: str = ""


def open_backup(backup: BinaryIO) -> AbstractContextManager[ExportSnapshot]:
    return open_snapshot(ExportSnapshot, backup)


@contextmanager
def open_snapshot[S: "ExportSnapshot"](kind: type[S], backup: BinaryIO) -> Iterator[S]:
    """Yield a backup's snapshot. The caller must have verified the backup's digest.

    Raises: BackupUnreadable, LocalFile.
    """
    try:
        with closing(sqlite3.connect("", check_same_thread=False)) as connection:
            yield kind(connection, backup)
    except sqlite3.OperationalError as error:
        raise LocalFile(path="$TMPDIR, /var/tmp", reason=error) from error


class ExportSnapshot:
    """The server's accounts and files as of `made_at`. May only be used by one thread at a time."""

    columns: ClassVar[dict[str, str]] = COLUMNS

    def __init__(self, connection: sqlite3.Connection, backup: BinaryIO) -> None:
        self.made_at = 0
        self._db = connection
        self._db.executescript(SCHEMA)
        for table, columns in self.columns.items():
            self._db.execute(f"CREATE TABLE {table} ({columns})")
        for part in old_backups.convert(restoring.read_parts(backup)):
            if isinstance(part, BackupHeader):
                self.made_at = part.made_at
            elif part.heading.table in self.columns:
                self._insert(part)
        for table, columns in self.columns.items():
            first_column = columns.partition(",")[0]
            self._db.execute(f"CREATE INDEX {table}_lookup ON {table} ({first_column})")
        self._db.execute("CREATE INDEX entry_marked ON entry (entry_id, is_hidden) WHERE is_hidden IS NOT NULL")

    def is_consistent(self) -> bool:
        return not any(self._db.execute(query).fetchone() for query in DANGLING)

    def has_duplicate_names(self) -> bool:
        query = "SELECT 1 FROM entry WHERE parent_id IS NOT NULL GROUP BY parent_id, name HAVING COUNT(*) > 1"
        return self._db.execute(query).fetchone() is not None

    def adopt_orphans(self, folder_name: str) -> None:
        """Move entries with an unknown parent into a top-level folder with this name in their account.

        Each unknown folder becomes a subfolder named after its ID, so that its files stay together.
        """
        unreachable = {entry_id: rest for entry_id, *rest in self._db.execute(UNREACHABLE)}
        self._db.execute("CREATE INDEX entry_by_id ON entry (entry_id)")
        seen = set[str]()
        for start_id, (_, account_id, modified_at) in unreachable.items():
            path = set[str]()
            top_id = start_id
            while top_id in unreachable and top_id not in seen:
                seen.add(top_id)
                path.add(top_id)
                top_id = unreachable[top_id][0]
            if top_id in seen and top_id not in path:
                continue
            seen.add(top_id)
            orphan_folder_id = self._ensure_orphan_folder(account_id, folder_name, modified_at)
            if top_id in path:
                # The parent chain forms a cycle, because the backup lacks a folder move. Break the cycle by moving one
                # of its folders into the orphan folder.
                self._db.execute("UPDATE entry SET parent_id = ? WHERE entry_id = ?", (orphan_folder_id, top_id))
            else:
                self._add_folder(top_id, orphan_folder_id, top_id, modified_at)

    def _ensure_orphan_folder(self, account_id: str, name: str, modified_at: int) -> str:
        """Return the ID of an account's orphan folder, creating the folder if necessary."""
        orphan_folder_id = f"orphans of {account_id}"
        account = self._db.execute("SELECT root_id FROM account WHERE account_id = ?", [account_id]).fetchone()
        if account and not self._db.execute("SELECT 1 FROM entry WHERE entry_id = ?", [orphan_folder_id]).fetchone():
            (root_id,) = account
            taken = self.list_names(root_id)
            while name in taken:
                name += "_"
            self._add_folder(orphan_folder_id, root_id, name, modified_at)
        return orphan_folder_id

    def _add_folder(self, entry_id: str, parent_id: str, name: str, modified_at: int) -> None:
        statement = "INSERT INTO entry (entry_id, parent_id, name, created_at, modified_at) VALUES (?, ?, ?, ?, ?)"
        self._db.execute(statement, (entry_id, parent_id, name, modified_at, modified_at))

    def owners(self) -> list[SnapshotAccount]:
        """Return all accounts that haven't been removed, sorted by email address."""
        query = f"SELECT {COLUMNS['account']} FROM account WHERE root_id <> '' ORDER BY email"
        return [SnapshotAccount(*row) for row in self._db.execute(query)]

    def list_names(self, folder_id: str) -> list[str]:
        """Return the names in a folder, oldest entry first."""
        query = "SELECT name FROM entry WHERE parent_id = ? ORDER BY created_at, entry_id"
        return [name for (name,) in self._db.execute(query, [folder_id])]

    def iter_entries(self, folder_id: str) -> Iterator[StoredEntry]:
        query = f"SELECT {ENTRY_FIELDS} FROM entry LEFT JOIN version USING (version_id) WHERE parent_id = ?"
        return map(StoredEntry._make, self._db.execute(query, [folder_id]))

    def list_extents(self, version_id: str) -> list[StoredExtent]:
        """Return a version's content chunks in order, excluding previews."""
        query = """SELECT position, chunk_id, length, IFNULL(is_sealed, 1) FROM extent LEFT JOIN chunk USING (chunk_id)
            WHERE version_id = ? AND position >= 0 ORDER BY position"""
        return [StoredExtent(*row) for row in self._db.execute(query, [version_id])]

    def record_path(self, task: ExportTask) -> None:
        """Record an entry's export path, for use by `build_account_file`."""
        entry = task.entry
        relative_path = task.path.partition("/")[2]
        original_name = None if task.path.endswith(f"/{entry.name}") else entry.name
        values = (task.account_id, entry.entry_id, entry.version_id, relative_path, original_name)
        self._db.execute("INSERT INTO place VALUES (?, ?, ?, ?, ?)", values)

    def count_previous_versions(self) -> int:
        """Count the previous versions of the exported files. Call this after all export paths have been recorded."""
        query = """SELECT COUNT(*) FROM version
            WHERE entry_id IN (SELECT entry_id FROM place) AND version_id NOT IN (SELECT version_id FROM place)"""
        return int(self._db.execute(query).fetchone()[0])

    def count_trashed_files(self) -> dict[str, int]:
        """Count the files in each account's trash, including those inside folders, by account ID."""
        query = """WITH RECURSIVE trashed (account_id, entry_id, version_id) AS (
                SELECT account_id, entry_id, version_id FROM entry WHERE trashed_at IS NOT NULL AND purged_at IS NULL
                UNION SELECT trashed.account_id, entry.entry_id, entry.version_id
                FROM trashed JOIN entry ON entry.parent_id = trashed.entry_id)
            SELECT account_id, COUNT(version_id) FROM trashed GROUP BY account_id"""
        return dict(self._db.execute(query))

    def add_task(self, action: ExportAction, task: ExportTask) -> None:
        values = (action.value, task.path, task.account_id, task.entry.row, task.former_path)
        self._db.execute("INSERT INTO task VALUES (?, ?, ?, ?, ?)", values)

    def tasks(self, action: ExportAction) -> Iterator[ExportTask]:
        """Yield the tasks of one kind, in the order they were added."""
        query = f"""SELECT path, task.account_id, former_path, {ENTRY_FIELDS}
            FROM task CROSS JOIN entry ON entry.rowid = entry_row LEFT JOIN version USING (version_id)
            WHERE action = ? ORDER BY task.rowid"""
        for path, account_id, former_path, *fields in self._db.execute(query, [action.value]):
            yield ExportTask(path, account_id, StoredEntry(*fields), former_path)

    def add_obsolete(self, path: bytes) -> None:
        """Record a path in the export folder that's no longer in the drive.

        The path is in bytes because it may not be valid UTF-8.
        """
        self._db.execute("INSERT INTO task (action, path) VALUES (?, ?)", (ExportAction.SET_ASIDE.value, path))

    def iter_obsolete_paths(self) -> Iterator[bytes]:
        cursor = self._db.execute("SELECT path FROM task WHERE action = ?", [ExportAction.SET_ASIDE.value])
        return (path for (path,) in cursor)

    def build_account_file(self, owner: SnapshotAccount) -> ExportedAccount:
        """Collect an account's albums and annotations. Call this after all export paths have been recorded."""
        for column in ("entry_id", "version_id"):
            self._db.execute(f"CREATE INDEX IF NOT EXISTS place_by_{column} ON place (account_id, {column})")

        def select(query: str) -> sqlite3.Cursor:
            return self._db.execute(query, [owner.account_id])

        albums = select(
            "SELECT album_id, name FROM album WHERE account_id = ? AND NOT is_selection ORDER BY created_at"
        )
        captions = select(
            "SELECT path, text, people FROM caption CROSS JOIN place USING (account_id, entry_id) WHERE account_id = ?"
        )
        favourites = select(
            "SELECT path FROM favourite CROSS JOIN place USING (account_id, entry_id) WHERE account_id = ?"
        )
        dates = select("""SELECT path, taken_at FROM media CROSS JOIN place USING (account_id, version_id)
            WHERE account_id = ? AND dated_by = 'owner'""")
        hidden_days = select("SELECT day FROM hidden_day WHERE account_id = ?")
        hidden = select("""SELECT path, is_hidden FROM entry CROSS JOIN place USING (entry_id)
            WHERE place.account_id = ? AND is_hidden IS NOT NULL""")
        locked = select("""SELECT path FROM entry CROSS JOIN place USING (entry_id)
            WHERE place.account_id = ? AND is_hidden IS NOT NULL AND is_locked""")
        renamed = select("SELECT path, original_name FROM place WHERE account_id = ? AND original_name IS NOT NULL")
        return ExportedAccount(
            cloudgrpc_export=FORMAT,
            address=owner.email,
            name=owner.full_name,
            albums=[ExportedAlbum(name, self._list_album_paths(owner, album_id)) for album_id, name in albums],
            captions={path: ExportedCaption(text, people.splitlines()) for path, text, people in sorted(captions)},
            favourites=sorted(path for (path,) in favourites),
            corrected_dates={path: format_rfc3339(taken_at) for path, taken_at in sorted(dates)},
            hidden_days=sorted(day for (day,) in hidden_days),
            hidden={path: bool(is_hidden) for path, is_hidden in sorted(hidden)},
            locked=sorted(path for (path,) in locked),
            hides_screenshots=bool(owner.hides_screenshots),
            original_names=dict(sorted(renamed)),
        )

    def _list_album_paths(self, owner: SnapshotAccount, album_id: str) -> list[str]:
        query = """SELECT path FROM album_member CROSS JOIN place USING (entry_id)
            WHERE account_id = ? AND album_id = ? ORDER BY number"""
        return [path for (path,) in self._db.execute(query, [owner.account_id, album_id])]

    def _insert(self, batch: TableRows) -> None:
        heading = batch.heading
        columns = [column for column in self.columns[heading.table].split(", ") if column in heading.columns]
        indexes = [heading.columns.index(column) for column in columns]
        placeholders = ", ".join("?" * len(columns))
        statement = f"INSERT INTO {heading.table} ({', '.join(columns)}) VALUES ({placeholders})"
        self._db.executemany(statement, ([row[index] for index in indexes] for row in batch.rows))
