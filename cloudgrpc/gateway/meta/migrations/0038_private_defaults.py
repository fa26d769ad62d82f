"""Tie invitation limits to folders, extend blocks to the address they show, and add two marks."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

INVITATION_LIMITS = [
    # A journal may lack the link. Its ID then stays in place of the folder's, and the replay looks it up.
    """CREATE TABLE former_limit AS
        SELECT COALESCE(link.entry_id, invitation_limit.link_id) AS folder_id, invitation_limit.account_id, email_hash,
            kind, recorded_at
        FROM invitation_limit LEFT JOIN link ON link.link_id = invitation_limit.link_id""",
    "DROP TABLE invitation_limit",
    """CREATE TABLE invitation_limit (
        folder_id TEXT NOT NULL, account_id TEXT NOT NULL, email_hash TEXT NOT NULL, kind TEXT NOT NULL,
        recorded_at BIGINT NOT NULL, PRIMARY KEY (folder_id, account_id, email_hash, kind))""",
    "CREATE INDEX invitation_limit_recorded_at ON invitation_limit (recorded_at)",
    """INSERT INTO invitation_limit (folder_id, account_id, email_hash, kind, recorded_at)
        SELECT folder_id, account_id, email_hash, kind, MAX(recorded_at) FROM former_limit
        GROUP BY folder_id, account_id, email_hash, kind""",
    "DROP TABLE former_limit",
]

BLOCKS = [
    """INSERT INTO contact (email, other_email, consent)
        SELECT DISTINCT email, typed_email, consent FROM contact WHERE consent = 'blocked' AND typed_email IS NOT NULL
        ON CONFLICT DO NOTHING""",
    """UPDATE share SET consent = 'blocked' WHERE consent = 'waiting' AND EXISTS (
        SELECT 1 FROM contact JOIN account ON account.email = contact.other_email
        WHERE contact.email = share.email AND contact.consent = 'blocked' AND account.account_id = share.account_id)""",
]

MARKS = [
    "ALTER TABLE link ADD COLUMN is_key_revoked BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE entry ADD COLUMN is_locked BOOLEAN NOT NULL DEFAULT FALSE",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in (*INVITATION_LIMITS, *BLOCKS, *MARKS):
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
