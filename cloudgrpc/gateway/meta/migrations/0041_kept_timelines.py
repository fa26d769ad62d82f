"""Keep an abandoned timeline until its files have been copied, unless the admin chose an earlier restore point."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE abandoned_timeline ADD COLUMN is_kept BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE abandoned_timeline ADD COLUMN copied_count BIGINT NOT NULL DEFAULT 0",
    # An expired timeline isn't reported.
    "UPDATE abandoned_timeline SET is_kept = TRUE WHERE is_reported",
    "ALTER TABLE last_restore ADD COLUMN is_earlier_point BOOLEAN NOT NULL DEFAULT FALSE",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
