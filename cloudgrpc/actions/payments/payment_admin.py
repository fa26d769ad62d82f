"""List all payments for admins, and apply their decisions about individual payments."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.core import faults
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
from cloudgrpc.core.payments.offers import TRANSFER
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.core.units import micros_of
from cloudgrpc.errors import CampayDown, InvalidField, PaymentIsTransfer
from cloudgrpc.meta.payments import payment_admin, payment_lists, payments
from cloudgrpc.meta.payments.payment_lists import Filter
from cloudgrpc.text.letters import is_one_line

if TYPE_CHECKING:
    from cloudgrpc.actions.payments.payment_reconciliation import PaymentReconciler
    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.integrations.campay.client import Campay
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.payments.models import Payment
    from cloudgrpc.meta.payments.payment_lists import Totals

MAX_PAGE_SIZE = 1000
PAGE_USUAL = 100
REASON_LETTERS = 200
USER_LETTERS = 320

# A short timeout, because admins need the other totals even if Campay hangs.
BALANCE_S = 3.0

ID_BEGINS = re.compile(r"[0-9a-f]{0,32}")
REFERENCE = re.compile(r"[A-Za-z0-9_.:-]{1,100}")


class PaymentAdmin:
    def __init__(self, database: Database, campay: Campay | None, reconciler: PaymentReconciler) -> None:
        self._db = database
        self._campay = campay
        self._reconciler = reconciler

    async def list(self, wanted: Filter, page_size: int, page_token: str) -> tuple[list[Payment], str]:
        """Return a page of payments, newest first, and the next page's token ("" on the last page).

        Raises: InvalidField.
        """
        limit = check_page_size(page_size, MAX_PAGE_SIZE, PAGE_USUAL)
        after = read_token(page_token, int, str)
        found, last = await self._db.read(payment_lists.page, wanted, after, limit)
        return found, write_token(*last) if last else ""

    async def totals(self, wanted: Filter, currency: str = DEFAULT_CURRENCY) -> Totals:
        """Count the selected payments, and add up the amounts of those in `currency`."""
        return await self._db.read(payment_lists.totals, wanted, currency)

    async def balance(self) -> int | None:
        """Return the balance at Campay in XAF, or None if it is not available."""
        try:
            async with asyncio.timeout(BALANCE_S):
                return await self._campay.balance() if self._campay else None
        except (CampayDown, TimeoutError):
            return None

    async def reconcile(self, operator: Operator, payment_id: str) -> Payment:
        """Check a payment with Campay and return it. Raises: PaymentUnknown, PaymentsOff, CampayDown."""
        await self._check_is_of_campay(payment_id)
        await self._db.run(payment_admin.record_reconciling, payment_id, VISITOR.get(), operator.name)
        await self._reconciler.reconcile(payment_id)
        return await self._db.read(payments.known, payment_id)

    async def set_reference(self, operator: Operator, payment_id: str, reference: str) -> Payment:
        """Set the Campay reference on a payment that has none, if Campay's record matches. Return the payment.

        Raises: InvalidField, and anything that `PaymentReconciler.adopt` raises.
        """
        checked = reference.strip()
        if not REFERENCE.fullmatch(checked):
            raise InvalidField(field="transaction_ref", reason=faults.NotReference())
        await self._check_is_of_campay(payment_id)
        await self._reconciler.adopt(payment_id, checked, VISITOR.get(), operator.name)
        return await self._db.read(payments.known, payment_id)

    async def refund(self, operator: Operator, payment_id: str, reason: str) -> tuple[Payment, int, int]:
        """Remove the storage that a refunded payment bought.

        Return the payment, and the account's new quota and usage in bytes.

        Raises: InvalidField, PaymentUnknown, NotRefundable.
        """
        return await self._db.run(payment_admin.refund, payment_id, _reason(reason), VISITOR.get(), operator.name)

    async def close(self, operator: Operator, payment_id: str, reason: str) -> Payment:
        """Close a payment that no longer needs review. If the money arrives later, it will still be credited.

        Raises: InvalidField, PaymentUnknown, NotClosable.
        """
        await self._check_is_of_campay(payment_id)
        return await self._db.run(payment_admin.close, payment_id, _reason(reason), VISITOR.get(), operator.name)

    async def _check_is_of_campay(self, payment_id: str) -> None:
        """Check that the payment exists and isn't a transfer. Raises: PaymentUnknown, PaymentIsTransfer."""
        if (await self._db.read(payments.known, payment_id)).mode == TRANSFER:
            raise PaymentIsTransfer


def filter_of(
    status: str, user: str, since: str, until: str, *, only_attention: bool = False, id_begins: str = ""
) -> Filter:
    """Validate a request's fields and return them as a filter. Raises: InvalidField."""
    if len(user) > USER_LETTERS or not user.isprintable():
        raise InvalidField(field="user", reason="must be an account ID or an email address")
    if not ID_BEGINS.fullmatch(id_begins):
        raise InvalidField(field="payment_id", reason="must be a payment ID or ID prefix")
    if status and status not in [*State]:
        raise InvalidField(field="status", reason=faults.NotOneOf(values=", ".join(State)))
    return Filter(
        user=user.strip(),
        state=status,
        since=micros_of(since, "since") if since else None,
        until=micros_of(until, "until") if until else None,
        only_attention=only_attention,
        id_begins=id_begins,
    )


def with_reference(wanted: Filter, typed: str) -> Filter:
    """Add a reference to a filter, ignoring the full stop that follows it in an SMS. Raises: InvalidField."""
    reference = typed.strip().rstrip(".")
    if typed and not REFERENCE.fullmatch(reference):
        raise InvalidField(field="reference", reason=faults.NotReference())
    return replace(wanted, reference=reference)


def _reason(text: str) -> str:
    reason = text.strip()
    if not reason or len(reason) > REASON_LETTERS or not is_one_line(reason):
        raise InvalidField(field="reason", reason=faults.BadText(maximum=REASON_LETTERS))
    return reason
