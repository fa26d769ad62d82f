"""The reasons why a payment can fail or need an admin's attention.

These are two message catalogues (see `base/catalogue.py`). Campay only gives its reasons as free text. This module
classifies that text once, so that all other code can rely on a reason code.
"""

import re

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.errors import AmountRefused, CloudError, MobileMoneyDown, PaymentThrottled, PhoneWrong


class PaymentFailureReason(Entry):
    """Why a payment failed. `reason` is free text from Campay or an admin."""

    words = "{reason}"
    shown_in = Shown.CONSOLE
    reason: str = ""


class PaymentReviewReason(Entry):
    """Why an admin must check a payment, or how Campay's record differs from the payment."""

    shown_in = Shown.CONSOLE


class InsufficientFunds(PaymentFailureReason):
    code = "no_money"
    console_words = ("Insufficient funds",)


class PaymentDeclined(PaymentFailureReason):
    code = "declined"
    console_words = ("Declined on the phone",)


class PaymentNotConfirmed(PaymentFailureReason):
    code = "unconfirmed"
    words = "[{reason}][{reason:unless}Campay reported that the payment wasn't confirmed]"
    console_words = ("Not confirmed on the phone",)


class UnspecifiedFailure(PaymentFailureReason):
    code = "failed"
    console_words = ("Campay reported a failure ({reason})",)


class ClosedByAdmin(PaymentFailureReason):
    """An admin closed the payment, so money may have been transferred."""

    code = "closed"
    console_words = ("Closed by an admin: {reason}",)


class PaymentNeverSent(PaymentFailureReason):
    code = "never_sent"
    words = "the request was never sent to Campay"


class CampayRequestFailed(PaymentFailureReason):
    code = "unreached"
    words = "The request to Campay failed: {reason}"


class CampayRateLimited(PaymentFailureReason):
    code = "throttled"
    words = "Campay isn't accepting more payment requests right now: {reason}"


class BadPhone(PaymentFailureReason):
    code = "bad_phone"
    words = "phone_number: {reason}"


class BadAmount(PaymentFailureReason):
    code = "bad_amount"
    words = "Campay rejected the amount: {reason}"


class PaymentRequestRejected(PaymentFailureReason):
    code = "refused"
    words = "Campay declined the payment: {reason}"


class NotInStatement(PaymentFailureReason):
    code = "not_in_statement"
    words = "the transaction isn't on the mobile money statement"


class TransactionAlreadyUsed(PaymentFailureReason):
    code = "used_by_another"
    words = "the transaction was already used for another purchase"


class MoneyReturned(PaymentFailureReason):
    code = "money_returned"
    words = "{amount:,} {currency} was received and will be refunded[ ({reason})]"
    console_words = ("{amount:money} received, to be refunded[ ({reason})]",)
    amount: int
    currency: str


class AccountGone(PaymentReviewReason):
    code = "account_gone"
    words = "the payment was received, but the account no longer exists, so you need to refund it"


class CustomerUnknown(PaymentReviewReason):
    code = "buyer_unknown"
    words = (
        "the payment is newer than the restored backup, and its account or plan is unknown; check with Campay again, "
        "or refund the payment"
    )


class PaymentUsedTwice(PaymentReviewReason):
    code = "used_twice"
    words = (
        "the voucher or transaction was used a second time after the database was rolled back; it only counts towards "
        "payment {other_id}"
    )
    other_id: str


class ResultOverdue(PaymentReviewReason):
    code = "overdue"
    words = "Campay hasn't reported a result after 72 hours"


class UnknownToCampay(PaymentReviewReason):
    code = "unknown"
    words = "Campay has no record of this transaction"


class ModeMismatch(PaymentReviewReason):
    code = "other_mode"
    words = "the payment was started in {mode} mode, which this gateway no longer checks"
    mode: str


class ReferenceInUse(PaymentReviewReason):
    code = "reference_in_use"
    words = "Campay returned the reference {reference}, which belongs to another payment"
    reference: str


class CampayRecordMismatch(PaymentReviewReason):
    code = "mismatch"
    words = "Campay's record doesn't match this payment: {difference}"
    difference: PaymentReviewReason


class ReferenceMismatch(PaymentReviewReason):
    code = "other_reference"
    words = "the reference is different from the saved one"


class PaymentIdMismatch(PaymentReviewReason):
    code = "other_payment"
    words = "the record belongs to a different payment"


class CurrencyMismatch(PaymentReviewReason):
    code = "other_currency"
    words = "the currency is '{currency}' instead of XAF"
    currency: str


class UnexpectedStatus(PaymentReviewReason):
    code = "other_status"
    words = "the status '{status}' isn't recognised"
    status: str


class NonIntegerAmount(PaymentReviewReason):
    code = "broken_amount"
    words = "the amount isn't a whole number (expected {expected_xaf} XAF)"
    expected_xaf: int


class AmountMismatch(NonIntegerAmount):
    code = "other_amount"
    words = "the amount is {found_xaf} XAF instead of {expected_xaf} XAF"
    found_xaf: int


# Patterns for the reasons that Campay is known to give. No other code interprets Campay's text.
CAMPAY_REASON_PATTERNS = {
    InsufficientFunds: re.compile(r"insufficient (balance|funds)|not.enough.funds|low.balance", re.IGNORECASE),
    PaymentDeclined: re.compile(r"payer declined|approval.rejected", re.IGNORECASE),
    PaymentNotConfirmed: re.compile(r"^(expired)?$", re.IGNORECASE),
}

# Errors from a collection request that have their own failure type.
FAILURES_BY_ERROR = {
    MobileMoneyDown: CampayRequestFailed,
    PaymentThrottled: CampayRateLimited,
    PhoneWrong: BadPhone,
    AmountRefused: BadAmount,
}


def from_campay_reason(reason: str, otherwise: type[PaymentFailureReason] = UnspecifiedFailure) -> PaymentFailureReason:
    """Convert Campay's reason text to a failure. An unknown reason becomes a failure of type `otherwise`."""
    for failure_type, pattern in CAMPAY_REASON_PATTERNS.items():
        if pattern.search(reason):
            return failure_type(reason=reason)
    return otherwise(reason=reason)


def is_customers_fault(failure: PaymentFailureReason) -> bool:
    """Return whether the customer could have avoided a failed collection request. If in doubt, they couldn't."""
    return isinstance(failure, InsufficientFunds | PaymentDeclined | PaymentNotConfirmed | BadPhone)


def from_error(error: CloudError) -> PaymentFailureReason:
    """Convert the error from a collection request to a failure."""
    reason = str(error.facts.get("reason", error))
    if failure_type := FAILURES_BY_ERROR.get(type(error)):
        return failure_type(reason=reason)
    return from_campay_reason(reason, otherwise=PaymentRequestRejected)
