"""Scenario with production defaults: an admin finds out that a node has stopped responding."""

import pytest

from support.clients.admin_cli import admin_json

pytestmark = pytest.mark.story


def test_status_reports_offline_node_and_is_healthy_after_it_returns(production):
    alice = production.enroll("alice@example.org")
    file_id = alice.upload("notes.txt", b"notes").file_id
    holder = production.holders(production.chunks_of(file_id)[0])[0]
    production.take_offline(holder)
    status = admin_json(production, "--status", exit_code=3)
    assert status["nodes"] == {"total": 3, "online": 2}
    assert status["chunks"]["missing"] == 1

    production.start_node(holder)
    production.run_round("audit")
    assert admin_json(production, "--status")["state"] == "healthy"
