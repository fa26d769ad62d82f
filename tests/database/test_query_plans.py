"""Tests that queries which run for every file, chunk or maintenance run use an index instead of a full table scan."""

from __future__ import annotations

import logging
import re
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.accounts.admin_roles import AdminRole
from cloudgrpc.core.files.name_patterns import NamePattern
from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.gateway.meta.accounts import account_admin, accounts, admin_keys, closed_accounts, exports, users
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.clock.timestamp_repair import MaxDurations, TimestampRepair
from cloudgrpc.gateway.meta.db import is_postgres, now
from cloudgrpc.gateway.meta.encryption import plain_data, sealing
from cloudgrpc.gateway.meta.encryption.plain_data import CopyRequirement, EncryptedChunk
from cloudgrpc.gateway.meta.events import event_lists, events, folder_history, history
from cloudgrpc.gateway.meta.files import (
    brief_lists,
    change_tokens,
    changes,
    chunk_lists,
    copying,
    favourites,
    file_search,
    files,
    folder_lists,
    kept_items,
    kept_overwrites,
    kept_restores,
    losses,
    purging,
    recent_files,
    rewinding,
    spare_space,
    trash,
    trash_and_versions,
    trash_search,
    tree,
    undo_log,
    versions,
)
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.file_search import SearchFilter
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.links import albums, links, sharing_previews
from cloudgrpc.gateway.meta.models import DATABASE, new_id
from cloudgrpc.gateway.meta.monitoring import overview
from cloudgrpc.gateway.meta.nodes import certificates, node_admin, nodes
from cloudgrpc.gateway.meta.photos import hidden_photos, sidecar_matching, timeline
from cloudgrpc.gateway.meta.replication import consistency, copies, orphans, reclaiming, scrubs, spread
from cloudgrpc.gateway.meta.replication.models import Copy
from cloudgrpc.gateway.meta.replication.spread import SurplusCopy
from cloudgrpc.gateway.meta.sharing import access_reports, sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, StoredChunk, StoredUpload
from cloudgrpc.gateway.meta.webdav import read_operations
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from support.metadata import meta_database
from support.metadata.backup_keys import add_backup_key
from support.metadata.large_folder import clone_statements
from support.metadata.meta_database import HOUR, KEEP, LIMITS, Meta, fresh_meta, session, upload_request, visitor
from support.metadata.query_cost import measure_work
from trash.test_rewind_audiences_meta import create_link

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.servers.postgres import Postgres

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]

# Tables where a full scan is allowed, because they stay small or because an operation needs all their rows.
SCAN_ALLOWED = {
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
    "removed_master_key",
}
STATEMENT_PREFIXES = ("SELECT", "UPDATE", "DELETE", "INSERT", "WITH")
CTE = re.compile(r'(?:WITH|RECURSIVE|,) "(\w+)" \(')  # names of common table expressions, which are not tables
TABLE_ALIAS = re.compile(r'"(\w+)" AS "(t\d+)"')
ALWAYS_FALSE = re.compile(r"WHERE \(+0 = 1\)")  # what peewee generates for an empty ID list; SQLite then reads nothing
# Matches a full scan in a SQLite query plan. Scans of the copy_not_good and version_extra indexes are allowed, since
# they contain only the rows that the query is looking for.
SCAN = re.compile(r"\bSCAN (?!(?:\d+ )?CONSTANT)(\w+)\b(?! USING (?:COVERING )?INDEX (?:copy_not_good|version_extra))")


class SqlRecorder(logging.Handler):
    """Collects the SQL statements that peewee sends to the database."""

    def __init__(self) -> None:
        super().__init__()
        self.seen: list[tuple[str, list[object]]] = []

    def emit(self, record: logging.LogRecord) -> None:
        if isinstance(record.msg, tuple) and record.msg[0].startswith(STATEMENT_PREFIXES):
            self.seen.append(record.msg)


@pytest.fixture
def statements() -> Iterator[SqlRecorder]:
    """Collect the SQL statements that the test runs from this point on."""
    handler, log = SqlRecorder(), logging.getLogger("peewee")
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


def find_full_scans(sql: str, values: list[object]) -> set[str]:
    """Return the tables that a statement scans in full, except those in `SCAN_ALLOWED`."""
    if ALWAYS_FALSE.search(sql):
        return set()
    if is_postgres():
        return {table for step in explain_postgres(sql, values) if (table := get_scanned_table(step))} - SCAN_ALLOWED
    names = {alias: table for table, alias in TABLE_ALIAS.findall(sql)}
    scanned_names = {match for step in explain_sqlite(sql, values) for match in SCAN.findall(step)} - set(
        CTE.findall(sql)
    )
    # `json_each` reads a list that was passed as a parameter.
    return {names.get(name, name) for name in scanned_names} - SCAN_ALLOWED - {"json_each"}


def is_sorting(sql: str, values: list[object]) -> bool:
    if is_postgres():
        return any(step["Node Type"] == "Sort" for step in explain_postgres(sql, values))
    return "TEMP B-TREE" in str(explain_sqlite(sql, values))


def explain_postgres(sql: str, values: list[object]) -> Iterator[dict[str, Any]]:
    """Yield the steps of PostgreSQL's plan, with full scans discouraged as they would be for large tables.

    PostgreSQL still falls back to a full scan if there is no suitable index.
    """
    for method in ("seqscan", "bitmapscan", "hashjoin", "mergejoin", "sort"):
        DATABASE.execute_sql(f"SET LOCAL enable_{method} = off")
    (result,) = DATABASE.execute_sql(f"EXPLAIN (FORMAT JSON) {sql}", values).fetchone()
    todo = [result[0]["Plan"]]
    while todo:
        step = todo.pop()
        todo += step.get("Plans", [])
        yield step


def get_scanned_table(step: dict[str, Any]) -> str:
    """Return the table that a step scans in full, with or without an index, or "" if there is none.

    A full scan of a partial index is allowed, since it contains only the rows that the query is looking for.
    """
    if step["Node Type"] not in {"Seq Scan", "Index Scan", "Index Only Scan"} or "Index Cond" in step:
        return ""
    partial_index = "SELECT 1 FROM pg_index WHERE indexrelid = %s::regclass AND indpred IS NOT NULL"
    if "Index Name" in step and DATABASE.execute_sql(partial_index, [step["Index Name"]]).fetchone():
        return ""
    return str(step["Relation Name"])


def explain_sqlite(sql: str, values: list[object]) -> list[str]:
    return [row[3] for row in DATABASE.execute_sql(f"EXPLAIN QUERY PLAN {sql}", values).fetchall()]


def test_file_chunk_and_maintenance_queries_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    file_id = database.put(alice, "a", 10)
    (chunk_id,) = database.chunks_of(file_id)
    upload_id, planned, version_id, visit = new_id(), PlannedChunk(0, new_id()), new_id(), session()
    database.run(accounts.log_in, alice.email, database.verify_email(alice.email), visit)
    request = upload_request(alice, "b", 10, request_id="r")
    stored = StoredChunk(planned.chunk_id, 10, "s", ("pool",))
    # Without a bad copy, an orphan and a stray file, the maintenance tasks would return before running their real
    # queries.
    database.mark_copy_bad(database.orphan(alice), "pool")
    database.compare("pool", chunk_id, new_id())
    small = upload_start.PlannedUpload(new_id(), upload_request(alice, "empty", 0, request_id="s"), [])
    assert_no_full_scans(
        database,
        statements,
        partial(accounts.find_caller, visit.digest),
        partial(accounts.refresh_caller, alice),
        partial(files.find_file, alice, file_id),
        partial(files.find_including_trash, alice, file_id),
        partial(chunk_lists.list_chunks, version_id, -1, 10),
        partial(
            chunk_lists.list_chunks, database.read(files.find_file, alice, file_id).version_id, -1, 10
        ),  # also looks up the encryption key
        partial(sealing.account_key, alice.account_id),
        partial(files.resolve, alice, "", ["a"]),
        partial(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=10),
        partial(
            folder_lists.list_page, alice, "", with_trash=False, after=("file", "a", file_id), limit=10, prefix="a"
        ),
        partial(folder_lists.list_page, alice, "", with_trash=True, after=None, limit=10),
        partial(brief_lists.list_page, alice, "", ("file", "a", file_id), 10),
        partial(copies.get_holders, [chunk_id]),
        partial(upload_start.begin, upload_id, request, [planned], HOUR, LIMITS),
        partial(uploads.record_progress, upload_id, [stored], [], HOUR),
        partial(upload_commit.commit, upload_id, [], "d", 1, KEEP),
        partial(uploads.abort, database.begin(alice, "c", 1)),
        partial(upload_start.begin_all, [small], HOUR, LIMITS),
        partial(upload_commit.commit_all, [StoredUpload(small.upload_id, [], "d", 1)], KEEP),
        partial(uploads.abort_all, [small.upload_id]),
        partial(uploads.find_expired, 10),
        partial(uploads.delete_old_records, HOUR),
        partial(copies.find_recheck_candidates, 10),
        partial(copies.find_replaced_bad_copies, 2, 10),
        partial(copies.delete_bad_copies, [(chunk_id, "pool")], 2),
        partial(copies.record_good_copy, chunk_id, "pool"),
        partial(orphans.mark_orphans_for_deletion, -HOUR, 10),
        partial(orphans.list_pending_deletions, "pool", 10),
        partial(nodes.record_inventory, "pool", is_collecting=True, files=1, unknown=0),
        partial(orphans.prune_chunk_rows, -HOUR, 10),
        partial(orphans.record_differences, "pool", [chunk_id, new_id()], ("", chunk_id), 1, 2),
        partial(orphans.find_due_strays, "pool", -HOUR, 2, 10),
        partial(orphans.mark_stray_for_deletion, "pool", chunk_id, -HOUR, [], 2),
        partial(orphans.confirm_deleted, "pool", [chunk_id]),
        partial(accounts.sweep),
        now,
    )


def test_idle_client_poll_does_not_read_folder_contents(database: Meta, statements: SqlRecorder) -> None:
    alice, bob = database.enroll(), database.enroll()
    database.run(sharing.share, bob, database.mkdir(bob, "shared"), alice.email, Terms("read", None))
    database.run(sharing.respond, alice, bob.email, "accept")
    polls = (
        partial(read_operations.find, DavRequest(alice, (), is_by_app=True), with_usage=False),
        partial(change_tokens.get_for_folder, alice, ""),
    )
    assert_no_full_scans(database, statements, *polls)
    statements.seen.clear()
    for poll in polls:
        database.read(poll)
    assert not [sql for sql, _ in statements.seen if re.search(r'"parent_id" (=|IN) ', sql)]


def test_name_lookup_does_not_read_whole_folder(database: Meta, statements: SqlRecorder) -> None:
    """Skipped on PostgreSQL, which doesn't use indexes for a table with only a few rows."""
    if database.is_postgres:
        pytest.skip("see above")
    alice = database.enroll()
    database.run(tree.find_live_child, alice.root_id, "a")
    assert database.run(explain_sqlite, *statements.seen[-1]) == [
        "SEARCH t1 USING INDEX entry_live_name (parent_id=? AND name_key=?)"
    ]


@pytest.mark.lengthy
def test_file_and_folder_changes_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice, bob = database.enroll(), database.enroll()
    folders = [database.run(changes.make_folder, alice, "", name, LIMITS) for name in ("folder", "other")]
    folder, other = (created.folder_id for created in folders)
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    file_id = database.put(alice, "a", 10, parent_id=folder)
    for _ in range(4):
        database.put(alice, "a", 10, parent_id=folder)
    due = [(file_id, alice.account_id)]
    assert_no_full_scans(
        database,
        statements,
        partial(changes.make_folder, bob, folder, "made", LIMITS),
        partial(changes.move, alice, other, MoveTarget(folder, "moved"), LIMITS),
        partial(changes.move, bob, file_id, MoveTarget(other, expected_version=5), LIMITS),
        partial(copying.copy, alice, folder, CopyTarget("", "copied"), LIMITS, KEEP),
        partial(copying.copy, bob, file_id, CopyTarget(folder, "mine"), LIMITS, KEEP),
        partial(copying.copy, bob, file_id, CopyTarget(folder, "mine", replace=True), LIMITS, 1),
        partial(versions.list_page, bob, file_id, 9, 10),
        partial(versions.restore, alice, file_id, 1, 5, KEEP, reveals=True),
        partial(versions.delete, alice, file_id, 2),
        partial(trash_and_versions.measure, alice.account_id),
        partial(trash_and_versions.find_oldest, alice.account_id, 1 << 60, 100),
        partial(versions.find_files_with_previous, alice, folder),
        spare_space.find_accounts_with_excess,
        partial(spare_space.sum_first_to_go, 1, 10),
        partial(reclaiming.sum_unused_bytes, "pool"),
        partial(spare_space.free, alice.account_id, 10),
        partial(versions.prune_over_limit, due, 2),
        partial(changes.trash, bob, file_id),
        partial(trash.list_page, bob, (1 << 60, "f"), 10),
        partial(trash.restore_since, bob, 0, None, 10, LIMITS),
        partial(folder_history.list_events, bob, folder, history.MAX_EVENT_ID, 10),
        partial(changes.trash, bob, file_id),
        partial(trash.list_page, alice, None, 10),
        partial(trash_search.search, alice, SearchWords("file", "words"), "", 10),
        partial(trash.list_page, alice, (1 << 60, "f"), 10),
        partial(trash.restore, alice, file_id, RestoreTarget(None, resolves_conflicts=True), LIMITS),
        partial(changes.trash, alice, file_id),
        partial(trash.find_expired, -HOUR, 10),
        partial(trash.purge_expired, due, -HOUR),
        partial(undo_log.sweep, 10),
        lambda: rewinding.plan(rewinding.prepare_job(alice, folder, now() - HOUR)),
        partial(changes.trash, alice, folder),
        partial(losses.preview_entries, alice, [folder, file_id]),
        partial(losses.preview_trash, alice),
        partial(trash.empty, alice, 1 << 60, 10),
        partial(changes.purge, alice, database.put(alice, "b", 1)),
        partial(purging.sweep, 3),
        partial(purging.sweep, 1000),
        partial(purging.sweep, 1000),
        partial(exports.list_entries, alice, "0", 10),
        partial(exports.list_versions, alice, ("0", 1), 10),
        partial(closed_accounts.list_due, 10),
        partial(closed_accounts.remove, alice.account_id),
        partial(closed_accounts.delete_emptied, 10),
    )


def test_kept_item_queries_avoid_full_scans_and_sorts(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    key = add_backup_key(database, alice)
    folder = database.mkdir(alice, "f")
    for person in (alice, key, key):
        file_id = database.put(person, "a", 10, parent_id=folder)
    assert_no_full_scans(
        database,
        statements,
        partial(changes.trash, key, file_id),
        partial(changes.purge, alice, folder),
        partial(kept_restores.list_page, alice, (1 << 60, "f"), 10),
        partial(kept_restores.restore_deleted_since, alice, 0, None, 2, LIMITS),
        partial(kept_overwrites.list_file_ids, alice, 0),
        partial(kept_overwrites.restore, alice, [file_id], 0, HOUR, LIMITS),
        spare_space.sum_bytes_by_node,
        partial(kept_items.find_expired_owners, HOUR),
        partial(spare_space.has_excess_kept, alice.account_id),
        partial(spare_space.free, alice.account_id, 1, 1),
        partial(trash.empty_kept, alice, 1 << 60),
        partial(purging.sweep, 1000),
    )


def test_sharing_search_and_history_queries_avoid_full_scans_and_sorts(database: Meta, statements: SqlRecorder) -> None:
    alice, bob = database.enroll(), database.enroll()
    folder = database.run(changes.make_folder, alice, "", "b", LIMITS)
    file_id = database.put(alice, "a", 10, parent_id=folder.folder_id)
    until = database.run(now) + HOUR
    _, shared = (database.run(sharing.share, alice, file_id, to, Terms("read", until)) for to in ("a@b.c", bob.email))
    everything = SearchFilter(NamePattern("a", "name"), "file", "text", 1, 1)
    assert_no_full_scans(
        database,
        statements,
        partial(sharing.share, alice, file_id, bob.email, Terms("write", until)),
        partial(sharing.list_received, bob, None, 10),
        partial(sharing.list_received, bob, (1 << 60, "f"), 10),
        partial(sharing.find_received, bob, shared),
        partial(sharing.list_owned, alice, "", None, 10),
        partial(sharing.list_owned, alice, "", (1 << 60, "f"), 10),
        partial(sharing.list_owned, alice, file_id, None, 10),
        partial(file_search.search, alice, "", SearchFilter(None, "", "", None, None), "", 10),
        partial(file_search.search, alice, "", everything, "0", 10),
        partial(
            folder_lists.list_page, alice, "", with_trash=False, after=("folder", "a", "0"), limit=10, is_natural=True
        ),
        partial(brief_lists.list_page, alice, "", ("file", "a", file_id), 10, is_natural=True),
        partial(file_search.list_recent, alice, (1 << 60, "f"), 10),
        partial(favourites.mark, alice, file_id, is_favourite=True),
        partial(file_search.list_favourites, alice, "", 10),
        partial(history.list_events, alice, history.MAX_EVENT_ID, 10),
        partial(sharing.unshare, bob, shared),
        partial(sharing.unshare_with, alice, file_id, "a@b.c"),
        partial(sharing.delete_expired, 10),
        sorts=False,
    )


def test_recent_shared_files_and_sharing_preview_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice, bob = database.enroll(), database.enroll()
    folder_id = database.run(changes.make_folder, alice, "", "Team", LIMITS).folder_id
    file_id = database.put(alice, "a", 10, parent_id=folder_id)
    database.run(sharing.share, alice, folder_id, bob.email, Terms("read", None))
    database.run(sharing.respond, bob, alice.email, "accept")
    assert_no_full_scans(
        database,
        statements,
        partial(recent_files.list_page, bob, None, 10),
        partial(recent_files.list_page, bob, (1 << 60, "f"), 10),
        partial(sharing_previews.read, alice, [file_id], ""),
        partial(sharing_previews.read, alice, [file_id, folder_id], ""),
    )


def test_audience_costs_the_same_however_many_files_a_folder_has(database: Meta, statements: SqlRecorder) -> None:
    alice, bob = database.enroll(), database.enroll()
    top_id = database.mkdir(alice, "Top")
    folder_id = database.mkdir(alice, "Team", top_id)
    file_id = database.put(alice, "a.jpg", 10, parent_id=folder_id)
    database.run(sharing.share, alice, folder_id, bob.email, Terms("write", None))
    album_id = database.run(albums.create, alice, "Trip", [file_id]).album_id
    create_link(database, alice, links.LinkTarget(album_id=album_id))
    create_link(database, alice, links.LinkTarget(folder_id))
    database.run(changes.trash, alice, database.mkdir(alice, "Deleted", folder_id))
    questions = (
        partial(access_reports.report, alice, [top_id]),
        partial(access_reports.report, bob, [folder_id]),
        partial(access_reports.report_album, alice, album_id),
        partial(access_reports.preview_placing, alice, [folder_id], "", is_move=True),
        partial(access_reports.preview_placing, bob, [file_id], "", is_move=True),
        partial(access_reports.preview_restore, alice, []),
    )
    assert_no_full_scans(database, statements, *questions)
    before = [database.read(measure_work, question) for question in questions]
    for statement in clone_statements(file_id, [top_id, folder_id], 1000):
        database.sql(statement)
    after = [database.read(measure_work, question) for question in questions]
    assert all(work < earlier + 200 for earlier, work in zip(before, after, strict=True)), (before, after)


def test_sidecar_matching_searches_by_name(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    database.put(alice, "a.jpg", 10)
    for lookup in (
        partial(sidecar_matching.find_sidecar_facts, alice.account_id, alice.root_id, "a.jpg", is_motion=False),
        partial(sidecar_matching.find_matching_photos, alice.root_id, "a.jpg.json"),
    ):
        assert_no_full_scans(database, statements, lookup)
        if not database.is_postgres:
            database.run(lookup)
            assert "name_key" in database.run(explain_sqlite, *statements.seen[-1])[0]


def test_timeline_queries_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    database.put(alice, "a.jpg", 10)
    narrow = timeline.PhotoFilter(only_favourites=True, since=0, before=1 << 60)
    assert_no_full_scans(
        database,
        statements,
        partial(timeline.list_months, alice, timeline.PhotoFilter()),
        partial(timeline.list_page, alice, timeline.PhotoFilter(), None, 10),
        partial(timeline.list_page, alice, narrow, (1 << 60, "f"), 10),
        partial(hidden_photos.list_page, alice, None, 10),
    )


def test_event_feed_and_admin_key_queries_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    database.run(admin_keys.add, "somebody", AdminRole.VIEW, "digest", "the test")
    filtered = event_lists.EventFilter({"node.joined", "session.started"}, alice.account_id, 1)
    assert_no_full_scans(
        database,
        statements,
        partial(events.assign_numbers, 10),
        partial(event_lists.read_page, event_lists.EventFilter(), 0, 1000, 10),
        partial(event_lists.read_page, filtered, 0, 1000, 10),
        partial(event_lists.find_number_before, 1 << 60),
        partial(event_lists.list_for_account, alice.account_id, 10),
        partial(event_lists.resolve_account_id, alice.email),
        partial(event_lists.resolve_account_id, alice.account_id),
        partial(events.delete_expired, -HOUR, 10),
        partial(admin_keys.look_up, "digest", []),
        partial(admin_keys.is_active, "somebody"),
        partial(admin_keys.record_use, "somebody"),
        partial(admin_keys.revoke, "somebody", "the test"),
    )


def test_certificate_queries_other_than_listing_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    moment = database.run(now)
    joined, renewed = (certificates.NewCertificate(serial, "node4", "ca", moment, moment + HOUR) for serial in "ab")
    assert_no_full_scans(
        database,
        statements,
        partial(certificates.create_join_code, "digest", "node4", HOUR, "the test"),
        partial(certificates.redeem_join_code, "digest", "node4", "key"),
        partial(certificates.record_joined, "digest", "key", joined),
        partial(certificates.record_renewed, "a", renewed),
        partial(certificates.check, "a", "node4"),
        partial(certificates.revoke, "node4", "the test"),
        certificates.list_revoked_serials,
        certificates.delete_expired,
    )


def test_consistency_check_pages_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    folder = database.mkdir(alice, "folder")
    (chunk_id,) = database.chunks_of(database.put(alice, "a", 10, parent_id=folder))
    database.put(alice, "b", 10)
    assert_no_full_scans(
        database,
        statements,
        *(
            partial(read_page, "0", 10)
            for read_page in (
                consistency.check_accounts,
                consistency.check_entries,
                consistency.check_versions,
                consistency.check_chunks,
            )
        ),
        partial(consistency.read_range, "0", "", 10),
        partial(consistency.read_range, "0", "f", 10),
        partial(consistency.read_ids, [chunk_id]),
        partial(consistency.list_files_using, chunk_id),
        restore_mode.get_state,
        restore_mode.is_restored,
    )


def test_admin_queries_scan_only_account_table(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    database.run(changes.trash, alice, database.put(alice, "a", 10))
    database.put(alice, "b", 10)
    assert_no_full_scans(
        database,
        statements,
        partial(users.get_details, alice.email, 100, 20, 50),
        partial(users.get_user, alice.account_id),
        partial(account_admin.set_quota, alice.email, HOUR, None, "a key", visitor()),
        partial(account_admin.disable, alice.email, "", "a key", visitor()),
        partial(account_admin.enable, alice.email, "a key", visitor()),
    )
    account_queries = (overview.get_overview, overview.list_node_records, partial(users.list_page, "", None, 10))
    for operation in (*account_queries, partial(users.list_page, "a", (1 << 60, "f"), 10)):
        statements.seen.clear()
        database.run(operation)
        for sql, values in list(statements.seen):
            # Payments may be scanned through the partial indexes for open payments and for payments that need an
            # admin's attention.
            uses_partial_index = not database.is_postgres and re.search(
                "payment_(open|attention)", str(database.run(explain_sqlite, sql, values))
            )
            assert database.run(find_full_scans, sql, values) <= {
                "account",
                *(["payment"] if uses_partial_index else []),
            }, sql


def test_node_maintenance_queries_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    chunk_id = database.chunks_of(database.put(alice, "a", 10))[0]
    for node_id in ("node1", "node2"):
        database.add_node(node_id)
    assert_no_full_scans(
        database,
        statements,
        partial(spread.find_unreferenced_on, "node1", 10),
        partial(spread.mark_surplus_for_deletion, [SurplusCopy(chunk_id, "pool", ["node1"])], 1),
        partial(copies.mark_bad, chunk_id, "node1", "test"),
        partial(scrubs.find_due_passes, HOUR),
        partial(scrubs.start_pass, "pool"),
        partial(scrubs.list_claims, "pool", "0" * 32, 64),
        partial(scrubs.record_progress, "pool", 1, chunk_id, [(chunk_id, "test")]),
        partial(scrubs.request_pass, "", "key"),
        partial(node_admin.request_repair, "key", is_immediate=True),
        partial(scrubs.list_claims, "pool", "", 64),
        sorts=False,
    )
    # A full scan of the acknowledgements table (`receipt`) is allowed: it's small, and an index on the node would slow
    # down every upload.
    for operation in (
        partial(node_admin.drain, "pool", 1, "key"),
        partial(node_admin.count_copies, "pool"),
        partial(node_admin.count_stuck_copies, "pool"),
        partial(node_admin.record_drained, "pool"),
        partial(node_admin.undrain, "pool", 1, "key"),
        partial(node_admin.remove, "node2", "key", is_lost=False),
    ):
        statements.seen.clear()
        database.run(operation)
        for sql, values in list(statements.seen):
            assert database.run(find_full_scans, sql, values) <= {"receipt"}, sql


def test_chunk_lookups_after_replication_survey_avoid_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    for node_id in ("node1", "node2"):
        database.add_node(node_id)
    chunk_id, _ = (database.chunks_of(database.put(alice, new_id(), 10, on=["node1", "node2"]))[0] for _ in range(2))
    database.mark_copy_bad(chunk_id, "node2")
    survey = database.run(spread.take_survey, 3, HOUR)
    for group in survey.groups:
        assert_no_full_scans(database, statements, partial(spread.find_chunks, [([group], HOUR)], 10), sorts=False)
    assert_no_full_scans(database, statements, partial(copies.find_shortages, survey, 10, {chunk_id}), sorts=False)


def test_space_reclaiming_and_clock_check_do_not_scan_large_tables(database: Meta, statements: SqlRecorder) -> None:
    database.orphan(database.enroll())
    assert_no_full_scans(
        database,
        statements,
        partial(reclaiming.free_node_space, "pool", 100, reclaiming.ChunkRetentionPeriods(0, 0, HOUR), 10),
    )
    statements.seen.clear()
    database.run(TimestampRepair(MaxDurations(*[HOUR] * 9)).limit, 1 << 60, is_confirmed=True)
    ((sql, values),) = statements.seen
    assert not database.run(find_full_scans, sql, values) & {"entry", "chunk", "upload", "payment", "session"}


def assert_no_full_scans(
    database: Meta, statements: SqlRecorder, *operations: Callable[[], object], sorts: bool = True
) -> None:
    for operation in operations:
        statements.seen.clear()
        database.run(operation)
        for sql, values in list(statements.seen):
            assert not database.run(find_full_scans, sql, values), sql
            assert sorts or "RECURSIVE" in sql or not database.run(is_sorting, sql, values), sql


def test_encrypting_existing_data_avoids_full_scans(database: Meta, statements: SqlRecorder) -> None:
    alice = database.enroll()
    with meta_database.sealing_with(None):
        file_id = database.put(alice, "a", 10)
    (version_id,) = (version_id for (version_id,) in database.rows("SELECT version_id FROM version"))
    (upload_id,) = database.read(plain_data.find_keyless_uploads, "", 9)
    assert_no_full_scans(
        database,
        statements,
        plain_data.read_progress,
        partial(plain_data.find_keyless_versions, "", 9),
        partial(plain_data.assign_data_key, version_id),
        partial(plain_data.find_keyless_uploads, "", 9),
        partial(plain_data.encrypt_upload_digest, upload_id),
    )
    (chunk,) = database.read(plain_data.list_chunks, "", 9).chunks
    new_chunk_id = new_id()
    sealed = EncryptedChunk(new_chunk_id, "sum", ("pool",))
    assert_no_full_scans(
        database,
        statements,
        plain_data.record_start,
        partial(plain_data.list_chunks, "", 9),
        partial(plain_data.plan_chunk, new_chunk_id, 26),
        partial(plain_data.swap_chunk, chunk, sealed, CopyRequirement(1, 1), HOUR),
        plain_data.record_completion,
    )
    assert database.chunks_of(file_id) == [new_chunk_id]


def test_full_scans_are_detected(database: Meta, statements: SqlRecorder) -> None:
    database.run(Copy.select().where(Copy.created_at > 0).count)
    database.run(tree.sum_subtree_bytes, Entry.name == "a")
    assert set().union(*(database.run(find_full_scans, sql, values) for sql, values in list(statements.seen))) >= {
        "copy",
        "entry",
    }
