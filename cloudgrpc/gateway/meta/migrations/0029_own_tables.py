"""Give folder transfers their own table, and the mark on a photo from a file request its own column."""

import json

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    """CREATE TABLE folder_transfer (
        folder_id TEXT NOT NULL PRIMARY KEY, new_owner_id TEXT NOT NULL, former_owner_id TEXT NOT NULL,
        original_id TEXT NOT NULL, original_parent_id TEXT NOT NULL, original_name TEXT NOT NULL,
        transferred_at BIGINT NOT NULL)""",
    "CREATE INDEX folder_transfer_former_owner_id ON folder_transfer (former_owner_id)",
    "CREATE INDEX folder_transfer_original_id ON folder_transfer (original_id)",
    "CREATE INDEX folder_transfer_original_parent_id ON folder_transfer (original_parent_id)",
    "ALTER TABLE version ADD COLUMN is_hidden_on_arrival BOOLEAN NOT NULL DEFAULT FALSE",
]

# Earlier releases used `is_foreign` as the mark, on a visitor's version that had no mode or link target.
MARK_RECEIVED_PHOTOS = """UPDATE version SET is_hidden_on_arrival = TRUE
    WHERE is_foreign AND made_by = '' AND mode IS NULL AND link_target = ''
        AND entry_id IN (SELECT entry_id FROM entry WHERE is_hidden)"""

TRANSFER_EVENTS = "SELECT code, account_id, at, details FROM event WHERE kind = 'folder.transferred'"
# A busy drive's events are trimmed early, so the former owner is also looked up through the original's parent.
FORMER_OWNER = """SELECT account_id FROM account WHERE root_id <> ''
    AND (account_id = {0} OR account_id IN (SELECT account_id FROM entry WHERE entry_id = {0}))"""
ADD_TRANSFER = """INSERT INTO folder_transfer
    (folder_id, new_owner_id, former_owner_id, original_id, original_parent_id, original_name, transferred_at)
    VALUES ({0}, {0}, {0}, {0}, {0}, {0}, {0}) ON CONFLICT DO NOTHING"""


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Fill the new table and column from the rows of earlier releases."""
    db.execute_sql(MARK_RECEIVED_PHOTOS)  # type: ignore[no-untyped-call]
    copy_transfers(db)


def copy_transfers(db: Database) -> None:
    """Copy each transfer from its two events: one in the former owner's drive, and one in the new owner's."""
    stored = db.execute_sql(TRANSFER_EVENTS).fetchall()  # type: ignore[no-untyped-call]
    events = [(code, account_id, at, json.loads(details)) for code, account_id, at, details in stored]
    former_owner_ids = {
        facts.get("entry_id"): account_id for code, account_id, _, facts in events if code == "folder.transferred"
    }
    for _, new_owner_id, at, facts in events:
        # Only the new owner's event names the original, and only since 0.9.0.
        if not (original_id := facts.get("original_id")):
            continue
        parent_id = facts["original_parent_id"]
        clues = [former_owner_ids.get(original_id, ""), parent_id]
        owners = db.execute_sql(FORMER_OWNER.format(db.param), clues).fetchall()  # type: ignore[no-untyped-call]
        former_owner_id = owners[0][0] if owners else ""
        # The location in an erased account's drive isn't kept.
        place = (parent_id, facts["original_name"]) if former_owner_id else ("", "")
        row = [facts["entry_id"], new_owner_id, former_owner_id, original_id, *place, at]
        db.execute_sql(ADD_TRANSFER.format(db.param), row)  # type: ignore[no-untyped-call]
