"""Facts of events and notices, the state of devices, consent to shares, and rewinding."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS: list[str] = [
    # Events and notices.
    "ALTER TABLE event ADD COLUMN code TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE notice ADD COLUMN facts TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE notice ADD COLUMN rank INTEGER NOT NULL DEFAULT 4",
    "ALTER TABLE notice ADD COLUMN has_failed BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE mailed_code ADD COLUMN rank INTEGER NOT NULL DEFAULT 9",
    "ALTER TABLE account ADD COLUMN language TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE account ADD COLUMN time_zone TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE account ADD COLUMN wants_sms BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE countdown ADD COLUMN seen_at BIGINT",
    """CREATE TABLE listed_notice (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE, number BIGINT NOT NULL,
        kind TEXT NOT NULL, facts TEXT NOT NULL, created_at BIGINT NOT NULL, is_read BOOLEAN NOT NULL,
        sms_due_at BIGINT, PRIMARY KEY (account_id, number))""",
    "CREATE INDEX listednotice_sms_due_at ON listed_notice (sms_due_at)",
    "CREATE TABLE muted_mailbox (digest TEXT NOT NULL PRIMARY KEY)",
    "ALTER TABLE payment ADD COLUMN sealed_phone TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE payment ADD COLUMN reason_coded TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE payment ADD COLUMN attention_coded TEXT NOT NULL DEFAULT ''",
    #
    # Transfers and previews.
    "ALTER TABLE media ADD COLUMN is_transposed BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE upload ADD COLUMN refused_bytes BIGINT NOT NULL DEFAULT 0",
    #
    # The dates of photos.
    "ALTER TABLE media ADD COLUMN dated_by TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE media ADD COLUMN is_motion BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE INDEX media_motion ON media (account_id) WHERE is_motion",
    """CREATE TABLE side_file (
        version_id TEXT PRIMARY KEY REFERENCES version (version_id) ON DELETE CASCADE,
        is_read BOOLEAN NOT NULL DEFAULT FALSE, taken_at BIGINT)""",
    "CREATE INDEX side_file_unread ON side_file (version_id) WHERE NOT is_read",
    "ALTER TABLE cluster ADD COLUMN decoders TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE cluster ADD COLUMN utc_offset_s INTEGER NOT NULL DEFAULT 0",
    #
    # Devices and their backups.
    "ALTER TABLE account ADD COLUMN warned_quota_bytes BIGINT",
    "ALTER TABLE access_key ADD COLUMN last_photo TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE access_key ADD COLUMN last_photo_at BIGINT",
    "ALTER TABLE access_key ADD COLUMN photo_count BIGINT NOT NULL DEFAULT 0",
    """CREATE TABLE missing_file (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        key_id TEXT NOT NULL REFERENCES access_key (key_id) ON DELETE CASCADE, name TEXT NOT NULL,
        size_bytes BIGINT NOT NULL, refused_at BIGINT NOT NULL, kind TEXT NOT NULL, quota_bytes BIGINT,
        PRIMARY KEY (key_id, name))""",
    "CREATE INDEX missingfile_account_id_name ON missing_file (account_id, name)",
    #
    # Links, shares and saves.
    """CREATE TABLE wanted_copy (
        version_id TEXT PRIMARY KEY REFERENCES version (version_id) ON DELETE CASCADE, account_id TEXT NOT NULL,
        is_played BOOLEAN NOT NULL, attempts INTEGER NOT NULL, due_at BIGINT NOT NULL)""",
    "ALTER TABLE album ADD COLUMN folder_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE entry ADD COLUMN entered_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE vacated_name ADD COLUMN is_retry BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE share ADD COLUMN consent TEXT NOT NULL DEFAULT 'accepted'",
    "CREATE INDEX share_consent ON share (email, consent, created_at, share_id)",
    """CREATE TABLE contact (
        email TEXT NOT NULL, other_email TEXT NOT NULL, consent TEXT NOT NULL, PRIMARY KEY (email, other_email))""",
    "CREATE INDEX contact_other ON contact (other_email)",
    "ALTER TABLE share_name ADD COLUMN entry_number BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE share_name ADD COLUMN owner_number BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE share_name ADD COLUMN is_folder BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE share_name ADD COLUMN ended_at BIGINT",
    "CREATE INDEX share_name_number ON share_name (email, entry_number)",
    #
    # The traffic of links, and reports.
    "ALTER TABLE account ADD COLUMN link_bytes BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE account ADD COLUMN link_day BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE account ADD COLUMN link_day_bytes BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE account ADD COLUMN are_links_suspended BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE link ADD COLUMN sent_bytes BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE link ADD COLUMN is_taken_down BOOLEAN NOT NULL DEFAULT FALSE",
    """CREATE TABLE report (
        link_id TEXT NOT NULL PRIMARY KEY, account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        name TEXT NOT NULL, notes TEXT NOT NULL, count BIGINT NOT NULL, reported_at BIGINT NOT NULL,
        is_open BOOLEAN NOT NULL, is_taken_down BOOLEAN NOT NULL)""",
    "CREATE INDEX report_account_id ON report (account_id)",
    """CREATE TABLE taken_down (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE, size_bytes BIGINT NOT NULL,
        digest TEXT NOT NULL, link_id TEXT NOT NULL, PRIMARY KEY (account_id, size_bytes, digest, link_id))""",
    #
    # Backups and money.
    "ALTER TABLE backup ADD COLUMN is_yielding BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE backup ADD COLUMN is_broken BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE payment ADD COLUMN operator_reference TEXT NOT NULL DEFAULT ''",
    "CREATE INDEX payment_operator_reference ON payment (operator_reference)",
    "ALTER TABLE payment ADD COLUMN fee_cents BIGINT",
    "ALTER TABLE storage_grant ADD COLUMN is_gift BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE voucher ADD COLUMN is_revoked BOOLEAN NOT NULL DEFAULT FALSE",
    "CREATE TABLE money_change (subject TEXT PRIMARY KEY, change_id TEXT NOT NULL)",
    #
    # Passkeys, and the links of devices.
    """CREATE TABLE passkey (
        passkey_id TEXT NOT NULL PRIMARY KEY,
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        credential_id TEXT NOT NULL, credential TEXT NOT NULL, host TEXT NOT NULL, client TEXT NOT NULL,
        made_in TEXT NOT NULL, created_at BIGINT NOT NULL, last_used_at BIGINT)""",
    "CREATE INDEX passkey_account_id ON passkey (account_id)",
    "CREATE UNIQUE INDEX passkey_credential_id ON passkey (credential_id)",
    "ALTER TABLE session ADD COLUMN passkey_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE link ADD COLUMN key_id TEXT NOT NULL DEFAULT ''",
    #
    # Nodes: their machines, limits and proofs.
    "ALTER TABLE node ADD COLUMN machine TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node ADD COLUMN offered_bytes BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN limit_bytes BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN proofs BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN proofs_owed BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN proved_at BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE node ADD COLUMN distrusted_at BIGINT",
    "ALTER TABLE node ADD COLUMN version TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node ADD COLUMN upgrade TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE node ADD COLUMN upgrade_reason TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE invite ADD COLUMN limit_bytes BIGINT NOT NULL DEFAULT 0",
    #
    # Terms.
    """CREATE TABLE acceptance (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE, version TEXT NOT NULL,
        accepted_at BIGINT NOT NULL, PRIMARY KEY (account_id, version))""",
    #
    # Moving to another server.
    "ALTER TABLE cluster ADD COLUMN generation BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE cluster ADD COLUMN replaced_by BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE cluster ADD COLUMN is_stopped BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE cluster ADD COLUMN last_backup TEXT NOT NULL DEFAULT ''",
    #
    # Rewinding.
    """CREATE TABLE former_state (
        entry_id TEXT NOT NULL, ended_at BIGINT NOT NULL,
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        parent_id TEXT, name TEXT NOT NULL, version_id TEXT, created_at BIGINT NOT NULL,
        key_id TEXT NOT NULL DEFAULT '', is_loss BOOLEAN NOT NULL DEFAULT FALSE,
        is_by_rewind BOOLEAN NOT NULL DEFAULT FALSE, PRIMARY KEY (entry_id, ended_at))""",
    "CREATE INDEX former_state_age ON former_state (ended_at)",
    "CREATE INDEX former_state_drive ON former_state (account_id, ended_at)",
    "CREATE INDEX former_state_key ON former_state (key_id, account_id, ended_at)",
    """CREATE TABLE rewind (
        account_id TEXT PRIMARY KEY REFERENCES account (account_id) ON DELETE CASCADE,
        folder_id TEXT NOT NULL, target_at BIGINT NOT NULL, began_at BIGINT NOT NULL, worked_at BIGINT)""",
    "CREATE INDEX rewind_unfinished ON rewind (worked_at)",
    "ALTER TABLE deleting_key ADD COLUMN overwritten_count BIGINT NOT NULL DEFAULT 0",
    "ALTER TABLE deleting_key ADD COLUMN held_at BIGINT",
    "ALTER TABLE deleting_key ADD COLUMN counts_from_at BIGINT NOT NULL DEFAULT 0",
]

FILLS: list[str] = [
    # Read again what may get a better date.
    """UPDATE media SET state = 'waiting', needs = ''
        WHERE state = 'unsupported' OR kind = 'video' OR (kind = 'picture' AND NOT is_dated)""",
    # Existing nodes keep their share of new chunks.
    "UPDATE node SET offered_bytes = capacity_bytes, proofs = 288, proved_at = last_heartbeat_at",
    """INSERT INTO contact (email, other_email, consent)
        SELECT share.email, account.email, 'accepted' FROM share JOIN account USING (account_id)
        UNION SELECT account.email, share.email, 'accepted' FROM share JOIN account USING (account_id)
        WHERE TRUE ON CONFLICT DO NOTHING""",
    # Earlier releases show when an entry was deleted or replaced, but not when it was moved.
    """INSERT INTO former_state (entry_id, ended_at, account_id, parent_id, name, version_id, created_at)
        SELECT entry_id, ended_at, account_id, COALESCE(parent_id, trashed_from_id), name, ends.version_id, created_at
        FROM (SELECT entry_id, version_id, LEAD(created_at) OVER (PARTITION BY entry_id ORDER BY number) AS ended_at
            FROM version UNION ALL SELECT entry_id, version_id, trashed_at FROM entry WHERE trashed_at IS NOT NULL) ends
        JOIN entry USING (entry_id) WHERE ended_at IS NOT NULL AND purged_at IS NULL ON CONFLICT DO NOTHING""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
