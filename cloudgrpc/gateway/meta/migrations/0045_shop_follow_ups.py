"""Record who is waiting for free storage, which money has been returned, and each voucher's batch."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE account ADD COLUMN awaits_free_storage BOOLEAN NOT NULL DEFAULT FALSE",
    # A row in `mailbox` means that the account got free storage. With no rows at all, the server doesn't give any.
    """UPDATE account SET awaits_free_storage = TRUE
        WHERE NOT is_quota_set_by_admin AND follows_disks IS NOT TRUE AND root_id <> ''
            AND (quota_bytes = 0 OR account_id IN (SELECT account_id FROM storage_grant))
            AND account_id NOT IN (SELECT account_id FROM mailbox) AND EXISTS (SELECT 1 FROM mailbox)""",
    "CREATE INDEX account_awaiting_free_storage ON account (created_at) WHERE awaits_free_storage",
    "ALTER TABLE payment ADD COLUMN is_money_returned BOOLEAN NOT NULL DEFAULT FALSE",
    """CREATE INDEX payment_owed ON payment (created_at)
        WHERE NOT is_money_returned AND received_amount > CASE WHEN completed_at IS NULL THEN 0 ELSE amount_xaf END""",
    "CREATE INDEX payment_refunded_at ON payment (refunded_at) WHERE refunded_at IS NOT NULL",
    "ALTER TABLE voucher ADD COLUMN batch_id TEXT NOT NULL DEFAULT ''",
    # Existing vouchers that were created in the same second form a batch.
    "UPDATE voucher SET batch_id = CAST(created_at / 1000000 AS TEXT) WHERE purchase_id = ''",
    "CREATE INDEX voucher_batch_id ON voucher (batch_id)",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
