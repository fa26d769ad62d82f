"""Tests for which files count as damaged."""

from __future__ import annotations

import pytest

from cloudgrpc.gateway.meta.files import change_tokens, folder_lists, healing
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.nodes import node_admin
from cloudgrpc.gateway.meta.replication import audit, copies, tallies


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


@pytest.mark.parametrize(
    ("changed", "columns", "is_repaired"),
    [
        ("new", {"claimed_by": ""}, True),
        ("new", {"digest": "blake3:11"}, False),
        ("new", {"claimed_by": "guest"}, False),
        ("lost", {"claimed_by": "guest"}, False),
    ],
)
def test_repair_needs_same_digest_that_no_guest_merely_claims(database, alice, changed, columns, is_repaired):
    file_ids = {name: database.put(alice, name, 5) for name in ("lost", "new")}
    database.mark_copy_bad(*database.chunks_of(file_ids["lost"]), "pool")

    def heal():
        Version.update(**columns).where(Version.entry == file_ids[changed]).execute()
        healing.heal_from(Version.get(Version.entry == file_ids["new"]).version_id)

    database.run(heal)
    assert list_damaged(database, alice) == ([] if is_repaired else ["lost"])
    database.check_consistency(alice)


def test_upload_takes_place_of_same_content_on_offline_node(database, alice):
    database.add_node("n1")
    file_id = database.put(alice, "a", 5, on=("n1",))
    database.put(alice, "twin", 5, on=("n1",))
    database.put(alice, "other", 6, on=("n1",))

    def list_unreadable():
        page = database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=10)
        return [file.name for file in page.files if file.is_unreadable]

    assert list_unreadable() == []
    database.set_offline("n1")
    assert (list_unreadable(), list_damaged(database, alice)) == (["a", "other", "twin"], [])
    database.put(alice, "a", 5)
    assert list_unreadable() == ["other"]
    assert database.rows(f"SELECT number FROM version WHERE entry_id = '{file_id}'") == [(1,)]
    assert database.used(alice.account_id) == (16, 0)
    database.check_consistency(alice)


def test_content_on_offline_node_only_replaces_lost_content(database, alice):
    database.add_node("n1")
    file_ids = {name: database.put(alice, name, 5, on=("n1",)) for name in ("lost", "offline", "new")}
    offline_chunks = database.chunks_of(file_ids["offline"])
    database.mark_copy_bad(*database.chunks_of(file_ids["lost"]), "n1")
    database.set_offline("n1")

    def heal(name):
        return database.run(lambda: healing.heal_from(Version.get(Version.entry == file_ids[name]).version_id))

    assert heal("lost") == set()
    assert heal("new") == {file_ids["lost"]}
    assert database.chunks_of(file_ids["offline"]) == offline_chunks
