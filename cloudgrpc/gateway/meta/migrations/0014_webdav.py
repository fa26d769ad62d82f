"""The locks and dead properties of WebDAV."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE dav_lock (
        token TEXT PRIMARY KEY, account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        holder_id TEXT NOT NULL, path TEXT NOT NULL, is_exclusive BOOLEAN NOT NULL, is_deep BOOLEAN NOT NULL,
        owner_xml TEXT NOT NULL, until_at BIGINT NOT NULL)""",
    "CREATE INDEX dav_lock_account ON dav_lock (account_id)",
    """CREATE TABLE dav_properties (
        entry_id TEXT PRIMARY KEY REFERENCES entry (entry_id) ON DELETE CASCADE, content TEXT NOT NULL)""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
