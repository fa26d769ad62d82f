"""Let operators refund and close payments. Each change also records an event."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import Case

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.payments import payment_states as states
from cloudgrpc.core.payments import reasons
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.errors import NotClosable, NotRefundable
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.payments import plans
from cloudgrpc.meta.payments.models import Payment, StorageGrant
from cloudgrpc.meta.payments.payment_changes import change, record
from cloudgrpc.meta.payments.payments import known, unless_cancelled

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import Visitor


def refund(payment_id: str, reason: str, visitor: Visitor, operator: str) -> tuple[Payment, int, int]:
    """Mark a payment as refunded, and remove its storage from the account.

    Return the payment, and the account's quota and used bytes, both 0 if the account was deleted.
    This sends no money. It only records the refund.
    Raises: PaymentUnknown, NotRefundable.
    """
    # Lock the account first, as `payments.complete` does, to avoid a deadlock.
    locked(Account.select().where(Account.account_id == known(payment_id).account_id)).execute()
    if not change(
        payment_id,
        Payment.state == State.COMPLETED,
        kinds.PaymentRefunded,
        visitor=visitor,
        operator=operator,
        state=State.REFUNDED,
        refunded_at=now(),
        refund_reason=reason,
    ):
        raise NotRefundable(status_=known(payment_id).state)
    payment = Payment.get_by_id(payment_id)
    StorageGrant.update(taken_back_at=payment.refunded_at).where(StorageGrant.payment == payment_id).execute()
    if payment.days:
        plans.settle(payment.account_id)
    else:
        plans.add_quota(payment.account_id, -payment.storage_bytes)
    account = Account.get_or_none(Account.account_id == payment.account_id)
    return payment, account.quota_bytes if account else 0, account.used_bytes if account else 0


def close(payment_id: str, reason: str, visitor: Visitor, operator: str) -> Payment:
    """Close a payment for which no money is expected any more. If money arrives later, the storage is still added.

    Raises: PaymentUnknown, NotClosable.
    """
    is_waiting = (Payment.state == State.PROCESSING) | (Payment.attention != "")
    if not change(
        payment_id,
        Payment.state.in_(states.CREDITABLE) & is_waiting,
        kinds.PaymentClosed,
        visitor=visitor,
        operator=operator,
        state=unless_cancelled(State.FAILED),
        is_unclear=False,
        reason=reasons.Closed(reason=reason),
        attention="",
        # The operator has settled a rebuilt payment by hand, so it must not be credited automatically as well.
        look_at=Case(None, [(Payment.account_id == "", None)], Payment.look_at),
    ):
        raise NotClosable(status_=known(payment_id).state)
    return known(payment_id)


def record_reconciling(payment_id: str, visitor: Visitor, operator: str) -> None:
    """Record that an operator asked Campay about a payment. Raises: PaymentUnknown."""
    record(known(payment_id), kinds.PaymentReconciled, visitor=visitor, operator=operator)
