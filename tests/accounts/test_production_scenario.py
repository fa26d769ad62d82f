"""A user signs up and returns later, with the production limits on sign-in codes and sessions."""

import pytest

from support.clients.grpc_user import rejected

pytestmark = pytest.mark.story

HOUR_S = 3600
DAY_S = 86_400


def test_second_code_is_rate_limited_and_unused_session_expires(production):
    alice = production.enroll("alice@example.org")
    alice.upload("notes.txt", b"notes")
    production.advance(HOUR_S)
    production.send_code(alice.email)
    with rejected("RESOURCE_EXHAUSTED"):
        production.send_code(alice.email)

    production.advance(2 * DAY_S)
    with rejected("UNAUTHENTICATED", "session_ended"):
        alice.ls()
    assert production.login(alice.email).names() == ["notes.txt"]
