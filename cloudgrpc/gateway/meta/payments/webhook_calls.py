"""Record webhook calls for recent payments as events, subject to a rate limit."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.rate_limit import per_hour
from cloudgrpc.gateway.meta.accounts import rate_limits
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from cloudgrpc.core.event_kinds import WebhookCalled

# A customer knows their payment's ID and can call the webhook with it. These two limits cap the number of events they
# can create.
CALLS_PER_HOUR = 2
MAX_AGE_US = 3600 * 1_000_000


def record(call: WebhookCalled, payment_created_at: int) -> None:
    """Record a webhook call. Rejected calls have their own limit, so they can't hide an accepted one."""
    if now() - payment_created_at > MAX_AGE_US:
        return
    outcome = "refused" if call.is_refused else "accepted"
    wait_us = rate_limits.take([per_hour(f"{outcome} webhook calls for {call.payment_id}", CALLS_PER_HOUR)])
    if not wait_us:
        events.record(call)
