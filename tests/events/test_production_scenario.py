"""Test that customers and admins can see past events with the production defaults."""

import pytest

from support.clients.admin_cli import admin

pytestmark = pytest.mark.story


def test_deletion_appears_only_in_owners_history_and_admin_events(production):
    alice = production.enroll("alice@example.org")
    bob = production.enroll("bob@example.org")
    alice.delete(alice.upload("notes.txt", b"notes").file_id, permanent=True)
    assert alice.history()[0].message == "/notes.txt was permanently deleted"
    assert [entry for entry in bob.history() if "notes.txt" in entry.message] == []
    assert "notes.txt" in admin(production, "--events")
