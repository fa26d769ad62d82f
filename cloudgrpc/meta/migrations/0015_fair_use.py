"""Limits on what an account holds, and what keeps saved files whole."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

from cloudgrpc.meta.files import share_names

STATEMENTS: list[str] = [
    "CREATE INDEX upload_credit ON upload (account_id, entry_id) WHERE state = 'open'",
    "ALTER TABLE share ADD COLUMN name TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE share_name (
        email TEXT NOT NULL, owner TEXT NOT NULL, entry_id TEXT NOT NULL, name TEXT NOT NULL, loose_key TEXT NOT NULL,
        check_at BIGINT NOT NULL, is_unused BOOLEAN NOT NULL, PRIMARY KEY (email, owner, entry_id))""",
    "CREATE INDEX share_name_key ON share_name (email, owner, loose_key)",
    "CREATE INDEX share_name_check ON share_name (check_at)",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    share_names.name_older_shares()
