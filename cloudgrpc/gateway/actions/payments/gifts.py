"""Give the customer who bought a gift its code and link, as often as they ask.

The database only stores digests of codes, so a gift's code can't be random. Instead it's derived from the purchase ID
with a keyed hash that only the gateways can compute.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import voucher_codes
from cloudgrpc.gateway.meta.payments import gifts

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database


@dataclass(frozen=True)
class GiftVoucher:
    """A gift's code, and the `url` of the page that redeems it ("" if the gateway serves no web app)."""

    code: str
    url: str


class Gifts:
    """Issues gift vouchers.

    `page` is the web app's URL, or "". `save_changes` saves the latest changes to the nodes.
    """

    def __init__(
        self, database: Database, digest_key: str, page: str, save_changes: Callable[[], Awaitable[None]]
    ) -> None:
        self._db = database
        self._key = digest_key.encode()
        self._page = page
        self._save_changes = save_changes

    async def get_voucher(self, caller: Caller, payment_id: str) -> GiftVoucher:
        """Return the voucher for a paid, unredeemed gift. Raises: PaymentUnknown, NoGiftToSend, VoucherUsed."""
        code = voucher_codes.derive_gift_code(self._key, payment_id)
        is_new = await self._db.run(gifts.issue_voucher, caller, payment_id, voucher_codes.hash_code(code))
        if is_new:
            # A link that has been sent must still work if the server is lost a moment later.
            await self._save_changes()
        url = f"{self._page}{voucher_codes.GIFT_PATH}{code}" if self._page else ""
        return GiftVoucher(code, url)
