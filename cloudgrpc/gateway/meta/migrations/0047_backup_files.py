"""Record which files belong to a backup program, and which versions a backup key has stored over the quota."""

import json
from posixpath import dirname

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE entry ADD COLUMN backup_parent_id TEXT NOT NULL DEFAULT ''",
    """CREATE INDEX entry_backup ON entry (account_id, version_id, parent_id, backup_parent_id, backup_folder_id)
        WHERE backup_folder_id <> ''""",
    """CREATE TABLE allowance_version (
        version_id TEXT NOT NULL PRIMARY KEY REFERENCES version (version_id) ON DELETE CASCADE,
        owner_id TEXT NOT NULL)""",
    "CREATE INDEX allowance_version_owner_id ON allowance_version (owner_id)",
]
EVENTS_PER_PAGE = 5000


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Mark the files that backup keys uploaded before entries had a mark, and unmark those that were moved out.

    Only the history knows who uploaded or moved a file.
    """
    added = db.execute_sql("SELECT account_id, details FROM event WHERE kind = 'access_key.added'").fetchall()  # type: ignore[no-untyped-call]
    account_ids = {account_id for account_id, details in added if json.loads(details).get("for_backups")}
    keys = db.execute_sql("SELECT account_id, name, folder_id FROM access_key WHERE is_for_backups").fetchall()  # type: ignore[no-untyped-call]
    for account_id, root_id in db.execute_sql("SELECT account_id, root_id FROM account").fetchall():  # type: ignore[no-untyped-call]
        folder_ids = {name: folder_id for owner_id, name, folder_id in keys if owner_id == account_id}
        if folder_ids or account_id in account_ids:
            _mark_files(db, account_id, root_id, folder_ids)


def _mark_files(db: Database, account_id: str, root_id: str, folder_ids: dict[str, str]) -> None:
    """`folder_ids` has the folder of each existing backup key, by name. A revoked key counts as covering the drive."""
    backup_key_names = set(folder_ids)
    marks = {}
    # The path of the folder that each moved file belongs in, until it's moved back there.
    left_paths: dict[str, str] = {}
    last_id = 0
    while events := _read_events(db, account_id, last_id):
        last_id = events[-1][0]
        for _, kind, details in events:
            facts = json.loads(details)
            is_by_backup_key = facts.get("access_key") in backup_key_names
            if kind == "access_key.added":
                # A revoked key's name can be used again, for either kind of key.
                (backup_key_names.add if facts.get("for_backups") else backup_key_names.discard)(facts.get("name"))
            elif kind == "file.uploaded" and is_by_backup_key and facts.get("version") == 1:
                marks[facts.get("file_id")] = folder_ids.get(facts["access_key"]) or root_id
            elif kind == "entry.moved" and not is_by_backup_key:
                entry_id = facts.get("entry_id")
                if left_paths.setdefault(entry_id, dirname(facts.get("source", ""))) == dirname(facts.get("path", "")):
                    del left_paths[entry_id]
    update = f"UPDATE entry SET backup_folder_id = {db.param} WHERE entry_id = {db.param} AND kind = 'file'"  # noqa: S608
    for file_id, folder_id in marks.items():
        db.execute_sql(f"{update} AND backup_folder_id = ''", (folder_id, file_id))  # type: ignore[no-untyped-call]
    for entry_id in left_paths:
        db.execute_sql(f"{update} AND backup_folder_id <> ''", ("", entry_id))  # type: ignore[no-untyped-call]


def _read_events(db: Database, account_id: str, after_id: int) -> list[tuple[int, str, str]]:
    query = f"""SELECT event_id, kind, details FROM event WHERE account_id = {db.param} AND event_id > {db.param}
        AND kind IN ('access_key.added', 'file.uploaded', 'entry.moved')
        ORDER BY event_id LIMIT {EVENTS_PER_PAGE}"""  # noqa: S608
    return list(db.execute_sql(query, (account_id, after_id)).fetchall())  # type: ignore[no-untyped-call]
