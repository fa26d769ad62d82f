"""Scenario with production defaults: an upload resumes after the gateway crashes."""

import pytest

from support.clients.file_transfers import CHUNK, Unfinished, content

pytestmark = pytest.mark.story


def test_an_upload_resumes_after_a_killed_gateway_and_sends_only_what_is_missing(production):
    alice = production.enroll("alice@example.org")
    film = content(2 * CHUNK + 1)
    upload = Unfinished(alice, "film.bin", film)
    upload.put(0, 1)

    production.kill_gateway()
    production.start_gateway()
    assert alice.names() == []
    assert upload.put_missing() == 2
    assert alice.download(upload.finish().file_id) == film
