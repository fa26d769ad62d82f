"""Store where photos were taken, and whether the server can read scans."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE media ADD COLUMN location TEXT",
    "ALTER TABLE search_index ADD COLUMN has_ocr BOOLEAN NOT NULL DEFAULT TRUE",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
