"""The watch over the clock, recent backups, mailed codes, and the quota that an upload will free."""

import json

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE clock (
        name TEXT PRIMARY KEY, seen_at BIGINT NOT NULL, ahead_us BIGINT NOT NULL, lowest_at BIGINT NOT NULL,
        highest_at BIGINT NOT NULL, is_confirmed BOOLEAN NOT NULL, finding TEXT NOT NULL)""",
    "CREATE TABLE backup (backup_id TEXT PRIMARY KEY, began_at BIGINT NOT NULL, made_at BIGINT)",
    "CREATE TABLE mailed_code (mail_id TEXT PRIMARY KEY, sent_at BIGINT NOT NULL, reserve_for TEXT NOT NULL)",
    "CREATE INDEX mailed_code_sent ON mailed_code (sent_at)",
    "ALTER TABLE upload ADD COLUMN credit_bytes BIGINT NOT NULL DEFAULT 0",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    # Earlier backups keep their chunks, too.
    made = db.execute_sql("SELECT event_id, details FROM event WHERE kind = 'backup.made'")  # type: ignore[no-untyped-call]
    for event_id, details in made.fetchall():
        at = int(json.loads(details)["made_at"])
        db.execute_sql(f"INSERT INTO backup VALUES ('{event_id:032x}', {at}, {at})")  # type: ignore[no-untyped-call] # noqa: S608 - numbers
