"""Add the history of the change log, and the table of abandoned timelines. Backups include neither."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE change_log ADD COLUMN history TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE abandoned_timeline (
        position TEXT NOT NULL PRIMARY KEY, point TEXT NOT NULL, generation BIGINT NOT NULL,
        restore_name TEXT NOT NULL, made_at BIGINT NOT NULL, replayed_until_at BIGINT NOT NULL,
        is_replayed BOOLEAN NOT NULL DEFAULT FALSE, is_reported BOOLEAN NOT NULL, expires_at BIGINT,
        hold_id TEXT NOT NULL DEFAULT '')""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
