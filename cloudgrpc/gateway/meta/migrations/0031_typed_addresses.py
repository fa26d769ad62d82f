"""Remember the address that a share or a block was made with, once its person has changed their email address."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE share ADD COLUMN typed_email TEXT",
    "ALTER TABLE contact ADD COLUMN typed_email TEXT",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
