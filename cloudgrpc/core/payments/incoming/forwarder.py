"""Settings and delivery types for the SMS forwarder, an app on the admin's phone."""

from __future__ import annotations

import hashlib
import hmac
from dataclasses import dataclass
from enum import StrEnum

from msgspec import Struct

from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.core import field_errors
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.payments.incoming.transactions import TransactionHoldReason
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF
from cloudgrpc.errors import InvalidField

# The key is appended to this path, because the app only asks for a URL.
PATH = "/forwarder/"

MAX_SENDERS = 10
MAX_SENDER_LENGTH = 30

# Limits how much data someone with a stolen key can store.
DELIVERIES_PER_DAY = 2000

# The default daily cap, as a multiple of the per-payment cap. For scale, 300 customers make about ten payments a day
# between them.
DEFAULT_PAYMENTS_PER_DAY = 20

# How many different customers' payments the admin must confirm before their SMS layout counts as known.
CONFIRMATIONS_TO_LEARN = 3
MAX_LEARNED_LAYOUTS = 50

# How long a claim can wait for its SMS before the forwarder is considered silent.
SILENCE_US = 1800 * SECOND_US


class ForwardedSmsOutcome(StrEnum):
    """How the server classified a forwarded SMS."""

    RECEIPT = "receipt"
    UNKNOWN_LAYOUT = "unknown_layout"
    # The message looked like a payment SMS, but was discarded because its sender isn't in `ForwarderRules.senders`.
    UNLISTED_SENDER = "unlisted_sender"
    OTHER = "other"


@dataclass(frozen=True)
class SmsEnvelope:
    """The metadata that the phone sends with an SMS. `sent_at` is 0 if the phone didn't provide it."""

    sender: str
    sim: str = ""
    sent_at: int = 0


class ForwarderRules(Struct, frozen=True):
    """The admin's forwarder settings. The caps are in whole units of `currency`."""

    senders: tuple[str, ...] = ()
    # Whether the server confirms exact matches automatically.
    confirms: bool = False
    max_payment: int = 0
    max_day: int = 0
    currency: str = ""
    # How much more than the price a customer may send and still be confirmed automatically.
    max_overpayment: int = 0
    # Whether the forwarded accounts only receive payments for storage, so that a payer's number can identify an order.
    # This isn't set per payment number, because an SMS doesn't say which number received the money.
    is_storage_only: bool = False

    def check(self) -> None:
        """Validate new rules. Raises: InvalidField."""
        if not 1 <= len(self.senders) <= MAX_SENDERS:
            raise InvalidField(field="senders", reason=field_errors.NotInRange(minimum=1, maximum=MAX_SENDERS))
        if not all(0 < len(sender) <= MAX_SENDER_LENGTH and is_one_line(sender) for sender in self.senders):
            raise InvalidField(field="senders", reason=field_errors.BadText(maximum=MAX_SENDER_LENGTH))
        minimum = 1 if self.confirms else 0
        for name, cap in (("max_payment", self.max_payment), ("max_day", self.max_day)):
            if not minimum <= cap <= MAX_PRICE_XAF:
                raise InvalidField(field=name, reason=field_errors.NotInRange(minimum=1, maximum=MAX_PRICE_XAF))
        if not 0 <= self.max_overpayment <= self.max_payment:
            raise InvalidField(
                field="max_overpayment", reason=field_errors.NotInRange(minimum=0, maximum=self.max_payment)
            )

    def find_exceeded_cap(self, amount: int, currency: str, confirmed_today: int) -> TransactionHoldReason | None:
        """Return the cap that one more payment would exceed, if any. A payment in another currency always does."""
        if currency != self.currency or amount > self.max_payment:
            return TransactionHoldReason.PAYMENT_CAP
        return TransactionHoldReason.DAILY_CAP if confirmed_today + amount > self.max_day else None


class LearnedLayout(Struct, frozen=True):
    """An SMS layout that counts as known for one sender. See `statements.sms_readings`."""

    layout_id: str
    sender: str
    pattern: str
    learned_at: int


class ForwarderSettings(Struct, frozen=True):
    """The stored forwarder settings. `key_digest` is empty while no phone is connected."""

    rules: ForwarderRules = ForwarderRules()
    key_digest: str = ""
    layouts: tuple[LearnedLayout, ...] = ()

    def list_layout_ids(self, sender: str) -> set[str]:
        return {layout.layout_id for layout in self.layouts if layout.sender == sender}

    def accepts(self, key: str) -> bool:
        return hmac.compare_digest(self.key_digest, hash_key(key))


def hash_key(key: str) -> str:
    return hashlib.sha256(key.encode()).hexdigest()
