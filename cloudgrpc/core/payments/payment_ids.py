"""Make IDs from which a payment can be rebuilt, because Campay keeps the ID even if the database is lost.

    random (14)   mark of the buyer (10)   mark of the purchase (8)          hexadecimal digits

A mark is a digest. It tells Campay nothing, and the gateway finds its meaning by trying its accounts and tiers.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cloudgrpc.core.payments.offers import Offer

# where these parts end
RANDOM = 14
BUYER = 24


def written(random_digits: str, cluster_id: str, email: str, offer: Offer) -> str:
    start = random_digits[:RANDOM]
    return start + _buyer_mark(start, cluster_id, email) + _offer_mark(start, offer)


def names_buyer(payment_id: str, cluster_id: str, email: str) -> bool:
    return payment_id[RANDOM:BUYER] == _buyer_mark(payment_id[:RANDOM], cluster_id, email)


def names_offer(payment_id: str, offer: Offer) -> bool:
    return payment_id[BUYER:] == _offer_mark(payment_id[:RANDOM], offer)


def _buyer_mark(start: str, cluster_id: str, email: str) -> str:
    return hashlib.sha256(f"{start} {cluster_id} {email}".encode()).hexdigest()[: BUYER - RANDOM]


def _offer_mark(start: str, offer: Offer) -> str:
    facts = f"{start} {offer.tier_id} {offer.storage_bytes} {offer.days} {offer.amount_xaf}"
    return hashlib.sha256(facts.encode()).hexdigest()[: 32 - BUYER]
