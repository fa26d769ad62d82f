"""Add what browsers need: sessions that each use renews, and thumbnails."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE session ADD COLUMN renewal_us BIGINT NOT NULL DEFAULT 0",
    """CREATE TABLE thumbnail (
        version_id TEXT PRIMARY KEY REFERENCES version (version_id) ON DELETE CASCADE, content TEXT NOT NULL)""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
