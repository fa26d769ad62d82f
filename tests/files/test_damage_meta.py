"""Tests for which files count as damaged."""

from __future__ import annotations

import pytest

from cloudgrpc.meta.files import change_tokens, folder_lists
from cloudgrpc.meta.nodes import node_admin
from cloudgrpc.meta.replication import audit, copies, tallies


def list_damaged(database, person):
    page = database.read(folder_lists.list_page, person, "", with_trash=False, after=None, limit=10)
    return [file.name for file in page.files if file.is_damaged]


def test_file_is_only_damaged_while_it_has_no_good_copy_even_offline(database, alice):
    database.add_node("n1")
    database.put(alice, "intact", 6)
    (chunk_id,) = database.chunks_of(database.put(alice, "a", 5, on=("pool", "n1")))
    token = database.read(change_tokens.get_for_folder, alice, "")
    database.set_offline("n1")
    database.mark_copy_bad(chunk_id, "pool")
    assert list_damaged(database, alice) == []
    database.mark_copy_bad(chunk_id, "n1")
    assert list_damaged(database, alice) == ["a"]
    assert database.read(change_tokens.get_for_folder, alice, "") != token
    database.run(copies.record_good_copy, chunk_id, "n1")
    assert list_damaged(database, alice) == []


@pytest.mark.parametrize("keeps_totals", [False, True])
def test_file_is_damaged_after_its_last_node_is_removed(database, alice, keeps_totals):
    database.add_node("n1")
    database.put(alice, "a", 5, on=("n1",))

    def recount():
        result = audit.recount(tallies.ALL)
        # This is what the audit stores on a large server.
        result.counted.extend([tallies.count(tallies.ALL)] if keeps_totals else [])
        audit.store(result, factor=1)

    database.run(recount)
    database.set_offline("n1")
    database.run(node_admin.remove, "n1", "admin", is_lost=True)
    assert list_damaged(database, alice) == ["a"]
    database.run(recount)
    assert list_damaged(database, alice) == ["a"]
