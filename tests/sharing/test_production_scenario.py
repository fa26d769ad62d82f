"""Scenario: two people work in one folder, with the production defaults."""

import pytest

from support.clients.grpc_user import rejected

pytestmark = pytest.mark.story


def test_member_upload_uses_owner_quota_and_unsharing_removes_access(production):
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
    with rejected("NOT_FOUND"):
        bob.download(file_id)
