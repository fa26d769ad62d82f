"""Test what node tickets allow, how long sessions last, and how access keys are recognised."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.core.accounts.sessions import renewal_us
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.transfers.tickets import KEY_MS, READ, TICKET_MS, WRITE, DirectAccess, Hop, hop_in, keys_at, receipt

pytestmark = pytest.mark.quick

BEFORE_MIDNIGHT_MS = 10 * KEY_MS - 1


def node(later_ms=0, secret=b"secret"):
    clock_ms = BEFORE_MIDNIGHT_MS + later_ms
    return DirectAccess("node", 9001, keys_at(secret, clock_ms), clock_ms)


def test_a_ticket_allows_one_method_on_one_chunk_of_one_node_until_it_expires():
    text = node().ticket(READ, "chunk", 10, "account")
    assert node(later_ms=TICKET_MS - 1).admit(text, READ, "chunk")
    assert not node(later_ms=TICKET_MS).admit(text, READ, "chunk")
    assert not node(secret=b"another").admit(text, READ, "chunk")
    assert not node().admit(text, WRITE, "chunk")
    assert not node().admit(text, READ, "another chunk")
    assert not node().admit(f"9{text}", READ, "chunk")
    assert not node().admit("", READ, "chunk")


def test_a_receipt_confirms_only_its_chunk_until_the_end_of_the_next_day():
    text = receipt(node().keys[0], "chunk", 10, "sum")
    assert node(later_ms=KEY_MS).has_confirmed(text, "chunk", 10, "sum")
    assert not node(later_ms=KEY_MS + 1).has_confirmed(text, "chunk", 10, "sum")
    assert not node().has_confirmed(text, "chunk", 10, "another sum")
    assert not node().has_confirmed("é", "chunk", 10, "sum")


def test_a_node_passes_a_chunk_only_to_the_signed_address():
    hop = Hop("node2", "host", 9002, "ticket", onward="the next hop")
    text = hop.signed(b"key", "chunk")
    assert hop_in(text, b"key", "chunk") == hop
    assert not hop_in(text, b"key", "another chunk")
    assert not hop_in(text.replace("host", "elsewhere"), b"key", "chunk")


@pytest.mark.parametrize(
    ("email", "gives_codes", "days"),
    [("lea@example.org", True, 30), ("lea@example.org", False, 400), ("lea@no-mail.invalid", True, 400)],
)
def test_a_session_outlasts_a_year_only_if_its_owner_can_get_no_code(email, gives_codes, days):
    assert renewal_us(email, gives_codes=gives_codes) == days * DAY_US


def test_a_session_token_that_happens_to_have_the_prefix_is_no_access_key():
    assert is_access_key("cgk_" + "0" * 32)
    assert not is_access_key("cgk_".ljust(43, "0"))
