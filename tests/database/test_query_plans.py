"""Tests that queries which run for every file, chunk or maintenance run use an index instead of a full table scan."""

from __future__ import annotations

import logging
import re
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.accounts.operators import Role
from cloudgrpc.core.files.name_patterns import NamePattern
from cloudgrpc.meta.accounts import account_admin, accounts, admin_keys, closed_accounts, exports, users
from cloudgrpc.meta.clock.moments import Moments, Spans
from cloudgrpc.meta.database import restore_mode
from cloudgrpc.meta.db import is_postgres, now
from cloudgrpc.meta.encryption import plain_data, sealing
from cloudgrpc.meta.encryption.plain_data import Copies, Sealed
from cloudgrpc.meta.events import event_lists, events, folder_history, history
from cloudgrpc.meta.files import (
    brief_lists,
    changes,
    chunk_lists,
    copying,
    favourites,
    files,
    folder_lists,
    former_states,
    losses,
    past,
    purging,
    rewinding,
    searching,
    stamps,
    trash,
    tree,
    versions,
)
from cloudgrpc.meta.files.changes import Move
from cloudgrpc.meta.files.copying import CopyTo
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.files.searching import SearchFilter
from cloudgrpc.meta.files.trash import RestoreTarget
from cloudgrpc.meta.models import DATABASE, new_id
from cloudgrpc.meta.monitoring import overview
from cloudgrpc.meta.nodes import certificates, node_admin, nodes
from cloudgrpc.meta.photos import hiding, sidecar_matching, timeline
from cloudgrpc.meta.replication import consistency, copies, orphans, reclaiming, scrubs, spread
from cloudgrpc.meta.replication.models import Copy
from cloudgrpc.meta.replication.spread import Spare
from cloudgrpc.meta.sharing import sharing
from cloudgrpc.meta.sharing.sharing import Terms
from cloudgrpc.meta.transfers import beginning, committing, small_downloads, uploads
from cloudgrpc.meta.transfers.committing import Sent
from cloudgrpc.meta.transfers.uploads import Planned, Stored
from cloudgrpc.meta.webdav import reading
from cloudgrpc.meta.webdav.places import DavRequest
from support.metadata import meta_database
from support.metadata.meta_database import HOUR, KEEP, LIMITS, Meta, fresh_meta, session, upload_request, visitor

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.servers.postgres import Postgres

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]

# Tables where a full scan is allowed, because they stay small or because an operation needs all their rows.
SMALL = {
    "abandoned_timeline",
    "downtime",
    "change_log",
    "change_mark",
    "deleting_key",
    "node",
    "cluster",
    "clock",
    "backup",
    "node_backup",
    "lease",
    "otp_challenge",
    "proof",
}
KINDS = ("SELECT", "UPDATE", "DELETE", "INSERT", "WITH")
CTE = re.compile(r'(?:WITH|RECURSIVE|,) "(\w+)" \(')  # names of common table expressions, which are not tables
TABLE = re.compile(r'"(\w+)" AS "(t\d+)"')
NOTHING = re.compile(r"WHERE \(+0 = 1\)")  # what peewee generates for an empty ID list; SQLite then reads nothing
# A full scan of the copy_not_good index is allowed, since it contains only the rows that the query is looking for.
SCAN = re.compile(r"\bSCAN (?!(?:\d+ )?CONSTANT)(\w+)\b(?! USING (?:COVERING )?INDEX (?:copy_not_good|version_extra))")


class Statements(logging.Handler):
    """Collects the SQL statements that peewee sends to the database."""

    def __init__(self) -> None:
        super().__init__()
        self.seen: list[tuple[str, list[object]]] = []

    def emit(self, record: logging.LogRecord) -> None:
        if isinstance(record.msg, tuple) and record.msg[0].startswith(KINDS):
            self.seen.append(record.msg)


@pytest.fixture
def statements() -> Iterator[Statements]:
    """Collect the SQL statements that the test runs from this point on."""
    handler, log = Statements(), logging.getLogger("peewee")
    log.addHandler(handler)
    log.setLevel(logging.DEBUG)
    yield handler
    log.setLevel(logging.NOTSET)
    log.removeHandler(handler)


@pytest.fixture(scope="module")
def postgres_meta(postgres: Postgres, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Meta]:
    """Open a separate database for this module.

    PostgreSQL's plans depend on its statistics and on table sizes, which other tests change.
    """
    with fresh_meta(postgres, tmp_path_factory) as meta:
        yield meta


def scanned(sql: str, values: list[object]) -> set[str]:
    """Return the tables that a statement scans in full, except those in `SMALL`."""
    if NOTHING.search(sql):
        return set()
    if is_postgres():
        return {table for step in postgres_steps(sql, values) if (table := whole_table(step))} - SMALL
    names = {alias: table for table, alias in TABLE.findall(sql)}
    whole = {found for step in plan_of(sql, values) for found in SCAN.findall(step)} - set(CTE.findall(sql))
    return {names.get(one, one) for one in whole} - SMALL


def is_sorting(sql: str, values: list[object]) -> bool:
    if is_postgres():
        return any(step["Node Type"] == "Sort" for step in postgres_steps(sql, values))
    return "TEMP B-TREE" in str(plan_of(sql, values))


def postgres_steps(sql: str, values: list[object]) -> Iterator[dict[str, Any]]:
    """Yield the steps of PostgreSQL's plan, with full scans discouraged as they would be for large tables.

    PostgreSQL still falls back to a full scan if there is no suitable index.
    """
    for way in ("seqscan", "bitmapscan", "hashjoin", "mergejoin", "sort"):
        DATABASE.execute_sql(f"SET LOCAL enable_{way} = off")
    (answer,) = DATABASE.execute_sql(f"EXPLAIN (FORMAT JSON) {sql}", values).fetchone()
    todo = [answer[0]["Plan"]]
    while todo:
        step = todo.pop()
        todo += step.get("Plans", [])
        yield step


def whole_table(step: dict[str, Any]) -> str:
    """Return the table that a step scans in full, with or without an index, or "" if there is none.

    A full scan of a partial index is allowed, since it contains only the rows that the query is looking for.
    """
    if step["Node Type"] not in {"Seq Scan", "Index Scan", "Index Only Scan"} or "Index Cond" in step:
        return ""
    partial_index = "SELECT 1 FROM pg_index WHERE indexrelid = %s::regclass AND indpred IS NOT NULL"
    if "Index Name" in step and DATABASE.execute_sql(partial_index, [step["Index Name"]]).fetchone():
        return ""
    return str(step["Relation Name"])


def plan_of(sql: str, values: list[object]) -> list[str]:
    return [row[3] for row in DATABASE.execute_sql(f"EXPLAIN QUERY PLAN {sql}", values).fetchall()]


def test_no_statement_of_a_file_a_chunk_or_a_round_reads_a_whole_table(database: Meta, statements: Statements) -> None:
    alice = database.enroll()
    file_id = database.put(alice, "a", 10)
    (chunk_id,) = database.chunks_of(file_id)
    upload_id, planned, version_id, visit = new_id(), Planned(0, new_id()), new_id(), session()
    database.run(accounts.log_in, alice.email, database.prove(alice.email), visit)
    request = upload_request(alice, "b", 10, request_id="r")
    stored = Stored(planned.chunk_id, 10, "s", ("pool",))
    # Without a bad copy, an orphan and a stray file, the maintenance tasks would return before running their real
    # queries.
    database.lose(database.orphan(alice), "pool")
    database.compare("pool", chunk_id, new_id())
    small = beginning.PlannedUpload(new_id(), upload_request(alice, "empty", 0, request_id="s"), [])
    check(
        database,
        statements,
        partial(accounts.find_caller, visit.digest),
        partial(accounts.find_caller_again, alice),
        partial(files.find_file, alice, file_id),
        partial(files.find_with_trash, alice, file_id),
        partial(chunk_lists.pieces, version_id, -1, 10),
        partial(
            chunk_lists.pieces, database.read(files.find_file, alice, file_id).version_id, -1, 10
        ),  # also looks up the encryption key
        partial(sealing.account_key, alice.account_id),
        partial(files.resolve, alice, "", ["a"]),
        partial(folder_lists.page, alice, "", with_trash=False, after=None, limit=10),
        partial(folder_lists.page, alice, "", with_trash=False, after=("file", "a", file_id), limit=10, prefix="a"),
        partial(folder_lists.page, alice, "", with_trash=True, after=None, limit=10),
        partial(brief_lists.page, alice, "", ("file", "a", file_id), 10),
        partial(small_downloads.chunks_from, database.read(files.find_file, alice, file_id), 10),
        partial(copies.holders, [chunk_id]),
        partial(beginning.begin, upload_id, request, [planned], HOUR, LIMITS),
        partial(uploads.receive, upload_id, [stored], [], HOUR),
        partial(committing.commit, upload_id, [], "d", 1, KEEP),
        partial(uploads.abandon, database.begin(alice, "c", 1)),
        partial(beginning.begin_all, [small], HOUR, LIMITS),
        partial(committing.commit_all, [Sent(small.upload_id, [], "d", 1)], KEEP),
        partial(uploads.abandon_all, [small.upload_id]),
        partial(uploads.expired, 10),
        partial(uploads.forget, HOUR),
        partial(copies.doubts, 10),
        partial(copies.needless_bad, 2, 10),
        partial(copies.drop_bad, [(chunk_id, "pool")], 2),
        partial(copies.add_good, chunk_id, "pool"),
        partial(orphans.doom_orphans, -HOUR, 10),
        partial(orphans.doomed_on, "pool", 10),
        partial(nodes.note_inventory, "pool", is_collecting=True, files=1, unknown=0),
        partial(orphans.forget_bare_chunks, -HOUR, 10),
        partial(orphans.compare_page, "pool", [chunk_id, new_id()], ("", chunk_id), 1, 2),
        partial(orphans.due_strays, "pool", -HOUR, 2, 10),
        partial(orphans.doom_stray, "pool", chunk_id, -HOUR, [], 2),
        partial(orphans.confirm_deleted, "pool", [chunk_id]),
        partial(accounts.sweep),
        now,
    )


def test_the_poll_of_an_idle_client_reads_nothing_below_its_folder(database: Meta, statements: Statements) -> None:
    alice, bob = database.enroll(), database.enroll()
    database.run(sharing.share, bob, database.mkdir(bob, "shared"), alice.email, Terms("read", None))
    database.run(sharing.answer, alice, bob.email, "accept")
    polls = (
        partial(reading.find, DavRequest(alice, (), is_by_app=True), with_usage=False),
        partial(stamps.of_folder, alice, ""),
    )
    check(database, statements, *polls)
    statements.seen.clear()
    for poll in polls:
        database.read(poll)
    assert not [sql for sql, _ in statements.seen if re.search(r'"parent_id" (=|IN) ', sql)]


def test_a_name_is_looked_up_without_reading_its_folder(database: Meta, statements: Statements) -> None:
    """Skipped on PostgreSQL, which doesn't use indexes for a table with only a few rows."""
    if database.is_postgres:
        pytest.skip("see above")
    alice = database.enroll()
    database.run(tree.live_child, alice.root_id, "a")
    assert database.run(plan_of, *statements.seen[-1]) == [
        "SEARCH t1 USING INDEX entry_live_name (parent_id=? AND name_key=?)"
    ]


def test_no_statement_of_a_change_of_a_drive_reads_a_whole_table(database: Meta, statements: Statements) -> None:
    alice, bob = database.enroll(), database.enroll()
    made = [database.run(changes.make_folder, alice, "", name, LIMITS) for name in ("folder", "other")]
    folder, other = (one.folder_id for one in made)
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    file_id = database.put(alice, "a", 10, parent_id=folder)
    for _ in range(4):
        database.put(alice, "a", 10, parent_id=folder)
    due = [(file_id, alice.account_id)]
    check(
        database,
        statements,
        partial(changes.make_folder, bob, folder, "made", LIMITS),
        partial(changes.move, alice, other, Move(folder, "moved"), LIMITS),
        partial(changes.move, bob, file_id, Move(other, expected_version=5), LIMITS),
        partial(copying.copy, alice, folder, CopyTo("", "copied"), LIMITS, KEEP),
        partial(copying.copy, bob, file_id, CopyTo(folder, "mine"), LIMITS, KEEP),
        partial(copying.copy, bob, file_id, CopyTo(folder, "mine", replace=True), LIMITS, 1),
        partial(versions.page, bob, file_id, 9, 10),
        partial(versions.restore, alice, file_id, 1, 5, KEEP),
        partial(versions.delete, alice, file_id, 2),
        partial(past.measure, alice.account_id),
        partial(past.oldest, alice.account_id, 1 << 60, 100),
        partial(versions.files_with_older, alice, folder),
        versions.short_of_storage,
        partial(versions.oldest_extra, 1, 10),
        partial(reclaiming.unused_bytes, "pool"),
        partial(versions.drop_extra, alice.account_id, 10),
        partial(versions.prune_overfull, due, 2),
        partial(changes.trash, bob, file_id),
        partial(trash.page, bob, (1 << 60, "f"), 10),
        partial(trash.restore_since, bob, 0, None, 10, LIMITS),
        partial(folder_history.happenings, bob, folder, history.NEWEST, 10),
        partial(changes.trash, bob, file_id),
        partial(trash.page, alice, None, 10),
        partial(trash.page, alice, (1 << 60, "f"), 10),
        partial(trash.restore, alice, file_id, RestoreTarget(None, resolves_conflicts=True), LIMITS),
        partial(changes.trash, alice, file_id),
        partial(trash.due, -HOUR, 10),
        partial(trash.end, due, -HOUR),
        partial(former_states.sweep, 10),
        lambda: rewinding.plan(rewinding.job_for(alice, folder, now() - HOUR)),
        partial(changes.trash, alice, folder),
        partial(losses.preview_entries, alice, [folder, file_id]),
        partial(losses.preview_trash, alice),
        partial(trash.empty, alice, 1 << 60, 10),
        partial(changes.purge, alice, database.put(alice, "b", 1)),
        partial(purging.sweep, 3),
        partial(purging.sweep, 1000),
        partial(purging.sweep, 1000),
        partial(exports.entries, alice, "0", 10),
        partial(exports.versions, alice, ("0", 1), 10),
        partial(closed_accounts.due, 10),
        partial(closed_accounts.remove, alice.account_id),
        partial(closed_accounts.forget, 10),
    )


def test_no_statement_of_sharing_searching_or_history_reads_a_whole_table_or_sorts(
    database: Meta, statements: Statements
) -> None:
    alice, bob = database.enroll(), database.enroll()
    folder = database.run(changes.make_folder, alice, "", "b", LIMITS)
    file_id = database.put(alice, "a", 10, parent_id=folder.folder_id)
    until = database.run(now) + HOUR
    _, shared = (database.run(sharing.share, alice, file_id, to, Terms("read", until)) for to in ("a@b.c", bob.email))
    everything = SearchFilter(NamePattern("a", "name"), "file", "text", 1, 1)
    check(
        database,
        statements,
        partial(sharing.share, alice, file_id, bob.email, Terms("write", until)),
        partial(sharing.with_me, bob, None, 10),
        partial(sharing.with_me, bob, (1 << 60, "f"), 10),
        partial(sharing.find_with_me, bob, shared),
        partial(sharing.mine, alice, "", None, 10),
        partial(sharing.mine, alice, "", (1 << 60, "f"), 10),
        partial(sharing.mine, alice, file_id, None, 10),
        partial(searching.search, alice, "", SearchFilter(None, "", "", None, None), "", 10),
        partial(searching.search, alice, "", everything, "0", 10),
        partial(folder_lists.page, alice, "", with_trash=False, after=("folder", "a", "0"), limit=10, is_natural=True),
        partial(brief_lists.page, alice, "", ("file", "a", file_id), 10, is_natural=True),
        partial(searching.recent, alice, (1 << 60, "f"), 10),
        partial(favourites.mark, alice, file_id, is_favourite=True),
        partial(searching.favourite, alice, "", 10),
        partial(history.happenings, alice, history.NEWEST, 10),
        partial(sharing.unshare, bob, shared),
        partial(sharing.unshare_with, alice, file_id, "a@b.c"),
        partial(sharing.end_expired, 10),
        sorts=False,
    )


def test_sidecar_matching_searches_by_name(database: Meta, statements: Statements) -> None:
    alice = database.enroll()
    database.put(alice, "a.jpg", 10)
    for lookup in (
        partial(sidecar_matching.facts_for, alice.account_id, alice.root_id, "a.jpg", is_motion=False),
        partial(sidecar_matching.photos_of, alice.root_id, "a.jpg.json"),
    ):
        check(database, statements, lookup)
        if not database.is_postgres:
            database.run(lookup)
            assert "name_key" in database.run(plan_of, *statements.seen[-1])[0]


def test_the_timeline_reads_no_whole_table(database: Meta, statements: Statements) -> None:
    alice = database.enroll()
    database.put(alice, "a.jpg", 10)
    narrow = timeline.PhotoFilter(only_favourites=True, since=0, before=1 << 60)
    check(
        database,
        statements,
        partial(timeline.months, alice, timeline.PhotoFilter()),
        partial(timeline.page, alice, timeline.PhotoFilter(), None, 10),
        partial(timeline.page, alice, narrow, (1 << 60, "f"), 10),
        partial(hiding.page, alice, None, 10),
    )


def test_no_statement_of_the_event_feed_or_of_an_admin_key_reads_a_whole_table(
    database: Meta, statements: Statements
) -> None:
    alice = database.enroll()
    database.run(admin_keys.add, "somebody", Role.VIEW, "digest", "the test")
    filtered = event_lists.EventFilter({"node.joined", "session.started"}, alice.account_id, 1)
    check(
        database,
        statements,
        partial(events.number, 10),
        partial(event_lists.page, event_lists.EventFilter(), 0, 1000, 10),
        partial(event_lists.page, filtered, 0, 1000, 10),
        partial(event_lists.before, 1 << 60),
        partial(event_lists.newest_about, alice.account_id, 10),
        partial(event_lists.account_id_of, alice.email),
        partial(event_lists.account_id_of, alice.account_id),
        partial(events.sweep, -HOUR, 10),
        partial(admin_keys.look, "digest", []),
        partial(admin_keys.is_live, "somebody"),
        partial(admin_keys.note_use, "somebody"),
        partial(admin_keys.revoke, "somebody", "the test"),
    )


def test_no_statement_about_certificates_but_their_list_reads_a_whole_table(
    database: Meta, statements: Statements
) -> None:
    moment = database.run(now)
    joined, renewed = (certificates.NewCertificate(serial, "node4", "ca", moment, moment + HOUR) for serial in "ab")
    check(
        database,
        statements,
        partial(certificates.invite, "digest", "node4", HOUR, "the test"),
        partial(certificates.use, "digest", "node4", "key"),
        partial(certificates.record_joined, "digest", "key", joined),
        partial(certificates.record_renewed, "a", renewed),
        partial(certificates.check, "a", "node4"),
        partial(certificates.revoke, "node4", "the test"),
        certificates.revoked_serials,
        certificates.sweep,
    )


def test_no_page_of_a_check_reads_a_whole_table(database: Meta, statements: Statements) -> None:
    alice = database.enroll()
    folder = database.mkdir(alice, "folder")
    (chunk_id,) = database.chunks_of(database.put(alice, "a", 10, parent_id=folder))
    database.put(alice, "b", 10)
    check(
        database,
        statements,
        *(
            partial(look, "0", 10)
            for look in (consistency.accounts, consistency.entries, consistency.versions, consistency.chunks)
        ),
        partial(consistency.read_range, "0", "", 10),
        partial(consistency.read_range, "0", "f", 10),
        partial(consistency.read_ids, [chunk_id]),
        partial(consistency.files_of, chunk_id),
        restore_mode.state,
        restore_mode.is_restored,
    )


def test_what_operators_look_at_reads_no_table_whole_but_that_of_accounts(
    database: Meta, statements: Statements
) -> None:
    alice = database.enroll()
    database.run(changes.trash, alice, database.put(alice, "a", 10))
    database.put(alice, "b", 10)
    check(
        database,
        statements,
        partial(users.details, alice.email, 100, 20, 50),
        partial(users.user_of, alice.account_id),
        partial(account_admin.set_quota, alice.email, HOUR, None, "a key", visitor()),
        partial(account_admin.disable, alice.email, "", "a key", visitor()),
        partial(account_admin.enable, alice.email, "a key", visitor()),
    )
    of_accounts = (overview.overview, overview.node_records, partial(users.page, "", None, 10))
    for work in (*of_accounts, partial(users.page, "a", (1 << 60, "f"), 10)):
        statements.seen.clear()
        database.run(work)
        for sql, values in list(statements.seen):
            # Payments may be scanned through the partial indexes for open payments and for payments that need an
            # admin's attention.
            is_short = not database.is_postgres and re.search(
                "payment_(open|attention)", str(database.run(plan_of, sql, values))
            )
            assert database.run(scanned, sql, values) <= {"account", *(["payment"] if is_short else [])}, sql


def test_no_statement_of_the_care_of_nodes_reads_a_whole_table(database: Meta, statements: Statements) -> None:
    alice = database.enroll()
    chunk_id = database.chunks_of(database.put(alice, "a", 10))[0]
    for node_id in ("node1", "node2"):
        database.add_node(node_id)
    check(
        database,
        statements,
        partial(spread.unneeded_on, "node1", 10),
        partial(spread.give_up, [Spare(chunk_id, "pool", ["node1"])], 1),
        partial(copies.mark_bad, chunk_id, "node1", "test"),
        partial(scrubs.due, HOUR),
        partial(scrubs.begin, "pool"),
        partial(scrubs.next_claims, "pool", "0" * 32, 64),
        partial(scrubs.note, "pool", 1, chunk_id, [(chunk_id, "test")]),
        partial(scrubs.ask, "", "key"),
        partial(node_admin.ask_for_repair, "key", is_now=True),
        partial(scrubs.next_claims, "pool", "", 64),
        sorts=False,
    )
    # A full scan of the acknowledgements table (`receipt`) is allowed: it's small, and an index on the node would slow
    # down every upload.
    for work in (
        partial(node_admin.drain, "pool", 1, "key"),
        partial(node_admin.copies_left, "pool"),
        partial(node_admin.copies_stuck, "pool"),
        partial(node_admin.note_drained, "pool"),
        partial(node_admin.undrain, "pool", 1, "key"),
        partial(node_admin.remove, "node2", "key", is_lost=False),
    ):
        statements.seen.clear()
        database.run(work)
        for sql, values in list(statements.seen):
            assert database.run(scanned, sql, values) <= {"receipt"}, sql


def test_what_a_look_at_all_copies_found_is_looked_up_without_reading_them_all(
    database: Meta, statements: Statements
) -> None:
    alice = database.enroll()
    for node_id in ("node1", "node2"):
        database.add_node(node_id)
    chunk_id, _ = (database.chunks_of(database.put(alice, new_id(), 10, on=["node1", "node2"]))[0] for _ in range(2))
    database.lose(chunk_id, "node2")
    survey = database.run(spread.look, 3, HOUR)
    for group in survey.groups:
        check(database, statements, partial(spread.find, [([group], HOUR)], 10), sorts=False)
    check(database, statements, partial(copies.short, survey, 10, {chunk_id}), sorts=False)


def test_neither_a_full_node_nor_a_check_of_the_clock_reads_a_large_table(
    database: Meta, statements: Statements
) -> None:
    database.orphan(database.enroll())
    check(database, statements, partial(reclaiming.relieve, "pool", 100, reclaiming.Holds(0, 0, HOUR), 10))
    statements.seen.clear()
    database.run(Moments(Spans(*[HOUR] * 9)).limit, 1 << 60, is_confirmed=True)
    ((sql, values),) = statements.seen
    assert not database.run(scanned, sql, values) & {"entry", "chunk", "upload", "payment", "session"}


def check(database: Meta, statements: Statements, *works: Callable[[], object], sorts: bool = True) -> None:
    for work in works:
        statements.seen.clear()
        database.run(work)
        for sql, values in list(statements.seen):
            assert not database.run(scanned, sql, values), sql
            assert sorts or "RECURSIVE" in sql or not database.run(is_sorting, sql, values), sql


def test_no_statement_of_sealing_what_was_stored_before_reads_a_whole_table(
    database: Meta, statements: Statements
) -> None:
    alice = database.enroll()
    with meta_database.sealing_with(None):
        file_id = database.put(alice, "a", 10)
    (version_id,) = (version_id for (version_id,) in database.rows("SELECT version_id FROM version"))
    (upload_id,) = database.read(plain_data.answers, "", 9)
    check(
        database,
        statements,
        plain_data.look,
        partial(plain_data.versions, "", 9),
        partial(plain_data.give_key, version_id),
        partial(plain_data.answers, "", 9),
        partial(plain_data.seal_answer, upload_id),
    )
    (one,) = database.read(plain_data.chunks, "", 9).chunks
    new_chunk_id = new_id()
    sealed = Sealed(new_chunk_id, "sum", ("pool",))
    check(
        database,
        statements,
        plain_data.begin,
        partial(plain_data.chunks, "", 9),
        partial(plain_data.plan, new_chunk_id, 26),
        partial(plain_data.swap, one, sealed, Copies(1, 1), HOUR),
        plain_data.end,
    )
    assert database.chunks_of(file_id) == [new_chunk_id]


def test_a_scan_would_be_noticed(database: Meta, statements: Statements) -> None:
    database.run(Copy.select().where(Copy.created_at > 0).count)
    database.run(tree.bytes_below, Entry.name == "a")
    assert set().union(*(database.run(scanned, sql, values) for sql, values in list(statements.seen))) >= {
        "copy",
        "entry",
    }
