"""Test that the chunk audit's totals match a full count, and that maintenance work doesn't grow with the cluster."""

from __future__ import annotations

import asyncio
import functools
import io
import random
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.core.replication.repair import CopyOrder
from cloudgrpc.errors import NodeNotOffline
from cloudgrpc.gateway.actions.replication.audit import ChunkAudit
from cloudgrpc.gateway.meta.backups import backup
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, versions
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.monitoring import cluster_totals, overview
from cloudgrpc.gateway.meta.nodes import node_admin, nodes
from cloudgrpc.gateway.meta.prepared import PreparedQuery
from cloudgrpc.gateway.meta.replication import audit, copies, orphans, spread, tallies
from cloudgrpc.gateway.meta.replication.spread import SurplusCopy
from support.metadata import generated
from support.metadata.meta_database import HOUR, Meta, fresh_meta, shortages
from support.metadata.query_cost import measure_work

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.servers.postgres import Postgres

pytestmark = pytest.mark.quick

NODES = ["node1", "node2", "node3"]
RANGE_ROWS, FILES = 20, 100


@pytest.fixture
def alice(database: Meta, monkeypatch: pytest.MonkeyPatch) -> Caller:
    """Create a cluster with 300 chunks, which is treated as large, and run the audit on it."""
    monkeypatch.setattr(audit, "RANGE_ROWS", RANGE_ROWS)
    monkeypatch.setattr(nodes, "COPIES_AT_ONCE", 30)
    person = database.enroll(quota=1 << 50)
    database.sql("DELETE FROM node")
    for node_id in NODES:
        database.add_node(node_id, capacity=1 << 50)
    database.run(generated.files, person.account_id, 0, FILES, len(NODES))
    database.sql(f"UPDATE account SET used_bytes = {1 << 40}, entry_count = 200, version_count = 200")
    asyncio.run(ChunkAudit(database.database, config.Cluster()).run_once())
    return person


def audit_ranges(database: Meta) -> list[tuple[str, str]]:
    return [tuple(row) for row in database.rows("SELECT after_id, last_id FROM audit_range ORDER BY after_id")]


def count_next_range(database: Meta) -> None:
    database.run(audit.store, database.read(audit.recount, database.read(audit.find_oldest_range)), 2)


def run_full_pass(database: Meta) -> None:
    began_at = database.run(now)
    while database.read(tallies.get_totals).counted_at < began_at:
        count_next_range(database)


def process_notes(database: Meta) -> None:
    while not asyncio.run(ChunkAudit(database.database, config.Cluster()).recount_changed()):
        pass


def check_totals(database: Meta) -> None:
    assert database.read(tallies.get_totals).tallies == database.read(tallies.count, tallies.ALL).tallies
    bounds = audit_ranges(database)
    assert [after for after, _ in bounds] + [tallies.END] == [""] + [last for _, last in bounds]


def chunks_on(database: Meta, node_id: str) -> list[str]:
    return [item for (item,) in database.rows(f"SELECT chunk_id FROM copy WHERE node_id = '{node_id}' ORDER BY 1")]


def repair_batch(limit: int) -> list[str]:
    """Simulate the database changes of one repair batch and return its chunk IDs."""
    rows = shortages(2, 0, limit)
    for item in rows:
        (target,) = set(NODES) - set(item.holders)
        copies.record_good_copy(item.chunk_id, target)
    return [item.chunk_id for item in rows]


@pytest.mark.lengthy
def test_dead_node_shows_in_census_immediately_and_repair_finds_all_its_chunks(database: Meta, alice: Caller) -> None:
    assert len(audit_ranges(database)) > 10
    assert database.read(cluster_totals.count, 2).whole == FILES * generated.CHUNKS
    node_chunks = chunks_on(database, "node1")
    database.set_offline("node1", for_us=HOUR)
    counted = database.read(cluster_totals.count, 2)
    assert (counted.missing, counted.whole, counted.files) == (len(node_chunks), 300 - len(node_chunks), FILES)
    repaired: list[str] = []
    while batch := database.run(repair_batch, 45):
        repaired += batch
        process_notes(database)
        assert database.read(cluster_totals.count, 2).missing == len(node_chunks) - len(repaired)
    assert sorted(repaired) == node_chunks
    check_totals(database)


def test_rarest_chunk_is_repaired_first_in_any_range(database: Meta, alice: Caller) -> None:
    rare = chunks_on(database, "node1")[-1]
    database.mark_copy_bad(rare, "node1")
    process_notes(database)
    assert [item.chunk_id for item in database.read(shortages, 3, HOUR, 1)] == [rare]


def test_audit_counts_every_copy_change_without_waiting_for_full_pass(database: Meta, alice: Caller) -> None:
    first, second, *rest = chunks_on(database, "node1")
    (third,) = set(NODES) - {item.node_id for item in database.read(copies.get_holders, [second])[second]}
    causes: list[Callable[[], object]] = [
        lambda: database.mark_copy_bad(first, "node1"),
        lambda: database.run(copies.record_good_copy, second, third),
        lambda: database.run(spread.mark_surplus_for_deletion, [SurplusCopy(second, "node1", ["node2", "node3"])], 2),
        lambda: database.compare("node1", *rest[5:]),
        lambda: (database.set_offline("node2"), database.add_node("node2", instance_id="another disk")),
        lambda: (database.set_offline("node3"), database.run(node_admin.delete_redundant_copies, "node3", "")),
        lambda: database.run(node_admin.remove, "node3", "key", is_lost=True),
    ]
    for cause in causes:
        before = database.read(tallies.get_totals).tallies
        cause()
        process_notes(database)
        assert database.read(tallies.get_totals).tallies != before
        check_totals(database)


def test_only_under_replicated_upload_leaves_audit_note(database: Meta, alice: Caller) -> None:
    database.put(alice, "healthy", 10, on=["node1", "node2"])
    assert database.rows("SELECT * FROM audit_note") == []
    (short,) = database.chunks_of(database.put(alice, "short", 10, on=["node1"]))
    database.run(node_admin.drain, "node3", 2, "key")
    (leaving,) = database.chunks_of(database.put(alice, "leaving", 10, on=["node1", "node3"]))
    assert {item for (item,) in database.rows("SELECT chunk_id FROM audit_note")} == {short, leaving}
    database.run(node_admin.undrain, "node3", 2, "key")
    process_notes(database)
    assert [item.chunk_id for item in database.read(shortages, 2, HOUR, 10)] == [short]


def test_untallied_chunks_are_found_soon_after_their_node_dies(database: Meta, alice: Caller) -> None:
    database.add_node("new")
    ids = database.chunks_of(database.put(alice, "a", *[10] * 12, on=["node1", "new"]))
    database.set_offline("new")
    assert database.read(shortages, 2, 0, 100) == []
    for _ in range(2):
        asyncio.run(ChunkAudit(database.database, config.Cluster()).run_once())
    assert database.read(audit.find_overdue_range) is None
    assert {item.chunk_id for item in database.read(shortages, 2, 0, 100)} == set(ids)


@pytest.mark.lengthy
def test_full_audit_pass_catches_changes_without_notes(database: Meta, alice: Caller) -> None:
    rng = random.Random(1)
    folder = database.mkdir(alice, "folder")
    inner = database.mkdir(alice, "inner", folder)
    for number in range(30):
        database.put(alice, f"f{number % 20}", 5, 6, on=rng.sample(NODES, 2), parent_id=rng.choice(["", inner]))
    database.run(changes.trash, alice, folder)
    database.orphan(alice, on=NODES)
    database.sql("DELETE FROM copy WHERE chunk_id < '2' AND node_id = 'node2'")
    run_full_pass(database)
    check_totals(database)
    ((forgotten,),) = database.rows("SELECT COUNT(*) FROM (SELECT 1 FROM copy GROUP BY chunk_id HAVING COUNT(*) = 1) c")
    assert (
        len(database.read(shortages, 2, HOUR, 1000)) == database.read(cluster_totals.count, 2).missing == forgotten > 0
    )


def test_lost_file_alarm_clears_in_first_audit_run_after_deletion(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10, on=["node1"])
    database.mark_copy_bad(database.chunks_of(file_id)[0], "node1")
    process_notes(database)  # its range is now last in the queue
    assert database.read(cluster_totals.count, 2).lost == 1
    database.run(changes.purge, alice, file_id)
    database.sweep()
    asyncio.run(ChunkAudit(database.database, config.Cluster()).run_once())
    assert database.read(cluster_totals.count, 2).lost == 0


@pytest.mark.lengthy
def test_audit_ranges_scale_with_cluster_and_small_cluster_is_counted_exactly(database: Meta, alice: Caller) -> None:
    few = len(audit_ranges(database))
    database.run(generated.files, alice.account_id, FILES, 4 * FILES, len(NODES))
    run_full_pass(database)
    assert len(audit_ranges(database)) > 2 * few
    check_totals(database)
    for statement in ("copy", "extent", "chunk", "version", "entry WHERE kind = 'file'"):
        database.sql(f"DELETE FROM {statement}")
    for _ in range(8 * few):
        count_next_range(database)
    assert (
        audit_ranges(database)
        == database.rows("SELECT * FROM total_tally")
        == database.rows("SELECT * FROM range_tally")
        == []
    )
    database.put(alice, "a", 10, on=["node1"])
    assert database.read(cluster_totals.count, 2).missing == 1
    assert database.rows("SELECT * FROM audit_note") == []


def test_large_cluster_without_totals_is_read_in_batches(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An upgrade or restore leaves no totals. Status and repair must not then load every chunk into memory."""
    kept, node_chunks = database.read(tallies.get_totals).tallies, chunks_on(database, "node1")
    for table in ("audit_range", "range_tally", "total_tally"):
        database.sql(f"DELETE FROM {table}")
    database.set_offline("node1", for_us=HOUR)
    sizes, read_all = [], PreparedQuery.__call__

    def measured(query: PreparedQuery, *args: object, **values: object) -> object:
        if isinstance(rows := read_all(query, *args, **values), list):
            sizes.append(len(rows))
        return rows

    monkeypatch.setattr(tallies, "ROWS_AT_ONCE", 40)
    monkeypatch.setattr(PreparedQuery, "__call__", measured)
    assert database.read(tallies.get_totals).tallies == kept
    assert sorted(item.chunk_id for item in database.read(shortages, 2, 0, 1000)) == node_chunks
    assert 0 < max(sizes) <= 40


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_range_stored_concurrently_by_several_gateways_is_counted_once(database: Meta, alice: Caller) -> None:
    database.run(generated.files, alice.account_id, FILES, 4 * FILES, len(NODES))
    for span in audit_ranges(database)[:4]:
        counts = [database.read(audit.recount, tallies.IdSpan(*span)) for _ in range(3)]
        assert database.race(functools.partial(audit.store, item, 2) for item in counts) == [None] * 3
    run_full_pass(database)
    check_totals(database)


def test_stale_count_does_not_replace_newer_count_or_drop_note(database: Meta, alice: Caller) -> None:
    first, second = chunks_on(database, "node1")[:2]
    database.mark_copy_bad(first, "node1")
    late = database.read(audit.recount, database.read(audit.find_oldest_range)._replace(after=""))
    database.run(copies.record_good_copy, first, "node1")
    database.run(audit.store, late, 2)
    process_notes(database)
    check_totals(database)
    late = database.read(audit.recount, late.span)
    database.mark_copy_bad(second, "node1")
    database.mark_copy_bad(first, "node1")
    process_notes(database)
    database.run(audit.store, late, 2)
    check_totals(database)


def test_wrong_totals_do_not_cause_deletions(database: Meta, alice: Caller) -> None:
    for table in ("total_tally", "range_tally"):
        database.sql(f"UPDATE {table} SET holders = 'node1,node2,node3' WHERE holders = 'node1,node2'")
    surplus = [group for group in database.read(spread.take_survey, 2, HOUR).groups if len(group.holders) == 3]
    assert surplus
    assert database.read(spread.find_chunks, [(surplus, 1 << 40)], 100) == []


def test_backup_excludes_audit_totals(database: Meta, alice: Caller) -> None:
    result = database.read(backup.write, io.BytesIO(), "test")
    assert not {"audit_range", "range_tally", "total_tally", "audit_note"} & result.rows.keys()


def test_lost_node_is_removed_in_batches_with_sole_copies_last(database: Meta, alice: Caller) -> None:
    node_chunks = chunks_on(database, "node1")
    database.sql(f"DELETE FROM copy WHERE chunk_id = '{node_chunks[0]}' AND node_id <> 'node1'")
    with pytest.raises(NodeNotOffline):
        database.run(node_admin.delete_redundant_copies, "node1", "")
    database.set_offline("node1")
    assert database.run(node_admin.delete_redundant_copies, "node1", "") == (29, node_chunks[29])
    assert chunks_on(database, "node1") == [node_chunks[0], *node_chunks[30:]]
    lost = database.run(node_admin.remove, "node1", "key", is_lost=True, forgotten=29)
    assert (lost.copies, lost.chunks, lost.files) == (len(node_chunks), 1, 1)


def test_copy_batch_and_page_of_missing_copies_each_record_one_event(database: Meta, alice: Caller) -> None:
    order = CopyOrder(new_id(), 10, "", ("node1",), "node2")
    database.run(copies.record_copy_events, [replace(order, chunk_id=new_id()) for _ in range(50)])
    assert database.compare("node1").missing == len(chunks_on(database, "node1"))
    assert (database.events("copy.made"), database.events("copy.bad")) == (1, 1)


def test_unchanged_inventory_writes_nothing(database: Meta, alice: Caller) -> None:
    listed = sorted([*chunks_on(database, "node1"), new_id()])
    page = "node1", listed, ("", ""), database.run(now), 2
    assert database.read(orphans.find_differences, *page).changes_rows
    database.run(orphans.record_differences, *page)
    again = database.read(orphans.find_differences, *page)
    assert (again.changes_rows, again.unknown) == (False, 1)


def test_bad_copies_are_examined_in_rotating_batches(database: Meta, alice: Caller) -> None:
    node_chunks = chunks_on(database, "node1")
    database.compare("node1")
    seen, after = [], ""
    while after != tallies.END:
        span = database.read(copies.find_next_bad_span, after, 45)
        assert span is not None
        rows, after = database.read(copies.find_replaced_bad_copies, 1, 1000, span), span.last
        assert len(rows) <= 45
        seen += rows
    assert sorted(chunk_id for chunk_id, _ in seen) == node_chunks
    assert database.read(copies.find_next_bad_span, after, 45) == ("", node_chunks[44])


@pytest.fixture(scope="module")
def postgres_meta(postgres: Postgres, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Meta]:
    """Open a separate database, because rows left by other tests affect PostgreSQL's query plans."""
    with fresh_meta(postgres, tmp_path_factory) as meta:
        yield meta


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_maintenance_reads_do_not_scale_with_cluster_size(database: Meta, alice: Caller) -> None:
    def idle_round() -> None:
        (
            audit.find_changed_range(""),
            audit.find_overdue_range(),
            audit.find_range_with_loss(""),
            copies.find_next_bad_span("", 20),
            spread.take_survey(2, HOUR),
        )
        audit.find_oldest_range()

    def inventory_page() -> None:
        listed_at, last = orphans.begin_page("node2", "", 20)
        orphans.find_differences("node2", [], ("", last), listed_at, 2)

    operations: dict[str, Callable[[], object]] = {
        "status": lambda: (cluster_totals.count(2), overview.list_node_records()),
        "repair": lambda: shortages(2, HOUR, 30),
        "idle": idle_round,
        "audit": lambda: audit.recount(tallies.ALL),  # only counts the first range
        "inventory": inventory_page,
        "version limit": lambda: versions.find_over_limit("", 10, RANGE_ROWS),
    }

    def measure() -> dict[str, int]:
        for table in ("audit_range", "range_tally", "total_tally"):
            database.sql(f"DELETE FROM {table}")
        count_next_range(database)
        database.sql("ANALYZE" if database.is_postgres else "SELECT 1")
        database.run(node_admin.drain, "node1", 2, "key")
        for operation in operations.values():
            database.read(
                measure_work, operation
            )  # warm-up: PostgreSQL's first scan still visits deleted rows' index entries
        return {name: database.read(measure_work, operation) for name, operation in operations.items()}

    small = measure()
    database.run(generated.files, alice.account_id, FILES, 10 * FILES, len(NODES))
    large = measure()
    # The sizes of the audit's ID ranges vary randomly, so allow a margin. A full table scan would cost ten times as
    # much.
    assert all(0 < large[name] < 4 * small[name] for name in operations), (small, large)
