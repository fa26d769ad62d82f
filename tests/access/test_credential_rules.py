"""Test what node tickets allow, how long sessions last, and how access keys are recognised."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.core.accounts.sessions import get_renewal_us
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.transfers.tickets import (
    KEY_ROTATION_MS,
    READ,
    TICKET_LIFETIME_MS,
    WRITE,
    DirectAccess,
    ForwardingHop,
    derive_current_keys,
    parse_hop,
    sign_acknowledgement,
)

pytestmark = pytest.mark.quick

BEFORE_MIDNIGHT_MS = 10 * KEY_ROTATION_MS - 1


def make_node(later_ms=0, secret=b"secret"):
    clock_ms = BEFORE_MIDNIGHT_MS + later_ms
    return DirectAccess("node", 9001, derive_current_keys(secret, clock_ms), clock_ms)


def test_ticket_allows_one_method_chunk_and_node_until_it_expires():
    text = make_node().issue_ticket(READ, "chunk", 10, "account")
    assert make_node(later_ms=TICKET_LIFETIME_MS - 1).verify_ticket(text, READ, "chunk")
    assert not make_node(later_ms=TICKET_LIFETIME_MS).verify_ticket(text, READ, "chunk")
    assert not make_node(secret=b"another").verify_ticket(text, READ, "chunk")
    assert not make_node().verify_ticket(text, WRITE, "chunk")
    assert not make_node().verify_ticket(text, READ, "another chunk")
    assert not make_node().verify_ticket(f"9{text}", READ, "chunk")
    assert not make_node().verify_ticket("", READ, "chunk")


def test_acknowledgement_is_valid_only_for_its_chunk_until_end_of_next_day():
    text = sign_acknowledgement(make_node().keys[0], "chunk", 10, "sum")
    assert make_node(later_ms=KEY_ROTATION_MS).has_acknowledged(text, "chunk", 10, "sum")
    assert not make_node(later_ms=KEY_ROTATION_MS + 1).has_acknowledged(text, "chunk", 10, "sum")
    assert not make_node().has_acknowledged(text, "chunk", 10, "another sum")
    assert not make_node().has_acknowledged(text, "another chunk", 10, "sum")
    assert not make_node().has_acknowledged(text, "chunk", 11, "sum")
    assert not make_node().has_acknowledged("é", "chunk", 10, "sum")


def test_node_forwards_chunk_only_to_signed_address():
    hop = ForwardingHop("node2", "host", 9002, "ticket", onward="the next hop")
    text = hop.sign(b"key", "chunk")
    assert parse_hop(text, b"key", "chunk") == hop
    assert not parse_hop(text, b"key", "another chunk")
    assert not parse_hop(text.replace("host", "elsewhere"), b"key", "chunk")


@pytest.mark.parametrize(
    ("email", "gives_codes", "days"),
    [("lea@example.org", True, 30), ("lea@example.org", False, 400), ("lea@no-mail.invalid", True, 400)],
)
def test_session_lasts_over_a_year_only_if_user_cannot_receive_codes(email, gives_codes, days):
    assert get_renewal_us(email, gives_codes=gives_codes) == days * DAY_US


def test_session_token_with_key_prefix_is_not_an_access_key():
    assert is_access_key("cgk_" + "0" * 32)
    assert not is_access_key("cgk_".ljust(43, "0"))


def test_ticket_lasts_two_minutes_and_cannot_be_extended():
    text = make_node().issue_ticket(READ, "chunk", 10, "account")
    length, expires_ms, holder, signature = text.split(".")
    assert not make_node(later_ms=120_000).verify_ticket(text, READ, "chunk")
    for changed in (f"{int(expires_ms) + 1}.{holder}", f"{expires_ms}.{'0' * 16}"):
        assert not make_node().verify_ticket(f"{length}.{changed}.{signature}", READ, "chunk")
