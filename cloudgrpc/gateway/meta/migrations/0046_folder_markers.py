"""Record which folders S3 lists as objects, their metadata, and which folders S3 created.

It's unknown how an existing folder was created. It gets neither mark, so listings stay the same and maintenance never
removes it.
"""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE entry ADD COLUMN has_s3_marker BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE entry ADD COLUMN s3_metadata TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE entry ADD COLUMN is_made_by_s3 BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE INDEX entry_implicit ON entry (entry_id) WHERE is_made_by_s3 AND NOT has_s3_marker",
    "CREATE INDEX former_state_parent ON former_state (parent_id)",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
