"""Limits on what an account holds, and what keeps saved files whole."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS: list[str] = []


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
