"""The settings that operators change while the cluster runs, and invitations for people."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "CREATE TABLE site_setting (name TEXT PRIMARY KEY, value TEXT NOT NULL)",
    "CREATE TABLE invitation (email TEXT PRIMARY KEY, created_at BIGINT NOT NULL, created_by TEXT NOT NULL)",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
