"""Remember which abandoned timelines have no files left, and which master keys each gateway knows to be backed up."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE abandoned_timeline ADD COLUMN has_no_files_left BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE gateway_key ADD COLUMN is_saved BOOLEAN NOT NULL DEFAULT FALSE",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
