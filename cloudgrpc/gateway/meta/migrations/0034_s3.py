"""Add S3 access to new keys, store objects' metadata and multipart uploads, and index the order of object keys."""

from peewee import Database, PostgresqlDatabase
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE access_key ADD COLUMN has_s3_access BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE version ADD COLUMN s3_metadata TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE upload_part ADD COLUMN s3_metadata TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE s3_upload (
        upload_id TEXT NOT NULL PRIMARY KEY REFERENCES upload (upload_id) ON DELETE CASCADE, name TEXT NOT NULL,
        bucket TEXT NOT NULL, object_key TEXT NOT NULL, s3_metadata TEXT NOT NULL)""",
    """CREATE INDEX entry_s3_key ON entry (parent_id, (name || CASE kind WHEN 'folder' THEN '/' ELSE '' END) {order})
        WHERE kind = 'folder' OR name <> name_key""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    order = 'COLLATE "C"' if isinstance(db, PostgresqlDatabase) else ""
    for statement in STATEMENTS:
        db.execute_sql(statement.format(order=order))  # type: ignore[no-untyped-call]
