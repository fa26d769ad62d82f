"""Scenario: an admin retires a node on a cluster with the production defaults."""

import pytest

from support.clients.admin_cli import admin

pytestmark = pytest.mark.story


def test_drained_node_hands_over_chunks_and_can_be_switched_off(production):
    alice = production.enroll("alice@example.org")
    file_id = alice.upload("notes.txt", b"notes").file_id
    (chunk_id,) = production.chunks_of(file_id)
    leaving, staying = production.holders(chunk_id)

    admin(production, "node", "drain", leaving, "--yes")
    production.run_round("audit", "replication")
    assert len(set(production.holders(chunk_id)) - {leaving}) == 2
    production.kill(leaving, staying)
    assert alice.download(file_id) == b"notes"
