"""Mark servers that keep open sign-up and unlimited link traffic, and the content that visitors uploaded."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE cluster ADD COLUMN has_open_defaults BOOLEAN NOT NULL DEFAULT FALSE",
    # A new database has no row yet.
    "UPDATE cluster SET has_open_defaults = TRUE",
    "ALTER TABLE version ADD COLUMN is_from_visitor BOOLEAN NOT NULL DEFAULT FALSE",
    # A visitor can only create a file's first version, which has no author. Neither do the versions from the earliest
    # releases, so only drives that have had a visitor's upload count.
    """UPDATE version SET is_from_visitor = TRUE WHERE made_by = '' AND number = 1 AND (
        is_hidden_on_arrival
        OR owner_id IN (SELECT account_id FROM link WHERE uploads > 0)
        OR owner_id IN (SELECT account_id FROM event WHERE kind = 'link.received'))""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
