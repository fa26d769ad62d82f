"""An admin inspects a new cluster and changes a quota, with the production defaults."""

import pytest

from support.clients.admin_cli import admin, admin_json
from support.clients.file_transfers import MIB

pytestmark = pytest.mark.story


def test_admin_views_nodes_and_users_and_raises_quota(production):
    alice = production.enroll("alice@example.org")
    alice.upload("notes.txt", b"notes")
    status = admin_json(production, "--status")
    assert status["state"] == "healthy"
    assert status["nodes"] == {"total": 3, "online": 3}
    assert alice.email in admin(production, "--users")

    admin(production, "quota", alice.email, "2GB", "--yes")
    assert alice.quota() == 2048 * MIB
