"""The catalogues of why a payment failed, and of why it waits for an operator."""

import re

from cloudgrpc.catalogue import Entry
from cloudgrpc.errors import AmountRefused, CloudError, MobileMoneyDown, PaymentThrottled, PhoneWrong


class Failure(Entry):
    words = "{reason}"
    reason: str = ""  # in the words of Campay or of an operator


class Attention(Entry):
    """Why an operator must check a payment, or how Campay's record differs from it."""


# A table reads better without blank lines.
# fmt: off
class NoMoney(Failure):
    code = "no_money"
class Declined(Failure):
    code = "declined"
class Unconfirmed(Failure):
    code = "unconfirmed"
    words = "[{reason}][{reason:unless}Campay reports that it was not confirmed]"
class Failed(Failure):
    code = "failed"
class Closed(Failure):
    code = "closed"  # by an operator, so money may have moved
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

class AccountGone(Attention):
    code = "account_gone"
    words = "the money arrived, but the account no longer exists: refund it"
class BuyerUnknown(Attention):
    code = "buyer_unknown"
    words = "it is newer than the restored backup, and its account or tier is unknown: ask Campay again, or refund it"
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
# fmt: on


# Campay gives its reasons only as text. They are read here once, and nowhere else.
CAMPAY_SAYS = {
    NoMoney: re.compile(r"insufficient (balance|funds)|not.enough.funds|low.balance", re.IGNORECASE),
    Declined: re.compile(r"payer declined|approval.rejected", re.IGNORECASE),
    Unconfirmed: re.compile(r"^(expired)?$", re.IGNORECASE),
}
REFUSALS = {MobileMoneyDown: Unreached, PaymentThrottled: Throttled, PhoneWrong: BadPhone, AmountRefused: BadAmount}


def reported(reason: str, otherwise: type[Failure] = Failed) -> Failure:
    """Return the failure for the reason that Campay gives."""
    return next((kind for kind, pattern in CAMPAY_SAYS.items() if pattern.search(reason)), otherwise)(reason=reason)


def of_refusal(error: CloudError) -> Failure:
    """Return the failure for an error with which the request to collect the money ended."""
    reason = str(error.facts.get("reason", error))
    return REFUSALS[type(error)](reason=reason) if type(error) in REFUSALS else reported(reason, Refused)
