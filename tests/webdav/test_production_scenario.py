"""Scenario with production defaults: a file manager edits a document."""

import pytest

from support.clients.dav_client import DavClient

pytestmark = pytest.mark.story


def test_locked_document_can_only_be_saved_by_lock_holder(production):
    alice = production.enroll("alice@example.org")
    editor = DavClient(alice)
    other = DavClient(alice)
    editor("MKCOL", "/letters", 201)
    editor("PUT", "/letters/bank.odt", 201, b"first")
    token = editor.lock("/letters/bank.odt")
    other("PUT", "/letters/bank.odt", 423, b"other")
    editor("PUT", "/letters/bank.odt", 204, b"second", If=f"({token})")
    assert other.read("/letters/bank.odt") == b"second"
