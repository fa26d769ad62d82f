"""Define the database tables of payments. Their rows stay when the account is deleted.

All other tables are in `models`. A completed payment has one storage_grant.
"""

from __future__ import annotations

from peewee import BigIntegerField, BooleanField, CompositeKey, ForeignKeyField, IntegerField, TextField

from cloudgrpc.meta.models import Table


class Payment(Table):
    """A purchase of storage. core.payments.payment_states explains its states."""

    payment_id = TextField(primary_key=True)  # Campay, the payment provider, stores it as "external reference"
    account_id = TextField()
    email = TextField()  # of the account at the time of purchase
    # The offer (tier) as it was sold. Later changes of the offer do not change this row.
    tier_id = TextField()
    tier_name = TextField()
    storage_bytes = BigIntegerField()
    price_xaf = BigIntegerField()
    amount_xaf = BigIntegerField()  # the amount that is charged; in demo mode it can be less than the price
    mode = TextField()  # "sandbox", "demo" or "production", see config.Campay.mode
    provider = TextField()
    phone = TextField()  # masked; only Campay gets the whole number
    request_id = TextField(null=True)  # chosen by the client to make retries safe; unique for each account
    state = TextField()  # payment_states.State; at most one payment per account, tier and mode is open
    # Campay's ID of the transaction. It is set once, and never changes.
    reference = TextField(null=True, unique=True)
    ussd_code = TextField(default="")
    is_unclear = BooleanField(default=False)  # Campay may have been asked to collect, but has not confirmed it
    reason = TextField(default="")  # why it failed or is unclear, for the buyer
    attention = TextField(default="")  # why an operator must check the payment; "" if that is not needed
    looks = IntegerField(default=0)  # how often Campay was asked about it, which determines the next interval
    look_at = BigIntegerField(null=True)  # when the gateway asks Campay next; null for never
    created_at = BigIntegerField()
    completed_at = BigIntegerField(null=True)
    refunded_at = BigIntegerField(null=True)
    refund_reason = TextField(default="")

    class Meta:
        table_name = "payment"
        # The unique index of open payments is in the migration, because peewee cannot define partial indexes here.
        indexes = ((("account_id", "request_id"), True), (("account_id", "created_at", "payment_id"), False))


class JoinedRequest(Table):
    """A request that was answered with a payment that another request had started. A retry gets the same payment."""

    payment_id: str
    account_id = TextField()
    request_id = TextField()  # no payment of the account has it
    payment = ForeignKeyField(Payment, on_delete="CASCADE")

    class Meta:
        table_name = "joined_request"
        primary_key = CompositeKey("account_id", "request_id")


class StorageGrant(Table):
    """Storage that a payment added to a quota.

    The transaction that completes the payment and raises the quota also creates this row. The row can exist only once,
    so a payment is credited only once.
    """

    payment = ForeignKeyField(Payment, primary_key=True, on_delete="RESTRICT")
    account_id = TextField()
    storage_bytes = BigIntegerField()
    granted_at = BigIntegerField()
    taken_back_at = BigIntegerField(null=True)  # set when a refund lowers the quota again

    class Meta:
        table_name = "storage_grant"
