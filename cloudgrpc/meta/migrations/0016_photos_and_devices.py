"""Photos, devices that keep themselves in sync, nodes on home lines, and what keeps an operator informed."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS: list[str] = [
    # Previews, and what a picture says about itself.
    """CREATE TABLE media (
        version_id TEXT PRIMARY KEY REFERENCES version (version_id) ON DELETE CASCADE, account_id TEXT NOT NULL,
        kind TEXT NOT NULL, taken_at BIGINT NOT NULL, is_dated BOOLEAN NOT NULL DEFAULT FALSE,
        width INTEGER NOT NULL DEFAULT 0, height INTEGER NOT NULL DEFAULT 0, duration_ms BIGINT NOT NULL DEFAULT 0,
        state TEXT NOT NULL DEFAULT 'waiting', needs TEXT NOT NULL DEFAULT '', attempts INTEGER NOT NULL DEFAULT 0,
        due_at BIGINT NOT NULL DEFAULT 0)""",
    "CREATE INDEX media_taken ON media (account_id, taken_at, version_id, kind)",
    "CREATE INDEX media_waiting ON media (account_id, taken_at) WHERE state = 'waiting'",
    "CREATE INDEX media_unsupported ON media (needs) WHERE state = 'unsupported'",
    #
    # Favourites.
    """CREATE TABLE favourite (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        entry_id TEXT NOT NULL REFERENCES entry (entry_id) ON DELETE CASCADE, PRIMARY KEY (account_id, entry_id))""",
    "CREATE INDEX favourite_entry ON favourite (entry_id)",
    #
    # Backing up a phone.
    #
    # Albums.
    #
    # Stamps, numbers and sizes of entries.
    #
    # Uploads in parts.
    #
    # Signing in a device.
    #
    # The way to a node.
    #
    # Whether a node can be read.
    "ALTER TABLE node ADD COLUMN answered_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN is_unreachable BOOLEAN NOT NULL DEFAULT FALSE",
    #
    # Alerts.
    #
    # Backups on the nodes.
    #
]

FILLS: list[str] = []


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
