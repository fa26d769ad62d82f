"""Number receipts so that no two issued receipts share a number."""

from __future__ import annotations

from peewee import fn

from cloudgrpc.meta.models import Cluster
from cloudgrpc.meta.payments.models import Payment

# We can't know how many receipts were issued after a backup, so allow for one every ten seconds.
SKIPPED = 100
SKIPPED_EVERY_US = 10_000_000


def last() -> int:
    """Return the highest receipt number that may have been issued."""
    given = Payment.select(fn.MAX(Payment.receipt_number)).scalar() or 0
    return int(max(given, Cluster.get().skipped_receipt_number))


def skip_lost(age_us: int) -> None:
    """Skip the numbers that may have been issued since a backup of this age was made."""
    Cluster.update(skipped_receipt_number=last() + SKIPPED + max(age_us, 0) // SKIPPED_EVERY_US).execute()


def skip_after(number: int) -> None:
    """Skip the numbers that may have followed a replayed one before the change log reached the nodes."""
    query = Cluster.update(skipped_receipt_number=number + SKIPPED)
    query.where(Cluster.skipped_receipt_number < number + SKIPPED).execute()
