"""Mark the purchases and refunds that keep other purchases' days, and record what admins did to each quota."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE storage_grant ADD COLUMN keeps_queued_plans BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE storage_grant ADD COLUMN refund_keeps_dates BOOLEAN NOT NULL DEFAULT FALSE",
    "ALTER TABLE account ADD COLUMN cut_free_bytes BIGINT",
    "ALTER TABLE account ADD COLUMN is_quota_set_by_admin BOOLEAN",
    """CREATE TABLE rejected_sale (
        account_id TEXT NOT NULL PRIMARY KEY REFERENCES account (account_id) ON DELETE CASCADE,
        limit_bytes BIGINT NOT NULL, rejected_at BIGINT NOT NULL)""",
    "CREATE INDEX payment_redemption ON payment (redemption_id) WHERE redemption_id <> ''",
    "CREATE INDEX storage_grant_account ON storage_grant (account_id)",
    "CREATE INDEX voucher_purchase ON voucher (purchase_id)",
]

# Earlier releases only recorded an admin's change as an event, which may have expired. The free quota is a setting, so
# assume that it's the most common quota. The remaining accounts stay null.
FILL_STATEMENTS = [
    """UPDATE account SET is_quota_set_by_admin = TRUE
        WHERE is_quota_set_by_admin IS NULL AND account_id IN (
            SELECT account_id FROM event WHERE kind = 'quota.changed')""",
    """UPDATE account SET is_quota_set_by_admin = FALSE
        WHERE is_quota_set_by_admin IS NULL AND quota_bytes = (
            SELECT quota_bytes FROM account
            WHERE is_quota_set_by_admin IS NOT TRUE AND quota_bytes > 0
                AND account_id NOT IN (SELECT account_id FROM storage_grant)
            GROUP BY quota_bytes HAVING COUNT(*) > 1 ORDER BY COUNT(*) DESC, quota_bytes LIMIT 1)""",
]

# A rollback to 0.9.0 keeps later purchases and refunds, but drops their flags. These statements put them back.
RESTORE_FLAGS_STATEMENTS = [
    # Earlier releases took a grant back at exactly the time of its refund.
    """UPDATE storage_grant SET refund_keeps_dates = TRUE
        WHERE taken_back_at > (SELECT refunded_at FROM payment WHERE payment_id = storage_grant.payment_id)""",
    # A receipt without extra days shows that nothing was converted. For a purchase from an earlier release, that means
    # there was nothing to convert, so the flag has no effect. The exception is if that release later refunded an older
    # purchase, which changed the history that the receipt was based on.
    """UPDATE storage_grant SET keeps_queued_plans = TRUE
        WHERE is_timed AND NOT is_gift
            AND EXISTS (
                SELECT 1 FROM payment WHERE payment_id = storage_grant.payment_id
                    AND until_at - from_at = CAST(days AS BIGINT) * 86400000000)
            AND EXISTS (
                SELECT 1 FROM storage_grant AS smaller WHERE smaller.account_id = storage_grant.account_id
                    AND smaller.is_timed AND smaller.storage_bytes < storage_grant.storage_bytes)
            AND NOT EXISTS (
                SELECT 1 FROM storage_grant AS older WHERE older.account_id = storage_grant.account_id
                    AND older.is_timed AND NOT older.refund_keeps_dates
                    AND storage_grant.granted_at BETWEEN older.granted_at AND older.taken_back_at)""",
    # Release 0.9.0 may have ended these plans too early, so recalculate them immediately.
    """UPDATE plan SET check_at = 0
        WHERE account_id IN (SELECT account_id FROM storage_grant WHERE keeps_queued_plans OR refund_keeps_dates)""",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
    fill(db)


def fill(db: Database) -> None:
    for statement in (*FILL_STATEMENTS, *RESTORE_FLAGS_STATEMENTS):
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
