"""Tests for single-stream uploads: quotas are exact, a retry gets the original response, and uploads are atomic."""

from __future__ import annotations

import asyncio
import dataclasses
import functools
import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from cloudgrpc.errors import Missing, NameTaken, QuotaExceeded, RequestIdReused, UploadEnded, VersionMoved
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files import changes, chunk_lists, files
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import copies
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.models import Receipt, Upload, UploadChunk
from cloudgrpc.gateway.meta.transfers.upload_start import StartedUpload
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, StoredChunk, UploadResult
from support.metadata.meta_database import HOUR, INVALID_IDS, KEEP, LIMITS, Meta, plan, upload_request

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = [pytest.mark.quick, pytest.mark.usefixtures("keyring")]


@pytest.fixture
def alice(database: Meta) -> Caller:
    return database.enroll(quota=1000)


@pytest.fixture
def deadlocks(database: Meta, request: pytest.FixtureRequest) -> Callable[[], int]:
    """Return a function that counts the deadlocks in PostgreSQL's log. On SQLite it returns 0."""
    if not database.is_postgres:
        return lambda: 0
    log = request.getfixturevalue("postgres").folder / "log"
    return lambda: log.read_text(errors="replace").count("deadlock detected")


def begin_call(person: Caller, name: str, size: int, **options: Any) -> functools.partial[UploadResult | StartedUpload]:
    return functools.partial(
        upload_start.begin, new_id(), upload_request(person, name, size, **options), [], HOUR, LIMITS
    )


def make_folder(database: Meta, person: Caller, name: str) -> str:
    return database.run(changes.make_folder, person, "", name, LIMITS).folder_id


# Beginning, committing and aborting


def test_commit_creates_file_with_chunks_in_order(database: Meta, alice: Caller) -> None:
    database.add_node("node1")
    upload_id = database.begin(alice, "a.txt", 30)
    later = database.send(upload_id, 1, 10, on=["node1"])
    first = database.send(upload_id, 0, 20, on=["node1", "pool"])
    assert database.used(alice.account_id) == (0, 30)
    result = database.commit(upload_id)
    assert (result.chunks_stored, result.digest) == (2, "blake3:00")
    assert database.used(alice.account_id) == (30, 0)
    file = database.read(files.find_file, alice, result.file_id)
    assert (file.name, file.size_bytes, file.chunk_count) == ("a.txt", 30, 2)
    pieces = database.read(chunk_lists.list_chunks, file.version_id, -1, 10)
    assert [(piece.position, piece.chunk_id, piece.length) for piece in pieces] == [(0, first, 20), (1, later, 10)]
    assert [piece.checksum for piece in pieces] == [f"sum-{first}", f"sum-{later}"]
    holders_by_chunk = database.read(copies.get_holders, [first, later])
    assert {chunk: {holder.node_id for holder in holders} for chunk, holders in holders_by_chunk.items()} == {
        first: {"node1", "pool"},
        later: {"node1"},
    }
    assert [database.run(table.select().count) for table in (UploadChunk, Receipt)] == [0, 0]
    assert database.events("file.uploaded") == 1


def test_empty_upload_creates_file_without_chunks(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "empty")
    file = database.read(files.find_file, alice, file_id)
    assert (file.size_bytes, file.chunk_count) == (0, 0)
    assert database.read(chunk_lists.list_chunks, file.version_id, -1, 10) == []
    assert database.used(alice.account_id) == (0, 0)


def test_chunk_is_recorded_before_it_is_sent(database: Meta, alice: Caller) -> None:
    first, second = PlannedChunk(0, new_id()), PlannedChunk(1, new_id())
    upload_id = new_id()
    database.run(upload_start.begin, upload_id, upload_request(alice, "a", 20), [first], HOUR, LIMITS)
    database.run(uploads.record_progress, upload_id, [StoredChunk(first.chunk_id, 10, "s", ("pool",))], [second], HOUR)
    chunk_ids = database.run(lambda: {chunk.chunk_id for chunk in UploadChunk.select()})
    assert chunk_ids == {first.chunk_id, second.chunk_id}


def test_aborted_upload_frees_its_space_and_orphans_its_chunks(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 300)
    sent, planned = database.send(upload_id, 0, 100), new_id()
    database.run(plan, upload_id, PlannedChunk(1, planned))
    assert database.run(uploads.abort, upload_id)
    assert database.used(alice.account_id) == (0, 0)
    assert database.unreferenced_at(sent) is not None
    assert database.unreferenced_at(planned) is not None
    assert (database.state(sent, "pool"), database.state(planned, "pool")) == ("good", None)
    assert not database.run(uploads.abort, upload_id)
    assert database.used(alice.account_id) == (0, 0)
    assert database.events("upload.abandoned") == 1


@pytest.mark.parametrize("end", ["commit", "abandon"])
def test_committed_or_aborted_upload_rejects_further_changes(database: Meta, alice: Caller, end: str) -> None:
    upload_id = database.begin(alice, "a", 10)
    chunk_id = database.send(upload_id, 0, 10)
    if end == "commit":
        database.commit(upload_id)
    else:
        database.run(uploads.abort, upload_id)
    before = database.digest()
    with pytest.raises(UploadEnded):
        database.run(
            uploads.record_progress,
            upload_id,
            [StoredChunk(chunk_id, 10, "s", ("pool",))],
            [PlannedChunk(1, new_id())],
            HOUR,
        )
    with pytest.raises(UploadEnded):
        database.commit(upload_id)
    assert not database.run(uploads.abort, upload_id)
    assert database.digest() == before


def test_unknown_upload_rejects_chunks_and_commit(database: Meta, alice: Caller) -> None:
    with pytest.raises(UploadEnded):
        database.run(uploads.record_progress, new_id(), [StoredChunk(new_id(), 10, "s", ("pool",))], [], HOUR)
    with pytest.raises(UploadEnded):
        database.commit(new_id())


def test_chunk_of_another_upload_is_rejected(database: Meta, alice: Caller) -> None:
    mine, other = database.begin(alice, "mine", 10), database.begin(alice, "other", 10)
    chunk_id = new_id()
    database.run(plan, other, PlannedChunk(0, chunk_id))
    with pytest.raises(UploadEnded):
        database.run(uploads.record_progress, mine, [StoredChunk(chunk_id, 10, "s", ("pool",))], [], HOUR)
    assert database.run(Receipt.select().count) == 0


# Leases


def test_upload_with_expired_lease_cannot_receive_or_commit(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 20)
    database.send(upload_id, 0, 20)
    assert database.read(uploads.find_expired, 10) == []
    database.age("upload", "lease_until_at", HOUR)
    assert database.read(uploads.find_expired, 10) == [upload_id]
    planned = PlannedChunk(1, new_id())
    database.run(plan, upload_id, planned)
    with pytest.raises(UploadEnded):
        database.run(uploads.record_progress, upload_id, [StoredChunk(planned.chunk_id, 1, "s", ("pool",))], [], HOUR)
    with pytest.raises(UploadEnded):
        database.commit(upload_id)
    assert database.run(uploads.abort, upload_id)
    assert database.read(uploads.find_expired, 10) == []
    assert database.used(alice.account_id) == (0, 0)


def test_each_acknowledgement_renews_lease(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 10)
    database.age("upload", "lease_until_at", HOUR - 5_000_000)
    database.send(upload_id, 0, 10)
    database.age("upload", "lease_until_at", HOUR - 5_000_000)
    assert database.commit(upload_id).chunks_stored == 1


@pytest.mark.both_databases
def test_exactly_one_of_concurrent_commit_and_abort_succeeds(database: Meta, alice: Caller) -> None:
    for attempt in range(4):
        upload_id = database.begin(alice, f"file{attempt}", 10)
        chunk_id = database.send(upload_id, 0, 10)
        calls: list[Any] = [
            functools.partial(upload_commit.commit, upload_id, [], "d", 1, KEEP),
            functools.partial(uploads.abort, upload_id),
        ]
        committed, abandoned = database.race(calls)
        assert isinstance(committed, UploadResult) is not abandoned
        assert isinstance(committed, UploadEnded) is abandoned
        assert (database.unreferenced_at(chunk_id) is not None) is abandoned
        assert database.used(alice.account_id) == database.recount_usage(alice.account_id)


def test_cleanup_deletes_old_closed_uploads_and_keeps_open_ones(database: Meta, alice: Caller) -> None:
    database.put(alice, "done", 1)
    still_open = database.begin(alice, "open", 1)
    database.run(uploads.delete_old_records, HOUR)
    assert database.run(Upload.select().count) == 2
    database.age("upload", "lease_until_at", 3 * HOUR)
    database.run(uploads.delete_old_records, HOUR)
    assert database.run(lambda: [upload.upload_id for upload in Upload.select()]) == [still_open]


# Committing an incomplete upload


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("sent", "planned", "size", "quorum"),
    [
        ([(0, 10, 1)], [], 20, 1),  # bytes are missing
        ([(0, 10, 1), (1, 10, 1)], [], 10, 1),  # too many bytes
        ([(0, 10, 1), (2, 10, 1)], [], 20, 1),  # a chunk is missing in the middle
        ([(1, 20, 1)], [], 20, 1),  # the first chunk is missing
        ([(0, 10, 2), (1, 10, 1)], [], 20, 2),  # the second chunk is one node short of the quorum
        ([(0, 20, 1)], [1], 20, 1),  # another chunk is planned, but not stored
        ([], [0], 0, 1),
        ([], [], 1, 1),
    ],
)
def test_commit_is_rejected_unless_every_byte_reached_quorum(
    database: Meta, alice: Caller, sent: list[tuple[int, int, int]], planned: list[int], size: int, quorum: int
) -> None:
    nodes = ["node1", "node2"]
    for node in nodes:
        database.add_node(node)
    upload_id = database.begin(alice, "a", size)
    for position, length, count in sent:
        database.send(upload_id, position, length, on=nodes[:count])
    for position in planned:
        database.run(plan, upload_id, PlannedChunk(position, new_id()))
    before = database.digest()
    with pytest.raises(UploadEnded):
        database.commit(upload_id, quorum)
    assert database.digest() == before


def test_commit_into_deleted_folder_is_rejected(database: Meta, alice: Caller) -> None:
    for delete in (changes.trash, changes.purge):
        folder = make_folder(database, alice, "folder")
        upload_id = database.begin(alice, "a", 10, parent_id=folder)
        database.send(upload_id, 0, 10)
        database.run(delete, alice, folder)
        with pytest.raises(UploadEnded):
            database.commit(upload_id)
        database.run(uploads.abort, upload_id)
    assert database.used(alice.account_id) == (0, 0)


def test_node_returning_with_new_folder_loses_its_acknowledgements(database: Meta, alice: Caller) -> None:
    database.add_node("node1")
    upload_id = database.begin(alice, "a", 10)
    database.send(upload_id, 0, 10, on=["node1", "pool"])
    database.set_offline("node1")
    database.add_node("node1", instance_id="another folder")
    with pytest.raises(UploadEnded):
        database.commit(upload_id, quorum=2)
    assert database.commit(upload_id, quorum=1).chunks_stored == 1


# Quota


@pytest.mark.both_databases
@settings(max_examples=8, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(st.lists(st.integers(0, 400), min_size=2, max_size=10), st.integers(0, 900))
def test_concurrent_uploads_never_exceed_quota(database: Meta, sizes: list[int], before: int) -> None:
    person = database.enroll(quota=1000)
    database.put(person, "before", *([before] if before else []))
    results = database.race([begin_call(person, f"file{n}", size) for n, size in enumerate(sizes)])
    rejected = [size for size, result in zip(sizes, results, strict=True) if isinstance(result, QuotaExceeded)]
    accepted = [size for size, result in zip(sizes, results, strict=True) if isinstance(result, StartedUpload)]
    assert len(rejected) + len(accepted) == len(sizes)
    assert database.used(person.account_id) == (before, sum(accepted)) == database.recount_usage(person.account_id)
    assert before + sum(accepted) <= 1000
    assert all(before + sum(accepted) + size > 1000 for size in rejected)
    assert database.run(Upload.select().where(Upload.account == person.account_id).count) == len(accepted) + 1


def test_quota_can_be_used_to_last_byte_but_not_beyond(database: Meta, alice: Caller) -> None:
    database.put(alice, "most", 990)
    with pytest.raises(QuotaExceeded, match=r"b needs 11 B, but only 10 B of 1000 B"):
        database.begin(alice, "b", 11)
    database.put(alice, "rest", 10)
    with pytest.raises(QuotaExceeded):
        database.begin(alice, "c", 1)
    database.put(alice, "empty")


def test_upload_over_quota_changes_nothing(database: Meta, alice: Caller) -> None:
    database.put(alice, "most", 990)
    before = database.digest()
    with pytest.raises(QuotaExceeded):
        database.begin(alice, "b", 1 << 62, request_id="r")
    assert database.digest() == before


def test_previous_version_is_kept_and_counted_if_new_one_also_fits(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 600)
    with pytest.raises(QuotaExceeded):
        database.begin(alice, "a", 1001)
    assert database.put(alice, "a", 400) == file_id
    assert database.used(alice.account_id) == (1000, 0)


# Request ids


def test_retry_returns_original_result_and_is_charged_once(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 100, request_id="r")
    database.send(upload_id, 0, 100)
    result = database.commit(upload_id)
    before = database.digest()
    assert database.run(begin_call(alice, "a", 100, request_id="r")) == result
    assert database.digest() == before
    assert database.run(Version.select().count) == 1


def test_retry_returns_result_even_if_quota_is_full_or_file_is_trashed(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 1000, request_id="r")
    database.send(upload_id, 0, 1000)
    result = database.commit(upload_id)
    assert database.run(begin_call(alice, "a", 1000, request_id="r")) == result
    database.run(changes.trash, alice, result.file_id)
    assert database.run(begin_call(alice, "a", 1000, request_id="r")) == result


def test_retry_replaces_unfinished_attempt(database: Meta, alice: Caller) -> None:
    first = database.begin(alice, "a", 900, request_id="r")
    sent = database.send(first, 0, 900)
    second = database.begin(alice, "a", 900, request_id="r")  # fits, because the first attempt is released
    assert database.used(alice.account_id) == (0, 900)
    with pytest.raises(UploadEnded):
        database.commit(first)
    assert database.unreferenced_at(sent) is not None
    database.send(second, 0, 900)
    database.commit(second)
    assert database.used(alice.account_id) == (900, 0)
    assert database.run(Version.select().count) == 1


@pytest.mark.both_databases
def test_concurrent_retries_leave_one_open_upload(database: Meta, alice: Caller) -> None:
    results = database.race([begin_call(alice, "a", 400, request_id="r") for _ in range(3)])
    assert [type(result) for result in results] == [StartedUpload] * 3  # each retry replaces the previous one
    assert database.used(alice.account_id) == (0, 400) == database.recount_usage(alice.account_id)
    assert database.run(Upload.select().where(Upload.state == "open").count) == 1


@pytest.mark.parametrize("other", [("b", 100, "root"), ("a", 99, "root"), ("a", 100, "folder")])
def test_request_id_cannot_be_reused_for_different_upload(
    database: Meta, alice: Caller, other: tuple[str, int, str]
) -> None:
    folder = make_folder(database, alice, "folder")
    name, size, where = other
    reuse = begin_call(alice, name, size, request_id="r", parent_id=folder if where == "folder" else "")
    upload_id = database.begin(alice, "a", 100, request_id="r")
    with pytest.raises(RequestIdReused):
        database.run(reuse)
    database.send(upload_id, 0, 100)
    database.commit(upload_id)
    with pytest.raises(RequestIdReused):
        database.run(reuse)


def test_request_id_can_be_reused_after_abort(database: Meta, alice: Caller) -> None:
    database.run(uploads.abort, database.begin(alice, "a", 100, request_id="r"))
    database.begin(alice, "b", 50, request_id="r")


def test_request_id_is_scoped_to_one_user(database: Meta, alice: Caller) -> None:
    database.begin(alice, "a", 100, request_id="r")
    database.begin(database.enroll(), "b", 50, request_id="r")
    assert database.used(alice.account_id) == (0, 100)


# Names


def test_upload_to_existing_name_adds_version(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10)
    old = database.read(files.find_file, alice, file_id)
    assert database.put(alice, "a", 20) == file_id
    new = database.read(files.find_file, alice, file_id)
    assert (new.size_bytes, new.created_at) == (20, old.created_at)
    assert new.modified_at > old.modified_at
    numbers = database.run(lambda: [version.number for version in Version.select().order_by(Version.number)])
    assert numbers == [1, 2]
    assert len(database.chunks_of(file_id)) == 2
    assert database.used(alice.account_id) == (30, 0)


def test_upload_enforces_expected_version(database: Meta, alice: Caller) -> None:
    def begin_at(version: int) -> str:
        upload_id, request = new_id(), dataclasses.replace(upload_request(alice, "a", 10), expected_version=version)
        database.run(upload_start.begin, upload_id, request, [], HOUR, LIMITS)
        database.send(upload_id, 0, 10)
        return upload_id

    first, second = begin_at(0), begin_at(0)
    for version in (1, 2):
        with pytest.raises(VersionMoved):
            begin_at(version)
    assert database.commit(first).version == 1
    with pytest.raises(VersionMoved):
        database.commit(second)
    with pytest.raises(VersionMoved):
        begin_at(0)
    database.run(uploads.abort, second)
    assert database.commit(begin_at(1)).version == 2
    assert database.used(alice.account_id) == (20, 0)


@pytest.mark.both_databases
def test_concurrent_first_uploads_of_same_name_create_one_file(database: Meta, alice: Caller) -> None:
    calls = []
    for _ in range(5):
        upload_id = database.begin(alice, "same", 10)
        database.send(upload_id, 0, 10)
        calls.append(functools.partial(upload_commit.commit, upload_id, [], "d", 1, KEEP))
    results = database.race(calls)
    assert len({result.file_id for result in results}) == 1
    assert sorted(database.run(lambda: [version.number for version in Version.select()])) == [1, 2, 3, 4, 5]
    assert database.used(alice.account_id) == (50, 0)


def test_names_are_compared_in_composed_form_and_kept_as_given(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "cafe\u0301", 1)
    assert database.put(alice, "caf\u00e9", 1) == file_id
    assert database.read(files.find_file, alice, file_id).name == "cafe\u0301"
    with pytest.raises(NameTaken):
        make_folder(database, alice, "caf\u00e9")


def test_a_file_cannot_take_the_name_of_a_folder(database: Meta, alice: Caller) -> None:
    make_folder(database, alice, "photos")
    with pytest.raises(NameTaken):
        database.begin(alice, "photos", 1)
    assert database.used(alice.account_id) == (0, 0)


def test_commit_does_not_replace_folder_created_during_upload(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "photos", 1)
    database.send(upload_id, 0, 1)
    make_folder(database, alice, "photos")
    with pytest.raises(NameTaken):
        database.commit(upload_id)


def test_commit_creates_new_file_if_existing_one_was_trashed(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 10)
    database.send(upload_id, 0, 10)
    trashed = database.put(alice, "a", 10)
    database.run(changes.trash, alice, trashed)
    assert database.commit(upload_id).file_id != trashed


@pytest.mark.parametrize("parent_id", INVALID_IDS)
def test_upload_to_unknown_or_malformed_folder_id_is_not_found(database: Meta, alice: Caller, parent_id: str) -> None:
    with pytest.raises(Missing):
        database.begin(alice, "a", 1, parent_id=parent_id)


def test_upload_to_nonexistent_account_is_not_found(database: Meta, alice: Caller) -> None:
    with pytest.raises(Missing):
        database.begin(dataclasses.replace(alice, account_id=new_id()), "a", 1)


def test_upload_to_another_users_folder_or_file_is_not_found(database: Meta, alice: Caller) -> None:
    bob = database.enroll()
    for parent_id in (make_folder(database, bob, "his"), bob.root_id, database.put(bob, "file", 1)):
        with pytest.raises(Missing):
            database.begin(alice, "a", 1, parent_id=parent_id)


def test_upload_to_file_id_adds_version_and_ignores_name(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10)
    assert database.put(alice, "another name", 20, parent_id=file_id) == file_id
    upload_id = database.begin(alice, "x", 5, parent_id=file_id, request_id="r")
    database.send(upload_id, 0, 5)
    result = database.commit(upload_id)
    assert (result.file_id, result.version) == (file_id, 3)
    assert database.run(begin_call(alice, "x", 5, parent_id=file_id, request_id="r")) == result
    assert database.read(files.find_file, alice, file_id).name == "a"


# Races that can only happen on PostgreSQL. SQLite runs one transaction at a time, with the same outcome.


@pytest.mark.both_databases
def test_concurrent_uploads_into_one_folder_do_not_deadlock(
    database: Meta, alice: Caller, deadlocks: Callable[[], int]
) -> None:
    database.add_node("node1")
    calls: list[Any] = []
    for n in range(8):
        upload_id = database.begin(alice, f"file{n}", 10)
        database.send(upload_id, 0, 10, on=["node1", "pool"])
        calls += [
            functools.partial(upload_commit.commit, upload_id, [], "d", 1, KEEP),
            begin_call(alice, f"next{n}", 1),
        ]
    before = deadlocks()
    results = database.race(calls)
    assert all(isinstance(result, StartedUpload | UploadResult) for result in results)
    assert database.used(alice.account_id) == (80, 8) == database.recount_usage(alice.account_id)
    assert deadlocks() == before  # a deadlock would cost a second before PostgreSQL detects it


@pytest.mark.both_databases
def test_uploads_into_each_others_drives_do_not_deadlock(
    database: Meta, alice: Caller, deadlocks: Callable[[], int]
) -> None:
    if not database.is_postgres:
        pytest.skip("SQLite has one writer")
    bob, both_locked, calls = database.enroll(), threading.Barrier(2), []

    def commit(upload_id: str) -> UploadResult:
        uploads.lock_drive(upload_id)
        with suppress(threading.BrokenBarrierError):  # happens if the transaction is retried
            both_locked.wait(5)
        return upload_commit.commit(upload_id, [], "d", 1, KEEP)

    for owner, sender in ((alice, bob), (bob, alice)):
        folder_id = database.mkdir(owner, "team")
        database.run(sharing.share, owner, folder_id, sender.email, sharing.Terms("write", None))
        calls.append(functools.partial(commit, database.begin(sender, "a", 0, parent_id=folder_id)))
    before = deadlocks()
    assert [type(result) for result in database.race(calls)] == [UploadResult, UploadResult]
    assert deadlocks() == before


@pytest.mark.both_databases
def test_heartbeat_is_not_blocked_by_upload_to_its_node(database: Meta, alice: Caller) -> None:
    if not database.is_postgres:
        pytest.skip("SQLite has one writer")
    upload_id = database.begin(alice, "a", 10)
    database.send(upload_id, 0, 10)
    committed, done = threading.Event(), threading.Event()

    def commit_slowly() -> None:
        upload_commit.commit(upload_id, [], "d", 1, KEEP)
        committed.set()
        assert done.wait(20)

    async def beat_meanwhile() -> None:
        slow = asyncio.create_task(database.database.run(commit_slowly))
        assert await asyncio.to_thread(committed.wait, 20)
        beat = functools.partial(nodes.record_heartbeat, "pool", "folder of pool", 1, 1, is_read_only=False)
        await asyncio.wait_for(database.database.run(beat), 10)
        assert not slow.done()
        done.set()
        await slow

    asyncio.run(beat_meanwhile())


@pytest.mark.both_databases
@pytest.mark.parametrize("way", [changes.trash, changes.purge])
def test_concurrent_commit_and_delete_behave_as_if_run_in_sequence(database: Meta, alice: Caller, way: Any) -> None:
    for attempt in range(4):
        file_id = database.put(alice, f"file{attempt}", 10)
        upload_id = database.begin(alice, f"file{attempt}", 10)
        database.send(upload_id, 0, 10)
        delete = functools.partial(way, alice, file_id)
        committed, deleted = database.race(
            [functools.partial(upload_commit.commit, upload_id, [], "d", 1, KEEP), delete]
        )
        assert isinstance(committed, UploadResult)
        assert not isinstance(deleted, Exception)
        live = database.run(lambda: [entry.entry_id for entry in Entry.select().where(Entry.parent.is_null(False))])
        assert (committed.file_id in live) is (committed.file_id != file_id)
        assert file_id not in live
        assert database.used(alice.account_id) == database.recount_usage(alice.account_id)


@pytest.mark.both_databases
def test_concurrent_purges_never_make_usage_negative(database: Meta, alice: Caller) -> None:
    file_ids = [database.put(alice, f"file{n}", 100) for n in range(5)]
    deletes = [functools.partial(changes.purge, alice, file_id) for file_id in file_ids * 2]
    results = database.race(deletes)
    assert sum(isinstance(result, Missing) for result in results) == 5
    account = database.run(Account.get_by_id, alice.account_id)
    assert (account.used_bytes, account.reserved_bytes) == (0, 0)
