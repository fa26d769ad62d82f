"""Keep the time of change and the mode of files and folders, and the targets of symbolic links."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE entry ADD COLUMN modified_ns BIGINT",
    "ALTER TABLE entry ADD COLUMN mode INTEGER",
    "ALTER TABLE version ADD COLUMN modified_ns BIGINT",
    "ALTER TABLE version ADD COLUMN mode INTEGER",
    "ALTER TABLE version ADD COLUMN link_target TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE upload ADD COLUMN modified_ns BIGINT",
    "ALTER TABLE upload ADD COLUMN mode INTEGER",
    "ALTER TABLE upload ADD COLUMN link_target TEXT NOT NULL DEFAULT ''",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
