"""Store when each entry arrived in a share or link, and when each version was replaced.

A top is an entry with a share or link, or a key's folder. Where the past is unknown, things count as unseen.
"""

from collections import defaultdict
from typing import Any

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE arrival (
        entry_id TEXT NOT NULL REFERENCES entry (entry_id) ON DELETE CASCADE, top_id TEXT NOT NULL,
        arrived_at BIGINT NOT NULL, PRIMARY KEY (entry_id, top_id))""",
    "ALTER TABLE version ADD COLUMN replaced_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE former_state ADD COLUMN deleted_at BIGINT",
]
DROPS = ["ALTER TABLE entry DROP COLUMN entered_at", "ALTER TABLE share DROP COLUMN versions_since_at"]

# A kept version is in an entry of its own, and so may be the version that replaced it.
REPLACED_TIMES = """UPDATE version SET replaced_at = COALESCE(
        (SELECT created_at FROM version later
            WHERE later.entry_id = version.entry_id AND later.number = version.number + 1),
        (SELECT MIN(later.created_at) FROM entry holder JOIN version later ON later.entry_id = holder.replaced_file_id
            WHERE holder.entry_id = version.entry_id AND later.number = version.number + 1),
        (SELECT MIN(later.created_at) FROM entry own
            JOIN entry holder ON holder.replaced_file_id = COALESCE(NULLIF(own.replaced_file_id, ''), own.entry_id)
            JOIN version later ON later.entry_id = holder.entry_id
            WHERE own.entry_id = version.entry_id AND holder.kept_bytes IS NOT NULL AND holder.replaced_file_id <> ''
            AND later.number = version.number + 1),
        created_at)
    WHERE NOT EXISTS (SELECT 1 FROM entry WHERE entry.entry_id = version.entry_id
        AND entry.version_id = version.version_id AND entry.replaced_file_id = '')"""

# Only moves into shares were recorded, so these are the tops that need the undo log, each with its age.
UNRECORDED_TOPS = """SELECT entry.account_id, entry.entry_id, MIN(top.created_at) FROM (
        SELECT entry_id, created_at FROM link WHERE album_id IS NULL
        UNION ALL SELECT album_member.entry_id, added_at FROM album_member JOIN link USING (album_id)
        UNION ALL SELECT folder_id, created_at FROM access_key) top
    JOIN entry ON entry.entry_id = top.entry_id AND entry.kind = 'folder'
    GROUP BY entry.account_id, entry.entry_id"""

# The logged states of the entries that may have moved.
MOVED_STATES = """SELECT entry_id, parent_id, ended_at FROM former_state WHERE account_id = ? AND entry_id IN (
        SELECT state.entry_id FROM former_state state LEFT JOIN entry ON entry.entry_id = state.entry_id
        WHERE state.account_id = ? AND COALESCE(state.parent_id, '')
            <> COALESCE(entry.parent_id, entry.trashed_from_id, ''))
    ORDER BY ended_at"""

Arrivals = defaultdict[tuple[str, str], int]


class _Folders(dict[str, str | None]):
    """The folder that each entry is in or was deleted from, read on demand."""

    def __init__(self, db: Database) -> None:
        super().__init__()
        self._db = db

    def __missing__(self, entry_id: str) -> str | None:
        rows = _read(self._db, "SELECT COALESCE(parent_id, trashed_from_id) FROM entry WHERE entry_id = ?", entry_id)
        return self.setdefault(entry_id, rows[0][0] if rows else None)

    def list_upwards(self, entry_id: str | None) -> list[str]:
        ids: list[str] = []
        while entry_id and entry_id not in ids:
            ids.append(entry_id)
            entry_id = self[entry_id]
        return ids


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in [*STATEMENTS, REPLACED_TIMES]:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    arrivals = _find_arrivals(db)
    for statement in DROPS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    insert = """INSERT INTO arrival (entry_id, top_id, arrived_at)
        SELECT entry_id, ?, ? FROM entry WHERE entry_id = ?""".replace("?", db.param)
    for (entry_id, top_id), arrived_at in sorted(arrivals.items()):
        if arrived_at:
            db.execute_sql(insert, (top_id, arrived_at, entry_id))  # type: ignore[no-untyped-call]


def _find_arrivals(db: Database) -> Arrivals:
    arrivals = Arrivals(int)
    first_shared_at = dict(_read(db, "SELECT entry_id, MIN(created_at) FROM share GROUP BY entry_id"))
    # A team folder has always had a share.
    first_shared_at |= {folder_id: 0 for (folder_id,) in _read(db, "SELECT folder_id FROM team")}
    unrecorded = _read(db, UNRECORDED_TOPS)
    top_ids = {*first_shared_at, *(top_id for _, top_id, _ in unrecorded)}

    for account_id in sorted({account_id for account_id, _, _ in unrecorded}):
        _replay_moves(db, account_id, top_ids, arrivals)
    log_start_at = _find_log_start(db)
    for _, top_id, created_at in unrecorded:
        # Anything may have arrived just before this. It's no later than any member's share, so they lose nothing.
        known_since_at = min(log_start_at, first_shared_at.get(top_id, log_start_at))
        if created_at < known_since_at:
            arrivals[top_id, top_id] = known_since_at

    folders = _Folders(db)
    for entry_id, entered_at in _read(db, "SELECT entry_id, entered_at FROM entry WHERE entered_at > 0"):
        for top_id in top_ids.intersection(folders.list_upwards(entry_id)[1:]):
            arrivals[entry_id, top_id] = max(arrivals[entry_id, top_id], entered_at)
    for file_id, since_at in _read(db, "SELECT entry_id, versions_since_at FROM share WHERE versions_since_at > 0"):
        arrivals[file_id, file_id] = max(arrivals[file_id, file_id], since_at)
    _copy_to_kept_versions(db, arrivals)
    return arrivals


def _find_log_start(db: Database) -> int:
    """Return the time since which the undo log has every change."""
    ((oldest_at,),) = _read(db, "SELECT MIN(ended_at) FROM former_state")
    if oldest_at is not None:
        return int(oldest_at)
    latest = _read(db, "SELECT MAX(created_at) FROM version UNION ALL SELECT MAX(trashed_at) FROM entry")
    return max(int(at or 0) for (at,) in latest) + 1


def _replay_moves(db: Database, account_id: str, top_ids: set[str], arrivals: Arrivals) -> None:
    """Take a drive back to the start of its undo log, then add the arrivals of each move in order."""
    states = defaultdict[str, list[tuple[int, str | None]]](list)
    for entry_id, parent_id, ended_at in _read(db, MOVED_STATES, account_id, account_id):
        # An entry in the trash counts as being in the folder that it was deleted from.
        earlier_folder_id = states[entry_id][-1][1] if states[entry_id] else None
        states[entry_id].append((ended_at, parent_id or earlier_folder_id))

    folders = _Folders(db)
    moves = []
    for entry_id, entry_states in states.items():
        for ended_at, folder_id in reversed(entry_states):
            if folders[entry_id] and folders[entry_id] != folder_id:
                moves.append((ended_at, entry_id, folders[entry_id]))
            folders[entry_id] = folder_id

    for moved_at, entry_id, folder_id in sorted(moves):
        old = folders.list_upwards(entry_id)
        for top_id in top_ids.intersection(folders.list_upwards(folder_id)):
            left_ids = old[: old.index(top_id)] if top_id in old else []
            arrivals[entry_id, top_id] = max((arrivals[each, top_id] for each in left_ids), default=moved_at)
        folders[entry_id] = folder_id


def _copy_to_kept_versions(db: Database, arrivals: Arrivals) -> None:
    holder_ids = defaultdict[str, list[str]](list)
    kept = "SELECT replaced_file_id, entry_id FROM entry WHERE replaced_file_id <> '' AND kept_bytes IS NOT NULL"
    for file_id, holder_id in _read(db, kept):
        holder_ids[file_id].append(holder_id)
    for (file_id, top_id), arrived_at in list(arrivals.items()):
        for holder_id in holder_ids.get(file_id, ()):
            arrivals[holder_id, top_id] = max(arrivals[holder_id, top_id], arrived_at)


def _read(db: Database, query: str, *values: str) -> list[Any]:
    return list(db.execute_sql(query.replace("?", db.param), values).fetchall())  # type: ignore[no-untyped-call]
