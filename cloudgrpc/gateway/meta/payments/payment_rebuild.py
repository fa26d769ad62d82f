"""Rebuild payments that Campay has but a restored database lacks, even after the journal replay.

Campay's history includes a payment's ID and amount, but not its customer or tier. The ID contains digests of both (see
`core.payments.payment_ids`), so the payment is first stored without an account. Once Campay has confirmed it, the
gateway tests every account and offer against the ID and credits the match.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.core.payments import payment_ids
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF, MAX_QUANTITY, REAL_MODES, build_offer
from cloudgrpc.core.payments.payment_states import CREDITABLE, PaymentState
from cloudgrpc.gateway.meta.accounts import overcommit, site, users
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.payments import crediting
from cloudgrpc.gateway.meta.payments.models import Payment

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.payments.offers import StorageOffer
    from cloudgrpc.core.payments.payment_states import CampayHistoryEntry


def add(listed: CampayHistoryEntry, mode: str) -> bool:
    """Record a transaction as an open payment with no customer. Return False if it already exists."""
    is_same = (Payment.payment_id == listed.payment_id) | (Payment.reference == listed.reference)
    if Payment.select().where(is_same).exists():
        return False
    amount_xaf = _plausible_amount_xaf(listed)
    Payment.create(
        payment_id=listed.payment_id,
        account_id="",
        email="",
        # Only one payment can be open per account and tier, so each rebuilt payment needs a unique tier ID.
        tier_id=listed.payment_id,
        tier_name=listed.description,
        # The storage isn't known yet. `complete` fills it in before the payment is assigned to an account.
        storage_bytes=0,
        price_xaf=amount_xaf,
        amount_xaf=amount_xaf,
        mode=mode,
        provider=listed.provider,
        phone=listed.phone,
        state=PaymentState.PROCESSING,
        reference=listed.reference,
        look_at=now(),
        created_at=min(listed.at or now(), now()),
    )
    return True


def complete(payment_id: str, configured: SiteSettings) -> bool:
    """Credit a payment that Campay has confirmed to the customer identified by the payment's ID.

    Return False if the customer or tier can't be found. `configured` is the site settings, whose current tiers are
    tested against the ID. A payment that already has a customer is completed in the usual way.
    """
    overcommit.lock_quotas()
    payment = Payment.get_by_id(payment_id)
    if payment.account_id or payment.state not in CREDITABLE:
        return crediting.complete(payment_id, payment.account_id)

    customer = _find_customer(payment_id)
    if customer is None:
        return False
    is_this_payment = Payment.payment_id == payment_id
    settings = site.get_current(configured)
    offer = _find_offer(payment, settings)
    if offer is None:
        # Show the admin who reviews this payment who paid it.
        Payment.update(email=customer.email).where(is_this_payment).execute()
        return False

    Payment.update(
        account_id=customer.account_id,
        email=customer.email,
        tier_id=offer.tier_id,
        tier_name=offer.name,
        storage_bytes=offer.storage_bytes,
        days=offer.days,
        quantity=offer.quantity,
        is_gift=offer.is_gift,
        seller=settings.seller,
        # In modes that don't use real money, the amount charged can be less than the price.
        price_xaf=payment.amount_xaf if payment.mode in REAL_MODES else offer.price_xaf,
        # The customer may have another open payment for this tier, so don't leave this one open while it's being
        # completed.
        state=PaymentState.CANCELLED,
    ).where(is_this_payment).execute()
    return crediting.complete(payment_id, customer.account_id)


def _plausible_amount_xaf(listed: CampayHistoryEntry) -> int:
    """Return the amount from Campay's history, or 0 if it's missing or more than any tier can cost."""
    if listed.amount_xaf is None or not 0 < listed.amount_xaf <= MAX_PRICE_XAF:
        return 0
    return listed.amount_xaf


def _find_customer(payment_id: str) -> Account | None:
    cluster_id = Cluster.get().cluster_id
    for account_id, email in rows(Account.select(Account.account_id, Account.email).where(users.IS_NOT_REMOVED)):
        if payment_ids.matches_customer(payment_id, cluster_id, email):
            customer: Account = Account.get_by_id(account_id)
            return customer
    return None


def _find_offer(payment: Payment, settings: SiteSettings) -> StorageOffer | None:
    for tier in settings.tiers:
        for quantity in range(1, MAX_QUANTITY + 1):
            offer = build_offer(tier, quantity, payment.amount_xaf, payment.currency)
            for candidate in (offer, replace(offer, is_gift=True)):
                if payment_ids.matches_offer(payment.payment_id, candidate):
                    return candidate
    return None
