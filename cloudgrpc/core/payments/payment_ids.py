"""Generate payment IDs that allow a payment to be rebuilt if the database is lost.

Campay stores each payment's ID, so the ID itself records who bought what. Its 32 hexadecimal digits are:

    salt (14)   customer hash (10)   offer hash (8)

Both hashes are salted and truncated, so they reveal nothing to Campay. The gateway identifies the customer and the
offer by hashing each of its accounts and offers with the same salt.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cloudgrpc.core.payments.offers import StorageOffer

SALT_DIGITS = 14
CUSTOMER_DIGITS = 10
OFFER_DIGITS = 8


def generate(random_digits: str, cluster_id: str, email: str, offer: StorageOffer) -> str:
    """Return the ID for a new payment in which the account with this email address buys this offer."""
    salt = random_digits[:SALT_DIGITS]
    return salt + _customer_hash(salt, cluster_id, email) + _offer_hash(salt, offer)


def matches_customer(payment_id: str, cluster_id: str, email: str) -> bool:
    """Return whether the ID was generated for the account with this email address in this cluster."""
    salt = payment_id[:SALT_DIGITS]
    digest = payment_id[SALT_DIGITS : SALT_DIGITS + CUSTOMER_DIGITS]
    return digest == _customer_hash(salt, cluster_id, email)


def matches_offer(payment_id: str, offer: StorageOffer) -> bool:
    """Return whether the ID was generated for this tier, with the same storage, duration and price."""
    salt = payment_id[:SALT_DIGITS]
    digest = payment_id[SALT_DIGITS + CUSTOMER_DIGITS :]
    return digest == _offer_hash(salt, offer)


def _customer_hash(salt: str, cluster_id: str, email: str) -> str:
    return _hash(f"{salt} {cluster_id} {email}")[:CUSTOMER_DIGITS]


def _offer_hash(salt: str, offer: StorageOffer) -> str:
    terms = f"{salt} {offer.tier_id} {offer.storage_bytes} {offer.days} {offer.amount_xaf}"
    # Purchases other than gifts keep the same hash as in 0.4.0, because payments from that release may still need to be
    # rebuilt.
    return _hash(f"{terms} gift" if offer.is_gift else terms)[:OFFER_DIGITS]


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
