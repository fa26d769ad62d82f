"""Accept transfers, which the customer sends directly to one of the admin's own numbers.

There's no service for the gateway to poll. Instead, the customer's claim and the admin's decision move the payment
forward (see `actions.payments.claims`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.actions.payments.providers.base import Terms
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.errors import PlaceUnknown
from cloudgrpc.meta.payments import places

if TYPE_CHECKING:
    from cloudgrpc.actions.payments.providers.base import Choice
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.payments.models import Payment


class TransferProvider:
    methods = (TRANSFER,)

    def __init__(self, database: Database) -> None:
        self._db = database

    async def mode(self, _settings: SiteSettings, /) -> str:
        return TRANSFER if await self._db.read(places.current) else ""

    async def terms(self, choice: Choice) -> Terms:
        """Look up the chosen payment number. Raises: PlaceUnknown."""
        for place in await self._db.read(places.current):
            if place.place_id == choice.place_id:
                return Terms(place=place)
        raise PlaceUnknown

    async def start(self, payment: Payment, choice: Choice) -> None:
        """Leave the payment pending, because the customer sends the money themselves."""

    async def refresh(self, payment: Payment) -> None:
        """Do nothing, because the database already has the latest known state."""

    async def close(self) -> None:
        """Do nothing, because a transfer has no background work."""
