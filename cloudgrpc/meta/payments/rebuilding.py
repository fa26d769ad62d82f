"""Rebuild the payments that Campay has and a restored database lacks. Until its buyer is found, one has no account."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.payments import payment_ids
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF, MAX_QUANTITY, REAL_MODES, offer_of
from cloudgrpc.core.payments.payment_states import CREDITABLE, State
from cloudgrpc.meta.accounts import overcommit, site
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.models import Cluster, Columns
from cloudgrpc.meta.payments import crediting, money_changes
from cloudgrpc.meta.payments.models import Payment

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.payments.payment_states import Listed


def add(listed: Listed, mode: str) -> bool:
    """Record a transaction as an open payment. Return False if the database has it."""
    names = (Payment.payment_id == listed.payment_id) | (Payment.reference == listed.reference)
    if Payment.select().where(names).exists():
        return False
    Payment.create(
        payment_id=listed.payment_id,
        account_id="",
        email="",
        tier_id=listed.payment_id,  # only one payment of an account and tier may be open
        tier_name=listed.description,
        storage_bytes=1,  # unknown, and the table allows no 0
        price_xaf=1,
        amount_xaf=listed.amount_xaf if (listed.amount_xaf or 0) in range(1, MAX_PRICE_XAF + 1) else 0,
        mode=mode,
        provider=listed.provider,
        phone=listed.phone,
        state=State.PROCESSING,
        reference=listed.reference,
        look_at=now(),
        created_at=min(listed.at or now(), now()),
    )
    money_changes.note(listed.payment_id)
    return True


def complete(payment_id: str, configured: SiteSettings) -> bool:
    """Credit a confirmed payment to the buyer whom its ID names. Return False if buyer or tier is not found."""
    overcommit.take_turn()
    payment = Payment.get_by_id(payment_id)
    cluster_id = Cluster.get().cluster_id
    if payment.account_id or payment.state not in CREDITABLE:
        return crediting.complete(payment_id, payment.account_id)
    people = rows(Account.select(Account.account_id, Account.email).where(Account.root_id != ""))
    buyer = next((one for one in people if payment_ids.names_buyer(payment_id, cluster_id, one[1])), None)
    if buyer is None:
        return False
    settings = site.current(configured)
    change: Columns = {Payment.email: buyer[1]}
    offers = (
        offer_of(tier, quantity, payment.amount_xaf)
        for tier in settings.tiers
        for quantity in range(1, MAX_QUANTITY + 1)
    )
    if offer := next((one for one in offers if payment_ids.names_offer(payment_id, one)), None):
        change |= {
            Payment.account_id: buyer[0],
            Payment.tier_id: offer.tier_id,
            Payment.tier_name: offer.name,
            Payment.storage_bytes: offer.storage_bytes,
            Payment.days: offer.days,
            Payment.quantity: offer.quantity,
            Payment.seller: settings.seller,
            Payment.price_xaf: payment.amount_xaf if payment.mode in REAL_MODES else offer.price_xaf,
            # The payment is cancelled until it is credited below, because the buyer may have an open one for this tier.
            Payment.state: State.CANCELLED,
        }
    Payment.update(change).where(Payment.payment_id == payment_id).execute()
    return offer is not None and crediting.complete(payment_id, buyer[0])
