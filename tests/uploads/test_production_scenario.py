"""Scenario with production defaults: an upload resumes after the gateway crashes."""

import pytest

from support.clients.file_transfers import CHUNK, PartialUpload, content

pytestmark = pytest.mark.story


def test_upload_resumes_after_killed_gateway_and_sends_only_missing_chunks(production):
    alice = production.enroll("alice@example.org")
    film = content(2 * CHUNK + 1)
    upload = PartialUpload(alice, "film.bin", film)
    upload.put(0, 1)

    production.kill_gateway()
    production.start_gateway()
    assert alice.names() == []
    assert upload.put_missing() == 2
    assert alice.download(upload.finish().file_id) == film
