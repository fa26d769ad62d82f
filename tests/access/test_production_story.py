"""Test that, with production defaults, other users and access keys can access only what they were granted."""

from dataclasses import replace

import pytest

from support.clients.cookie_client import Browser
from support.clients.grpc_user import refused

pytestmark = pytest.mark.story


def test_a_stranger_finds_nothing_and_a_key_works_in_its_folder_until_it_is_ended(production):
    alice = production.enroll("alice@example.org")
    stranger = production.enroll("stranger@example.org")
    diary = alice.upload("diary.txt", b"private").file_id
    with refused("NOT_FOUND"):
        stranger.download(diary)
    assert Browser(stranger).get(f"/files/{diary}/diary.txt").status_code == 404

    program = replace(alice, token=alice.add_key(folder="/backup").key)
    program.upload("dump.sql", b"rows")
    assert alice.search(name="dump") == ["/backup/dump.sql"]
    with refused("NOT_FOUND"):
        program.download(diary)

    alice.end_key()
    with refused("UNAUTHENTICATED"):
        program.ls()
