"""Test node and copy metadata: which nodes are online, which chunks are under-replicated, and which copies are read."""

from __future__ import annotations

import dataclasses
import functools
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.errors import NodeIdTaken, NodeRemoved, NodeUnknown
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files.chunk_lists import ChunkReplica
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.nodes.models import Node, RemovedNode
from cloudgrpc.gateway.meta.replication import copies
from cloudgrpc.gateway.meta.replication.models import Copy, Stray
from cloudgrpc.gateway.meta.transfers.models import Receipt
from support.metadata import meta_database
from support.metadata.meta_database import GB, HOUR, SECOND, Meta, node_registration

if TYPE_CHECKING:
    from cloudgrpc.core.replication.repair import UnderReplicatedChunk
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

pytestmark = pytest.mark.quick

NODES = ["node1", "node2", "node3"]


@pytest.fixture
def alice(database: Meta) -> Caller:
    """Create a user and exactly three nodes."""
    user = database.enroll(quota=1 << 40)
    database.sql("DELETE FROM node")
    for node_id in NODES:
        database.add_node(node_id)
    return user


def put(database: Meta, person: Caller, *on: str, length: int = 10) -> str:
    """Store a single-chunk file on the given nodes and return the chunk ID."""
    (chunk_id,) = database.chunks_of(database.put(person, new_id(), length, on=on))
    return chunk_id


def get_node(database: Meta, node_id: str) -> NodeState:
    return next(state for state in database.read(nodes.list_nodes) if state.node_id == node_id)


def heartbeat(database: Meta, node_id: str, used: int = 0, *, is_read_only: bool = False, reason: str = "") -> bool:
    folder = f"folder of {node_id}"
    return database.run(
        nodes.record_heartbeat, node_id, folder, used, 3, is_read_only=is_read_only, read_only_reason=reason
    )


def register(database: Meta, node_id: str, **facts: Any) -> int:
    return database.run(nodes.register, dataclasses.replace(node_registration(node_id), **facts))


def last_event(database: Meta, kind: str) -> Event:
    return database.run(Event.select().where(Event.kind == kind).order_by(Event.event_id.desc()).get)


def shortages(
    database: Meta, factor: int = 2, delay_us: int = HOUR, limit: int = 100
) -> dict[str, UnderReplicatedChunk]:
    return {shortage.chunk_id: shortage for shortage in database.read(meta_database.shortages, factor, delay_us, limit)}


# Joining, going offline and coming back


def test_node_is_judged_by_its_given_size_unless_an_admin_limits_it(database: Meta) -> None:
    register(database, "node1", capacity_bytes=GB, given_bytes=10 * GB)
    assert get_node(database, "node1").size_bytes == 10 * GB
    database.sql(f"UPDATE node SET limit_bytes = {2 * GB}")
    assert get_node(database, "node1").size_bytes == 2 * GB


def test_node_capacity_is_added_to_pool_immediately_and_only_once(database: Meta) -> None:
    assert database.add_node("node1", capacity=GB) == GB
    assert database.add_node("node2", capacity=2 * GB) == 3 * GB
    assert database.add_node("node2", capacity=3 * GB) == 4 * GB == database.read(nodes.get_pool_capacity)
    assert database.events("node.joined") == 2


@pytest.mark.both_databases
def test_concurrent_registrations_add_each_node_once(database: Meta) -> None:
    same = [functools.partial(nodes.register, node_registration("node1"))] * 4
    others = [functools.partial(nodes.register, node_registration(f"other{n}")) for n in range(4)]
    results = database.race([*same, *others])
    assert all(isinstance(result, int) for result in results)
    assert database.run(Node.select().count) == 5
    assert database.events("node.joined") == 5


def test_other_instance_cannot_take_id_of_online_node(database: Meta, alice: Caller) -> None:
    before = database.digest()
    with pytest.raises(NodeIdTaken):
        database.add_node("node1", instance_id="stranger")
    assert database.digest() == before


@pytest.mark.both_databases
def test_concurrent_claims_on_offline_node_id_have_one_winner(database: Meta, alice: Caller) -> None:
    database.set_offline("node1")
    results = database.race(
        [functools.partial(nodes.register, node_registration("node1", f"new{n}")) for n in range(4)]
    )
    assert sum(isinstance(result, NodeIdTaken) for result in results) == 3
    assert database.events("node.replaced") == 1


def test_replacing_offline_node_folder_marks_old_copies_bad_immediately(database: Meta, alice: Caller) -> None:
    chunk_id, gone = put(database, alice, "node1", "node2"), database.orphan(alice, on=["node1"])
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{gone}'")
    upload_id = database.begin(alice, "open", 1)
    database.send(upload_id, 0, 1, on=["node1", "node2"])
    database.sql(f"INSERT INTO stray (node_id, chunk_id, first_seen_at) VALUES ('node1', '{new_id()}', 1)")
    database.set_offline("node1")
    database.add_node("node1", instance_id="new folder")
    assert (database.state(chunk_id, "node1"), database.state(chunk_id, "node2")) == ("bad", "good")
    assert database.state(gone, "node1") is None
    assert database.run(lambda: [ack.node_id for ack in Receipt.select()]) == ["node2"]
    assert database.run(Stray.select().count) == 0
    assert get_node(database, "node1").is_online


def test_node_returning_with_same_folder_keeps_its_copies(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    database.set_offline("node1")
    database.add_node("node1")
    assert database.state(chunk_id, "node1") == "good"
    assert (database.events("node.returned"), database.events("node.replaced")) == (1, 0)


def test_heartbeat_brings_node_online_and_records_one_event(database: Meta, alice: Caller) -> None:
    database.set_offline("node1")
    assert heartbeat(database, "node1", used=7)
    assert not heartbeat(database, "node1", used=8)
    state = get_node(database, "node1")
    assert (state.is_online, state.offline_since_at, state.used_bytes, state.chunk_count) == (True, None, 8, 3)
    assert database.events("node.returned") == 1


def test_read_only_node_accepts_no_chunks_until_it_reports_writable(database: Meta, alice: Caller) -> None:
    for is_read_only in (True, True, False, False):
        heartbeat(database, "node1", is_read_only=is_read_only)
        assert bool(get_node(database, "node1").exclusion_reason) is is_read_only
    assert (database.events("node.read_only"), database.events("node.writable")) == (1, 1)


def test_read_only_reason_is_stored_and_logged_once(database: Meta, alice: Caller) -> None:
    heartbeat(database, "node1", is_read_only=True, reason="a write failed 2 s ago: Input/output error")
    heartbeat(database, "node1", is_read_only=True, reason="a write failed 7 s ago: Input/output error")
    state = get_node(database, "node1")
    assert str(state.exclusion_reason) == state.read_only_reason == "a write failed 7 s ago: Input/output error"
    event = last_event(database, "node.read_only")
    assert (event.node_id, event.message) == (
        "node1",
        "node1 isn't accepting new chunks: a write failed 2 s ago: Input/output error",
    )
    heartbeat(database, "node1")
    assert (get_node(database, "node1").exclusion_reason, get_node(database, "node1").read_only_reason) == (None, "")
    assert (database.events("node.read_only"), database.events("node.writable")) == (1, 1)


def test_registration_records_read_only_state(database: Meta, alice: Caller) -> None:
    for _ in range(2):
        register(database, "node1", is_read_only=True, read_only_reason="full: 1.0 GB of 1.0 GB used")
    register(database, "new", is_read_only=True, read_only_reason="full: 1.0 GB of 1.0 GB used")
    assert get_node(database, "node1").exclusion_reason
    assert (
        last_event(database, "node.read_only").message == "new isn't accepting new chunks: full: 1.0 GB of 1.0 GB used"
    )
    assert database.events("node.read_only") == 2
    register(database, "node1")
    assert not get_node(database, "node1").exclusion_reason
    assert database.events("node.writable") == 1


def test_zone_is_stored_and_zone_change_records_event(database: Meta, alice: Caller) -> None:
    for zone in ("", "east", "east", "west", ""):
        register(database, "node1", zone=zone, metrics_address="127.0.0.1:9101")
        assert (get_node(database, "node1").zone, get_node(database, "node1").metrics_address) == (
            zone,
            "127.0.0.1:9101",
        )
    register(database, "new", zone="east")
    assert database.events("node.zone") == 3
    assert last_event(database, "node.zone").message == "node1 is no longer in a zone"


def test_heartbeat_age_uses_database_clock(database: Meta, alice: Caller) -> None:
    database.age("node", "last_heartbeat_at", 3600 * SECOND, "node_id = 'node1'")
    database.age("node", "last_heartbeat_at", -3600 * SECOND, "node_id = 'node2'")  # as if the clock was set back
    assert get_node(database, "node1").heartbeat_age_s == pytest.approx(3600, abs=60)
    assert get_node(database, "node2").heartbeat_age_s == 0


# Removing and draining


def remove(node_id: str) -> None:
    """Delete a node and remember its folder, as happens when an admin removes it."""
    folder = locked(Node.select().where(Node.node_id == node_id)).get().instance_id
    RemovedNode.insert(instance_id=folder, node_id=node_id, removed_at=now()).execute()
    Node.delete().where(Node.node_id == node_id).execute()


def test_removed_folder_is_rejected_under_any_id_but_new_folder_is_accepted(database: Meta, alice: Caller) -> None:
    database.run(remove, "node1")
    before = database.digest()
    for node_id in ("node1", "other"):
        with pytest.raises(NodeRemoved):
            register(database, node_id, instance_id="folder of node1")
    with pytest.raises(NodeUnknown):
        heartbeat(database, "node1")
    assert database.digest() == before
    register(database, "node1", instance_id="a new folder")
    assert get_node(database, "node1").is_online


@pytest.mark.both_databases
def test_registration_racing_removal_leaves_node_removed(database: Meta, alice: Caller) -> None:
    for attempt in range(5):
        database.add_node(f"gone{attempt}")
        again = functools.partial(nodes.register, node_registration(f"gone{attempt}"))
        database.race([again, functools.partial(remove, f"gone{attempt}"), again])
        with pytest.raises(NodeRemoved):
            database.run(again)
        assert f"gone{attempt}" not in {state.node_id for state in database.read(nodes.list_nodes)}


def test_drain_survives_restart_and_is_reset_by_new_folder(database: Meta, alice: Caller) -> None:
    database.sql(
        "UPDATE node SET draining_at = 1, scrub_after = 'ff', scrub_began_at = 2, scrubbed_at = 3, scrub_bad = 4"
    )
    database.add_node("node1")
    heartbeat(database, "node1")
    state = get_node(database, "node1")
    assert (state.draining_at, state.scrub_began_at) == (1, 2)
    assert state.exclusion_reason.code == "draining"
    database.set_offline("node1")
    database.add_node("node1", instance_id="another folder")
    state = get_node(database, "node1")
    assert (state.draining_at, state.scrub_after, state.scrub_began_at, state.scrubbed_at) == (None, "", None, None)
    assert (state.scrub_bad, state.exclusion_reason) == (0, None)


def test_heartbeat_from_unknown_node_or_folder_is_rejected(database: Meta, alice: Caller) -> None:
    before = database.digest()
    for node_id, instance_id in (("nobody", "folder of nobody"), ("node1", "another folder")):
        with pytest.raises(NodeUnknown):
            database.run(nodes.record_heartbeat, node_id, instance_id, 0, 0, is_read_only=False)
    assert database.digest() == before


@pytest.mark.both_databases
def test_silent_node_is_marked_offline_once(database: Meta, alice: Caller) -> None:
    database.age("node", "last_heartbeat_at", HOUR + SECOND, "node_id = 'node1'")
    database.age("node", "last_heartbeat_at", HOUR // 2, "node_id = 'node2'")
    results = database.race([functools.partial(nodes.mark_silent_offline, HOUR)] * 3)
    assert sorted(results) == [[], [], ["node1"]]
    assert [state.is_online for state in database.read(nodes.list_nodes)] == [False, True, True]
    assert get_node(database, "node1").offline_since_at is not None
    assert database.run(nodes.mark_silent_offline, HOUR) == []
    assert database.events("node.offline") == 1
    assert database.read(nodes.get_pool_capacity) == 3 * GB  # offline nodes count, because quotas rely on them


@pytest.mark.both_databases
def test_lease_has_one_holder_until_it_expires(database: Meta) -> None:
    def take(holder: str) -> functools.partial[set[str]]:
        return functools.partial(nodes.acquire_leases, ["upkeep"], holder, HOUR)

    assert database.race([take(f"gateway{n}") for n in range(5)]).count({"upkeep"}) == 1
    (leader,) = [number for number in range(5) if database.run(take(f"gateway{number}"))]
    assert not database.run(take("late"))
    database.age("lease", "until_at", HOUR + SECOND)
    assert database.run(take("late"))
    assert not database.run(take(f"gateway{leader}"))


def test_inventory_is_due_when_old_or_never_taken(database: Meta, alice: Caller) -> None:
    assert sorted(database.read(nodes.list_due_for_inventory, HOUR)) == NODES
    database.run(nodes.record_inventory, "node1", is_collecting=True, files=0, unknown=0)
    database.run(nodes.record_inventory, "node2", is_collecting=True, files=0, unknown=0)
    database.age("node", "inventory_at", 2 * HOUR, "node_id = 'node2'")
    database.set_offline("node3")
    assert database.read(nodes.list_due_for_inventory, HOUR) == ["node2"]


# Copies


def test_holders_lists_good_copies_first_and_omits_those_marked_for_deletion(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, *NODES)
    database.mark_copy_bad(chunk_id, "node1")
    bad, good = ChunkReplica("node1", False), {ChunkReplica("node2", True), ChunkReplica("node3", True)}
    holders = database.read(copies.get_holders, [chunk_id, "f" * 32])
    assert holders["f" * 32] == []
    assert set(holders[chunk_id][:2]) == good
    assert holders[chunk_id][2] == bad
    database.sql("UPDATE copy SET state = 'doomed' WHERE node_id = 'node3'")
    assert ChunkReplica("node3", True) not in database.read(copies.get_holders, [chunk_id])[chunk_id]


def test_mark_bad_is_idempotent_and_ignores_copy_marked_for_deletion(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    assert database.run(copies.mark_bad, chunk_id, "node1", "damaged")
    assert not database.run(copies.mark_bad, chunk_id, "node1", "damaged")
    assert not database.run(copies.mark_bad, chunk_id, "node3", "never there")
    database.sql("UPDATE copy SET state = 'doomed' WHERE node_id = 'node2'")
    assert not database.run(copies.mark_bad, chunk_id, "node2", "damaged")
    assert database.state(chunk_id, "node2") == "doomed"
    assert database.events("copy.bad") == 1


def test_add_good_accepts_new_and_previously_bad_copies(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    database.mark_copy_bad(chunk_id, "node1")
    assert database.run(copies.record_good_copy, chunk_id, "node1")
    assert database.run(copies.record_good_copy, chunk_id, "node3")
    assert [database.state(chunk_id, node_id) for node_id in NODES] == ["good"] * 3


def test_add_good_rejects_copy_or_chunk_marked_for_deletion(database: Meta, alice: Caller) -> None:
    chunk_id, gone = put(database, alice, "node1"), database.orphan(alice, on=["node1"])
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{chunk_id}'")
    database.sql(
        "INSERT INTO stray (node_id, chunk_id, first_seen_at, doomed_at) "
        f"VALUES ('node2', '{chunk_id}', 1, 2), ('node3', '{chunk_id}', 1, NULL)"
    )
    before = database.digest()
    for candidate_id, node_id in ((chunk_id, "node1"), (chunk_id, "node2"), (gone, "node2"), (new_id(), "node1")):
        assert not database.run(copies.record_good_copy, candidate_id, node_id)
    assert database.digest() == before
    # node3's stray file (a chunk file with no copy row) isn't marked for deletion, so it can become a copy.
    assert database.run(copies.record_good_copy, chunk_id, "node3")
    assert database.run(Stray.select().where(Stray.node == "node3").count) == 0


# Under-replicated chunks


def test_shortage_is_reported_once_node_is_offline_longer_than_delay(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    assert shortages(database) == {}
    database.set_offline("node2", for_us=HOUR)
    assert shortages(database, delay_us=HOUR + 60 * SECOND) == {}
    short = shortages(database, delay_us=HOUR - SECOND)[chunk_id]
    assert (short.missing, set(short.holders), short.excluded_ids) == (1, {"node1", "node2"}, frozenset())
    assert (short.length, short.checksum) == (10 + TAG_BYTES, f"sum-{chunk_id}")
    heartbeat(database, "node2")
    assert shortages(database, delay_us=0) == {}


def test_bad_copy_is_immediate_shortage_and_its_node_can_get_new_copy(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    database.mark_copy_bad(chunk_id, "node2")
    short = shortages(database)[chunk_id]
    assert (short.missing, short.holders, short.excluded_ids) == (1, ("node1",), frozenset())


def test_wanted_copies_are_capped_by_node_count(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1")
    assert shortages(database, factor=5)[chunk_id].missing == 2
    database.add_node("node4")
    assert shortages(database, factor=5)[chunk_id].missing == 3
    assert shortages(database, factor=1) == {}


def test_shortages_list_chunks_with_fewest_copies_first(database: Meta, alice: Caller) -> None:
    database.add_node("node4")
    three = [put(database, alice, *NODES) for _ in range(3)]
    one = [put(database, alice, "node1") for _ in range(3)]
    two = [put(database, alice, "node1", "node2") for _ in range(3)]
    listed = list(shortages(database, factor=4))
    assert [set(listed[:3]), set(listed[3:6]), set(listed[6:])] == [set(one), set(two), set(three)]
    assert set(shortages(database, factor=4, limit=2)) < set(one)


def test_unreadable_chunks_do_not_starve_repairable_chunks(database: Meta, alice: Caller) -> None:
    lost = [put(database, alice, "node1") for _ in range(5)]
    lost += [put(database, alice, "node2") for _ in range(2)]
    for chunk_id in lost[5:]:
        database.mark_copy_bad(chunk_id, "node2")
    readable = put(database, alice, "node1", "node2")
    database.set_offline("node1", for_us=HOUR)
    assert set(shortages(database, delay_us=SECOND, limit=1)) == {readable}


def test_chunks_without_target_node_do_not_starve_other_repairs(database: Meta, alice: Caller) -> None:
    # node2 is full and node3 is offline, so no node can accept a new copy of the chunks on node1 and node3.
    stuck = [put(database, alice, "node1", "node3") for _ in range(5)]
    big = [put(database, alice, "node1", "node2", length=3 * GB // 2) for _ in range(2)]
    movable = put(database, alice, "node2", "node3")
    heartbeat(database, "node2", is_read_only=True)
    database.set_offline("node3", for_us=HOUR)
    assert set(shortages(database, delay_us=SECOND, limit=1)) == {movable}
    assert set(shortages(database, delay_us=SECOND)) == {movable}
    heartbeat(database, "node2")
    assert set(shortages(database, delay_us=SECOND)) == {movable, *stuck}
    assert not set(big) & set(shortages(database, factor=3, delay_us=SECOND))
    database.add_node("node4", capacity=3 * GB)
    assert set(big) <= set(shortages(database, factor=3, delay_us=SECOND))


def test_orphaned_chunk_is_not_replicated(database: Meta, alice: Caller) -> None:
    gone = database.orphan(alice, on=["node1"])
    assert gone not in shortages(database, factor=3)


def test_node_with_pending_deletion_cannot_get_new_copy(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, *NODES)
    database.sql("UPDATE copy SET state = 'doomed' WHERE node_id = 'node2'")
    database.sql("DELETE FROM copy WHERE node_id = 'node3'")
    database.sql(
        f"INSERT INTO stray (node_id, chunk_id, first_seen_at, doomed_at) VALUES ('node3', '{chunk_id}', 1, 2)"
    )
    assert shortages(database)[chunk_id].excluded_ids == {"node2", "node3"}


# Rechecking and dropping bad copies


def test_bad_copy_is_rechecked_only_when_no_good_copy_is_readable(database: Meta, alice: Caller) -> None:
    chunk_id, gone = put(database, alice, "node1", "node2"), put(database, alice, "node1")
    database.mark_copy_bad(gone, "node1")
    database.mark_copy_bad(chunk_id, "node1")
    database.sql(f"UPDATE chunk SET unreferenced_at = 1 WHERE chunk_id = '{gone}'")
    assert database.read(copies.find_recheck_candidates, 10) == []
    database.set_offline("node2")
    (doubt,) = database.read(copies.find_recheck_candidates, 10)
    assert (doubt.chunk_id, doubt.checksum, doubt.node_id) == (chunk_id, f"sum-{chunk_id}", "node1")
    database.set_offline("node1")
    assert database.read(copies.find_recheck_candidates, 10) == []


def test_every_bad_copy_is_eventually_rechecked(database: Meta, alice: Caller) -> None:
    chunks = {put(database, alice, "node1") for _ in range(8)}
    for chunk_id in chunks:
        database.mark_copy_bad(chunk_id, "node1")
    seen: set[str] = set()
    for _ in range(200):
        seen |= {doubt.chunk_id for doubt in database.run(copies.find_recheck_candidates, 2)}
        if seen == chunks:
            break
    assert seen == chunks


def test_bad_copy_is_dropped_once_enough_good_copies_exist(database: Meta, alice: Caller) -> None:
    enough, short = put(database, alice, *NODES), put(database, alice, *NODES)
    database.mark_copy_bad(enough, "node1")
    database.mark_copy_bad(short, "node1")
    database.mark_copy_bad(short, "node2")
    needless = database.read(copies.find_replaced_bad_copies, 2, 10)
    assert needless == [(enough, "node1")]
    database.run(copies.delete_bad_copies, [*needless, (short, "node1")], 2)
    assert [database.state(enough, node_id) for node_id in NODES] == [None, "good", "good"]
    assert [database.state(short, node_id) for node_id in NODES] == ["bad", "bad", "good"]
    assert database.read(copies.find_replaced_bad_copies, 2, 10) == []


@pytest.mark.both_databases
def test_concurrent_add_good_and_mark_bad_each_take_effect_once(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1")
    operations = [functools.partial(copies.record_good_copy, chunk_id, "node2")] * 3
    operations += [functools.partial(copies.mark_bad, chunk_id, "node1", "damaged")] * 2
    results = database.race(operations)
    assert results[:3] == [True] * 3
    assert sorted(results[3:]) == [False, True]
    assert database.run(Copy.select().where(Copy.chunk == chunk_id).count) == 2


def test_copy_creation_time_uses_database_clock(database: Meta, alice: Caller) -> None:
    before = database.run(now)
    chunk_id = put(database, alice, "node1")
    created = database.run(Copy.get, Copy.chunk == chunk_id).created_at
    assert before <= created <= database.run(now)
