"""List why a payment can fail, and why it can wait for an operator.

These are two message catalogues, as `catalogue.py` describes them. Campay states its reasons only as free text. This
module classifies that text once, so that all other code can rely on a code.
"""

import re

from cloudgrpc.catalogue import Entry, Shown
from cloudgrpc.errors import AmountRefused, CloudError, MobileMoneyDown, PaymentThrottled, PhoneWrong


class Failure(Entry):
    """Why a payment failed. `reason` is in the words of Campay or of an operator."""

    words = "{reason}"
    shown_in = Shown.CONSOLE
    reason: str = ""


class Attention(Entry):
    """Why an operator must check a payment, or how Campay's record differs from it."""

    shown_in = Shown.CONSOLE


class NoMoney(Failure):
    code = "no_money"
    page_words = ("Not enough money",)


class Declined(Failure):
    code = "declined"
    page_words = ("Declined on the phone",)


class Unconfirmed(Failure):
    code = "unconfirmed"
    words = "[{reason}][{reason:unless}Campay reports that it was not confirmed]"
    page_words = ("Not confirmed on the phone",)


class Failed(Failure):
    code = "failed"
    page_words = ("Campay reports a failure ({reason})",)


class Closed(Failure):
    """An operator closed the payment, so money may have moved."""

    code = "closed"
    page_words = ("Closed by an operator: {reason}",)


class NeverSent(Failure):
    code = "never_sent"
    words = "it was never sent to Campay"


class Unreached(Failure):
    code = "unreached"
    words = "The request to Campay failed: {reason}"


class Throttled(Failure):
    code = "throttled"
    words = "Campay accepts no further payment request right now: {reason}"


class BadPhone(Failure):
    code = "bad_phone"
    words = "phone_number: {reason}"


class BadAmount(Failure):
    code = "bad_amount"
    words = "Campay rejected the amount: {reason}"


class Refused(Failure):
    code = "refused"
    words = "The payment was refused: {reason}"


class NotInStatement(Failure):
    code = "not_in_statement"
    words = "the transaction is not in the operator's statement"


class UsedByAnother(Failure):
    code = "used_by_another"
    words = "the transaction was counted for another purchase"


class MoneyReturned(Failure):
    code = "money_returned"
    words = "{amount:,} {currency} arrived, and will be sent back[ ({reason})]"
    page_words = ("{amount:money} arrived, to be sent back[ ({reason})]",)
    amount: int
    currency: str


class AccountGone(Attention):
    code = "account_gone"
    words = "the money arrived, but the account no longer exists: refund it"


class BuyerUnknown(Attention):
    code = "buyer_unknown"
    words = "it is newer than the restored backup, and its account or tier is unknown: ask Campay again, or refund it"


class UsedTwice(Attention):
    code = "used_twice"
    words = (
        "its voucher or transaction was used again after the database went back, and only counts for payment {other_id}"
    )
    other_id: str


class Overdue(Attention):
    code = "overdue"
    words = "Campay has reported no result for 72 hours"


class UnknownThere(Attention):
    code = "unknown"
    words = "Campay does not know this transaction"


class OtherMode(Attention):
    code = "other_mode"
    words = "it was started in {mode} mode, which this gateway no longer checks"
    mode: str


class ReferenceInUse(Attention):
    code = "reference_in_use"
    words = "Campay answered with {reference}, another payment's"
    reference: str


class Mismatch(Attention):
    code = "mismatch"
    words = "Campay's record does not match: {difference}"
    difference: Attention


class OtherReference(Attention):
    code = "other_reference"
    words = "it has another reference"


class OtherPayment(Attention):
    code = "other_payment"
    words = "it is about another payment"


class OtherCurrency(Attention):
    code = "other_currency"
    words = "it is in '{currency}', not in XAF"
    currency: str


class OtherStatus(Attention):
    code = "other_status"
    words = "its status is '{status}'"
    status: str


class BrokenAmount(Attention):
    code = "broken_amount"
    words = "it is about no whole amount, not about {expected_xaf} XAF"
    expected_xaf: int


class OtherAmount(BrokenAmount):
    code = "other_amount"
    words = "it is about {found_xaf} XAF, not about {expected_xaf} XAF"
    found_xaf: int


# These patterns recognise the reasons that Campay is known to give. No other code reads Campay's words.
CAMPAY_SAYS = {
    NoMoney: re.compile(r"insufficient (balance|funds)|not.enough.funds|low.balance", re.IGNORECASE),
    Declined: re.compile(r"payer declined|approval.rejected", re.IGNORECASE),
    Unconfirmed: re.compile(r"^(expired)?$", re.IGNORECASE),
}

# Each of these errors of a request to collect money has a failure of its own.
REFUSALS = {MobileMoneyDown: Unreached, PaymentThrottled: Throttled, PhoneWrong: BadPhone, AmountRefused: BadAmount}


def reported(reason: str, otherwise: type[Failure] = Failed) -> Failure:
    """Return the failure for the reason that Campay gives. An unknown reason becomes a failure of type `otherwise`."""
    for failure_type, pattern in CAMPAY_SAYS.items():
        if pattern.search(reason):
            return failure_type(reason=reason)
    return otherwise(reason=reason)


def of_refusal(error: CloudError) -> Failure:
    """Return the failure for an error with which the request to collect the money ended."""
    reason = str(error.facts.get("reason", error))
    if failure_type := REFUSALS.get(type(error)):
        return failure_type(reason=reason)
    return reported(reason, otherwise=Refused)
