"""Leave only the replaced version in each kept item that a backup key's overwrite made.

Up to 0.10.0, such an item also took the file's earlier versions, or only those. They go back to the file as extra
versions, which use no quota either. If they can't, the item becomes a deleted file with its own previous versions.
"""

from datetime import datetime, timedelta
from typing import Any

from peewee import Database
from playhouse.migrate import SchemaMigrator

# The undo log names the version that the key replaced. A partial backup may have no log, so assume the newest.
ITEMS = """SELECT entry_id, account_id, replaced_file_id, version_id, COALESCE(
        (SELECT version_id FROM former_state WHERE entry_id = item.replaced_file_id AND ended_at <= item.kept_at
            ORDER BY ended_at DESC LIMIT 1), version_id)
    FROM entry item WHERE replaced_file_id <> '' AND kept_bytes IS NOT NULL ORDER BY kept_at, entry_id"""
EPOCH = datetime(1970, 1, 1)  # noqa: DTZ001 - only for the month of a timestamp


def up(_migrator: SchemaMigrator, db: Database) -> None:
    fill(db)


def fill(db: Database) -> None:
    for item_id, account_id, file_id, newest_id, replaced_id in _read(db, ITEMS):
        has_replaced = newest_id == replaced_id
        versions = _read(db, "SELECT version_id, number FROM version WHERE entry_id = ?", item_id)
        earlier = {version_id: number for version_id, number in versions if not has_replaced or version_id != newest_id}
        if not earlier:
            continue
        is_counted = _is_counted(db, file_id)
        taken = {number for (number,) in _read(db, "SELECT number FROM version WHERE entry_id = ?", file_id)}
        if is_counted is None or not taken.isdisjoint(earlier.values()):
            _detach(db, item_id, has_replaced=has_replaced)
            continue
        for version_id in earlier:
            # In this order, the trigger on `is_extra` sees a purged entry and leaves the drive's totals alone.
            _write(db, "UPDATE version SET is_extra = TRUE WHERE version_id = ?", version_id)
            _write(db, "UPDATE version SET entry_id = ? WHERE version_id = ?", file_id, version_id)
            if is_counted:
                _count_photo(db, account_id, version_id)
        if has_replaced:
            size = "SELECT size_bytes FROM version WHERE version_id = entry.version_id"
            _write(db, f"UPDATE entry SET kept_bytes = ({size}) WHERE entry_id = ?", item_id)  # noqa: S608
        else:
            _write(db, "UPDATE entry SET version_id = NULL, kept_bytes = NULL WHERE entry_id = ?", item_id)


def _is_counted(db: Database, file_id: str) -> bool | None:
    """Return whether a file is in its drive's totals, or None if it's gone for good."""
    query = "SELECT parent_id, purged_at, kept_bytes FROM entry WHERE entry_id = ?"
    entry_id = file_id
    # A damaged database may have a cycle of folders.
    seen_ids = set()
    while entry_id not in seen_ids and (found := _read(db, query, entry_id)):
        seen_ids.add(entry_id)
        ((parent_id, purged_at, kept_bytes),) = found
        if parent_id is not None:
            entry_id = parent_id
        elif purged_at is None:
            return True
        elif kept_bytes is not None:
            # A large folder's contents count until its job has subtracted them.
            return bool(_read(db, "SELECT 1 FROM job WHERE kind = 'deletion' AND subject = ?", entry_id))
    return None


def _detach(db: Database, item_id: str, *, has_replaced: bool) -> None:
    _write(db, "UPDATE entry SET replaced_file_id = '' WHERE entry_id = ?", item_id)
    if not has_replaced:
        # It's unknown when this content was replaced, so the folder's links and shares may never have shown it.
        _write(db, "UPDATE entry SET trashed_from_id = NULL WHERE entry_id = ?", item_id)


def _count_photo(db: Database, account_id: str, version_id: str) -> None:
    statement = """INSERT INTO drive_total (account_id, kind, name, item_count, size_bytes) VALUES (?, 'month', ?, 1, 0)
        ON CONFLICT (account_id, kind, name) DO UPDATE SET item_count = drive_total.item_count + 1"""
    for (taken_at,) in _read(db, "SELECT taken_at FROM media WHERE version_id = ? AND kind <> 'pdf'", version_id):
        _write(db, statement, account_id, (EPOCH + timedelta(microseconds=taken_at)).isoformat()[:7])


def _read(db: Database, query: str, *values: str) -> list[Any]:
    return list(db.execute_sql(query.replace("?", db.param), values).fetchall())  # type: ignore[no-untyped-call]


def _write(db: Database, statement: str, *values: str) -> None:
    db.execute_sql(statement.replace("?", db.param), values)  # type: ignore[no-untyped-call]
