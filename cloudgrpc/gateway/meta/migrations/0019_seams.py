"""Add the tables and columns for rewinds, revocations, the state of boxes and the job queue."""

import re
from typing import Any

from peewee import Database, SqliteDatabase
from playhouse.migrate import SchemaMigrator

# Rewinds, and the protection against mass changes.
REWIND_STATEMENTS: list[str] = [
    "ALTER TABLE rewind ADD COLUMN is_undo BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE rewind ADD COLUMN reveals BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE rewind ADD COLUMN trashes_photos BOOLEAN NOT NULL DEFAULT FALSE",
    """CREATE TABLE rewind_hold (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        held_at BIGINT NOT NULL, until_at BIGINT NOT NULL, PRIMARY KEY (account_id, held_at))""",
    "CREATE INDEX rewind_hold_end ON rewind_hold (until_at)",
    """CREATE TABLE displaced_entry (
        entry_id TEXT PRIMARY KEY REFERENCES entry (entry_id) ON DELETE CASCADE, actor_id TEXT NOT NULL,
        folder_id TEXT NOT NULL, name TEXT NOT NULL, trashed_at BIGINT NOT NULL, restored_at BIGINT NOT NULL)""",
    "CREATE INDEX displaced_entry_actor ON displaced_entry (actor_id)",
    "ALTER TABLE link ADD COLUMN reopened_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE album_member ADD COLUMN added_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE share ADD COLUMN versions_since_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE upload ADD COLUMN shell_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE deleting_key ADD COLUMN refused_count BIGINT NOT NULL DEFAULT 0",
]
REWIND_FILLS: list[str] = [
    # Release 0.4.0 stored the holds of a rewind as access keys with these two names. Each ended at its next check.
    """INSERT INTO rewind_hold (account_id, held_at, until_at)
        SELECT deleting_key.account_id, held_at, due_at FROM deleting_key
        JOIN job ON kind = 'mass_change' AND subject = deleting_key.account_id || ' ' || key_id
        WHERE key_id IN ('rewind', 'undo') AND held_at IS NOT NULL ON CONFLICT DO NOTHING""",
    "DELETE FROM job WHERE kind = 'mass_change' AND subject IN (account_id || ' rewind', account_id || ' undo')",
    "DELETE FROM deleting_key WHERE key_id IN ('rewind', 'undo')",
    # Nobody knows when these members were added, so the cautious answer is: after the last change of their drive.
    """UPDATE album_member SET added_at = 1 + COALESCE((
            SELECT MAX(ended_at) FROM former_state
            WHERE account_id = (SELECT account_id FROM album WHERE album.album_id = album_member.album_id)), 0)
        WHERE added_at = 0""",
]

# Takedowns, and the journal of revocations.
REVOCATION_STATEMENTS: list[str] = [
    "ALTER TABLE share ADD COLUMN link_id TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE reported_file (
        reported_id TEXT PRIMARY KEY, account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        link_id TEXT NOT NULL, path TEXT NOT NULL, entry_id TEXT NOT NULL, size_bytes BIGINT NOT NULL,
        digest TEXT NOT NULL)""",
    "CREATE INDEX reported_file_account_id ON reported_file (account_id)",
    "CREATE INDEX reported_file_link_id ON reported_file (link_id)",
    "ALTER TABLE money_change RENAME TO journal_change",
    """CREATE TABLE revocation (
        subject TEXT NOT NULL, kind TEXT NOT NULL, recorded_at BIGINT NOT NULL, PRIMARY KEY (subject, kind))""",
    "CREATE INDEX revocation_recorded_at ON revocation (recorded_at)",
]
REVOCATION_FILLS: list[str] = [
    # Only the event of a share says that it came from an invitation link. REPLACE finds a text on both engines.
    """UPDATE share SET link_id = COALESCE((
        SELECT MIN(link.link_id) FROM link JOIN event ON event.account_id = link.account_id
        WHERE link.entry_id = share.entry_id AND link.access IN ('join_read', 'join_write')
            AND event.kind = 'share.made' AND event.at >= share.created_at
            AND REPLACE(event.details, link.link_id, '') <> event.details
            AND REPLACE(event.details, '"' || share.email || '"', '') <> event.details), '')
    WHERE entry_id IN (SELECT entry_id FROM link WHERE access IN ('join_read', 'join_write'))""",
]

# Nodes that are often away or distrusted.
NODE_STATEMENTS = [
    "ALTER TABLE node ADD COLUMN absence_ended_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN proofs_lost BIGINT NOT NULL DEFAULT 0",
]
NODE_FILLS = [
    # Earlier releases did not record why a proof failed, so each failure counts as a lost chunk.
    "UPDATE node SET proofs_lost = CASE WHEN distrusted_at IS NULL THEN 1 ELSE 2 END WHERE proofs_owed > 0",
]

# The job queue.
JOB_STATEMENTS: list[str] = [
    """CREATE TABLE job (
        kind TEXT NOT NULL, subject TEXT NOT NULL, account_id TEXT NOT NULL DEFAULT '',
        version_id TEXT REFERENCES version (version_id) ON DELETE CASCADE, priority BIGINT NOT NULL DEFAULT 0,
        created_at BIGINT NOT NULL, due_at BIGINT, lease_id TEXT, failed_attempts INTEGER NOT NULL DEFAULT 0,
        faults INTEGER NOT NULL DEFAULT 0, reason TEXT NOT NULL DEFAULT '', given_up_at BIGINT,
        PRIMARY KEY (kind, subject))""",
    "CREATE INDEX job_due ON job (kind, due_at)",
    "CREATE INDEX job_turn ON job (kind, account_id, priority, created_at)",
    "CREATE INDEX job_version ON job (version_id)",
    "CREATE INDEX job_running ON job (due_at) WHERE lease_id IS NOT NULL",
    # Move the waiting work into the queue. `schema.fill_derived` adds the jobs of previews and side files.
    """INSERT INTO job (kind, subject, account_id, version_id, priority, created_at, due_at)
        SELECT 'video_copy', version_id, account_id, version_id, CASE WHEN is_played THEN 0 ELSE 1 END,
            created_at, due_at
        FROM wanted_copy JOIN version USING (version_id) WHERE attempts <= 3""",
    """INSERT INTO job (kind, subject, priority, created_at, due_at, failed_attempts)
        SELECT 'mail', notice_id, 2 * rank + CASE WHEN kind = 'announced' THEN 1 ELSE 0 END, created_at, due_at,
            CASE WHEN has_failed THEN 1 ELSE 0 END
        FROM notice""",
    """INSERT INTO job (kind, subject, account_id, created_at, due_at)
        SELECT 'sms', account_id || ' ' || CAST(number AS TEXT), account_id, created_at, sms_due_at
        FROM listed_notice WHERE sms_due_at IS NOT NULL""",
    """INSERT INTO job (kind, subject, account_id, created_at, due_at)
        SELECT 'mass_change', account_id || ' ' || key_id, account_id, COALESCE(began_at, check_at), check_at
        FROM deleting_key""",
    """INSERT INTO job (kind, subject, account_id, created_at, due_at)
        SELECT 'rewind', account_id, account_id, began_at, worked_at FROM rewind WHERE worked_at IS NOT NULL""",
    "DROP INDEX rewind_unfinished",
    "DROP TABLE wanted_copy",
    "DROP INDEX media_waiting",
    "DROP INDEX side_file_unread",
    "DROP INDEX notice_due",
    "DROP INDEX listednotice_sms_due_at",
    # An SMS was a mail of rank 0.
    "CREATE TABLE sent_sms (sms_id TEXT PRIMARY KEY, sent_at BIGINT NOT NULL)",
    "CREATE INDEX sent_sms_sent ON sent_sms (sent_at)",
    "INSERT INTO sent_sms SELECT mail_id, sent_at FROM mailed_code WHERE rank = 0",
    "DELETE FROM mailed_code WHERE rank = 0",
    # The codes of old accounts now have the rank of their warnings.
    "UPDATE mailed_code SET rank = 5 WHERE rank = 3",
]
JOB_DROPPED_COLUMNS = {
    "media": ["attempts", "due_at"],
    "notice": ["due_at", "has_failed"],
    "listed_notice": ["sms_due_at"],
    "deleting_key": ["check_at"],
    "rewind": ["worked_at"],
}
JOB_FILLS: list[str] = []

# Things that shared a table with something else before.
OWN_TABLE_STATEMENTS: list[str] = [
    "CREATE TABLE named_lock (name TEXT NOT NULL PRIMARY KEY)",
    "CREATE TABLE overload_warning (warning_id INTEGER NOT NULL PRIMARY KEY, until_at BIGINT NOT NULL)",
    "CREATE TABLE used_challenge (nonce TEXT NOT NULL PRIMARY KEY, expires_at BIGINT NOT NULL)",
    "CREATE INDEX used_challenge_expires_at ON used_challenge (expires_at)",
]
OWN_TABLE_FILLS: list[str] = [
    "INSERT INTO overload_warning (warning_id, until_at) SELECT 1, until_at FROM lease WHERE name = 'overloaded'",
    "DELETE FROM lease WHERE name = 'overloaded'",
    # A used challenge was a rate limit called "challenge NONCE". The rate limits that were locks expire by themselves.
    """INSERT INTO used_challenge (nonce, expires_at)
        SELECT SUBSTR(name, 11), due_at FROM pace WHERE SUBSTR(name, 1, 10) = 'challenge '""",
    "DELETE FROM pace WHERE SUBSTR(name, 1, 10) = 'challenge '",
]

STATEMENTS = REWIND_STATEMENTS + REVOCATION_STATEMENTS + NODE_STATEMENTS + JOB_STATEMENTS + OWN_TABLE_STATEMENTS
FILLS = REWIND_FILLS + REVOCATION_FILLS + NODE_FILLS + JOB_FILLS + OWN_TABLE_FILLS


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    for table, columns in JOB_DROPPED_COLUMNS.items():
        _drop_columns(db, table, columns)
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]


def _drop_columns(db: Any, table: str, columns: list[str]) -> None:
    """Drop columns without indexes from a table to which no foreign key refers."""
    if not isinstance(db, SqliteDatabase):
        for column in columns:
            db.execute_sql(f"ALTER TABLE {table} DROP COLUMN {column}")
        return
    _rebuild_without(db, table, columns)


def _rebuild_without(db: Any, table: str, columns: list[str]) -> None:
    """Create a table again without some columns, because SQLite 3.34 cannot drop a column."""
    schema = db.execute_sql("SELECT type, sql FROM sqlite_master WHERE tbl_name = ? AND sql IS NOT NULL", (table,))
    indexes_and_triggers = []
    create_table = ""
    for kind, sql in schema.fetchall():
        if kind == "table":
            create_table = sql
        else:
            indexes_and_triggers.append(sql)
    for column in columns:
        create_table = re.sub(rf",\s*{column} [^,)]*", "", create_table)
    kept = ", ".join(column.name for column in db.get_columns(table) if column.name not in columns)

    db.execute_sql(f"CREATE TABLE rows_before AS SELECT {kept} FROM {table}")  # noqa: S608 - our own tables
    db.execute_sql(f"DROP TABLE {table}")
    db.execute_sql(create_table)
    db.execute_sql(f"INSERT INTO {table} ({kept}) SELECT {kept} FROM rows_before")  # noqa: S608 - our own tables
    db.execute_sql("DROP TABLE rows_before")
    # The triggers come last, or they would count the rows a second time.
    for sql in indexes_and_triggers:
        db.execute_sql(sql)
