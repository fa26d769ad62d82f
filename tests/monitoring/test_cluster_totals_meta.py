"""Tests for cluster totals: chunks by replication state, files, and payments by status.

These run on both database engines.
"""

from __future__ import annotations

import random
from collections import Counter
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.meta.files import changes, trash
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.monitoring import cluster_totals
from cloudgrpc.gateway.meta.replication.models import Copy
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.monitoring.cluster_totals import ClusterTotals

NODES = ["node1", "node2", "node3"]

pytestmark = [
    pytest.mark.both_databases,
    pytest.mark.quick,
    pytest.mark.usefixtures("keyring"),
    pytest.mark.usefixtures("unsealed"),
]  # encryption would make the chunks larger than the tests expect


@pytest.fixture
def alice(database: Meta) -> Caller:
    """Create a user, and three nodes to store their files."""
    person = database.enroll()
    for node in NODES:
        database.add_node(node)
    return person


def count(database: Meta, factor: int = 2) -> ClusterTotals:
    return database.read(cluster_totals.count, factor)


def chunk_totals(counts: ClusterTotals) -> tuple[int, int, int, int, int]:
    return counts.whole, counts.missing, counts.lost, counts.copies_missing, counts.bytes_missing


def test_empty_database_has_zero_counts(database: Meta) -> None:
    assert chunk_totals(count(database)) == (0, 0, 0, 0, 0)
    assert count(database).payments == {}


def test_chunk_is_fully_replicated_when_all_copies_are_on_online_nodes(database: Meta, alice: Caller) -> None:
    database.put(alice, "two", 10, 20, on=["node1", "node2"])
    database.put(alice, "one", 5, on=["node3"])
    database.put(alice, "three", 7, on=NODES)
    assert chunk_totals(count(database)) == (3, 1, 0, 1, 5)
    assert chunk_totals(count(database, factor=3)) == (1, 3, 0, 1 + 1 + 2, 10 + 20 + 2 * 5)


def test_copy_on_offline_node_counts_as_missing_not_lost(database: Meta, alice: Caller) -> None:
    database.put(alice, "a", 10, on=["node1", "node2"])
    database.set_offline("node1")
    assert chunk_totals(count(database)) == (0, 1, 0, 1, 10)
    database.set_offline("node2")
    assert chunk_totals(count(database)) == (0, 1, 0, 2, 20)


def test_chunk_without_good_copy_counts_as_lost(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10, on=["node1", "node2"])
    (chunk_id,) = database.chunks_of(file_id)
    database.mark_copy_bad(chunk_id, "node1")
    assert chunk_totals(count(database)) == (0, 1, 0, 1, 10)
    database.mark_copy_bad(chunk_id, "node2")
    assert chunk_totals(count(database)) == (0, 0, 1, 0, 0)
    database.sql("DELETE FROM copy")
    assert chunk_totals(count(database)) == (0, 0, 1, 0, 0)


def test_orphaned_chunks_are_not_counted(database: Meta, alice: Caller) -> None:
    database.orphan(alice, on=["node1"])
    assert chunk_totals(count(database)) == (0, 0, 0, 0, 0)


def test_chunk_counts_match_naive_calculation(database: Meta, alice: Caller) -> None:
    """Compare the counts with a naive calculation, using randomly placed copies in random states."""
    rng = random.Random(5)
    placed: list[tuple[str, str]] = []  # the database would order these by ID, which the seed doesn't control
    for name in range(40):
        length, holders = rng.randint(1, 9), rng.sample(NODES, rng.randint(1, 3))
        (chunk_id,) = database.chunks_of(database.put(alice, f"f{name}", length, on=holders))
        placed += [(chunk_id, node_id) for node_id in holders]
    for chunk_id, node_id in placed:
        state = rng.choice(["good", "good", "bad", "doomed"])
        database.sql(f"UPDATE copy SET state = '{state}' WHERE chunk_id = '{chunk_id}' AND node_id = '{node_id}'")
    database.set_offline("node2")
    lengths = dict(database.rows("SELECT chunk_id, length FROM chunk"))
    good = [tuple(row) for row in database.rows("SELECT chunk_id, node_id FROM copy WHERE state = 'good'")]
    good_copies = Counter(chunk_id for chunk_id, _ in good)
    online_copies = Counter(chunk_id for chunk_id, node_id in good if node_id != "node2")
    lacking = {
        chunk_id: 2 - online_copies[chunk_id]
        for chunk_id in lengths
        if good_copies[chunk_id] and online_copies[chunk_id] < 2
    }
    assert chunk_totals(count(database)) == (
        sum(online_copies[chunk_id] >= 2 for chunk_id in lengths),
        len(lacking),
        sum(not good_copies[chunk_id] for chunk_id in lengths),
        sum(lacking.values()),
        sum(copies * lengths[chunk_id] for chunk_id, copies in lacking.items()),
    )
    assert min(chunk_totals(count(database))) > 0  # the test proves little if any count is 0


def test_only_live_files_are_counted(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    inner = database.put(alice, "inner", 1, parent_id=folder)
    database.put(alice, "inner", 1, parent_id=folder)  # a second version of the same file
    other = database.put(alice, "other", 1)
    assert count(database).files == 2
    database.run(changes.trash, alice, folder)
    assert count(database).files == 1
    database.run(trash.restore, alice, folder, RestoreTarget(None), LIMITS)
    assert count(database).files == 2
    database.run(changes.purge, alice, inner)
    database.run(changes.trash, alice, other)
    assert count(database).files == 0


def test_payments_are_counted_by_status(database: Meta, alice: Caller) -> None:
    for number, state in enumerate(["completed", "completed", "failed", "pending"]):
        database.sql(
            "INSERT INTO payment (payment_id, account_id, email, tier_id, tier_name, mode, provider, phone, state,"
            " storage_bytes, price_xaf, amount_xaf, created_at) VALUES"
            f" ('p{number}', '{alice.account_id}', 'a', 't{number}', 't', 'production', 'mtn', '2',"
            f" '{state}', 1, 500, 10, 1)"
        )
    counts = count(database)
    assert counts.payments == {"completed": 2, "failed": 1, "pending": 1}
    assert counts.revenue == {"XAF": 20}


def test_chunk_and_copy_counts_are_consistent(database: Meta, alice: Caller) -> None:
    database.put(alice, "a", 10, on=["node1", "node2"])
    counts = count(database)
    assert counts.chunks == 1 == database.run(Copy.select().count) // 2
    assert counts.copies_wanted == 2
