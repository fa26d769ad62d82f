"""Limits on what an account holds, and what keeps saved files whole."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS: list[str] = [
    "ALTER TABLE account ADD COLUMN entry_count BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE account ADD COLUMN version_count BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE account ADD COLUMN property_bytes BIGINT NOT NULL DEFAULT 0",
    "CREATE INDEX upload_credit ON upload (account_id, entry_id) WHERE state = 'open'",
    "ALTER TABLE entry ADD COLUMN is_foreign BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE version ADD COLUMN is_foreign BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE chunk ADD COLUMN account_id TEXT",
    "CREATE INDEX chunk_of_account ON chunk (account_id, unreferenced_at) WHERE account_id IS NOT NULL",
    "ALTER TABLE link ADD COLUMN is_suspended BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE share ADD COLUMN is_suspended BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE upload ADD COLUMN metadata TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE upload_tail (
        upload_id TEXT NOT NULL REFERENCES upload (upload_id) ON DELETE CASCADE, start_bytes BIGINT NOT NULL,
        length INTEGER NOT NULL, content TEXT NOT NULL, PRIMARY KEY (upload_id, start_bytes))""",
    "ALTER TABLE share ADD COLUMN name TEXT NOT NULL DEFAULT ''",
    """CREATE TABLE share_name (
        email TEXT NOT NULL, owner TEXT NOT NULL, entry_id TEXT NOT NULL, name TEXT NOT NULL, loose_key TEXT NOT NULL,
        check_at BIGINT NOT NULL, is_unused BOOLEAN NOT NULL, PRIMARY KEY (email, owner, entry_id))""",
    "CREATE INDEX share_name_key ON share_name (email, owner, loose_key)",
    "CREATE INDEX share_name_owner ON share_name (owner)",
    "CREATE INDEX share_name_check ON share_name (check_at)",
    """CREATE TABLE joined_request (
        account_id TEXT NOT NULL, request_id TEXT NOT NULL,
        payment_id TEXT NOT NULL REFERENCES payment (payment_id) ON DELETE CASCADE,
        PRIMARY KEY (account_id, request_id))""",
    "CREATE INDEX joined_request_payment ON joined_request (payment_id)",
    "ALTER TABLE version ADD COLUMN claimed_by TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE version ADD COLUMN checksums TEXT NOT NULL DEFAULT ''",
    "CREATE INDEX version_claimed ON version (version_id) WHERE claimed_by <> ''",
    "ALTER TABLE access_key ADD COLUMN is_for_backups BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE version ADD COLUMN is_extra BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE INDEX version_extra ON version (entry_id) WHERE is_extra",
    "CREATE INDEX entry_changed ON entry (account_id, version_id, entry_id) WHERE modified_at <> created_at",
    "ALTER TABLE account ADD COLUMN auto_free BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE TABLE mailed_before AS SELECT mail_id, sent_at FROM mailed_code",  # SQLite 3.34 cannot drop a column
    "DROP TABLE mailed_code",
    "CREATE TABLE mailed_code (mail_id TEXT PRIMARY KEY, sent_at BIGINT NOT NULL)",
    "CREATE INDEX mailed_code_sent ON mailed_code (sent_at)",
    "INSERT INTO mailed_code SELECT mail_id, sent_at FROM mailed_before",
    "DROP TABLE mailed_before",
    "CREATE TABLE console_sign_out (session_id TEXT PRIMARY KEY, ended_at BIGINT NOT NULL)",
    "CREATE INDEX console_sign_out_ended ON console_sign_out (ended_at)",
    "ALTER TABLE link_download ADD COLUMN content TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE link_download ADD COLUMN downloads BIGINT NOT NULL DEFAULT 1",
    "ALTER TABLE link_download ADD COLUMN sent_bytes BIGINT NOT NULL DEFAULT 0",
    """CREATE TABLE vacated_name (
        folder_id TEXT NOT NULL, name_key TEXT NOT NULL,
        entry_id TEXT NOT NULL REFERENCES entry (entry_id) ON DELETE CASCADE, key_id TEXT NOT NULL,
        vacated_at BIGINT NOT NULL, successor_id TEXT NOT NULL, PRIMARY KEY (folder_id, name_key))""",
    "CREATE INDEX vacated_name_entry ON vacated_name (entry_id)",
    "CREATE INDEX vacated_name_key ON vacated_name (key_id, vacated_at)",
    """CREATE TABLE scratch_file (
        entry_id TEXT PRIMARY KEY REFERENCES entry (entry_id) ON DELETE CASCADE, key_id TEXT NOT NULL,
        placeholder_id TEXT NOT NULL)""",
    "ALTER TABLE upload ADD COLUMN only_if_changed BOOLEAN NOT NULL DEFAULT FALSE",
]

FILLS: list[str] = [
    """UPDATE version SET is_foreign = TRUE WHERE (mode IS NOT NULL OR link_target <> '') AND made_by <> (
        SELECT email FROM account JOIN entry USING (account_id) WHERE entry.entry_id = version.entry_id)""",
    # Folders have no author. Others may have made those in a share for writing, and those that hold their files.
    """UPDATE entry SET is_foreign = TRUE WHERE mode IS NOT NULL AND entry_id IN (
        WITH RECURSIVE writable (entry_id) AS (
            SELECT entry_id FROM share WHERE permission = 'write'
            UNION SELECT child.entry_id FROM entry child JOIN writable ON child.parent_id = writable.entry_id
                WHERE child.kind = 'folder')
        SELECT entry_id FROM writable
        UNION SELECT parent_id FROM entry file JOIN version USING (entry_id) WHERE version.is_foreign)""",
    # Any encrypted content above 8 MiB may have come by the direct path. Its author counts as the sender, unless
    # somebody else made another version from the same chunks.
    """UPDATE version SET claimed_by = COALESCE(
        (SELECT account_id FROM account WHERE email = version.made_by AND NOT EXISTS (
            SELECT 1 FROM extent own
            JOIN extent same ON same.chunk_id = own.chunk_id
            JOIN version other ON other.version_id = same.version_id
            WHERE own.version_id = version.version_id AND own.position = 0 AND other.made_by <> version.made_by)),
        'unknown')
    WHERE size_bytes > 8388608 AND wrapped_key <> '' AND made_by <> ''""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
