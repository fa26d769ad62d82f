"""Test device tokens, and how clients behind one IP address share its rate limit."""

from __future__ import annotations

from contextlib import suppress

import pytest

from cloudgrpc.actions.accounts.rate_limiter import PeerLimiter
from cloudgrpc.core.accounts.devices import MAX_MARKS, DeviceKey
from cloudgrpc.core.nodes.peers import Visitor
from cloudgrpc.errors import TooManyCalls

pytestmark = pytest.mark.quick

KEY = DeviceKey("the key")


def test_a_token_names_the_newest_addresses_and_cannot_be_changed_or_made_up() -> None:
    emails, visitor = [f"{number}@example.org" for number in range(MAX_MARKS + 1)], Visitor()
    for email in emails:
        token = KEY.token_with(visitor, email, "phone")
        visitor = KEY.identify(Visitor(), token)
    assert [visitor.has_verified(email) for email in emails] == [False] + [True] * MAX_MARKS
    for wrong in (f"x{token}", token[:-1], "phone", ".", "é.é", DeviceKey("another key").token("phone")):
        assert KEY.identify(Visitor(), wrong) == Visitor()


def test_a_party_that_floods_leaves_calls_to_its_neighbours() -> None:
    limiter = PeerLimiter(2000)
    for _ in range(40_000):
        with suppress(TooManyCalls):
            limiter.take(Visitor(host="192.0.2.1", device="abuser"))
    for number in range(5000):
        limiter.take(Visitor(host="192.0.2.1", device=str(number)))
