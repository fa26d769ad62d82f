"""Scenario: the Nextcloud app syncs a file, with the production defaults."""

import pytest

from support.clients.app_client import SyncAppClient

pytestmark = pytest.mark.story


def test_app_uploads_file_and_detects_change_by_folder_etag(production):
    alice = production.enroll("alice@example.org")
    app = SyncAppClient(alice, for_device=True)
    app("PUT", "/notes.txt", 201, b"first")
    tag = app.details("/")["d:getetag"]
    assert app.details("/")["d:getetag"] == tag

    alice.upload("notes.txt", b"second")
    assert app.details("/")["d:getetag"] != tag
    assert app.read("/notes.txt") == b"second"
