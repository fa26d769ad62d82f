"""The reasons why a payment can fail or need an admin's attention.

These are two message catalogues (see `catalogue.py`). Campay only gives its reasons as free text. This module
classifies that text once, so that all other code can rely on a reason code.
"""

import re

from cloudgrpc.catalogue import Entry, Shown
from cloudgrpc.errors import AmountRefused, CloudError, MobileMoneyDown, PaymentThrottled, PhoneWrong


class Failure(Entry):
    """Why a payment failed. `reason` is free text from Campay or an admin."""

    words = "{reason}"
    shown_in = Shown.CONSOLE
    reason: str = ""


class Attention(Entry):
    """Why an admin must check a payment, or how Campay's record differs from the payment."""

    shown_in = Shown.CONSOLE


class NoMoney(Failure):
    code = "no_money"
    page_words = ("Insufficient funds",)


class Declined(Failure):
    code = "declined"
    page_words = ("Declined on the phone",)


class Unconfirmed(Failure):
    code = "unconfirmed"
    words = "[{reason}][{reason:unless}Campay reported that the payment wasn't confirmed]"
    page_words = ("Not confirmed on the phone",)


class Failed(Failure):
    code = "failed"
    page_words = ("Campay reported a failure ({reason})",)


class Closed(Failure):
    """An admin closed the payment, so money may have been transferred."""

    code = "closed"
    page_words = ("Closed by an admin: {reason}",)


class NeverSent(Failure):
    code = "never_sent"
    words = "the request was never sent to Campay"


class Unreached(Failure):
    code = "unreached"
    words = "The request to Campay failed: {reason}"


class Throttled(Failure):
    code = "throttled"
    words = "Campay isn't accepting more payment requests right now: {reason}"


class BadPhone(Failure):
    code = "bad_phone"
    words = "phone_number: {reason}"


class BadAmount(Failure):
    code = "bad_amount"
    words = "Campay rejected the amount: {reason}"


class Refused(Failure):
    code = "refused"
    words = "Campay declined the payment: {reason}"


class NotInStatement(Failure):
    code = "not_in_statement"
    words = "the transaction isn't on the mobile money statement"


class UsedByAnother(Failure):
    code = "used_by_another"
    words = "the transaction was already used for another purchase"


class MoneyReturned(Failure):
    code = "money_returned"
    words = "{amount:,} {currency} was received and will be refunded[ ({reason})]"
    page_words = ("{amount:money} received, to be refunded[ ({reason})]",)
    amount: int
    currency: str


class AccountGone(Attention):
    code = "account_gone"
    words = "the payment was received, but the account no longer exists, so you need to refund it"


class BuyerUnknown(Attention):
    code = "buyer_unknown"
    words = (
        "the payment is newer than the restored backup, and its account or plan is unknown; check with Campay again, "
        "or refund the payment"
    )


class UsedTwice(Attention):
    code = "used_twice"
    words = (
        "the voucher or transaction was used a second time after the database was rolled back; it only counts towards "
        "payment {other_id}"
    )
    other_id: str


class Overdue(Attention):
    code = "overdue"
    words = "Campay hasn't reported a result after 72 hours"


class UnknownThere(Attention):
    code = "unknown"
    words = "Campay has no record of this transaction"


class OtherMode(Attention):
    code = "other_mode"
    words = "the payment was started in {mode} mode, which this gateway no longer checks"
    mode: str


class ReferenceInUse(Attention):
    code = "reference_in_use"
    words = "Campay returned the reference {reference}, which belongs to another payment"
    reference: str


class Mismatch(Attention):
    code = "mismatch"
    words = "Campay's record doesn't match this payment: {difference}"
    difference: Attention


class OtherReference(Attention):
    code = "other_reference"
    words = "the reference is different from the saved one"


class OtherPayment(Attention):
    code = "other_payment"
    words = "the record belongs to a different payment"


class OtherCurrency(Attention):
    code = "other_currency"
    words = "the currency is '{currency}' instead of XAF"
    currency: str


class OtherStatus(Attention):
    code = "other_status"
    words = "the status '{status}' isn't recognised"
    status: str


class BrokenAmount(Attention):
    code = "broken_amount"
    words = "the amount isn't a whole number (expected {expected_xaf} XAF)"
    expected_xaf: int


class OtherAmount(BrokenAmount):
    code = "other_amount"
    words = "the amount is {found_xaf} XAF instead of {expected_xaf} XAF"
    found_xaf: int


# Patterns for the reasons that Campay is known to give. No other code interprets Campay's text.
CAMPAY_SAYS = {
    NoMoney: re.compile(r"insufficient (balance|funds)|not.enough.funds|low.balance", re.IGNORECASE),
    Declined: re.compile(r"payer declined|approval.rejected", re.IGNORECASE),
    Unconfirmed: re.compile(r"^(expired)?$", re.IGNORECASE),
}

# Errors from a collection request that have their own failure type.
REFUSALS = {MobileMoneyDown: Unreached, PaymentThrottled: Throttled, PhoneWrong: BadPhone, AmountRefused: BadAmount}


def reported(reason: str, otherwise: type[Failure] = Failed) -> Failure:
    """Convert Campay's reason text to a failure. An unknown reason becomes a failure of type `otherwise`."""
    for failure_type, pattern in CAMPAY_SAYS.items():
        if pattern.search(reason):
            return failure_type(reason=reason)
    return otherwise(reason=reason)


def of_refusal(error: CloudError) -> Failure:
    """Convert the error from a collection request to a failure."""
    reason = str(error.facts.get("reason", error))
    if failure_type := REFUSALS.get(type(error)):
        return failure_type(reason=reason)
    return reported(reason, otherwise=Refused)
