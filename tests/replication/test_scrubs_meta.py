"""Test scrub passes in the metadata: any gateway can resume a pass where it stopped, and damaged copies are
recorded.
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import NodeUnknown
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.nodes.models import Node
from cloudgrpc.gateway.meta.replication import scrubs
from support.metadata.meta_database import HOUR, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

NODES = ["node1", "node2"]
SPAN = 100 * HOUR
KEY = "anna's key"


@pytest.fixture
def alice(database: Meta) -> Caller:
    person = database.enroll(quota=1 << 40)
    database.sql("DELETE FROM node")
    for node_id in NODES:
        database.add_node(node_id)
    return person


def get_node(database: Meta, node_id: str = "node1") -> Any:
    return database.run(Node.get_by_id, node_id)


def due_nodes(database: Meta, span: float = SPAN) -> list[str]:
    return [item.node_id for item in database.read(scrubs.find_due_passes, span)]


def begin_pass(database: Meta, node_id: str = "node1") -> int:
    began = database.run(scrubs.start_pass, node_id)
    assert began is not None
    return began


def test_scrub_is_due_a_fifth_of_span_after_registration_or_last_pass(database: Meta, alice: Caller) -> None:
    assert due_nodes(database) == []
    database.age("node", "registered_at", SPAN // 5, "node_id = 'node2'")
    assert due_nodes(database) == ["node2"]
    assert database.run(scrubs.finish_pass, "node2", begin_pass(database, "node2"))
    assert due_nodes(database) == []
    database.age("node", "scrubbed_at", SPAN // 5, "node_id = 'node2'")
    assert due_nodes(database) == ["node2"]
    database.set_offline("node2")
    assert due_nodes(database) == []


def test_scrub_waits_until_next_position_is_due(database: Meta, alice: Caller) -> None:
    began = begin_pass(database)
    assert due_nodes(database) == ["node1"]  # nothing has been read yet
    database.run(scrubs.record_progress, "node1", began, "8" + "0" * 31, [])
    assert due_nodes(database) == []
    database.age("node", "scrub_began_at", int(SPAN * 0.41), "node_id = 'node1'")
    assert due_nodes(database) == ["node1"]


def test_scrub_claims_chunks_in_id_order_with_expected_checksums(database: Meta, alice: Caller) -> None:
    chunk_ids = sorted(
        chunk for n in range(6) for chunk in database.chunks_of(database.put(alice, f"f{n}", n + 1, on=NODES))
    )
    elsewhere = database.chunks_of(database.put(alice, "elsewhere", 1, on=["node2"]))[0]
    database.mark_copy_bad(chunk_ids[0], "node1")
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{chunk_ids[1]}' AND node_id = 'node1'")
    database.sql(f"UPDATE chunk SET checksum = '' WHERE chunk_id = '{chunk_ids[2]}'")
    claims = database.read(scrubs.list_claims, "node1", "", 2)
    assert [item.chunk_id for item in claims] == chunk_ids[3:5]
    assert all(item.checksum == f"sum-{item.chunk_id}" for item in claims)
    (last,) = database.read(scrubs.list_claims, "node1", claims[-1].chunk_id, 2)
    assert last.chunk_id == chunk_ids[5]
    assert elsewhere not in {item.chunk_id for item in claims}
    assert database.read(scrubs.list_claims, "node1", last.chunk_id, 2) == []


def test_scrub_records_findings_once_and_never_moves_backwards(database: Meta, alice: Caller) -> None:
    (chunk_id,) = database.chunks_of(database.put(alice, "f", 1, on=NODES))
    began = begin_pass(database)
    bad = [(chunk_id, "damaged")]
    first = database.run(scrubs.record_progress, "node1", began, chunk_id, bad)
    again = database.run(scrubs.record_progress, "node1", began, "0" * 32, bad)
    assert [(item.bad, item.is_same_pass) for item in (first, again)] == [(1, True), (0, True)]
    assert database.state(chunk_id, "node1") == "bad"
    assert database.events("copy.bad") == 1
    assert (get_node(database).scrub_after, get_node(database).scrub_bad) == (chunk_id, 1)


def test_finished_scrub_records_findings_and_time(database: Meta, alice: Caller) -> None:
    (chunk_id,) = database.chunks_of(database.put(alice, "f", 1, on=NODES))
    began = begin_pass(database)
    database.run(scrubs.record_progress, "node1", began, chunk_id, [(chunk_id, "damaged")])
    before = database.run(now)
    assert database.run(scrubs.finish_pass, "node1", began)
    row = get_node(database)
    assert (row.scrub_after, row.scrub_began_at, row.scrub_asked_at, row.scrub_bad) == ("", None, None, 1)
    assert before <= row.scrubbed_at <= database.run(now)
    assert not database.run(scrubs.finish_pass, "node1", began)
    assert database.events("scrub.done") == 1


def test_requested_scrub_restarts_immediately_and_supersedes_running_pass(database: Meta, alice: Caller) -> None:
    (chunk_id,) = database.chunks_of(database.put(alice, "f", 1, on=NODES))
    began = begin_pass(database)
    database.run(scrubs.record_progress, "node1", began, "f" * 32, [])
    assert database.run(scrubs.request_pass, "", KEY) == NODES
    assert (get_node(database).scrub_after, get_node(database).scrub_began_at > began) == ("", True)
    assert not database.run(scrubs.finish_pass, "node1", began)
    result = database.run(scrubs.record_progress, "node1", began, "e" * 32, [(chunk_id, "damaged")])
    assert (result.bad, result.is_same_pass, get_node(database).scrub_after) == (
        1,
        False,
        "",
    )  # that pass had already ended
    new = begin_pass(database)
    database.run(scrubs.record_progress, "node1", new, "f" * 32, [])
    assert due_nodes(database) == NODES
    assert database.run(scrubs.finish_pass, "node1", new)
    assert due_nodes(database) == ["node2"]
    with pytest.raises(NodeUnknown):
        database.run(scrubs.request_pass, "node9", KEY)
    assert database.events("scrub.asked") == 2


@pytest.mark.both_databases
def test_concurrent_leaders_begin_and_end_only_one_scrub_pass(database: Meta, alice: Caller) -> None:
    began = database.race([functools.partial(scrubs.start_pass, "node1")] * 4)
    assert len(set(began)) == 1
    assert sorted(database.race([functools.partial(scrubs.finish_pass, "node1", began[0])] * 4)) == [
        False,
        False,
        False,
        True,
    ]
    assert database.run(scrubs.start_pass, "node9") is None
