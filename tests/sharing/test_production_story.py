"""Scenario: two people work in one folder, with the production defaults."""

import pytest

from support.clients.grpc_user import refused

pytestmark = pytest.mark.story


def test_a_member_adds_a_file_at_the_cost_of_the_owner_and_loses_access_with_the_share(production):
    alice = production.enroll("alice@example.org")
    bob = production.enroll("bob@example.org")
    folder = alice.mkdir("class")
    share = alice.share(folder, bob.email, "write")
    bob.answer(alice.email)
    file_id = bob.upload("homework.txt", b"answers", folder=folder).file_id
    assert alice.download(file_id) == b"answers"
    assert alice.storage().used_bytes == len(b"answers")
    assert bob.storage().used_bytes == 0

    alice.unshare(share)
    with refused("NOT_FOUND"):
        bob.download(file_id)
