"""Add the encrypted index for searching inside files."""

from peewee import Database, PostgresqlDatabase
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE search_index (
        index_id INTEGER NOT NULL PRIMARY KEY, created_at BIGINT NOT NULL, reader_version INTEGER NOT NULL,
        may_download BOOLEAN NOT NULL, waiting_bytes BIGINT NOT NULL)""",
    "CREATE TABLE search_local_node (node_id TEXT NOT NULL PRIMARY KEY)",
    """CREATE TABLE search_key (
        account_id TEXT NOT NULL PRIMARY KEY REFERENCES account (account_id) ON DELETE CASCADE,
        wrapped_key TEXT NOT NULL)""",
    """CREATE TABLE search_row (
        version_id TEXT NOT NULL REFERENCES version (version_id) ON DELETE CASCADE,
        kind TEXT NOT NULL, reader_version INTEGER NOT NULL, content {binary} NOT NULL,
        PRIMARY KEY (version_id, kind))""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    binary = "BYTEA" if isinstance(db, PostgresqlDatabase) else "BLOB"
    for statement in STATEMENTS:
        db.execute_sql(statement.format(binary=binary))  # type: ignore[no-untyped-call]
