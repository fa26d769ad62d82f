"""Database tables for payments, plans and vouchers."""

from __future__ import annotations

from peewee import (
    SQL,
    BigIntegerField,
    BooleanField,
    CompositeKey,
    Expression,
    ForeignKeyField,
    IntegerField,
    TextField,
)

from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.offers import REAL_MODES
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.models import Table


class Payment(Table):
    """A storage purchase. See core.payments.payment_states for its states."""

    # Campay, the payment provider, stores this ID as the "external reference".
    payment_id = TextField(primary_key=True)
    # Empty if the payment was rebuilt from Campay's history and its customer or tier is unknown.
    account_id = TextField()
    # The account's email address at the time of purchase.
    email = TextField()
    # The offer (tier) as it was sold. Later changes to the offer don't affect this row.
    #
    # Storage and price can only be 0 while a rebuilt payment has no customer.
    tier_id = TextField()
    tier_name = TextField()
    storage_bytes = BigIntegerField()
    price_xaf = BigIntegerField()
    # How many days the storage lasts, or 0 if it's permanent.
    days = IntegerField(default=0)
    # The number of units of the tier. The storage and price are totals for this quantity.
    quantity = IntegerField(default=1)
    # The amount charged, which can be less than the price in demo mode.
    amount_xaf = BigIntegerField()
    # The currency of the price, amount and fee, despite their column names. It never changes.
    currency = TextField(default=DEFAULT_CURRENCY)
    # One of the `config.Campay.mode` values ("sandbox", "demo" or "production"), or "voucher" or "transfer".
    mode = TextField()
    provider = TextField()
    # The masked phone number. A transfer only has one while `payer` is the number given with the order.
    phone = TextField()
    # The full phone number, encrypted. Kept for sending SMS until the account is removed.
    sealed_phone = TextField(default="")
    # An idempotency key chosen by the client to make retries safe. Unique per account.
    request_id = TextField(null=True)
    # A `payment_states.PaymentState`. At most one payment and one gift can be open per account, tier and mode.
    state = TextField()
    # Campay's transaction ID. It never changes once set.
    reference = TextField(null=True, unique=True)
    # The transaction ID in the SMS from the payer's mobile network.
    operator_reference = TextField(default="", index=True)
    # Campay's fee in hundredths of a franc, or null if Campay didn't report one.
    fee_cents = BigIntegerField(null=True)
    ussd_code = TextField(default="")
    # Whether Campay may have received a collection request that it hasn't acknowledged.
    is_unclear = BooleanField(default=False)
    # Why the payment failed or is unclear. Shown to the customer.
    reason = TextField(default="")
    # Why the payment needs admin review, or "" if it doesn't.
    attention = TextField(default="")
    # The code and parameters for `reason` and `attention`, as JSON (see core.payments.reasons). Each is only valid
    # while its text column isn't empty, except that a closed payment keeps the `attention_coded` that was resolved.
    reason_coded = TextField(default="")
    attention_coded = TextField(default="")
    # How many times Campay has been polled for this payment. Determines the next polling interval.
    looks = IntegerField(default=0)
    # When the gateway will next poll Campay, or null for never.
    look_at = BigIntegerField(null=True)
    created_at = BigIntegerField()
    completed_at = BigIntegerField(null=True)
    # The period shown on the receipt when it was issued. A later purchase or refund may have changed the actual period.
    from_at = BigIntegerField(null=True)
    until_at = BigIntegerField(null=True)
    # Only payments made with real money get a number. The sequence has no gaps, except after a restore.
    receipt_number = BigIntegerField(null=True, unique=True)
    # The seller's name, address and tax number, one per line.
    seller = TextField(default="")
    refunded_at = BigIntegerField(null=True)
    refund_reason = TextField(default="")
    # Whether the payment buys a voucher for someone else instead of storage. See `payments.gifts`.
    is_gift = BooleanField(default=False)
    # The ID of the payment that redeemed the gift's voucher, or "".
    redemption_id = TextField(default="")
    # The remaining columns only apply to transfers. These two are the payment number chosen in the order.
    place_name = TextField(default="")
    place_number = TextField(default="")
    # The claimed `operator_reference`, normalised by `transaction_ids.make_key`. Null until the first claim.
    transaction_key = TextField(null=True)
    # The name or number that the customer says they paid from. Kept until the account is removed.
    payer = TextField(default="")
    claimed_at = BigIntegerField(null=True)
    # Incremented by every claim, including corrections. A journal replay uses it to tell which row is newer.
    claim_count = IntegerField(default=0)
    # The amount that the admin found in the statement. Set on at most one payment per `transaction_key`.
    received_amount = BigIntegerField(null=True)
    # Whether the admin has sent back an overpayment, or the money of a rejected transfer.
    is_money_returned = BooleanField(default=False)

    @property
    def owed_amount(self) -> int:
        """What the admin has yet to send back: an overpayment, or all of a rejected transfer. See also `IS_OWED`."""
        kept_amount = self.amount_xaf if self.completed_at else 0
        return 0 if self.is_money_returned else max(0, (self.received_amount or 0) - kept_amount)

    class Meta:
        # The unique index on open payments is in the migration, because peewee can't define partial indexes here.
        indexes = ((("account_id", "request_id"), True), (("account_id", "created_at", "payment_id"), False))


# The payments that can count as revenue. Those made in Campay's sandbox and demo modes are only tests.
IS_REAL_MONEY = Payment.mode.in_(REAL_MODES)


# The payments with an `owed_amount`. Written exactly as in the partial index, or SQLite wouldn't use the index.
IS_OWED = SQL("NOT is_money_returned AND received_amount > CASE WHEN completed_at IS NULL THEN 0 ELSE amount_xaf END")


def is_test_sale(campay_mode: str) -> Expression:
    """Match the test payments that reports show beside the revenue. There are none once Campay leaves test mode."""
    return (Payment.mode == campay_mode) & ~IS_REAL_MONEY


class LastClaim(Table):
    """The latest claim for a transfer. A claim may have no row, such as after a replay."""

    payment_id = TextField(primary_key=True)
    # Unlike `Payment.claimed_at`, this is updated by every correction.
    claimed_at = BigIntegerField()
    # A second ID in the customer's SMS, from their own mobile network. Normalised by `transaction_ids.make_key`, or "".
    other_key = TextField()


class JoinedRequest(Table):
    """A request that was given a payment started by another request. Retries get the same payment."""

    payment_id: str
    account_id = TextField()
    # Never the `request_id` of any of the account's payments.
    request_id = TextField()
    payment = ForeignKeyField(Payment, on_delete="CASCADE")

    class Meta:
        primary_key = CompositeKey("account_id", "request_id")


class StorageGrant(Table):
    """Storage that a payment added to a quota.

    The row is created in the same transaction that completes the payment and raises the quota. There can only be one
    row per payment, so a payment can't be credited twice.
    """

    payment_id: str
    payment = ForeignKeyField(Payment, primary_key=True, on_delete="RESTRICT")
    account_id = TextField()
    storage_bytes = BigIntegerField()
    granted_at = BigIntegerField()
    # Whether the storage is counted through the account's `Plan`.
    is_timed = BooleanField(default=False)
    # Whether the storage came from a free voucher.
    is_gift = BooleanField(default=False)
    # When a refund takes effect. If this equals `granted_at`, the purchase counts as never made.
    taken_back_at = BigIntegerField(null=True)
    # The purchase converts the smaller periods that were credited before this time. 0 unless it's an upgrade.
    converts_before = BigIntegerField(default=0)


class Plan(Table):
    """What an account's time-limited purchases currently provide, as derived by `payments.plans.settle`."""

    account = ForeignKeyField(Account, primary_key=True, on_delete="CASCADE")
    # The storage that the plan adds to the account's quota.
    storage_bytes = BigIntegerField(default=0)
    # When that storage expires or expired.
    until_at = BigIntegerField(default=0)
    # When storage expired, if no purchase has replaced it since.
    ended_at = BigIntegerField(null=True)
    # The time for which this row was calculated. It doesn't advance while the server's clock is unconfirmed (see
    # `clock.confirmed_time`).
    settled_at = BigIntegerField(default=0)
    # When to recalculate this row.
    check_at = BigIntegerField(null=True)
    # The number of reminders that have come due for this expiry date.
    reminders = IntegerField(default=0)
    provider = TextField(default="")
    # The phone number that paid most recently, which is suggested for the renewal.
    sealed_phone = TextField(default="")

    @property
    def is_extended(self) -> bool:
        """Whether the storage is kept past its expiry because a claimed renewal is awaiting admin review."""
        return bool(self.storage_bytes and self.until_at <= self.settled_at)


class Voucher(Table):
    """A code that can be redeemed for a tier, on the terms in effect when the code was created."""

    digest = TextField(primary_key=True)
    tier_id = TextField()
    tier_name = TextField()
    storage_bytes = BigIntegerField()
    days = IntegerField()
    price_xaf = BigIntegerField()
    # The amount that the voucher is sold for, or 0 for a gift.
    amount_xaf = BigIntegerField()
    # The currency of the price and amount, despite their column names. Copied to the voucher's payment.
    currency = TextField(default=DEFAULT_CURRENCY)
    note = TextField()
    created_at = BigIntegerField()
    # Set when the voucher is redeemed.
    payment_id = TextField(default="")
    # A revoked voucher keeps its row so that a journal replay can revoke it too.
    is_revoked = BooleanField(default=False)
    # The ID of the payment that bought the voucher as a gift, or "" if an admin created it.
    purchase_id = TextField(default="")
    # Shared by the vouchers that an admin created together. "" for a gift.
    batch_id = TextField(default="", index=True)


class Countdown(Table):
    """The series of warnings sent before an account or its over-quota files are deleted."""

    account = ForeignKeyField(Account, on_delete="CASCADE")
    # The kind of email that the countdown sends.
    kind = TextField()
    warnings = IntegerField(default=0)
    # When the countdown started or sent its latest warning.
    stepped_at = BigIntegerField()
    # When the owner first read one of the warnings.
    seen_at = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("account", "kind")


class RejectedSale(Table):
    """A customer who was told that storage is sold out, and hasn't bought any since."""

    account = ForeignKeyField(Account, primary_key=True, on_delete="CASCADE")
    # The limit on the total of all quotas at that time.
    limit_bytes = BigIntegerField()
    rejected_at = BigIntegerField()


class IncomingTransaction(Table):
    """Money received on one of the admin's numbers.

    See `incoming.transactions.Transaction` for the columns.
    """

    transaction_key = TextField(primary_key=True)
    transaction_id = TextField()
    source = TextField()
    # A decimal number, because a transaction can include cents.
    amount = TextField(null=True)
    currency = TextField()
    other_key = TextField(index=True)
    payer_number = TextField()
    payer_name = TextField()
    network = TextField()
    occurred_at = BigIntegerField(null=True)
    is_reversed = BooleanField()
    sender = TextField()
    hold = TextField()
    payment_id = TextField(index=True)
    auto_confirmed_at = BigIntegerField(null=True, index=True)
    alarm = TextField(index=True)
    dismissed_alarm = TextField()
    created_at = BigIntegerField(index=True)
    changed_at = BigIntegerField()
    other_holds = TextField(default="")
    is_disputable = BooleanField(default=False)
    disputing_payment_id = TextField(default="")


class IncomingReversal(Table):
    """Money that was returned to its payer. See `incoming.transactions.Reversal` for the columns."""

    reversal_id = TextField(primary_key=True)
    named_keys = TextField()
    latest_at = BigIntegerField()
    amount = TextField(null=True)
    payer_number = TextField()
    payer_name = TextField()
    created_at = BigIntegerField(index=True)


class TransactionAlias(Table):
    """An additional ID used by a payment, such as the one from the payer's network. It never expires."""

    transaction_key = TextField(primary_key=True)
    payment_id = TextField()


class Wallet(Table):
    """One of the admin's mobile money accounts, as the forwarder sees it: an SMS sender on one SIM card."""

    sender = TextField()
    sim = TextField()
    # A `balances.RunningBalance` as JSON.
    running_balance = TextField()

    class Meta:
        primary_key = CompositeKey("sender", "sim")


class LastDelivery(Table):
    """The forwarder's latest delivery for each `forwarder.ForwardedSmsOutcome`."""

    outcome = TextField(primary_key=True)
    delivered_at = BigIntegerField()
    # Empty unless the message was a payment SMS.
    sender = TextField()
