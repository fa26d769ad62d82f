"""Test device tokens, and how clients behind one IP address share its rate limit."""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from cloudgrpc.core.accounts.devices import MAX_EMAIL_MARKS, DeviceKey
from cloudgrpc.core.nodes.peers import PeerInfo
from cloudgrpc.errors import TooManyCalls
from cloudgrpc.gateway.actions.accounts.rate_limiter import PeerLimiter

pytestmark = pytest.mark.quick

KEY = DeviceKey("the key")


def test_device_token_keeps_newest_emails_and_cannot_be_forged() -> None:
    emails, visitor = [f"{number}@example.org" for number in range(MAX_EMAIL_MARKS + 1)], PeerInfo()
    for email in emails:
        token = KEY.create_token_with_email(visitor, email, "phone")
        visitor = KEY.identify(PeerInfo(), token)
    assert [visitor.has_verified(email) for email in emails] == [False] + [True] * MAX_EMAIL_MARKS
    for wrong in (f"x{token}", token[:-1], "phone", ".", "é.é", DeviceKey("another key").token("phone")):
        assert KEY.identify(PeerInfo(), wrong) == PeerInfo()


@pytest.mark.lengthy
def test_flooding_device_does_not_block_other_devices_on_same_ip() -> None:
    limiter = PeerLimiter(2000)

    async def flood() -> None:
        for _ in range(40_000):
            with suppress(TooManyCalls):
                await limiter.take(PeerInfo(host="192.0.2.1", device="abuser"))
        for number in range(5000):
            await limiter.take(PeerInfo(host="192.0.2.1", device=str(number)))

    asyncio.run(flood())
