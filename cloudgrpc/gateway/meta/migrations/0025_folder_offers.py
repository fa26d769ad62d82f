"""Add offers to transfer a folder's ownership, and mark transfers in the undo log."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE folder_offer (
        offer_id TEXT NOT NULL PRIMARY KEY,
        entry_id TEXT NOT NULL REFERENCES entry (entry_id) ON DELETE CASCADE,
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        recipient_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        is_by_operator BOOLEAN NOT NULL, created_at BIGINT NOT NULL, until_at BIGINT NOT NULL,
        run_id TEXT NOT NULL, running_until_at BIGINT NOT NULL, new_entry_id TEXT NOT NULL)""",
    "CREATE UNIQUE INDEX folder_offer_entry_id ON folder_offer (entry_id)",
    "CREATE INDEX folder_offer_account_id ON folder_offer (account_id)",
    "CREATE INDEX folder_offer_recipient_id ON folder_offer (recipient_id)",
    "ALTER TABLE former_state ADD COLUMN is_by_transfer BOOLEAN NOT NULL DEFAULT FALSE",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
