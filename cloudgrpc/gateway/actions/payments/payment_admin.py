"""List all payments for admins, and apply their decisions about individual payments."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.core import field_errors
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.units import parse_timestamp_us
from cloudgrpc.errors import CampayDown, InvalidField, PaymentIsTransfer
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.payments import payment_admin, payment_lists, payments
from cloudgrpc.gateway.meta.payments.payment_lists import PaymentListFilter

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.payments.payment_reconciliation import PaymentReconciler
    from cloudgrpc.gateway.integrations.campay.client import CampayClient
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.payments.models import Payment
    from cloudgrpc.gateway.meta.payments.payment_lists import PaymentTotals

MAX_PAGE_SIZE = 1000
DEFAULT_PAGE_SIZE = 100
MAX_REASON_LENGTH = 200
MAX_USER_LENGTH = 320

# A short timeout, because admins need the other totals even if Campay hangs.
BALANCE_TIMEOUT_S = 3.0

ID_PREFIX_PATTERN = re.compile(r"[0-9a-f]{0,32}")
REFERENCE_PATTERN = re.compile(r"[A-Za-z0-9_.:-]{1,100}")


class PaymentAdmin:
    def __init__(self, database: Database, campay: CampayClient | None, reconciler: PaymentReconciler) -> None:
        self._db = database
        self._campay = campay
        self._reconciler = reconciler

    async def list(
        self, payment_filter: PaymentListFilter, page_size: int, page_token: str
    ) -> tuple[list[Payment], str]:
        """Return a page of payments, newest first, and the next page's token ("" on the last page).

        Raises: InvalidField.
        """
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        after = read_token(page_token, int, str)
        results, cursor = await self._db.read(payment_lists.get_page, payment_filter, after, limit)
        return results, write_token(*cursor) if cursor else ""

    async def get_totals(
        self, payment_filter: PaymentListFilter, currency: str = DEFAULT_CURRENCY, campay_mode: str = ""
    ) -> PaymentTotals:
        """Count the selected payments, and add up the amounts of those in `currency`."""
        return await self._db.read(payment_lists.calculate_totals, payment_filter, currency, campay_mode)

    async def get_balance(self) -> int | None:
        """Return the balance at Campay in XAF, or None if it is not available."""
        try:
            async with asyncio.timeout(BALANCE_TIMEOUT_S):
                return await self._campay.get_balance() if self._campay else None
        except CampayDown, TimeoutError:
            return None

    async def reconcile(self, admin: AdminIdentity, payment_id: str) -> Payment:
        """Check a payment with Campay and return it. Raises: PaymentUnknown, PaymentsOff, CampayDown."""
        await self._check_not_transfer(payment_id)
        await self._db.run(payment_admin.record_reconciliation, payment_id, CURRENT_PEER.get(), admin.name)
        await self._reconciler.reconcile(payment_id)
        return await self._db.read(payments.get_payment, payment_id)

    async def set_reference(self, admin: AdminIdentity, payment_id: str, reference: str) -> Payment:
        """Set the Campay reference on a payment that has none, if Campay's record matches. Return the payment.

        Raises: InvalidField, and anything that `PaymentReconciler.attach_reference` raises.
        """
        checked = reference.strip()
        if not REFERENCE_PATTERN.fullmatch(checked):
            raise InvalidField(field="transaction_ref", reason=field_errors.BadCampayReference())
        await self._check_not_transfer(payment_id)
        await self._reconciler.attach_reference(payment_id, checked, CURRENT_PEER.get(), admin.name)
        return await self._db.read(payments.get_payment, payment_id)

    async def preview_refund(self, payment_id: str) -> payment_admin.RefundPreview | None:
        return await self._db.read(payment_admin.preview_refund, payment_id)

    async def refund(self, admin: AdminIdentity, payment_id: str, reason: str) -> tuple[Payment, int, int]:
        """Remove the storage that a refunded payment bought.

        Return the payment, and the account's new quota and usage in bytes.

        Raises: InvalidField, PaymentUnknown, NotRefundable, RefundNeedsGiftPurchase.
        """
        return await self._db.run(
            payment_admin.refund, payment_id, _clean_reason(reason), CURRENT_PEER.get(), admin.name
        )

    async def close(self, admin: AdminIdentity, payment_id: str, reason: str) -> Payment:
        """Close a payment that no longer needs review. If the money arrives later, it will still be credited.

        Raises: InvalidField, PaymentUnknown, NotClosable.
        """
        await self._check_not_transfer(payment_id)
        return await self._db.run(
            payment_admin.close, payment_id, _clean_reason(reason), CURRENT_PEER.get(), admin.name
        )

    async def mark_money_returned(self, admin: AdminIdentity, payment_id: str) -> Payment:
        """Record that the money owed on a payment has been sent back. Raises: PaymentUnknown."""
        return await self._db.run(payment_admin.mark_money_returned, payment_id, CURRENT_PEER.get(), admin.name)

    async def _check_not_transfer(self, payment_id: str) -> None:
        """Check that the payment exists and isn't a transfer. Raises: PaymentUnknown, PaymentIsTransfer."""
        if (await self._db.read(payments.get_payment, payment_id)).mode == TRANSFER:
            raise PaymentIsTransfer


def parse_filter(
    status: str,
    user: str,
    since: str,
    until: str,
    *,
    only_attention: bool = False,
    id_begins: str = "",
    by_date_paid: bool = False,
    search: str = "",
    only_owed: bool = False,
) -> PaymentListFilter:
    """Validate a request's fields and return them as a filter. Raises: InvalidField."""
    if len(user) > MAX_USER_LENGTH or not user.isprintable():
        raise InvalidField(field="user", reason="must be an account ID or an email address")
    if not ID_PREFIX_PATTERN.fullmatch(id_begins):
        raise InvalidField(field="payment_id", reason="must be a payment ID or ID prefix")
    if status and status not in [*PaymentState]:
        raise InvalidField(field="status", reason=field_errors.NotOneOf(values=", ".join(PaymentState)))
    return PaymentListFilter(
        user=user.strip(),
        state=status,
        since=parse_timestamp_us(since, "since") if since else None,
        until=parse_timestamp_us(until, "until") if until else None,
        only_attention=only_attention,
        id_begins=id_begins,
        by_date_paid=by_date_paid,
        search=clean_search(search),
        only_owed=only_owed,
    )


def with_reference(payment_filter: PaymentListFilter, text: str) -> PaymentListFilter:
    """Add a reference to a filter, ignoring the full stop that follows it in an SMS. Raises: InvalidField."""
    reference = text.strip().rstrip(".")
    if text and not REFERENCE_PATTERN.fullmatch(reference):
        raise InvalidField(field="reference", reason=field_errors.BadCampayReference())
    return replace(payment_filter, reference=reference)


def clean_search(text: str) -> str:
    """Return search text with single plain spaces. Raises: InvalidField."""
    search = " ".join(text.split())
    if len(search) > MAX_USER_LENGTH or not search.isprintable():
        raise InvalidField(field="search", reason=field_errors.BadOptionalText(maximum=MAX_USER_LENGTH))
    return search


def _clean_reason(text: str) -> str:
    reason = text.strip()
    if not reason or len(reason) > MAX_REASON_LENGTH or not is_one_line(reason):
        raise InvalidField(field="reason", reason=field_errors.BadText(maximum=MAX_REASON_LENGTH))
    return reason
