"""Search and order for people, working together, upkeep that follows what changed, and compressed chunks."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS: list[str] = [
    # Search and natural order.
    #
    # Authors, a shared folder's history and its trash.
    #
    # Invitation links.
    #
    # Signing in by a link, and the operator's contact.
    #
    # Repair, audit and totals.
    #
    # Compression.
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
