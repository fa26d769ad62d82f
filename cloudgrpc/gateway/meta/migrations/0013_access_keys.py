"""Access keys, with which programs use a drive."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE access_key (
        key_id TEXT PRIMARY KEY,
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        digest TEXT NOT NULL UNIQUE, name TEXT NOT NULL, folder_id TEXT NOT NULL, is_read_only BOOLEAN NOT NULL,
        is_by_operator BOOLEAN NOT NULL, created_at BIGINT NOT NULL, until_at BIGINT, last_used_at BIGINT,
        peer TEXT NOT NULL, client TEXT NOT NULL)""",
    "CREATE UNIQUE INDEX access_key_name ON access_key (account_id, name)",
    "ALTER TABLE upload ADD COLUMN key_id TEXT NOT NULL DEFAULT ''",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
