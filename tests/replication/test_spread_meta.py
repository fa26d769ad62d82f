"""Test counting the copies on each node, and deleting surplus copies without ever deleting a needed one."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import node_admin
from cloudgrpc.gateway.meta.replication import copies, orphans, spread
from cloudgrpc.gateway.meta.replication.spread import SurplusCopy
from support.metadata import meta_database
from support.metadata.meta_database import GB, HOUR, SECOND, Meta

if TYPE_CHECKING:
    from cloudgrpc.core.replication.repair import UnderReplicatedChunk
    from cloudgrpc.core.replication.spread import CopyDistribution
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

NODES = ["node1", "node2", "node3", "node4"]

pytestmark = [
    pytest.mark.quick,
    pytest.mark.usefixtures("unsealed"),
]  # encryption would make the chunks longer than the tests expect


@pytest.fixture
def alice(database: Meta) -> Caller:
    person = database.enroll(quota=1 << 40)
    database.sql("DELETE FROM node")
    for node_id in NODES:
        database.add_node(node_id)
    return person


def put(database: Meta, person: Caller, *on: str, length: int = 10) -> str:
    (chunk_id,) = database.chunks_of(database.put(person, new_id(), length, on=on))
    return chunk_id


def read_survey(database: Meta, factor: int = 2) -> CopyDistribution:
    return database.read(spread.take_survey, factor, HOUR)


def read_group_totals(database: Meta) -> dict[frozenset[str], tuple[int, int]]:
    return {group.holders: (group.chunks, group.size_bytes) for group in read_survey(database).groups}


def read_shortages(database: Meta, factor: int = 2) -> dict[str, UnderReplicatedChunk]:
    return {shortage.chunk_id: shortage for shortage in database.read(meta_database.shortages, factor, HOUR, 100)}


def set_zones(database: Meta, **zones: str) -> None:
    for node_id, zone in zones.items():
        database.sql(f"UPDATE node SET zone = '{zone}' WHERE node_id = '{node_id}'")


def release_copies(database: Meta, *spares: SurplusCopy, factor: int = 2) -> list[str]:
    return database.run(spread.mark_surplus_for_deletion, spares, factor)


# Counting copies


def test_survey_groups_chunks_by_nodes_with_good_copies(database: Meta, alice: Caller) -> None:
    for length in (1, 2, 3):
        put(database, alice, "node2", "node1", length=length)
    put(database, alice, "node1", "node3", length=7)
    bad, doomed, lost = (put(database, alice, "node1", "node2", length=20) for _ in range(3))
    database.mark_copy_bad(bad, "node2")
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{doomed}' AND node_id = 'node1'")
    for node_id in ("node1", "node2"):
        database.mark_copy_bad(lost, node_id)
    expected = {("node1", "node2"): (3, 6), ("node1", "node3"): (1, 7), ("node1",): (1, 20), ("node2",): (1, 20)}
    assert read_group_totals(database) == {frozenset(key): value for key, value in expected.items()}


def test_survey_reports_node_states_and_target_copy_count(database: Meta, alice: Caller) -> None:
    database.set_offline("node1", for_us=SECOND)
    database.set_offline("node2", for_us=2 * HOUR)
    database.run(node_admin.drain, "node3", 2, "key")
    survey = read_survey(database, factor=9)
    assert survey.wanted == 3
    states = {
        node.node_id: (node.is_online, node.is_staying, node.counts, node.takes) for node in survey.members.values()
    }
    assert states == {
        "node1": (False, True, True, False),
        "node2": (False, True, False, False),
        "node3": (True, False, False, False),
        "node4": (True, True, True, True),
    }
    restricted = database.read(spread.take_survey, 2, HOUR, ["node3"])
    assert not any(node.takes for node in restricted.members.values())


def test_find_chunks_by_group_respects_count_and_length_limits(database: Meta, alice: Caller) -> None:
    pair = [put(database, alice, "node1", "node2", length=length) for length in (1, 5, 9)]
    put(database, alice, "node1", "node3")
    database.orphan(alice, on=["node1", "node2"])
    survey = read_survey(database)
    wanted = [group for group in survey.groups if group.holders == {"node1", "node2"}]
    chunks = database.read(spread.find_chunks, [(wanted, 100)], 100)
    assert {chunk.chunk_id for chunk in chunks} == set(pair)
    assert all(
        set(chunk.holders) == {"node1", "node2"} and chunk.checksum == f"sum-{chunk.chunk_id}" for chunk in chunks
    )
    assert {chunk.chunk_id for chunk in database.read(spread.find_chunks, [(wanted, 5)], 100)} == set(pair[:2])
    assert len(database.read(spread.find_chunks, [(wanted, 100), (wanted, 100)], 2)) == 2


def test_find_chunks_by_group_considers_only_good_copies(database: Meta, alice: Caller) -> None:
    whole, bad, doomed = (put(database, alice, "node1", "node2") for _ in range(3))
    database.sql(f"INSERT INTO copy VALUES ('{bad}', 'node3', 'bad', 1), ('{doomed}', 'node3', 'doomed', 1)")
    alone, gone = put(database, alice, "node1", "node2"), database.orphan(alice, on=["node1", "node2", "node3"])
    for chunk_id in (alone, gone):
        database.mark_copy_bad(chunk_id, "node2")
    every = put(database, alice, "node1", "node2", "node3")
    survey = read_survey(database)
    expected = {("node1", "node2"): {whole, bad, doomed}, ("node1",): {alone}, ("node1", "node2", "node3"): {every}}
    for holders, chunk_ids in expected.items():
        wanted = [group for group in survey.groups if group.holders == set(holders)]
        chunks = database.read(spread.find_chunks, [(wanted, 100)], 100)
        assert sorted(chunk.chunk_id for chunk in chunks) == sorted(chunk_ids)
        assert {frozenset(chunk.holders) for chunk in chunks} == {frozenset(holders)}
    chunks = database.read(spread.find_chunks, [(survey.groups, 100)], 100)
    assert sorted(chunk.chunk_id for chunk in chunks) == sorted(set().union(*expected.values()))


def test_shortages_exclude_chunks_that_recently_failed_to_copy(database: Meta, alice: Caller) -> None:
    chunk_ids = [put(database, alice, "node1") for _ in range(4)]
    survey = read_survey(database)
    waiting = set(chunk_ids[:2])
    assert {shortage.chunk_id for shortage in database.read(copies.find_shortages, survey, 10, waiting)} == set(
        chunk_ids[2:]
    )
    assert (
        len(database.read(copies.find_shortages, survey, 2, waiting)) == 2
    )  # excluded chunks do not count towards the limit
    away = survey.with_offline_nodes(["node1", "node9"])
    assert database.read(copies.find_shortages, away, 10) == []


# Zones


def test_copies_in_one_zone_are_reported_as_a_shortage(database: Meta, alice: Caller) -> None:
    set_zones(database, node1="a", node2="a", node3="b", node4="b")
    same_zone, two_zones = put(database, alice, "node1", "node2"), put(database, alice, "node1", "node3")
    assert set(read_shortages(database)) == {same_zone}
    shortage = read_shortages(database)[same_zone]
    assert (shortage.missing, shortage.spread, set(shortage.counted), shortage.is_urgent) == (
        1,
        1,
        {"node1", "node2"},
        False,
    )
    database.sql("UPDATE node SET is_read_only = TRUE WHERE zone = 'b'")
    assert read_shortages(database) == {}
    assert two_zones not in read_shortages(database)


def test_zone_shortage_is_ignored_if_other_zone_has_no_space(database: Meta, alice: Caller) -> None:
    set_zones(database, node1="a", node2="a", node3="a", node4="b")
    big = put(database, alice, "node1", "node2", length=GB // 2)
    small = put(database, alice, "node1", "node2")
    assert set(read_shortages(database)) == {big, small}
    database.sql(f"UPDATE node SET used_bytes = {GB - 100} WHERE node_id = 'node4'")
    assert set(read_shortages(database)) == {small}


# Deleting surplus copies


def test_surplus_copy_is_deleted_when_enough_others_are_verified(database: Meta, alice: Caller) -> None:
    first, second = put(database, alice, *NODES[:3]), put(database, alice, *NODES[:3])
    spares = [SurplusCopy(first, "node3", ["node1", "node2"]), SurplusCopy(second, "node1", ["node2", "node3"])]
    assert sorted(release_copies(database, *spares)) == sorted([first, second])
    assert [database.state(first, node) for node in NODES[:3]] == ["good", "good", "doomed"]
    assert [database.state(second, node) for node in NODES[:3]] == ["doomed", "good", "good"]
    assert database.read(orphans.list_pending_deletions, "node3", 10) == [first]
    assert database.events("copies.given_up") == 2
    assert release_copies(database, *spares) == []


def test_surplus_copy_is_kept_when_too_few_others_are_verified(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, *NODES[:3])
    digest = database.digest()
    assert release_copies(database, SurplusCopy(chunk_id, "node3", ["node1"])) == []
    assert release_copies(database, SurplusCopy(chunk_id, "node3", ["node1", "node3"])) == []
    assert release_copies(database, SurplusCopy(chunk_id, "node4", ["node1", "node2"])) == []
    assert release_copies(database, SurplusCopy(chunk_id, "node3", ["node1", "node2"]), factor=3) == []
    assert release_copies(database, SurplusCopy(new_id(), "node3", ["node1", "node2"])) == []
    assert release_copies(database) == []
    assert database.digest() == digest
    database.set_offline("node2", for_us=SECOND)  # node2 went offline after its copy was verified
    digest = database.digest()
    assert release_copies(database, SurplusCopy(chunk_id, "node3", ["node1", "node2"])) == []
    assert database.digest() == digest


def test_verified_copy_does_not_count_once_it_is_bad_or_its_node_is_draining(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, *NODES)
    spare = SurplusCopy(chunk_id, "node4", ["node1", "node2"])
    database.run(node_admin.drain, "node1", 2, "key")
    assert release_copies(database, spare) == []
    database.run(node_admin.undrain, "node1", 2, "key")
    database.mark_copy_bad(chunk_id, "node2")
    assert release_copies(database, spare) == []
    assert release_copies(database, SurplusCopy(chunk_id, "node4", ["node1", "node2", "node3"])) == [chunk_id]


def test_deleting_copy_of_unused_chunk_needs_one_verified_copy_elsewhere(database: Meta, alice: Caller) -> None:
    gone, needed = database.orphan(alice, on=["node1", "node2"]), put(database, alice, "node1", "node2")
    alone = database.orphan(alice, on=["node1"])
    held = {chunk.chunk_id: set(chunk.holders) for chunk in database.read(spread.find_unreferenced_on, "node1", 10)}
    assert held == {gone: {"node1", "node2"}, alone: {"node1"}}
    assert release_copies(database, SurplusCopy(gone, "node1", []), SurplusCopy(alone, "node1", ["node1"])) == []
    assert release_copies(database, SurplusCopy(gone, "node1", ["node2"]), SurplusCopy(needed, "node1", ["node2"])) == [
        gone
    ]


def test_surplus_copy_on_offline_node_is_kept_until_node_returns(database: Meta, alice: Caller) -> None:
    """The node went offline after the survey. By the time it returns, its copy may be the only one left."""
    chunk_id, gone = put(database, alice, *NODES[:3]), database.orphan(alice, on=NODES[:3])
    spares = [SurplusCopy(chunk, "node3", ["node1", "node2"]) for chunk in (chunk_id, gone)]
    database.set_offline("node3")
    assert release_copies(database, *spares) == []
    assert database.state(chunk_id, "node3") == database.state(gone, "node3") == "good"
    database.add_node("node3")
    assert set(release_copies(database, *spares)) == {chunk_id, gone}


def test_bad_copy_of_unused_chunk_is_deleted_if_another_node_has_a_good_copy(database: Meta, alice: Caller) -> None:
    gone, alone = (database.orphan(alice, on=["node1", "node2"]) for _ in range(2))
    needed = put(database, alice, "node1", "node2", "node3")
    for chunk_id in (gone, alone, needed):
        database.mark_copy_bad(chunk_id, "node1")
    database.mark_copy_bad(alone, "node2")
    held = {chunk.chunk_id: set(chunk.holders) for chunk in database.read(spread.find_unreferenced_on, "node1", 10)}
    assert held == {gone: {"node2"}}
    spares = [SurplusCopy(chunk, "node1", ["node2", "node3"]) for chunk in (gone, alone, needed)]
    assert release_copies(database, *spares, *spares) == [gone]
    assert [database.state(chunk, "node1") for chunk in (gone, alone, needed)] == ["doomed", "bad", "bad"]
    assert database.read(orphans.list_pending_deletions, "node1", 10) == [gone]


@pytest.mark.both_databases
def test_concurrent_surplus_deletions_leave_enough_copies(database: Meta, alice: Caller) -> None:
    """If two gateways both think they're the leader, they may choose different copies of the same chunk."""
    chunk_ids = [put(database, alice, *NODES[:3]) for _ in range(6)]
    operations = []
    for turn in range(4):
        order = chunk_ids if turn % 2 else chunk_ids[::-1]
        spares = []
        for number, chunk_id in enumerate(order):
            victim = NODES[(number + turn) % 3]
            spares.append(SurplusCopy(chunk_id, victim, [node_id for node_id in NODES[:3] if node_id != victim]))
        operations.append(functools.partial(spread.mark_surplus_for_deletion, spares, 2))
    assert all(isinstance(result, list) for result in database.race(operations))
    for chunk_id in chunk_ids:
        states = [database.state(chunk_id, node_id) for node_id in NODES[:3]]
        assert sorted(map(str, states)) == ["doomed", "good", "good"]


@pytest.mark.both_databases
def test_copy_turning_bad_during_surplus_deletion_never_loses_data(database: Meta, alice: Caller) -> None:
    for _ in range(6):
        chunk_id = put(database, alice, "node1", "node2")
        database.race(
            [
                functools.partial(spread.mark_surplus_for_deletion, [SurplusCopy(chunk_id, "node2", ["node1"])], 1),
                functools.partial(copies.mark_bad, chunk_id, "node1", "test"),
            ]
        )
        # Whichever runs first, a chunk file remains on disk. node2's copy is either still good, or marked for
        # deletion ("doomed") and so never read.
        assert database.state(chunk_id, "node1") == "bad"
        assert database.state(chunk_id, "node2") in {"good", "doomed"}


def test_verified_copy_on_distrusted_node_does_not_make_another_surplus(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, *NODES[:3])
    database.sql("UPDATE node SET distrusted_at = 1 WHERE node_id = 'node1'")
    assert release_copies(database, SurplusCopy(chunk_id, "node3", ["node1", "node2"])) == []


def test_surplus_copies_in_one_batch_cannot_rely_on_each_other(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, *NODES[:3])
    release_copies(database, *(SurplusCopy(chunk_id, node_id, NODES[:3]) for node_id in NODES[:3]))
    assert [database.state(chunk_id, node_id) for node_id in NODES[:3]] == ["doomed", "good", "good"]


def test_copy_on_distrusted_node_is_reported_as_a_shortage(database: Meta, alice: Caller) -> None:
    chunk_id = put(database, alice, "node1", "node2")
    database.sql("UPDATE node SET distrusted_at = 1 WHERE node_id = 'node1'")
    assert read_shortages(database)[chunk_id].missing == 1
