"""Number receipts so that no two issued receipts share a number."""

from __future__ import annotations

from peewee import fn

from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.payments.models import Payment

# We can't know how many receipts were issued after a backup, so allow for one every ten seconds.
SKIP_MARGIN = 100
RECEIPT_INTERVAL_US = 10_000_000


def get_highest() -> int:
    """Return the highest receipt number that may have been issued."""
    issued = Payment.select(fn.MAX(Payment.receipt_number)).scalar() or 0
    return int(max(issued, Cluster.get().skipped_receipt_number))


def skip_lost(age_us: int) -> None:
    """Skip the numbers that may have been issued since a backup of this age was made."""
    Cluster.update(skipped_receipt_number=get_highest() + SKIP_MARGIN + max(age_us, 0) // RECEIPT_INTERVAL_US).execute()


def skip_after(number: int) -> None:
    """Skip `SKIP_MARGIN` numbers after a receipt number that was replayed from the change log.

    Later receipts may have been issued but lost before the log reached the nodes.
    """
    query = Cluster.update(skipped_receipt_number=number + SKIP_MARGIN)
    query.where(Cluster.skipped_receipt_number < number + SKIP_MARGIN).execute()
