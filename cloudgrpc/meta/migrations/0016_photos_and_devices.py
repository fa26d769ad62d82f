"""Photos, devices that keep themselves in sync, nodes on home lines, and what keeps an operator informed."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS: list[str] = [
    # Previews, and what a picture says about itself.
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
