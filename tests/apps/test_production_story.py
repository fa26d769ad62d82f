"""Scenario: the Nextcloud app syncs a file, with the production defaults."""

import pytest

from support.clients.app_client import App

pytestmark = pytest.mark.story


def test_an_app_uploads_a_file_and_notices_a_change_by_the_tag_of_its_folder(production):
    alice = production.enroll("alice@example.org")
    app = App(alice, for_device=True)
    app("PUT", "/notes.txt", 201, b"first")
    tag = app.details("/")["d:getetag"]
    assert app.details("/")["d:getetag"] == tag

    alice.upload("notes.txt", b"second")
    assert app.details("/")["d:getetag"] != tag
    assert app.read("/notes.txt") == b"second"
