"""Validate payment numbers: the admin's own phone numbers and tills that customers send money to."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

from msgspec import Struct

from cloudgrpc.core import faults
from cloudgrpc.errors import InvalidField
from cloudgrpc.text.letters import is_one_line

if TYPE_CHECKING:
    from collections.abc import Sequence

MAX_PLACES = 10
MAX_LETTERS = {"name": 40, "number": 40, "holder": 60, "instruction": 300}
ID_DIGITS = 12


class Place(Struct, frozen=True):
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
        """An ID derived from the name and number, so an order never goes to a number the customer didn't see."""
        return hashlib.sha256(f"{self.name}\n{self.number}".encode()).hexdigest()[:ID_DIGITS]


def check(places: Sequence[Place]) -> None:
    """Validate a new list of payment numbers. Raises: InvalidField."""
    if len(places) > MAX_PLACES:
        raise InvalidField(field="places", reason=faults.NotInRange(minimum=0, maximum=MAX_PLACES))
    for place in places:
        for field, maximum in MAX_LETTERS.items():
            _check_text(field, getattr(place, field), maximum)
    names = {place.name.casefold() for place in places}
    if len(names) < len(places):
        raise InvalidField(field="name", reason=faults.PlaceNameTaken())


def _check_text(field: str, text: str, maximum: int) -> None:
    """Check that a field is a single line within its length limit. Only the instruction may be empty."""
    is_wrong = len(text) > maximum or not is_one_line(text)
    if field == "instruction":
        if is_wrong:
            raise InvalidField(field=field, reason=faults.BadOptionalText(maximum=maximum))
    elif is_wrong or not text:
        raise InvalidField(field=field, reason=faults.BadText(maximum=maximum))
