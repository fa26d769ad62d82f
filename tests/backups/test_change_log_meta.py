"""Test that a backup plus its segments matches the database, for changes to any table and in any commit order."""

from __future__ import annotations

import io
import threading
import tracemalloc
from concurrent.futures import ThreadPoolExecutor

import pytest

from cloudgrpc.core.database import backup_format
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts import account_admin
from cloudgrpc.meta.accounts.models import SiteSetting
from cloudgrpc.meta.database import backup, change_log, change_marks, change_triggers, folding, node_backups
from cloudgrpc.meta.database.restoring import parts_of
from cloudgrpc.meta.files import changes
from cloudgrpc.meta.models import key_of
from support.metadata.backups import another, faults_of, restore
from support.metadata.meta_database import visitor
from support.metadata.purchases import buy
from support.program import PATIENCE_S

pytestmark = pytest.mark.quick


def whole_backup():
    file = io.BytesIO()
    backup.write(file, "test", with_keys=True)
    return file


def tables_in(file):
    tables = {}
    for part in list(parts_of(file))[1:]:
        tables.setdefault(part.heading.table, []).extend(map(repr, part.rows))
    return {name: sorted(rows) for name, rows in tables.items()}


def folded(segments, base=None):
    with folding.opened(None) as found:
        for segment in segments:
            found.add(parts_of(segment, with_empty=True))
        parts = found.applied_to(parts_of(base, with_empty=True)) if base else found.as_segment()
        return io.BytesIO(b"".join(backup_format.write(parts)))


class Log:
    """An in-memory backup and its change log segments."""

    def __init__(self, database):
        self.database = database
        self.begin()

    def begin(self):
        self.database.run(node_backups.begin)
        self.base = self.database.read(whole_backup)
        self.segments = []

    def ship(self, meanwhile=lambda: None):
        """Write a segment, and check that the replayed log matches a full backup of the same snapshot."""
        file = io.BytesIO()
        written, truth = self.database.read(lambda: (change_marks.write_segment(file, "test"), whole_backup()))
        meanwhile()
        assert self.database.run(lambda: change_log.advance(written, change_log.new_point().position, ["pool"]))
        self.segments.append(file)
        assert tables_in(folded(self.segments, self.base)) == tables_in(truth)
        return written


@pytest.fixture
def log(database):
    database.run(change_log.set_marking, is_on=True)
    yield Log(database)
    database.run(change_log.set_marking, is_on=False)


def test_every_table_is_marked_unless_it_is_declared_as_left_out(database, log):
    left_out = {backup.name_of(table) for table in backup.LEFT_OUT - set(backup.WITH_KEYS)}
    existing = set(database.run(database.database.engine.get_tables)) - {"schema_step", "sqlite_sequence"}
    assert set(database.read(schema.marking_triggers).values()) == existing - left_out
    for table in backup.WITH_KEYS:
        key = key_of(table)
        assert 1 <= len(key) <= len(change_triggers.KEY_FIELDS), table
        assert {field.field_type for field in key} <= {"TEXT", "INT", "BIGINT", "AUTO"}, table
        database.sql(
            f"INSERT INTO change_mark (table_name, is_urgent, key_1) VALUES ('{backup.name_of(table)}', TRUE, '0')"
        )
    log.ship()


def test_the_log_follows_files_money_and_erasure_also_when_merged(database, log, alice, bob, request, tmp_path):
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
    assert not log.ship(meanwhile=lambda: database.put(alice, "during the segment", 7)).erases
    database.run(account_admin.remove, bob.email, bob.email, "boss", visitor())
    database.sweep()
    assert log.ship().erases
    assert not database.read(change_marks.count)

    recovered = folded([folded(log.segments)], log.base)
    assert tables_in(recovered) == tables_in(database.read(whole_backup))
    with another(request, "sqlite", tmp_path / "restored") as restored:
        restore(restored, recovered.getvalue())
        assert not faults_of(restored)


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_a_transaction_that_commits_after_a_later_one_reaches_the_next_segment(database, log):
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


def test_of_two_gateways_with_the_same_start_only_the_first_advances_the_log(database, log, alice):
    slower = database.read(change_marks.write_segment, io.BytesIO(), "test")
    log.ship()
    database.mkdir(alice, "later")
    assert not database.run(change_log.advance, slower, "ffffffffffff", ["pool"])
    log.ship()


def test_the_log_knows_which_nodes_have_every_segment_and_whether_it_is_behind(database, log):
    def ship_to(*node_ids):
        written = database.read(change_marks.write_segment, io.BytesIO(), "test")
        position = database.run(change_log.new_point).position
        database.run(change_log.advance, written, position, node_ids)
        return position

    def complete_nodes():
        return change_log.takers_since(database.read(change_log.state), start)

    start = database.read(change_log.state).chain_start
    database.run(change_log.note_failure, "no node answers")
    middle = ship_to("steady", "away")
    end = ship_to("steady", "late")
    state = database.read(change_log.state)
    assert (state.first_name, state.last_name, state.behind_since_at, state.failure) == (start, end, None, "")
    assert database.run(change_log.position_for_backup, "a further backup") == end
    assert complete_nodes() == {"steady"}
    database.run(change_log.note_caught_up, ["away", "late"], start, middle)
    assert complete_nodes() == {"steady", "late"}
    database.run(change_log.note_caught_up, ["away"], start, end)
    assert complete_nodes() == {"steady", "late", "away"}

    database.run(change_log.begin_after_restore)
    state = database.read(change_log.state)
    assert (state.chain_start, state.first_name, complete_nodes()) == ("", "", set())
    assert state.behind_since_at


def test_heartbeats_cause_no_segment_stay_bounded_and_travel_along(database, log, alice):
    log.ship()
    for moment in range(20):
        database.sql(f"UPDATE node SET last_heartbeat_at = {moment}")
        database.sql(f"UPDATE account SET last_login_at = {moment}, email = email")
    assert not database.read(change_marks.has_urgent)
    assert database.run(change_log.bound_marks, 100) == 2
    database.sql("UPDATE account SET full_name = 'Renamed'")
    database.sql("UPDATE account SET last_login_at = 99")
    database.run(change_log.bound_marks, 100)
    assert database.read(change_marks.has_urgent)
    log.ship()


@pytest.mark.parametrize("cause", ["too many marks", "missing triggers", "turned off"])
def test_the_chain_ends_when_changes_may_be_unmarked(database, log, alice, cause):
    database.run(change_log.set_marking, is_on=True)
    assert database.read(change_log.state).position, "an ordinary start continues the chain"
    if cause == "too many marks":
        database.run(change_log.bound_marks, 1)
    elif cause == "missing triggers":
        database.run(schema.drop_marking_triggers)
        database.run(change_log.set_marking, is_on=True)
    else:
        database.run(change_log.set_marking, is_on=False)
        database.mkdir(alice, "unmarked")
    assert not database.read(change_log.state).position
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
def test_a_segment_is_dated_before_it_reads_the_marks(database, log, caplog):
    with caplog.at_level("DEBUG", "peewee"):
        written = log.ship()
    read_at_s = next(record.created for record in caplog.records if "change_mark" in record.message)
    assert written.made.made_at / 1_000_000 <= read_at_s
