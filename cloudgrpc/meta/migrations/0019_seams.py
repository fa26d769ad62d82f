"""Add the tables and columns for rewinds, revocations, the state of boxes and the job queue."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

# Rewinds, and the protection against mass changes.
REWIND_STATEMENTS: list[str] = []
REWIND_FILLS: list[str] = []

# Takedowns, and the journal of revocations.
REVOCATION_STATEMENTS: list[str] = [
    "ALTER TABLE share ADD COLUMN link_id TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE reported_file (
        reported_id TEXT PRIMARY KEY, account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        link_id TEXT NOT NULL, path TEXT NOT NULL, entry_id TEXT NOT NULL, size_bytes BIGINT NOT NULL,
        digest TEXT NOT NULL)""",
    "CREATE INDEX reported_file_account_id ON reported_file (account_id)",
    "CREATE INDEX reported_file_link_id ON reported_file (link_id)",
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
NODE_STATEMENTS: list[str] = []
NODE_FILLS: list[str] = []

# The job queue.
JOB_STATEMENTS: list[str] = []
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
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
