"""Validate payment numbers: the admin's own phone numbers and tills that customers send money to."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

from msgspec import Struct

from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.core import field_errors
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Sequence

MAX_PAYMENT_NUMBERS = 10
MAX_LENGTHS = {"name": 40, "number": 40, "holder": 60, "instruction": 300}
ID_DIGITS = 12


class PaymentNumber(Struct, frozen=True):
    """A payment number. All four fields are shown to customers exactly as the admin wrote them."""

    # The label that customers choose from, such as "M-Pesa till".
    name: str
    # A phone number, till number or bank account number, so there is no fixed format.
    number: str
    # The account holder's name, which the customer's phone shows before sending the money.
    holder: str
    instruction: str = ""

    @property
    def place_id(self) -> str:
        """An ID derived from this payment number's name and number.

        Editing either one changes the ID, so an order never goes to a number that the customer didn't see.
        """
        return hashlib.sha256(f"{self.name}\n{self.number}".encode()).hexdigest()[:ID_DIGITS]


def check(numbers: Sequence[PaymentNumber]) -> None:
    """Validate a new list of payment numbers. Raises: InvalidField."""
    if len(numbers) > MAX_PAYMENT_NUMBERS:
        raise InvalidField(field="places", reason=field_errors.NotInRange(minimum=0, maximum=MAX_PAYMENT_NUMBERS))
    for payment_number in numbers:
        for field, maximum in MAX_LENGTHS.items():
            _check_text(field, getattr(payment_number, field), maximum)
    names = {payment_number.name.casefold() for payment_number in numbers}
    if len(names) < len(numbers):
        raise InvalidField(field="name", reason=field_errors.PaymentNumberNameTaken())


def _check_text(field: str, text: str, maximum: int) -> None:
    """Check that a field is a single line within its length limit. Only the instruction may be empty."""
    is_invalid = len(text) > maximum or not is_one_line(text)
    if field == "instruction":
        if is_invalid:
            raise InvalidField(field=field, reason=field_errors.BadOptionalText(maximum=maximum))
    elif is_invalid or not text:
        raise InvalidField(field=field, reason=field_errors.BadText(maximum=maximum))
