"""Accept transfers, which the customer sends directly to one of the admin's own numbers.

There's no service for the gateway to poll. Instead, the customer's claim and the admin's decision move the payment
forward (see `actions.payments.claims`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.encryption.sealing import encrypt_text
from cloudgrpc.core.payments import phone
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.errors import PhoneWrong, PlaceUnknown
from cloudgrpc.gateway.actions.payments.providers.base import Terms
from cloudgrpc.gateway.meta.payments import payment_numbers

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.gateway.actions.payments.providers.base import PaymentChoice
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.payments.models import Payment


class TransferProvider:
    methods = (TRANSFER,)

    def __init__(self, database: Database, key: bytes) -> None:
        self._key = key
        self._db = database

    async def mode(self, _settings: SiteSettings, _email: str, /) -> str:
        return TRANSFER if await self._db.read(payment_numbers.get_current) else ""

    async def terms(self, choice: PaymentChoice) -> Terms:
        """Look up the chosen payment number, and check the payer's if given. Raises: PlaceUnknown, PhoneWrong."""
        numbers = await self._db.read(payment_numbers.get_current)
        payment_number = next(
            (payment_number for payment_number in numbers if payment_number.place_id == choice.place_id), None
        )
        if payment_number is None:
            raise PlaceUnknown
        try:
            number = phone.normalise(choice.phone, choice.country)
        except PhoneWrong:
            if choice.check_phone and choice.phone.strip():
                raise
            return Terms(place=payment_number)
        return Terms(
            phone.mask(number), encrypt_text(self._key, choice.account_id, number), payment_number, payer=number
        )

    async def start(self, payment: Payment, choice: PaymentChoice) -> None:
        """Leave the payment pending, because the customer sends the money themselves."""

    async def refresh(self, payment: Payment) -> None:
        """Do nothing, because the database already has the latest known state."""

    async def close(self) -> None:
        """Do nothing, because a transfer has no background work."""
