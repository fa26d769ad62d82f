"""Record when the sign-up rule was last changed, so that a restore can tell which rule is newer."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE sign_up_change (
        change_id INTEGER NOT NULL PRIMARY KEY, changed_at BIGINT NOT NULL, configured_rule TEXT NOT NULL)""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
