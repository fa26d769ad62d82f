"""Generate payment IDs that allow a payment to be rebuilt if the database is lost.

Campay stores each payment's ID, so the ID itself records who bought what. Its 32 hexadecimal digits are:

    salt (14)   customer hash (10)   offer hash (8)

Both hashes are salted and truncated, so they reveal nothing to Campay. The gateway identifies the customer and the
offer by hashing each of its accounts and offers with the same salt.

Campay asks for a UUID4, so the salt is chosen to make the digits a valid one. Campay gets it with hyphens. Its
history may also have IDs that aren't UUID4s and have no hyphens.

Never change the hashes, because every payment in Campay's history must stay recognisable.
"""

from __future__ import annotations

import hashlib
import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cloudgrpc.core.payments.offers import StorageOffer

SALT_DIGITS = 14
CUSTOMER_DIGITS = 10
OFFER_DIGITS = 8

# Number of payment ID digits to display. Enough to tell payments apart.
SHORT_ID_DIGITS = 12

# The positions of a UUID's version and variant, and the digits that a UUID4 has there.
VERSION_INDEX = 12
VERSION_DIGIT = "4"
VARIANT_INDEX = 16
VARIANT_DIGITS = "89ab"

PLAIN_ID = re.compile(r"([0-9a-f]{8})([0-9a-f]{4})([0-9a-f]{4})([0-9a-f]{4})([0-9a-f]{12})")
HYPHENATED_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)


def generate(random_digits: str, cluster_id: str, email: str, offer: StorageOffer) -> str:
    """Return the ID for a new payment in which the account with this email address buys this offer."""
    while True:
        salt = random_digits[:VERSION_INDEX] + VERSION_DIGIT + random_digits[VERSION_INDEX + 1 : SALT_DIGITS]
        payment_id = salt + _hash_customer(salt, cluster_id, email) + _hash_offer(salt, offer)
        # The variant digit is part of the customer hash. One salt in four gives a valid digit.
        if payment_id[VARIANT_INDEX] in VARIANT_DIGITS:
            return payment_id
        random_digits = _hash(random_digits)


def to_external_reference(payment_id: str) -> str:
    """Return the ID in a UUID's usual spelling, with hyphens."""
    match = PLAIN_ID.fullmatch(payment_id)
    return "-".join(match.groups()) if match else payment_id


def from_external_reference(reference: str) -> str:
    """Return the payment ID that Campay's `external_reference` names, in either spelling."""
    return reference.replace("-", "").lower() if HYPHENATED_ID.fullmatch(reference) else reference


def matches_customer(payment_id: str, cluster_id: str, email: str) -> bool:
    """Return whether the ID was generated for the account with this email address in this cluster."""
    salt = payment_id[:SALT_DIGITS]
    digest = payment_id[SALT_DIGITS : SALT_DIGITS + CUSTOMER_DIGITS]
    return digest == _hash_customer(salt, cluster_id, email)


def matches_offer(payment_id: str, offer: StorageOffer) -> bool:
    """Return whether the ID was generated for this tier, with the same storage, duration and price."""
    salt = payment_id[:SALT_DIGITS]
    digest = payment_id[SALT_DIGITS + CUSTOMER_DIGITS :]
    return digest == _hash_offer(salt, offer)


def _hash_customer(salt: str, cluster_id: str, email: str) -> str:
    return _hash(f"{salt} {cluster_id} {email}")[:CUSTOMER_DIGITS]


def _hash_offer(salt: str, offer: StorageOffer) -> str:
    terms = f"{salt} {offer.tier_id} {offer.storage_bytes} {offer.days} {offer.amount_xaf}"
    return _hash(f"{terms} gift" if offer.is_gift else terms)[:OFFER_DIGITS]


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
