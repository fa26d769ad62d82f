"""Suspend access to what arrives in Managers only, record a team's moves for restores, and who resumed its links."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE team_placement (
        entry_id TEXT NOT NULL PRIMARY KEY, account_id TEXT NOT NULL, folder_ids TEXT NOT NULL,
        recorded_at BIGINT NOT NULL)""",
    "CREATE INDEX team_placement_recorded_at ON team_placement (recorded_at)",
    "ALTER TABLE access_key ADD COLUMN is_suspended BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE share ADD COLUMN is_suspended_by_move BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE access_key ADD COLUMN reopened_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE share ADD COLUMN reopened_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE link ADD COLUMN is_suspended_by_move BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE link ADD COLUMN resumed_by_email TEXT NOT NULL DEFAULT ''",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
