"""Test that a backup plus its segments matches the database, for changes to any table and in any commit order."""

from __future__ import annotations

import io
import threading
import tracemalloc
from concurrent.futures import ThreadPoolExecutor

import pytest

from cloudgrpc.core.backups import backup_format
from cloudgrpc.errors import SchemaNewer
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import account_admin
from cloudgrpc.gateway.meta.accounts.models import SiteSetting
from cloudgrpc.gateway.meta.backups import (
    backup,
    change_log,
    change_marks,
    change_triggers,
    log_compaction,
    node_backups,
)
from cloudgrpc.gateway.meta.backups.restoring import read_parts
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.models import get_primary_key
from support.metadata.backups import another_database, find_faults, restore
from support.metadata.meta_database import visitor
from support.metadata.purchases import buy
from support.processes.program import PATIENCE_S

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


def write_full_backup():
    file = io.BytesIO()
    backup.write(file, "test", with_keys=True)
    return file


def read_tables(file):
    tables = {}
    for part in list(read_parts(file))[1:]:
        tables.setdefault(part.heading.table, []).extend(map(repr, part.rows))
    return {name: sorted(rows) for name, rows in tables.items()}


def fold_segments(segments, base=None):
    with log_compaction.open_changes(None) as folder:
        for segment in segments:
            folder.add(read_parts(segment, with_empty=True))
        parts = folder.apply_to(read_parts(base, with_empty=True)) if base else folder.as_segment()
        return io.BytesIO(b"".join(backup_format.write(parts)))


class InMemoryChangeLog:
    """An in-memory backup and its change log segments."""

    def __init__(self, database):
        self.database = database
        self.begin()

    def begin(self):
        self.database.run(node_backups.begin)
        self.base = self.database.read(write_full_backup)
        self.segments = []

    def ship(self, meanwhile=lambda: None):
        """Write a segment, and check that the replayed log matches a full backup of the same snapshot."""
        file = io.BytesIO()
        written, expected = self.database.read(lambda: (change_marks.write_segment(file, "test"), write_full_backup()))
        meanwhile()
        assert self.database.run(lambda: change_log.advance(written, change_log.allocate_point().position, ["pool"]))
        self.segments.append(file)
        assert read_tables(fold_segments(self.segments, self.base)) == read_tables(expected)
        return written


@pytest.fixture
def log(database):
    database.run(change_log.set_change_tracking, is_on=True)
    yield InMemoryChangeLog(database)
    database.run(change_log.set_change_tracking, is_on=False)


def test_every_table_has_change_triggers_unless_explicitly_excluded(database, log):
    left_out = {backup.get_table_name(table) for table in backup.EXCLUDED_TABLES - set(backup.TABLES_WITH_KEYS)}
    existing = set(database.run(database.database.engine.get_tables)) - {"schema_step", "sqlite_sequence"}
    assert set(database.read(schema.list_change_triggers).values()) == existing - left_out
    for table in backup.TABLES_WITH_KEYS:
        key = get_primary_key(table)
        assert 1 <= len(key) <= len(change_triggers.KEY_FIELDS), table
        assert {field.field_type for field in key} <= {"TEXT", "INT", "BIGINT", "AUTO"}, table
        database.sql(
            f"INSERT INTO change_mark (table_name, is_urgent, key_1) VALUES ('{backup.get_table_name(table)}', TRUE, "
            "'0')"
        )
    log.ship()


@pytest.mark.lengthy
def test_log_tracks_files_payments_and_erasure_even_after_merging(database, log, alice, bob, request, tmp_path):
    old_folder = database.mkdir(alice, "old")
    database.put(alice, 'unchanged "é\\', 10, parent_id=old_folder)
    database.put(bob, "erased", 10, 20)
    database.run(lambda: SiteSetting.create(name="before", value="x"))
    log.begin()

    new_folder = database.mkdir(alice, "new")
    database.sql(f"UPDATE entry SET parent_id = '{new_folder}' WHERE entry_id = '{old_folder}'")
    database.sql("UPDATE site_setting SET name = 'after' WHERE name = 'before'")
    database.run(changes.trash, alice, database.put(alice, "draft", 5))
    buy(database, alice)
    assert not log.ship(meanwhile=lambda: database.put(alice, "during the segment", 7)).has_erasures
    database.run(account_admin.remove, bob.email, bob.email, "boss", visitor(), is_permanent=True)
    database.sweep()
    assert log.ship().has_erasures
    assert not database.read(change_marks.count)

    recovered = fold_segments([fold_segments(log.segments)], log.base)
    assert read_tables(recovered) == read_tables(database.read(write_full_backup))
    with another_database(request, "sqlite", tmp_path / "restored") as restored:
        restore(restored, recovered.getvalue())
        assert not find_faults(restored)


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_transaction_committed_out_of_order_reaches_next_segment(database, log):
    has_written, may_commit = threading.Event(), threading.Event()

    def write_slowly():
        SiteSetting.create(name="slow", value="x")
        has_written.set()
        may_commit.wait(PATIENCE_S)

    def commit():
        may_commit.set()
        slow.result()

    with ThreadPoolExecutor() as pool:
        database.run(lambda: SiteSetting.create(name="earlier", value="x"))
        slow = pool.submit(database.run, write_slowly)
        assert has_written.wait(PATIENCE_S)
        database.run(lambda: SiteSetting.create(name="later", value="x"))
        log.ship(meanwhile=commit)
    assert log.ship().made.rows["site_setting"] == 1


def test_only_first_of_two_gateways_at_same_position_advances_log(database, log, alice):
    slower = database.read(change_marks.write_segment, io.BytesIO(), "test")
    log.ship()
    database.mkdir(alice, "later")
    assert not database.run(change_log.advance, slower, "ffffffffffff", ["pool"])
    log.ship()


def test_log_tracks_which_nodes_have_every_segment_and_whether_it_lags(database, log):
    def ship_to(*node_ids):
        written = database.read(change_marks.write_segment, io.BytesIO(), "test")
        position = database.run(change_log.allocate_point).position
        database.run(change_log.advance, written, position, node_ids)
        return position

    def complete_nodes():
        return change_log.find_nodes_complete_since(database.read(change_log.get_state), start)

    start = database.read(change_log.get_state).chain_start
    database.run(change_log.record_failure, "no node answers")
    middle = ship_to("steady", "away")
    end = ship_to("steady", "late")
    state = database.read(change_log.get_state)
    assert (state.first_name, state.last_name, state.behind_since_at, state.failure) == (start, end, None, "")
    assert database.run(change_log.ensure_position_for_backup, "a further backup") == end
    assert complete_nodes() == {"steady"}
    database.run(change_log.record_caught_up, ["away", "late"], start, middle)
    assert complete_nodes() == {"steady", "late"}
    database.run(change_log.record_caught_up, ["away"], start, end)
    assert complete_nodes() == {"steady", "late", "away"}

    database.run(change_log.begin_after_restore)
    state = database.read(change_log.get_state)
    assert (state.chain_start, state.first_name, complete_nodes()) == ("", "", set())
    assert state.behind_since_at


def test_heartbeat_changes_are_deduplicated_and_wait_for_next_segment(database, log, alice):
    log.ship()
    for moment in range(20):
        database.sql(f"UPDATE node SET last_heartbeat_at = {moment}")
        database.sql(f"UPDATE account SET last_login_at = {moment}, email = email")
    assert not database.read(change_marks.has_urgent)
    assert database.run(change_log.limit_marks, 100) == 2
    database.sql("UPDATE account SET full_name = 'Renamed'")
    database.sql("UPDATE account SET last_login_at = 99")
    database.run(change_log.limit_marks, 100)
    assert database.read(change_marks.has_urgent)
    log.ship()


@pytest.mark.lengthy
@pytest.mark.parametrize("cause", ["too many marks", "missing triggers", "turned off"])
def test_chain_ends_when_changes_may_be_untracked(database, log, alice, cause):
    database.run(change_log.set_change_tracking, is_on=True)
    assert database.read(change_log.get_state).position, "an ordinary start continues the chain"
    if cause == "too many marks":
        database.run(change_log.limit_marks, 1)
    elif cause == "missing triggers":
        database.run(schema.drop_change_triggers)
        database.run(change_log.set_change_tracking, is_on=True)
    else:
        database.run(change_log.set_change_tracking, is_on=False)
        database.mkdir(alice, "unmarked")
    assert not database.read(change_log.get_state).position
    assert not database.read(change_marks.count)


@pytest.mark.lengthy
def test_a_segment_of_100000_removed_rows_needs_no_more_memory_than_a_backup(database, log, tmp_path):
    def peak_bytes(write):
        with (tmp_path / "file").open("w+b") as file:
            tracemalloc.start()
            try:
                database.read(write, file, "test")
                return tracemalloc.get_traced_memory()[1]
            finally:
                tracemalloc.stop()

    numbers = "WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 100000)"
    database.sql(
        f"{numbers} INSERT INTO chunk (chunk_id, length, checksum, created_at) SELECT n, 1, '', 1 FROM numbers"
    )
    backup_bytes = peak_bytes(backup.write)
    database.sql("DELETE FROM chunk")
    assert peak_bytes(change_marks.write_segment) <= backup_bytes


@pytest.mark.lengthy
@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_segment_is_timestamped_before_change_marks_are_read(database, log, caplog):
    with caplog.at_level("DEBUG", "peewee"):
        written = log.ship()
    read_at_s = next(record.created for record in caplog.records if "change_mark" in record.message)
    assert written.made.made_at / 1_000_000 <= read_at_s


def test_segment_is_not_written_for_newer_schema(database, log):
    ((last,),) = database.rows("SELECT max(name) FROM schema_step")
    database.sql(f"UPDATE schema_step SET name = '9999_future' WHERE name = '{last}'")
    try:
        with pytest.raises(SchemaNewer):
            database.read(change_marks.write_segment, io.BytesIO(), "test")
    finally:
        database.sql(f"UPDATE schema_step SET name = '{last}' WHERE name = '9999_future'")
