"""Scenario with production defaults: a visitor opens a link."""

import pytest
import requests

from support.clients.file_transfers import content
from support.clients.grpc_user import CALL_S

pytestmark = pytest.mark.story


def test_visitor_can_download_from_link_until_it_is_disabled(production):
    alice = production.enroll("alice@example.org")
    link = alice.link(alice.upload("song.bin", content(5000)).file_id)
    assert "song.bin" in requests.get(link.url, timeout=CALL_S).text
    assert requests.get(f"{link.url}?download=1", timeout=CALL_S).content == content(5000)

    alice.end_link(link.link_id)
    assert not requests.get(f"{link.url}?download=1", timeout=CALL_S).ok
