"""Let an incoming transaction have several hold reasons, and record disputes over who paid it."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE incoming_transaction ADD COLUMN other_holds TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE incoming_transaction ADD COLUMN is_disputable BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE incoming_transaction ADD COLUMN disputing_payment_id TEXT NOT NULL DEFAULT ''",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
