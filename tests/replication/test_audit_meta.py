"""Test that the chunk audit's totals match a full count, and that maintenance work doesn't grow with the cluster."""

from __future__ import annotations

import asyncio
import functools
import io
import random
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.actions.replication.audit import ChunkAudit
from cloudgrpc.core.replication.repair import CopyOrder
from cloudgrpc.errors import NodeNotOffline
from cloudgrpc.meta.database import backup
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import changes, versions
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.monitoring import census, overview
from cloudgrpc.meta.nodes import node_admin, nodes
from cloudgrpc.meta.prepared import Query
from cloudgrpc.meta.replication import audit, copies, orphans, spread, tallies
from cloudgrpc.meta.replication.spread import Spare
from support.metadata import generated
from support.metadata.meta_database import HOUR, Meta, fresh_meta, shortages
from support.metadata.work import work_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.meta.accounts.accounts import Caller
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
    asyncio.run(ChunkAudit(database.database, 2).round())
    return person


def ranges(database: Meta) -> list[tuple[str, str]]:
    return [tuple(row) for row in database.rows("SELECT after_id, last_id FROM audit_range ORDER BY after_id")]


def count_next(database: Meta) -> None:
    database.run(audit.store, database.read(audit.recount, database.read(audit.oldest)), 2)


def whole_pass(database: Meta) -> None:
    began_at = database.run(now)
    while database.read(tallies.totals).counted_at < began_at:
        count_next(database)


def follow_notes(database: Meta) -> None:
    while not asyncio.run(ChunkAudit(database.database, 2).follow_notes()):
        pass


def check_totals(database: Meta) -> None:
    assert database.read(tallies.totals).tallies == database.read(tallies.count, tallies.ALL).tallies
    bounds = ranges(database)
    assert [after for after, _ in bounds] + [tallies.END] == [""] + [last for _, last in bounds]


def chunks_on(database: Meta, node_id: str) -> list[str]:
    return [one for (one,) in database.rows(f"SELECT chunk_id FROM copy WHERE node_id = '{node_id}' ORDER BY 1")]


def repair_batch(limit: int) -> list[str]:
    """Simulate the database changes of one repair batch and return its chunk IDs."""
    found = shortages(2, 0, limit)
    for one in found:
        (target,) = set(NODES) - set(one.holders)
        copies.add_good(one.chunk_id, target)
    return [one.chunk_id for one in found]


def test_a_dead_node_shows_at_once_and_repair_finds_all_its_chunks(database: Meta, alice: Caller) -> None:
    assert len(ranges(database)) > 10
    assert database.read(census.count, 2).whole == FILES * generated.CHUNKS
    its = chunks_on(database, "node1")
    database.set_offline("node1", for_us=HOUR)
    counted = database.read(census.count, 2)
    assert (counted.missing, counted.whole, counted.files) == (len(its), 300 - len(its), FILES)
    repaired: list[str] = []
    while batch := database.run(repair_batch, 45):
        repaired += batch
        follow_notes(database)
        assert database.read(census.count, 2).missing == len(its) - len(repaired)
    assert sorted(repaired) == its
    check_totals(database)


def test_the_rarest_chunk_comes_first_wherever_it_is(database: Meta, alice: Caller) -> None:
    rare = chunks_on(database, "node1")[-1]
    database.lose(rare, "node1")
    follow_notes(database)
    assert [one.chunk_id for one in database.read(shortages, 3, HOUR, 1)] == [rare]


def test_every_change_of_copies_is_counted_without_waiting_for_its_turn(database: Meta, alice: Caller) -> None:
    first, second, *rest = chunks_on(database, "node1")
    (third,) = set(NODES) - {one.node_id for one in database.read(copies.holders, [second])[second]}
    causes: list[Callable[[], object]] = [
        lambda: database.lose(first, "node1"),
        lambda: database.run(copies.add_good, second, third),
        lambda: database.run(spread.give_up, [Spare(second, "node1", ["node2", "node3"])], 2),
        lambda: database.compare("node1", *rest[5:]),
        lambda: (database.set_offline("node2"), database.add_node("node2", instance_id="another disk")),
        lambda: (database.set_offline("node3"), database.run(node_admin.forget_spare, "node3", "")),
        lambda: database.run(node_admin.remove, "node3", "key", is_lost=True),
    ]
    for cause in causes:
        before = database.read(tallies.totals).tallies
        cause()
        follow_notes(database)
        assert database.read(tallies.totals).tallies != before
        check_totals(database)


def test_only_an_upload_with_too_few_copies_leaves_a_note(database: Meta, alice: Caller) -> None:
    database.put(alice, "healthy", 10, on=["node1", "node2"])
    assert database.rows("SELECT * FROM audit_note") == []
    (short,) = database.chunks_of(database.put(alice, "short", 10, on=["node1"]))
    database.run(node_admin.drain, "node3", 2, "key")
    (leaving,) = database.chunks_of(database.put(alice, "leaving", 10, on=["node1", "node3"]))
    assert {one for (one,) in database.rows("SELECT chunk_id FROM audit_note")} == {short, leaving}
    database.run(node_admin.undrain, "node3", 2, "key")
    follow_notes(database)
    assert [one.chunk_id for one in database.read(shortages, 2, HOUR, 10)] == [short]


def test_chunks_that_no_tally_shows_yet_are_found_soon_after_their_node_died(database: Meta, alice: Caller) -> None:
    database.add_node("new")
    ids = database.chunks_of(database.put(alice, "a", *[10] * 12, on=["node1", "new"]))
    database.set_offline("new")
    assert database.read(shortages, 2, 0, 100) == []
    for _ in range(2):
        asyncio.run(ChunkAudit(database.database, 2).round())
    assert database.read(audit.overdue) is None
    assert {one.chunk_id for one in database.read(shortages, 2, 0, 100)} == set(ids)


def test_one_pass_catches_what_left_no_note(database: Meta, alice: Caller) -> None:
    draw = random.Random(1)
    folder = database.mkdir(alice, "folder")
    inner = database.mkdir(alice, "inner", folder)
    for number in range(30):
        database.put(alice, f"f{number % 20}", 5, 6, on=draw.sample(NODES, 2), parent_id=draw.choice(["", inner]))
    database.run(changes.trash, alice, folder)
    database.orphan(alice, on=NODES)
    database.sql("DELETE FROM copy WHERE chunk_id < '2' AND node_id = 'node2'")
    whole_pass(database)
    check_totals(database)
    ((forgotten,),) = database.rows("SELECT COUNT(*) FROM (SELECT 1 FROM copy GROUP BY chunk_id HAVING COUNT(*) = 1) c")
    assert len(database.read(shortages, 2, HOUR, 1000)) == database.read(census.count, 2).missing == forgotten > 0


def test_the_alarm_about_a_lost_file_ends_in_the_round_after_its_deletion(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10, on=["node1"])
    database.lose(database.chunks_of(file_id)[0], "node1")
    follow_notes(database)  # its range is now last in the queue
    assert database.read(census.count, 2).lost == 1
    database.run(changes.purge, alice, file_id)
    database.sweep()
    asyncio.run(ChunkAudit(database.database, 2).round())
    assert database.read(census.count, 2).lost == 0


def test_ranges_follow_the_size_of_the_drive_and_a_small_one_is_exact(database: Meta, alice: Caller) -> None:
    few = len(ranges(database))
    database.run(generated.files, alice.account_id, FILES, 4 * FILES, len(NODES))
    whole_pass(database)
    assert len(ranges(database)) > 2 * few
    check_totals(database)
    for statement in ("copy", "extent", "chunk", "version", "entry WHERE kind = 'file'"):
        database.sql(f"DELETE FROM {statement}")
    for _ in range(8 * few):
        count_next(database)
    assert (
        ranges(database)
        == database.rows("SELECT * FROM total_tally")
        == database.rows("SELECT * FROM range_tally")
        == []
    )
    database.put(alice, "a", 10, on=["node1"])
    assert database.read(census.count, 2).missing == 1
    assert database.rows("SELECT * FROM audit_note") == []


def test_a_large_drive_without_totals_is_read_in_parts(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise, after an upgrade or restore, status and repair would load every chunk into memory."""
    kept, its = database.read(tallies.totals).tallies, chunks_on(database, "node1")
    for table in ("audit_range", "range_tally", "total_tally"):
        database.sql(f"DELETE FROM {table}")
    database.set_offline("node1", for_us=HOUR)
    sizes, read_all = [], Query.__call__

    def measured(query: Query, *args: object, **values: object) -> object:
        if isinstance(found := read_all(query, *args, **values), list):
            sizes.append(len(found))
        return found

    monkeypatch.setattr(tallies, "ROWS_AT_ONCE", 40)
    monkeypatch.setattr(Query, "__call__", measured)
    assert database.read(tallies.totals).tallies == kept
    assert sorted(one.chunk_id for one in database.read(shortages, 2, 0, 1000)) == its
    assert 0 < max(sizes) <= 40


def test_two_gateways_that_store_the_same_range_count_it_once(database: Meta, alice: Caller) -> None:
    database.run(generated.files, alice.account_id, FILES, 4 * FILES, len(NODES))
    for span in ranges(database)[:4]:
        counts = [database.read(audit.recount, tallies.Span(*span)) for _ in range(3)]
        assert database.race(functools.partial(audit.store, one, 2) for one in counts) == [None] * 3
    whole_pass(database)
    check_totals(database)


def test_a_late_count_neither_replaces_a_newer_one_nor_swallows_a_note(database: Meta, alice: Caller) -> None:
    first, second = chunks_on(database, "node1")[:2]
    database.lose(first, "node1")
    late = database.read(audit.recount, database.read(audit.oldest)._replace(after=""))
    database.run(copies.add_good, first, "node1")
    database.run(audit.store, late, 2)
    follow_notes(database)
    check_totals(database)
    late = database.read(audit.recount, late.span)
    database.lose(second, "node1")
    database.lose(first, "node1")
    follow_notes(database)
    database.run(audit.store, late, 2)
    check_totals(database)


def test_wrong_totals_delete_nothing(database: Meta, alice: Caller) -> None:
    for table in ("total_tally", "range_tally"):
        database.sql(f"UPDATE {table} SET holders = 'node1,node2,node3' WHERE holders = 'node1,node2'")
    surplus = [group for group in database.read(spread.look, 2, HOUR).groups if len(group.holders) == 3]
    assert surplus
    assert database.read(spread.find, [(surplus, 1 << 40)], 100) == []


def test_a_backup_has_no_totals(database: Meta, alice: Caller) -> None:
    made = database.read(backup.write, io.BytesIO(), "test")
    assert not {"audit_range", "range_tally", "total_tally", "audit_note"} & made.rows.keys()


def test_a_lost_node_goes_in_batches_and_its_last_copies_go_last(database: Meta, alice: Caller) -> None:
    its = chunks_on(database, "node1")
    database.sql(f"DELETE FROM copy WHERE chunk_id = '{its[0]}' AND node_id <> 'node1'")
    with pytest.raises(NodeNotOffline):
        database.run(node_admin.forget_spare, "node1", "")
    database.set_offline("node1")
    assert database.run(node_admin.forget_spare, "node1", "") == (29, its[29])
    assert chunks_on(database, "node1") == [its[0], *its[30:]]
    lost = database.run(node_admin.remove, "node1", "key", is_lost=True, forgotten=29)
    assert (lost.copies, lost.chunks, lost.files) == (len(its), 1, 1)


def test_a_batch_of_copies_and_a_page_of_missing_ones_are_one_event_each(database: Meta, alice: Caller) -> None:
    order = CopyOrder(new_id(), 10, "", ("node1",), "node2")
    database.run(copies.report_made, [replace(order, chunk_id=new_id()) for _ in range(50)])
    assert database.compare("node1").missing == len(chunks_on(database, "node1"))
    assert (database.events("copy.made"), database.events("copy.bad")) == (1, 1)


def test_an_inventory_that_finds_nothing_new_writes_nothing(database: Meta, alice: Caller) -> None:
    listed = sorted([*chunks_on(database, "node1"), new_id()])
    page = "node1", listed, ("", ""), database.run(now), 2
    assert database.read(orphans.differences, *page).changes_rows
    database.run(orphans.compare_page, *page)
    again = database.read(orphans.differences, *page)
    assert (again.changes_rows, again.unknown) == (False, 1)


def test_bad_copies_are_examined_in_turns(database: Meta, alice: Caller) -> None:
    its = chunks_on(database, "node1")
    database.compare("node1")
    seen, after = [], ""
    while after != tallies.END:
        span = database.read(copies.next_bad, after, 45)
        assert span is not None
        found, after = database.read(copies.needless_bad, 1, 1000, span), span.last
        assert len(found) <= 45
        seen += found
    assert sorted(chunk_id for chunk_id, _ in seen) == its
    assert database.read(copies.next_bad, after, 45) == ("", its[44])


@pytest.fixture(scope="module")
def postgres_meta(postgres: Postgres, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Meta]:
    """Open a separate database, because rows left by other tests affect PostgreSQL's query plans."""
    with fresh_meta(postgres, tmp_path_factory) as meta:
        yield meta


def test_upkeep_reads_no_more_in_a_drive_ten_times_as_large(database: Meta, alice: Caller) -> None:
    def idle_round() -> None:
        audit.noted(""), audit.overdue(), audit.with_loss(""), copies.next_bad("", 20), spread.look(2, HOUR)
        audit.oldest()

    def inventory_page() -> None:
        listed_at, last = orphans.begin_page("node2", "", 20)
        orphans.differences("node2", [], ("", last), listed_at, 2)

    works: dict[str, Callable[[], object]] = {
        "status": lambda: (census.count(2), overview.node_records()),
        "repair": lambda: shortages(2, HOUR, 30),
        "idle": idle_round,
        "audit": lambda: audit.recount(tallies.ALL),  # only counts the first range
        "inventory": inventory_page,
        "version limit": lambda: versions.overfull("", 10, RANGE_ROWS),
    }

    def measure() -> dict[str, int]:
        for table in ("audit_range", "range_tally", "total_tally"):
            database.sql(f"DELETE FROM {table}")
        count_next(database)
        database.sql("ANALYZE" if database.is_postgres else "SELECT 1")
        database.run(node_admin.drain, "node1", 2, "key")
        for work in works.values():
            database.read(work_of, work)  # warm-up: PostgreSQL reads the entries of deleted rows one more time
        return {name: database.read(work_of, work) for name, work in works.items()}

    small = measure()
    database.run(generated.files, alice.account_id, FILES, 10 * FILES, len(NODES))
    large = measure()
    # Ranges vary randomly, so allow a margin. A full table scan would cost ten times as much.
    assert all(0 < large[name] < 4 * small[name] for name in works), (small, large)
