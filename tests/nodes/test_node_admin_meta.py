"""Test draining and removing nodes. Removing a node never loses data unless the admin has accepted the loss."""

from __future__ import annotations

import functools
from collections import Counter
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import LastNode, NodeNotEmpty, NodeNotOffline, NodeUnknown, UploadEnded
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import node_admin, nodes
from cloudgrpc.gateway.meta.nodes.models import Node, RemovedNode
from cloudgrpc.gateway.meta.replication import copies, orphans, scrubs
from cloudgrpc.gateway.meta.transfers import upload_commit, uploads
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, StoredChunk, UploadResult
from support.metadata import meta_database
from support.metadata.meta_database import HOUR, INVALID_IDS, KEEP, SECOND, Meta, plan

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.nodes.node_admin import DrainResult, NodeRemovalLoss

pytestmark = pytest.mark.quick

NODES = ["node1", "node2", "node3"]
KEY = "anna's key"


@pytest.fixture
def alice(database: Meta) -> Caller:
    """Create a user and exactly three nodes."""
    user = database.enroll(quota=1 << 40)
    database.sql("DELETE FROM node")
    for node_id in NODES:
        database.add_node(node_id)
    return user


def put(database: Meta, person: Caller, *on: str) -> str:
    (chunk_id,) = database.chunks_of(database.put(person, new_id(), 10, on=on))
    return chunk_id


def drain(database: Meta, node_id: str, factor: int = 2) -> DrainResult:
    return database.run(node_admin.drain, node_id, factor, KEY)


def remove(database: Meta, node_id: str, *, is_lost: bool = False) -> NodeRemovalLoss:
    return database.run(node_admin.remove, node_id, KEY, is_lost=is_lost)


def draining_node_ids(database: Meta) -> set[str]:
    return {node.node_id for node in database.read(nodes.list_nodes) if node.draining_at is not None}


# Draining


def test_drain_reports_copy_counts_and_is_idempotent(database: Meta, alice: Caller) -> None:
    put(database, alice, "node1", "node2")
    first, again = drain(database, "node1", 3), drain(database, "node1", 3)
    assert (first.copies_wanted, first.copies_before, first.is_new, first.copies_left) == (2, 3, True, 1)
    assert (again.copies_wanted, again.copies_before, again.is_new) == (2, 3, False)
    assert draining_node_ids(database) == {"node1"}
    assert database.events("node.draining") == 1
    event = database.run(Event.get, Event.kind == "node.draining")
    assert (event.node_id, KEY in event.details) == ("node1", True)


def test_undrain_cancels_drain(database: Meta, alice: Caller) -> None:
    drain(database, "node1", 3)
    back = database.run(node_admin.undrain, "node1", 3, KEY)
    assert (back.copies_wanted, back.copies_before, back.is_new) == (3, 2, True)
    assert not database.run(node_admin.undrain, "node1", 3, KEY).is_new
    assert draining_node_ids(database) == set()
    assert database.events("node.undrained") == 1


def test_last_remaining_node_cannot_be_drained(database: Meta, alice: Caller) -> None:
    drain(database, "node1")
    drain(database, "node2")
    before = database.digest()
    with pytest.raises(LastNode):
        drain(database, "node3")
    with pytest.raises(NodeUnknown):
        drain(database, "node9")
    with pytest.raises(NodeUnknown):
        database.run(node_admin.undrain, "node9", 2, KEY)
    assert database.digest() == before


@pytest.mark.both_databases
def test_concurrent_drains_of_all_nodes_leave_one_node(database: Meta, alice: Caller) -> None:
    results = database.race([functools.partial(node_admin.drain, item, 2, KEY) for item in NODES])
    assert Counter(type(item).__name__ for item in results) == {"DrainResult": 2, "LastNode": 1}
    assert len(draining_node_ids(database)) == 2


def test_copies_left_counts_every_copy_that_blocks_removal(database: Meta, alice: Caller) -> None:
    chunk_ids = [put(database, alice, "node1", "node2") for _ in range(3)]
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{chunk_ids[0]}' AND node_id = 'node1'")
    database.mark_copy_bad(chunk_ids[1], "node1")
    database.send(database.begin(alice, "open", 5), 0, 5, on=["node1", "node3"])
    assert [database.read(node_admin.count_copies, node_id) for node_id in NODES] == [4, 3, 1]
    assert database.read(node_admin.count_stuck_copies, "node1") == 0
    database.mark_copy_bad(chunk_ids[1], "node2")
    assert [database.read(node_admin.count_stuck_copies, node_id) for node_id in NODES] == [1, 1, 0]


def test_drained_event_is_recorded_once_per_drain_when_node_is_empty(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    assert not database.run(node_admin.record_drained, "node3")  # node3 is empty, but isn't being drained
    drain(database, "node1")
    database.sql("UPDATE copy SET state = 'doomed' WHERE node_id = 'node1'")
    assert not database.run(node_admin.record_drained, "node1")  # the node hasn't confirmed the deletion yet
    database.run(orphans.confirm_deleted, "node1", [chunk_id])
    assert database.run(node_admin.record_drained, "node1")
    assert not database.run(node_admin.record_drained, "node1")
    database.run(node_admin.undrain, "node1", 2, KEY)
    drain(database, "node1")
    assert database.run(node_admin.record_drained, "node1")
    assert database.events("node.drained") == 2


def test_copies_on_draining_node_are_readable_but_not_counted(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    drain(database, "node1")
    (short,) = database.read(meta_database.shortages, 2, HOUR, 10)
    assert (short.chunk_id, set(short.holders), short.missing) == (chunk_id, {"node1", "node2"}, 1)
    assert not short.is_urgent
    database.set_offline("node1")
    (short,) = database.read(meta_database.shortages, 2, HOUR, 10)
    assert short.is_urgent


# Removing


def test_removing_empty_node_remembers_its_folder(database: Meta, alice: Caller) -> None:
    put(database, alice, "node1", "node2")
    lost = remove(database, "node3")
    assert (lost.copies, lost.chunks, lost.files, lost.names) == (0, 0, 0, [])
    assert {node.node_id for node in database.read(nodes.list_nodes)} == {"node1", "node2"}
    assert database.run(RemovedNode.get).instance_id == "folder of node3"
    assert database.events("node.removed") == 1
    with pytest.raises(NodeUnknown):
        remove(database, "node3")


@pytest.mark.lengthy
@pytest.mark.parametrize("node_id", INVALID_IDS)
def test_node_operations_reject_invalid_node_id(database: Meta, alice: Caller, node_id: str) -> None:
    before = database.digest()
    for action in (
        functools.partial(drain, database, node_id),
        functools.partial(database.run, node_admin.undrain, node_id, 2, KEY),
        functools.partial(database.read, node_admin.calculate_loss, node_id),
        functools.partial(remove, database, node_id),
        functools.partial(remove, database, node_id, is_lost=True),
        functools.partial(database.run, scrubs.request_pass, node_id, KEY),
    ):
        with pytest.raises(NodeUnknown):
            action()
    assert database.digest() == before


@pytest.mark.parametrize("state", ["good", "bad", "doomed"])
def test_node_with_copy_in_any_state_cannot_be_removed(database: Meta, alice: Caller, state: str) -> None:
    put(database, alice, "node1", "node2")
    database.sql(f"UPDATE copy SET state = '{state}' WHERE node_id = 'node1'")
    before = database.digest()
    with pytest.raises(NodeNotEmpty, match="stores 1 chunk"):
        remove(database, "node1")
    with pytest.raises(NodeNotOffline):
        remove(database, "node1", is_lost=True)
    assert database.digest() == before


def test_node_with_chunks_of_open_upload_cannot_be_removed(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "open", 5)
    database.send(upload_id, 0, 5, on=["node1", "node2"])
    with pytest.raises(NodeNotEmpty):
        remove(database, "node1")
    database.commit(upload_id, quorum=2)


def test_removing_lost_node_loses_chunks_without_good_copy_elsewhere(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "papers")
    database.put(alice, "alone", 10, 10, on=["node1"], parent_id=folder)
    trashed = database.put(alice, "trashed", 10, on=["node1"])
    database.run(changes.trash, alice, trashed)
    purged = database.put(alice, "purged", 10, on=["node1"])
    database.run(changes.purge, alice, purged)
    shared, damaged = put(database, alice, "node1", "node2"), put(database, alice, "node1", "node2")
    database.mark_copy_bad(damaged, "node2")
    bad = put(database, alice, "node1")
    database.mark_copy_bad(bad, "node1")
    database.orphan(alice, on=["node1"])
    database.set_offline("node1")
    predicted = database.read(node_admin.calculate_loss, "node1")
    lost = remove(database, "node1", is_lost=True)
    assert (lost.copies, lost.files) == (predicted.copies, predicted.files) == (8, 4)
    assert lost.chunks == predicted.chunks
    assert list(lost.names) == list(predicted.names)
    paths = {name.removeprefix(f"{alice.email}: ") for name in lost.names}
    assert {"/papers/alone", "/trashed"} < paths
    assert "/purged" not in paths
    assert [database.state(one, "node1") for one in (shared, damaged, bad)] == [None] * 3
    assert database.state(shared, "node2") == "good"
    assert [one.chunk_id for one in database.read(meta_database.shortages, 2, HOUR, 10)] == [shared]
    database.check_consistency(alice)


def test_loss_counts_all_files_but_limits_listed_names(database: Meta, alice: Caller) -> None:
    for _ in range(node_admin.MAX_LISTED_FILES + 5):
        put(database, alice, "node1")
    lost = database.read(node_admin.calculate_loss, "node1")
    assert (lost.files, len(lost.names)) == (node_admin.MAX_LISTED_FILES + 5, node_admin.MAX_LISTED_FILES)


def test_upload_fails_when_node_removal_leaves_it_below_quorum(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "gone", 10)
    database.send(upload_id, 0, 10, on=["node1", "node2"])
    database.set_offline("node1")
    remove(database, "node1", is_lost=True)
    with pytest.raises(UploadEnded):
        database.commit(upload_id, quorum=2)
    assert database.run(uploads.abort, upload_id)
    database.check_consistency(alice)


def test_acknowledgement_from_removed_node_is_ignored(database: Meta, alice: Caller) -> None:
    remove(database, "node1")
    for name, quorum, on in (("one", 2, ("node1", "node2")), ("two", 2, ("node1", "node2", "node3"))):
        upload_id, planned = database.begin(alice, name, 10), PlannedChunk(0, new_id())
        database.run(plan, upload_id, planned)
        stored = [StoredChunk(planned.chunk_id, 10, "sum", on)]
        if len(on) - 1 < quorum:
            with pytest.raises(UploadEnded):
                database.run(upload_commit.commit, upload_id, stored, "d", quorum, KEEP)
            assert database.run(uploads.abort, upload_id)
        else:
            database.run(upload_commit.commit, upload_id, stored, "d", quorum, KEEP)
            assert [database.state(planned.chunk_id, node_id) for node_id in on] == [None, "good", "good"]
    assert not database.run(copies.record_good_copy, planned.chunk_id, "node1")
    with pytest.raises(NodeUnknown):
        database.compare("node1", planned.chunk_id)
    database.check_consistency(alice)


@pytest.mark.both_databases
def test_commit_racing_node_removal_keeps_quorum_or_fails(database: Meta, alice: Caller) -> None:
    for turn in range(4):
        database.add_node("going", instance_id=f"folder{turn}")
        database.set_offline("going")
        ready = []
        for number in range(4):
            upload_id, planned = database.begin(alice, f"{turn}-{number}", 10), PlannedChunk(0, new_id())
            database.run(plan, upload_id, planned)
            on = ("node1", "going") if number % 2 else ("node1", "node2", "going")
            ready.append((upload_id, StoredChunk(planned.chunk_id, 10, "sum", on)))
        removal = functools.partial(node_admin.remove, "going", KEY, is_lost=True)
        commits = [functools.partial(upload_commit.commit, one, [stored], "d", 2, KEEP) for one, stored in ready]
        *ended, lost = database.race([*commits, removal])
        assert isinstance(lost, node_admin.NodeRemovalLoss), lost
        for result, (upload_id, stored) in zip(ended, ready, strict=True):
            assert isinstance(result, UploadResult | UploadEnded), result
            if isinstance(result, UploadResult):
                # The upload committed either before the removal, which then reported lost copies, or after it, on the
                # remaining nodes.
                kept = sum(database.state(stored.chunk_id, one) == "good" for one in stored.node_ids)
                assert kept == len(stored.node_ids) - 1
                assert kept >= 2 or lost.copies
            else:
                assert database.run(uploads.abort, upload_id)
    assert not database.rows("SELECT 1 FROM copy WHERE node_id = 'going'")
    database.check_consistency(alice)


def test_repair_now_skips_delay_for_nodes_already_offline(database: Meta, alice: Caller) -> None:
    put(database, alice, "node1", "node2")
    database.set_offline("node2", for_us=SECOND)
    database.run(node_admin.request_repair, KEY, is_immediate=False)
    assert database.read(meta_database.shortages, 2, HOUR, 10) == []
    database.run(node_admin.request_repair, KEY, is_immediate=True)
    assert len(database.read(meta_database.shortages, 2, HOUR, 10)) == 1
    database.sql(f"UPDATE node SET offline_since_at = {database.run(now) + 1} WHERE node_id = 'node2'")
    assert database.read(meta_database.shortages, 2, HOUR, 10) == []  # node2 went offline after the request
    assert database.events("repair.asked") == 2
    assert database.run(Node.select().count) == 3


def test_removal_preview_does_not_rely_on_distrusted_node(database: Meta, alice: Caller) -> None:
    put(database, alice, "node1", "node2")
    assert database.read(node_admin.calculate_loss, "node1").files == 0
    database.sql("UPDATE node SET distrusted_at = 1 WHERE node_id = 'node2'")
    assert database.read(node_admin.calculate_loss, "node1").files == 1
