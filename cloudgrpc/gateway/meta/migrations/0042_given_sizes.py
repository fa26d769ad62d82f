"""Record the size that each node was given. A node reports it when it next registers."""

from peewee import Database
from playhouse.migrate import SchemaMigrator


def up(_migrator: SchemaMigrator, db: Database) -> None:
    db.execute_sql("ALTER TABLE node ADD COLUMN given_bytes BIGINT NOT NULL DEFAULT 0")  # type: ignore[no-untyped-call]
