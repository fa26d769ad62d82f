"""Test the permanent loss of a node, with the production defaults."""

import pytest

pytestmark = pytest.mark.story

HOUR_S = 3600


def test_repair_waits_for_unresponsive_node_then_copies_its_chunks(production):
    alice = production.enroll("alice@example.org")
    file_id = alice.upload("notes.txt", b"notes").file_id
    (chunk_id,) = production.chunks_of(file_id)
    dead, living = production.holders(chunk_id)
    production.take_offline(dead)
    production.run_round("audit", "replication")
    assert production.holders(chunk_id) == [dead, living]

    production.advance(HOUR_S)
    production.wait(lambda: len(production.holders(chunk_id)) == 3, what="the third copy")
    production.run_round("replication")
    production.kill(living)
    assert alice.download(file_id) == b"notes"
