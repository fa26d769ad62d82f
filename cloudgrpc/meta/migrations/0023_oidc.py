"""Add the links between accounts and their identities at an OpenID Connect provider."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE oidc_link (
        link_id TEXT NOT NULL PRIMARY KEY,
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        issuer TEXT NOT NULL, subject TEXT NOT NULL, email TEXT NOT NULL, made_in TEXT NOT NULL,
        created_at BIGINT NOT NULL, last_used_at BIGINT)""",
    "CREATE UNIQUE INDEX oidc_link_account_id ON oidc_link (account_id)",
    "CREATE UNIQUE INDEX oidc_link_issuer_subject ON oidc_link (issuer, subject)",
    "ALTER TABLE session ADD COLUMN oidc_link_id TEXT NOT NULL DEFAULT ''",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
