"""Remember the abandoned timelines whose files have been copied or let go, in a table that backups include."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "CREATE TABLE settled_timeline (position TEXT NOT NULL PRIMARY KEY, point TEXT NOT NULL)",
    """INSERT INTO settled_timeline (position, point)
        SELECT position, point FROM abandoned_timeline WHERE expires_at IS NOT NULL AND NOT is_kept""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
