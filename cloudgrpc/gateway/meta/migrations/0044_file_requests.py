"""Record which shared folder a private file request was made for, and index the files that visitors uploaded."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE link ADD COLUMN for_folder_id TEXT NOT NULL DEFAULT ''",
    "CREATE INDEX version_from_visitor ON version (owner_id) WHERE is_from_visitor",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
