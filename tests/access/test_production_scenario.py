"""Test that, with production defaults, other users and access keys can access only what they were granted."""

from dataclasses import replace

import pytest

from support.clients.cookie_client import CookieClient
from support.clients.grpc_user import rejected

pytestmark = pytest.mark.story


def test_other_user_has_no_access_and_key_works_in_its_folder_until_revoked(production):
    alice = production.enroll("alice@example.org")
    stranger = production.enroll("stranger@example.org")
    diary = alice.upload("diary.txt", b"private").file_id
    with rejected("NOT_FOUND"):
        stranger.download(diary)
    assert CookieClient(stranger).get(f"/files/{diary}/diary.txt").status_code == 404

    program = replace(alice, token=alice.add_key(folder="/backup").key)
    program.upload("dump.sql", b"rows")
    assert alice.search(name="dump") == ["/backup/dump.sql"]
    with rejected("NOT_FOUND"):
        program.download(diary)

    alice.revoke_key()
    with rejected("UNAUTHENTICATED"):
        program.ls()
