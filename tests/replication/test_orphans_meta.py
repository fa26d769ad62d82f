"""Test which chunks can be deleted from nodes, and when. Every rule here protects files from losing their chunks."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import copies, orphans
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy, Stray
from cloudgrpc.gateway.meta.replication.orphans import InventoryFindings
from cloudgrpc.gateway.meta.transfers import upload_commit, uploads
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk
from support.metadata.meta_database import HOUR, SECOND, Meta, plan

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.replication.orphans import DueStray

pytestmark = pytest.mark.quick

NODES = ["node1", "node2", "node3"]
GRACE = 600 * SECOND


@pytest.fixture
def alice(database: Meta) -> Caller:
    person = database.enroll()
    database.sql("DELETE FROM node")
    for node_id in NODES:
        database.add_node(node_id)
    return person


def put(database: Meta, person: Caller, *on: str) -> str:
    """Store a single-chunk file on the given nodes and return the chunk ID."""
    (chunk_id,) = database.chunks_of(database.put(person, new_id(), 10, on=on))
    return chunk_id


def add_stray(database: Meta, node_id: str, chunk_id: str = "") -> str:
    """Record a stray file on a node, as if an inventory had just found it, and return its chunk ID."""
    result = chunk_id or new_id()
    database.sql(
        f"INSERT INTO stray (node_id, chunk_id, first_seen_at) VALUES ('{node_id}', '{result}', {database.run(now)})"
    )
    return result


def age_strays(database: Meta, micros: int = GRACE + SECOND) -> None:
    database.age("stray", "first_seen_at", micros)


def age_orphans(database: Meta, micros: int = GRACE + SECOND) -> None:
    database.age("chunk", "unreferenced_at", micros, "unreferenced_at IS NOT NULL")


def get_strays(database: Meta, node_id: str = "node1") -> dict[str, Stray]:
    return {item.chunk_id: item for item in database.run(lambda: list(Stray.select().where(Stray.node == node_id)))}


def get_due_strays(database: Meta, node_id: str = "node1", factor: int = 2, limit: int = 100) -> dict[str, DueStray]:
    return {item.chunk_id: item for item in database.read(orphans.find_due_strays, node_id, GRACE, factor, limit)}


def mark_stray(database: Meta, chunk_id: str, *verified: str, node_id: str = "node1", factor: int = 2) -> bool:
    return database.run(orphans.mark_stray_for_deletion, node_id, chunk_id, GRACE, verified, factor)


def marked_chunks(database: Meta, node_id: str = "node1", limit: int = 100) -> set[str]:
    return set(database.read(orphans.list_pending_deletions, node_id, limit))


def record_inventory(database: Meta, *node_ids: str) -> None:
    for node_id in node_ids:
        database.run(nodes.record_inventory, node_id, is_collecting=True, files=0, unknown=0)


# Orphans: chunks that no file needs


def test_orphan_is_marked_for_deletion_on_all_nodes_only_after_grace_period(database: Meta, alice: Caller) -> None:
    gone, kept = database.orphan(alice, on=["node1", "node2"]), put(database, alice, "node1", "node2")
    age_orphans(database, GRACE - 60 * SECOND)
    assert database.run(orphans.mark_orphans_for_deletion, GRACE, 100) == 0
    age_orphans(database, 61 * SECOND)
    assert database.run(orphans.mark_orphans_for_deletion, GRACE, 100) == 2
    assert marked_chunks(database, "node1") == marked_chunks(database, "node2") == {gone}
    assert database.state(kept, "node1") == "good"
    assert database.run(orphans.mark_orphans_for_deletion, GRACE, 100) == 0


def test_recent_orphan_is_not_marked_for_deletion_along_with_old_one(database: Meta, alice: Caller) -> None:
    old = database.orphan(alice, on=["node1"])
    age_orphans(database, GRACE + SECOND)
    database.orphan(alice, on=["node1"])
    database.run(orphans.mark_orphans_for_deletion, GRACE, 100)
    assert marked_chunks(database, "node1") == {old}


def test_bad_copies_of_orphans_are_also_marked_for_deletion(database: Meta, alice: Caller) -> None:
    gone = database.orphan(alice, on=["node1"])
    database.mark_copy_bad(gone, "node1")
    age_orphans(database)
    assert database.run(orphans.mark_orphans_for_deletion, GRACE, 100) == 1


def test_referenced_chunk_is_never_marked_for_deletion_even_if_flagged_unused(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1")
    database.sql("UPDATE chunk SET unreferenced_at = 1")
    assert database.run(orphans.mark_orphans_for_deletion, GRACE, 100) == 0
    assert database.state(chunk_id, "node1") == "good"
    record_inventory(database, *NODES)
    assert database.run(orphans.prune_chunk_rows, GRACE, 100) == 0


def test_orphans_over_batch_limit_are_marked_in_later_runs(database: Meta, alice: Caller) -> None:
    gone = {database.orphan(alice, on=["node1"]) for _ in range(5)}
    age_orphans(database)
    assert [database.run(orphans.mark_orphans_for_deletion, GRACE, 2) for _ in range(4)] == [2, 2, 1, 0]
    assert marked_chunks(database) == gone
    assert marked_chunks(database, limit=3) < gone


@pytest.mark.both_databases
def test_concurrent_leaders_mark_each_orphan_copy_once(database: Meta, alice: Caller) -> None:
    for _ in range(5):
        database.orphan(alice, on=["node1", "node2"])
    age_orphans(database)
    assert sum(database.race([functools.partial(orphans.mark_orphans_for_deletion, GRACE, 100)] * 3)) == 10


def test_rows_are_removed_only_after_node_confirms_deletion(database: Meta, alice: Caller) -> None:
    gone, kept = database.orphan(alice, on=["node1", "node2"]), put(database, alice, "node1")
    age_orphans(database)
    database.run(orphans.mark_orphans_for_deletion, GRACE, 100)
    lost = add_stray(database, "node1")
    fresh = add_stray(database, "node1")
    age_strays(database)
    assert mark_stray(database, lost)
    database.run(orphans.confirm_deleted, "node1", [gone, lost, fresh, kept])
    assert (database.state(gone, "node1"), database.state(gone, "node2")) == (None, "doomed")
    assert database.state(kept, "node1") == "good"
    assert set(get_strays(database)) == {fresh}
    assert marked_chunks(database, "node1") == set()
    assert database.events("chunks.collected") == 1


def test_confirming_no_deleted_chunks_records_no_event(database: Meta, alice: Caller) -> None:
    database.run(orphans.confirm_deleted, "node1", [])
    assert database.events("chunks.collected") == 0


def test_chunk_without_copies_is_kept_until_all_inventories_after_double_grace(database: Meta, alice: Caller) -> None:
    # A node may still have a chunk that was only ever planned. In that case, this row is the only record of the chunk.
    upload_id, planned = database.begin(alice, "a", 10), new_id()
    database.run(plan, upload_id, PlannedChunk(0, planned))
    database.run(uploads.abort, upload_id)
    with_copy = database.orphan(alice, on=["node1"])
    seen = database.begin(alice, "b", 10)
    stray_chunk = add_stray(database, "node2")
    database.run(plan, seen, PlannedChunk(0, stray_chunk))
    database.run(uploads.abort, seen)
    for node_id in NODES:
        database.compare(node_id, *{"node1": [with_copy], "node2": [stray_chunk]}.get(node_id, []))
    record_inventory(database, *NODES)
    age_orphans(database, 2 * GRACE - 60 * SECOND)
    record_inventory(database, *NODES)
    assert database.run(orphans.prune_chunk_rows, GRACE, 100) == 0
    age_orphans(database, 61 * SECOND)
    database.age("node", "inventory_at", 61 * SECOND)
    record_inventory(database, "node1", "node2")
    assert database.run(orphans.prune_chunk_rows, GRACE, 100) == 0, "nobody has looked at node3 since"
    record_inventory(database, "node3")
    assert database.run(orphans.prune_chunk_rows, GRACE, 100) == 1
    left = database.run(lambda: {item.chunk_id for item in Chunk.select()})
    assert left == {with_copy, stray_chunk}


def test_node_with_garbage_collection_stopped_gets_no_deletions(database: Meta, alice: Caller) -> None:
    gone, lost = database.orphan(alice, on=["node1"]), add_stray(database, "node1")
    age_orphans(database)
    age_strays(database)
    database.run(orphans.mark_orphans_for_deletion, GRACE, 100)
    assert mark_stray(database, lost)
    assert marked_chunks(database) == {gone, lost}
    database.run(nodes.record_inventory, "node1", is_collecting=False, files=10, unknown=5)
    assert marked_chunks(database) == set()
    assert get_due_strays(database) == {}
    assert marked_chunks(database, "nobody") == set()
    database.run(nodes.record_inventory, "node1", is_collecting=True, files=10, unknown=0)
    assert marked_chunks(database) == {gone, lost}


def test_garbage_collection_stop_and_resume_each_record_one_event(database: Meta, alice: Caller) -> None:
    for is_collecting in (True, False, False, True, True):
        database.run(nodes.record_inventory, "node1", is_collecting=is_collecting, files=10, unknown=3)
    assert [database.events(f"collecting.{word}") for word in ("stopped", "resumed")] == [1, 1]


# Inventories: lists of the chunk files on a node


def test_inventory_marks_copy_bad_if_file_is_missing(database: Meta, alice: Caller) -> None:
    here, missing = put(database, alice, "node1"), put(database, alice, "node1")
    elsewhere = put(database, alice, "node2")
    assert database.compare("node1", here) == InventoryFindings(unknown=0, missing=1)
    assert [database.state(item, "node1") for item in (here, missing)] == ["good", "bad"]
    assert database.state(elsewhere, "node2") == "good"
    assert get_strays(database) == {}
    assert database.compare("node1", here) == InventoryFindings(unknown=0, missing=0)
    assert database.events("copy.bad") == 1


def test_inventory_ignores_copy_added_after_listing_was_requested(database: Meta, alice: Caller) -> None:
    old = put(database, alice, "node2")
    listed_at = database.run(now)
    new = put(database, alice, "node1")
    assert database.run(copies.record_good_copy, old, "node1")
    assert database.compare("node1", listed_at=listed_at) == InventoryFindings(unknown=0, missing=0)
    assert [database.state(item, "node1") for item in (old, new)] == ["good", "good"]


def test_inventory_page_ignores_chunks_outside_its_span(database: Meta, alice: Caller) -> None:
    chunks = sorted(put(database, alice, "node1") for _ in range(6))
    lost = sorted(add_stray(database, "node1") for _ in range(2))
    span = (chunks[1], chunks[3])
    result = database.run(orphans.record_differences, "node1", [], span, database.run(now), 1)
    assert result.missing == 2
    assert [database.state(item, "node1") for item in chunks] == ["good", "good", "bad", "bad", "good", "good"]
    assert set(get_strays(database)) == {item for item in lost if not span[0] < item <= span[1]}


def test_copy_marked_for_deletion_is_neither_missing_nor_stray(database: Meta, alice: Caller) -> None:
    gone, other = database.orphan(alice, on=["node1"]), database.orphan(alice, on=["node1"])
    age_orphans(database)
    database.run(orphans.mark_orphans_for_deletion, GRACE, 100)
    assert database.compare("node1", gone) == InventoryFindings(unknown=0, missing=0)
    assert [database.state(item, "node1") for item in (gone, other)] == ["doomed", "doomed"]
    assert get_strays(database) == {}


def test_in_flight_chunk_is_neither_unknown_nor_stray(database: Meta, alice: Caller) -> None:
    upload_id, planned = database.begin(alice, "a", 20), new_id()
    sent = database.send(upload_id, 0, 10, on=["node1"])
    database.run(plan, upload_id, PlannedChunk(1, planned))
    assert database.compare("node1", sent, planned) == InventoryFindings(unknown=0, missing=0)
    assert get_strays(database) == {}


def test_chunk_of_aborted_upload_is_stray_but_not_unknown(database: Meta, alice: Caller) -> None:
    upload_id, planned = database.begin(alice, "a", 20), new_id()
    sent = database.send(upload_id, 0, 10, on=["node2"])
    database.run(plan, upload_id, PlannedChunk(1, planned))
    database.run(uploads.abort, upload_id)
    assert database.compare("node1", sent, planned) == InventoryFindings(unknown=0, missing=0)
    assert set(get_strays(database)) == {sent, planned}


def test_unknown_files_are_counted_and_age_from_first_sighting(database: Meta, alice: Caller) -> None:
    known, unknown = put(database, alice, "node1"), sorted(new_id() for _ in range(3))
    before = database.run(now)
    assert database.compare("node1", known, *unknown) == InventoryFindings(unknown=3, missing=0)
    first = get_strays(database)
    assert set(first) == set(unknown)
    assert all(before <= item.first_seen_at <= database.run(now) for item in first.values())
    database.age("stray", "first_seen_at", HOUR)
    assert database.compare("node1", known, *unknown) == InventoryFindings(unknown=3, missing=0)
    assert {key: item.first_seen_at for key, item in get_strays(database).items()} == {
        key: item.first_seen_at - HOUR for key, item in first.items()
    }


def test_stray_that_disappears_is_forgotten_and_its_age_resets(database: Meta, alice: Caller) -> None:
    lost = new_id()
    database.compare("node1", lost)
    age_strays(database, HOUR)
    database.compare("node1")
    assert get_strays(database) == {}
    database.compare("node1", lost)
    assert get_strays(database)[lost].first_seen_at > database.run(now) - HOUR


def test_strays_are_tracked_per_node(database: Meta, alice: Caller) -> None:
    lost = new_id()
    database.compare("node1", lost)
    database.compare("node2")
    assert set(get_strays(database, "node1")) == {lost}


def test_unrecorded_file_of_under_replicated_chunk_becomes_copy_to_verify(database: Meta, alice: Caller) -> None:
    short, replicated = put(database, alice, "node1"), put(database, alice, "node1", "node3")
    assert database.compare("node2", short, replicated, wanted=2) == InventoryFindings(unknown=0, missing=0)
    assert database.state(short, "node2") == "bad"
    assert set(get_strays(database, "node2")) == {replicated}
    database.mark_copy_bad(short, "node1")
    assert {(doubt.chunk_id, doubt.node_id) for doubt in database.read(copies.find_recheck_candidates, 10)} == {
        (short, "node1"),
        (short, "node2"),
    }
    assert database.run(copies.record_good_copy, short, "node2")


def test_stray_becomes_copy_to_verify_when_chunk_is_under_replicated(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node2", "node3")
    database.compare("node1", chunk_id, wanted=2)
    assert set(get_strays(database)) == {chunk_id}
    database.mark_copy_bad(chunk_id, "node2")
    database.compare("node1", chunk_id, wanted=2)
    assert database.state(chunk_id, "node1") == "bad"
    assert get_strays(database) == {}


def test_last_file_of_needed_chunk_is_rescued_in_single_copy_cluster(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1")
    database.mark_copy_bad(chunk_id, "node1")
    assert database.run(orphans.find_differences, "node2", [chunk_id], ("", ""), database.run(now), 1).changes_rows
    database.compare("node2", chunk_id, wanted=1)
    assert database.state(chunk_id, "node2") == "bad"


def test_stray_marked_for_deletion_does_not_become_copy_to_verify(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node2", "node3")
    database.compare("node1", chunk_id, wanted=2)
    age_strays(database)
    assert mark_stray(database, chunk_id, "node2", "node3")
    database.mark_copy_bad(chunk_id, "node2")
    database.compare("node1", chunk_id, wanted=2)
    assert database.state(chunk_id, "node1") is None
    assert marked_chunks(database) == {chunk_id}


@pytest.mark.both_databases
def test_inventory_concurrent_with_upload_commits_finds_no_strays(database: Meta, alice: Caller) -> None:
    listed: list[str] = []
    for _ in range(4):
        open_uploads = [database.begin(alice, new_id(), 10) for _ in range(4)]
        listed += [database.send(upload_id, 0, 10, on=["node1"]) for upload_id in open_uploads]
        compare = functools.partial(orphans.record_differences, "node1", listed, ("", ""), database.run(now), 1)
        results = database.race(
            [compare, *(functools.partial(upload_commit.commit, item, [], "d", 1) for item in open_uploads)]
        )
        assert results[0] == InventoryFindings(unknown=0, missing=0)
        assert get_strays(database) == {}


# Strays: files on a node that aren't recorded as copies


def test_stray_is_due_only_after_grace_period(database: Meta, alice: Caller) -> None:
    lost = add_stray(database, "node1")
    age_strays(database, GRACE - 60 * SECOND)
    assert get_due_strays(database) == {}
    assert not mark_stray(database, lost)
    age_strays(database, 61 * SECOND)
    assert get_due_strays(database)[lost].keepers == ()
    assert mark_stray(database, lost)
    assert get_due_strays(database) == {}
    assert marked_chunks(database) == {lost}


def test_each_stray_is_evaluated_by_its_own_age_node_and_good_copies(database: Meta, alice: Caller) -> None:
    put(database, alice, "node1")
    lost = add_stray(database, "node1", "0" * 32)
    extra = add_stray(database, "node1", put(database, alice, "node2", "node3"))
    age_strays(database)
    young = add_stray(database, "node1")
    add_stray(database, "node2", lost)
    keepers = {chunk_id: set(item.keepers) for chunk_id, item in get_due_strays(database).items()}
    assert keepers == {lost: set(), extra: {"node2", "node3"}}
    assert not mark_stray(database, young)
    assert not mark_stray(database, lost, node_id="node2")

    database.compare("node1", extra, young)
    assert set(get_strays(database)) == {extra, young}
    assert set(get_strays(database, "node2")) == {lost}
    database.run(nodes.record_inventory, "node1", is_collecting=False, files=10, unknown=5)
    assert get_due_strays(database) == {}


def test_stray_that_became_copy_is_kept(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    add_stray(database, "node1", chunk_id)
    age_strays(database)
    assert not mark_stray(database, chunk_id, "node1", "node2")
    assert marked_chunks(database) == set()


def test_stray_of_open_upload_is_kept(database: Meta, alice: Caller) -> None:
    upload_id, planned = database.begin(alice, "a", 10), add_stray(database, "node1")
    database.run(plan, upload_id, PlannedChunk(0, planned))
    age_strays(database)
    assert not mark_stray(database, planned)
    database.run(uploads.abort, upload_id)
    assert mark_stray(database, planned)


def test_unrecorded_stray_is_not_marked_for_deletion(database: Meta, alice: Caller) -> None:
    assert not mark_stray(database, new_id())
    assert database.run(Stray.select().count) == 0


def test_stray_of_needed_chunk_is_deleted_only_after_other_copies_are_verified(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node2", "node3")
    add_stray(database, "node1", chunk_id)
    age_strays(database)
    waiting = get_due_strays(database)[chunk_id]
    assert (set(waiting.keepers), waiting.checksum) == ({"node2", "node3"}, f"sum-{chunk_id}")
    assert not mark_stray(database, chunk_id)
    assert not mark_stray(database, chunk_id, "node2")
    assert not mark_stray(database, chunk_id, "node2", "node1")  # the copy to be deleted doesn't count as verified
    assert mark_stray(database, chunk_id, "node2", "node3")
    assert marked_chunks(database) == {chunk_id}


@pytest.mark.parametrize("column", ["distrusted_at", "draining_at"])
def test_stray_is_kept_if_other_copy_is_on_distrusted_or_draining_node(database, alice, column):
    chunk_id = put(database, alice, "node2", "node3")
    add_stray(database, "node1", chunk_id)
    age_strays(database)
    database.sql(f"UPDATE node SET {column} = 1 WHERE node_id = 'node3'")
    assert get_due_strays(database) == {}
    assert not mark_stray(database, chunk_id, "node2", "node3")


def test_last_file_of_needed_chunk_is_kept_when_all_nodes_are_draining(database: Meta, alice: Caller) -> None:
    only = put(database, alice, "node1")
    database.sql("UPDATE node SET draining_at = 1")
    database.sql(f"UPDATE copy SET state = 'bad' WHERE chunk_id = '{only}'")
    assert database.read(copies.find_replaced_bad_copies, 2, 10) == []
    database.sql(f"DELETE FROM copy WHERE chunk_id = '{only}'")
    add_stray(database, "node1", only)
    age_strays(database)
    assert get_due_strays(database) == {}
    assert not mark_stray(database, only)


def test_stray_is_kept_if_verified_copy_goes_bad(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node2", "node3")
    add_stray(database, "node1", chunk_id)
    age_strays(database)
    database.mark_copy_bad(chunk_id, "node3")
    assert get_due_strays(database) == {}
    assert not mark_stray(database, chunk_id, "node2", "node3")


def test_stray_of_unreferenced_chunk_needs_no_verified_copies(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10, on=["node2", "node3"])
    (chunk_id,) = database.chunks_of(file_id)
    add_stray(database, "node1", chunk_id)
    age_strays(database)
    assert not mark_stray(database, chunk_id)
    database.run(changes.purge, alice, file_id)
    database.sweep()
    assert mark_stray(database, chunk_id)


def test_blocked_strays_do_not_starve_deletable_strays(database: Meta, alice: Caller) -> None:
    for _ in range(5):
        add_stray(database, "node1", put(database, alice, "node2"))
    age_strays(database)
    lost = add_stray(database, "node1")
    age_strays(database)
    assert lost in get_due_strays(database, limit=1)


def test_duplicate_leaders_mark_stray_for_deletion_once(database: Meta, alice: Caller) -> None:
    lost = add_stray(database, "node1")
    age_strays(database)
    assert mark_stray(database, lost)
    doomed_at = get_strays(database)[lost].doomed_at
    assert not mark_stray(database, lost)
    assert get_strays(database)[lost].doomed_at == doomed_at


def test_node_row_cannot_be_deleted_while_it_has_copies(database: Meta, alice: Caller) -> None:
    put(database, alice, *NODES)
    assert database.run(Copy.select().count) == 3
    with pytest.raises(Exception, match=r"(?i)foreign key"):
        database.sql("DELETE FROM node WHERE node_id = 'node1'")
    assert database.run(Copy.select().count) == 3


def test_inventory_considers_only_copies_and_strays_of_its_own_node(database: Meta, alice: Caller) -> None:
    own_ids = sorted(put(database, alice, "node1") for _ in range(2))
    assert database.run(orphans.begin_page, "node1", after=own_ids[0], max_copies=1)[1] == own_ids[1]
    on_both = add_stray(database, "node2")
    result = database.run(orphans.find_differences, "node1", [*own_ids, on_both], ("", ""), database.run(now), wanted=1)
    assert result.new_strays == {on_both}
    assert result.changes_rows
