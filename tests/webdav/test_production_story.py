"""Scenario with production defaults: a file manager edits a document."""

import pytest

from support.clients.dav_client import Dav

pytestmark = pytest.mark.story


def test_a_locked_document_is_saved_by_its_holder_alone(production):
    alice = production.enroll("alice@example.org")
    editor = Dav(alice)
    other = Dav(alice)
    editor("MKCOL", "/letters", 201)
    editor("PUT", "/letters/bank.odt", 201, b"first")
    token = editor.lock("/letters/bank.odt")
    other("PUT", "/letters/bank.odt", 423, b"other")
    editor("PUT", "/letters/bank.odt", 204, b"second", If=f"({token})")
    assert other.read("/letters/bank.odt") == b"second"
