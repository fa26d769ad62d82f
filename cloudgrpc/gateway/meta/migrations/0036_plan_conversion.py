"""Store which periods each purchase converts, so that one set of rules gives every plan the dates that it had."""

from peewee import Database
from playhouse.migrate import SchemaMigrator

STATEMENTS = [
    "ALTER TABLE storage_grant ADD COLUMN converts_before BIGINT NOT NULL DEFAULT 0",
    # A receipt with dates and no extra days shows that its purchase converted nothing. The exception is a purchase that
    # fell between an older one and that one's refund in 0.9.0 or earlier, which changed the history behind the receipt.
    """UPDATE storage_grant SET converts_before = granted_at
        WHERE is_timed AND NOT is_gift AND (
            NOT EXISTS (
                SELECT 1 FROM payment WHERE payment_id = storage_grant.payment_id
                    AND until_at - from_at = CAST(days AS BIGINT) * 86400000000)
            OR EXISTS (
                SELECT 1 FROM storage_grant AS older WHERE older.account_id = storage_grant.account_id
                    AND older.is_timed AND NOT older.refund_keeps_dates
                    AND storage_grant.granted_at BETWEEN older.granted_at AND older.taken_back_at))""",
    # Such a refund counts as if its purchase had never been made, and so does a refund at the time of the purchase.
    """UPDATE storage_grant SET taken_back_at = granted_at
        WHERE is_timed AND taken_back_at IS NOT NULL AND NOT refund_keeps_dates""",
    "ALTER TABLE storage_grant DROP COLUMN keeps_queued_plans",
    "ALTER TABLE storage_grant DROP COLUMN refund_keeps_dates",
]


def up(_migrator: SchemaMigrator, db: Database) -> None:
    for statement in STATEMENTS:
        db.execute_sql(statement)  # type: ignore[no-untyped-call]
