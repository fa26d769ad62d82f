"""Define the tables of payments, plans and vouchers."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    CompositeKey,
    ForeignKeyField,
    IntegerField,
    TextField,
)

from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.models import Table


class Payment(Table):
    """A purchase of storage. core.payments.payment_states explains its states."""

    payment_id = TextField(primary_key=True)  # Campay, the payment provider, stores it as "external reference"
    account_id = TextField()  # "" if it was rebuilt from Campay's list, and the buyer or the tier is unknown
    email = TextField()  # of the account at the time of purchase
    # The offer (tier) as it was sold. Later changes of the offer do not change this row.
    tier_id = TextField()
    tier_name = TextField()
    storage_bytes = BigIntegerField()
    price_xaf = BigIntegerField()
    days = IntegerField(default=0)  # how long the storage lasts; 0 for ever
    quantity = IntegerField(default=1)  # storage and price are those of so many of the tier
    amount_xaf = BigIntegerField()  # the amount that is charged; in demo mode it can be less than the price
    mode = TextField()  # "sandbox", "demo" or "production", see config.Campay.mode; or "voucher"
    provider = TextField()
    phone = TextField()  # masked
    sealed_phone = TextField(default="")  # the whole number, for SMS, until the account is removed
    request_id = TextField(null=True)  # chosen by the client to make retries safe; unique for each account
    state = TextField()  # payment_states.State; at most one payment per account, tier and mode is open
    # Campay's ID of the transaction. It is set once, and never changes.
    reference = TextField(null=True, unique=True)
    operator_reference = TextField(default="", index=True)  # the ID in the SMS of the payer's mobile operator
    fee_cents = BigIntegerField(null=True)  # what Campay kept, in hundredths of a franc; null if it did not say
    ussd_code = TextField(default="")
    is_unclear = BooleanField(default=False)  # Campay may have been asked to collect, but has not confirmed it
    reason = TextField(default="")  # why it failed or is unclear, for the buyer
    attention = TextField(default="")  # why an operator must check the payment; "" if that is not needed
    # Code and facts of these two as JSON, see core.payments.reasons. They count only while their text is not "".
    reason_coded = TextField(default="")
    attention_coded = TextField(default="")
    looks = IntegerField(default=0)  # how often Campay was asked about it, which determines the next interval
    look_at = BigIntegerField(null=True)  # when the gateway asks Campay next; null for never
    created_at = BigIntegerField()
    completed_at = BigIntegerField(null=True)
    # The receipt. Its period is the one at that time, which a later purchase or refund may have changed.
    from_at = BigIntegerField(null=True)
    until_at = BigIntegerField(null=True)
    receipt_number = BigIntegerField(null=True, unique=True)  # of real money; only a restore leaves a gap
    seller = TextField(default="")  # name, address and tax number, each on a line
    refunded_at = BigIntegerField(null=True)
    refund_reason = TextField(default="")

    class Meta:
        # The unique index of open payments is in the migration, because peewee cannot define partial indexes here.
        indexes = ((("account_id", "request_id"), True), (("account_id", "created_at", "payment_id"), False))


class JoinedRequest(Table):
    """A request that was answered with a payment that another request had started. A retry gets the same payment."""

    payment_id: str
    account_id = TextField()
    request_id = TextField()  # no payment of the account has it
    payment = ForeignKeyField(Payment, on_delete="CASCADE")

    class Meta:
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
    is_timed = BooleanField(default=False)  # it counts through the account's Plan
    is_gift = BooleanField(default=False)  # of a voucher that cost nothing; false for those before 0.4.0
    taken_back_at = BigIntegerField(null=True)  # set when a refund lowers the quota again


class Plan(Table):
    """What an account's purchases with a duration give it now. `payments.plans.settle` derives it from them."""

    account = ForeignKeyField(Account, primary_key=True, on_delete="CASCADE")
    storage_bytes = BigIntegerField(default=0)  # its part of the account's quota
    until_at = BigIntegerField(default=0)  # when that storage ends or ended
    ended_at = BigIntegerField(null=True)  # when storage ran out that no purchase has replaced since
    settled_at = BigIntegerField(default=0)  # the confirmed time for which this row was derived
    check_at = BigIntegerField(null=True)  # when to derive it again
    reminders = IntegerField(default=0)  # how many of them were due for that end
    provider = TextField(default="")
    sealed_phone = TextField(default="")  # the number that paid last, to offer it for the renewal


class Voucher(Table):
    """A code that is worth a tier, as the tier was when the code was made."""

    digest = TextField(primary_key=True)
    tier_id = TextField()
    tier_name = TextField()
    storage_bytes = BigIntegerField()
    days = IntegerField()
    price_xaf = BigIntegerField()
    amount_xaf = BigIntegerField()  # what it is sold for; 0 for a gift
    note = TextField()
    created_at = BigIntegerField()
    payment_id = TextField(default="")  # set when it is redeemed
    is_revoked = BooleanField(default=False)  # the row stays, so that a replay can end it too


class Countdown(Table):
    """The warnings before an account or its excess is deleted."""

    account = ForeignKeyField(Account, on_delete="CASCADE")
    kind = TextField()  # of its mails
    warnings = IntegerField(default=0)
    stepped_at = BigIntegerField()  # when it began, or the last warning left
    seen_at = BigIntegerField(null=True)  # when the owner first read one of its warnings

    class Meta:
        primary_key = CompositeKey("account", "kind")
