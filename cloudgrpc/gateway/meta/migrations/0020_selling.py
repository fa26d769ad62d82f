"""Add the tables and columns for currencies, transfers, gifts, and the views of large files and of this day."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

# The country and the currency of the drive, and of everything that it has sold.
CURRENCY_STATEMENTS: list[str] = [
    # Earlier releases sold only in XAF. The default also serves the rows of their backups and journals.
    "ALTER TABLE payment ADD COLUMN currency TEXT NOT NULL DEFAULT 'XAF'",
    "ALTER TABLE voucher ADD COLUMN currency TEXT NOT NULL DEFAULT 'XAF'",
    # A payment that is rebuilt from Campay's list has 0 for its unknown price and storage. SQLite cannot change a
    # column's check, so each column is replaced by a copy with the wider one.
    "ALTER TABLE payment RENAME COLUMN price_xaf TO former_price",
    "ALTER TABLE payment RENAME COLUMN storage_bytes TO former_bytes",
    "ALTER TABLE payment ADD COLUMN price_xaf BIGINT NOT NULL DEFAULT 0 CHECK (price_xaf >= 0)",
    "ALTER TABLE payment ADD COLUMN storage_bytes BIGINT NOT NULL DEFAULT 0 CHECK (storage_bytes >= 0)",
    "UPDATE payment SET price_xaf = former_price, storage_bytes = former_bytes",
    "ALTER TABLE payment DROP COLUMN former_price",
    "ALTER TABLE payment DROP COLUMN former_bytes",
]

# Payments to the operator's own number.
TRANSFER_STATEMENTS: list[str] = [
    "ALTER TABLE payment ADD COLUMN place_name TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE payment ADD COLUMN place_number TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE payment ADD COLUMN transaction_key TEXT",
    "ALTER TABLE payment ADD COLUMN payer TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE payment ADD COLUMN claimed_at BIGINT",
    "ALTER TABLE payment ADD COLUMN claim_count INTEGER NOT NULL DEFAULT 0",
    "ALTER TABLE payment ADD COLUMN received_amount BIGINT",
    "CREATE INDEX payment_transaction ON payment (transaction_key) WHERE transaction_key IS NOT NULL",
    "CREATE UNIQUE INDEX payment_transaction_used ON payment (transaction_key) WHERE received_amount IS NOT NULL",
]

# Storage that is bought for somebody else.
GIFT_STATEMENTS: list[str] = [
    "ALTER TABLE payment ADD COLUMN is_gift BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE payment ADD COLUMN redemption_id TEXT NOT NULL DEFAULT ''",
    "ALTER TABLE voucher ADD COLUMN purchase_id TEXT NOT NULL DEFAULT ''",
    # A gift that waits for its confirmation must not keep its buyer from renewing the same tier for herself.
    "DROP INDEX payment_open",
    "CREATE INDEX payment_open ON payment (account_id, tier_id, mode) WHERE state IN ('pending', 'processing')",
    # Nor must a gift whose transfer was claimed keep her from buying the next one.
    """CREATE UNIQUE INDEX payment_open_once ON payment (account_id, tier_id, mode, is_gift)
        WHERE state IN ('pending', 'processing') AND (NOT is_gift OR transaction_key IS NULL)""",
    """CREATE INDEX payment_unused_gift ON payment (storage_bytes)
        WHERE is_gift AND state = 'completed' AND redemption_id = ''""",
]

# The views of the largest files, of equal copies and of this day in earlier years.
VIEW_STATEMENTS: list[str] = [
    "ALTER TABLE version ADD COLUMN owner_id TEXT NOT NULL DEFAULT ''",
    "CREATE INDEX version_by_size ON version (owner_id, size_bytes, modified_ns)",
    """CREATE INDEX version_video_by_size ON version (owner_id, size_bytes)
        WHERE LOWER(SUBSTR(mime_type, 1, 6)) = 'video/'""",
    "ALTER TABLE account ADD COLUMN shows_on_this_day BOOLEAN NOT NULL DEFAULT TRUE",
    """CREATE TABLE hidden_day (
        account_id TEXT NOT NULL REFERENCES account (account_id) ON DELETE CASCADE,
        day TEXT NOT NULL, PRIMARY KEY (account_id, day))""",
]
FILLS: list[str] = [
    "UPDATE version SET owner_id = (SELECT account_id FROM entry WHERE entry.entry_id = version.entry_id)",
]

# The jobs of which the operator is warned because they keep failing.
JOB_STATEMENTS = ["CREATE INDEX job_failing ON job (kind, reason) WHERE failed_attempts >= 5"]

# The sign-in links that operators give out.
SIGN_IN_STATEMENTS = [
    """CREATE TABLE operator_link (
        account_id TEXT NOT NULL PRIMARY KEY REFERENCES account (account_id) ON DELETE CASCADE,
        digest TEXT NOT NULL, expires_at BIGINT NOT NULL)""",
]

STATEMENTS = [
    *CURRENCY_STATEMENTS,
    *TRANSFER_STATEMENTS,
    *GIFT_STATEMENTS,
    *VIEW_STATEMENTS,
    *JOB_STATEMENTS,
    *SIGN_IN_STATEMENTS,
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    """Give the rows of earlier releases their new columns, also after the restore of their backup."""
    for statement in FILLS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
