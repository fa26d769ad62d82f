"""Tests for batches of small uploads in one transaction.

Each upload succeeds or fails independently, and the batch as a whole stays within the quota.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.errors import Missing, NameTaken, QuotaExceeded, ReadOnlyShare, UploadEnded, VersionMoved
from cloudgrpc.gateway.meta.files import changes, folder_lists
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.models import Receipt, Upload, UploadChunk
from cloudgrpc.gateway.meta.transfers.upload_start import PlannedUpload, StartedUpload
from cloudgrpc.gateway.meta.transfers.uploads import (
    PlannedChunk,
    StoredChunk,
    StoredUpload,
    UploadRequest,
    UploadResult,
)
from support.metadata.meta_database import HOUR, KEEP, LIMITS, MIME, Meta

if TYPE_CHECKING:
    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]

SIZE = 10


@pytest.fixture
def alice(database: Meta) -> Caller:
    return database.enroll(quota=1000)


def plan_upload(person: Caller, name: str, *, parent_id: str = "", request_id: str = "", **more: Any) -> PlannedUpload:
    """Plan the upload of a single-chunk file."""
    request = UploadRequest(person, parent_id, name, SIZE, MIME, request_id, **more)
    return PlannedUpload(new_id(), request, [PlannedChunk(0, new_id())])


def begin(database: Meta, *batch: PlannedUpload) -> list[Any]:
    return database.run(upload_start.begin_all, batch, HOUR, LIMITS)


def as_sent(upload: PlannedUpload, on: tuple[str, ...] = ("pool",), quorum: int = 1) -> StoredUpload:
    stored = [StoredChunk(planned.chunk_id, SIZE, f"sum-{planned.chunk_id}", on) for planned in upload.planned]
    return StoredUpload(upload.upload_id, stored, "blake3:00", quorum)


def commit(database: Meta, *batch: PlannedUpload) -> list[UploadResult | CloudError]:
    return database.run(upload_commit.commit_all, [as_sent(upload) for upload in batch], KEEP)


def outcome_types(outcomes: list[Any]) -> list[type]:
    return [type(outcome) for outcome in outcomes]


def file_names(database: Meta, person: Caller, folder_id: str = "") -> list[str]:
    page = database.read(folder_lists.list_page, person, folder_id, with_trash=False, after=None, limit=100)
    return [file.name for file in page.files]


def test_rejected_upload_does_not_affect_rest_of_batch(database: Meta, alice: Caller) -> None:
    database.mkdir(alice, "taken")
    batch = [
        plan_upload(alice, "a"),
        plan_upload(alice, "nowhere", parent_id=new_id()),
        plan_upload(alice, "taken"),
        plan_upload(alice, "moved", expected_version=3),
        plan_upload(alice, "b"),
    ]
    begun = begin(database, *batch)
    assert outcome_types(begun) == [StartedUpload, Missing, NameTaken, VersionMoved, StartedUpload]
    assert database.used(alice.account_id) == (0, 2 * SIZE)
    assert database.run(Upload.select().count) == 2
    assert outcome_types(commit(database, batch[0], batch[4])) == [UploadResult, UploadResult]
    assert file_names(database, alice) == ["a", "b"]
    assert database.events("file.uploaded") == 2
    assert database.run(UploadChunk.select().count) == 0
    database.check_consistency(alice)


def test_batch_over_quota_accepts_earliest_uploads(database: Meta, alice: Caller) -> None:
    database.sql(f"UPDATE account SET quota_bytes = {2 * SIZE + 1} WHERE account_id = '{alice.account_id}'")
    batch = [plan_upload(alice, f"file{number}") for number in range(4)]
    assert outcome_types(begin(database, *batch)) == [StartedUpload, StartedUpload, QuotaExceeded, QuotaExceeded]
    assert database.used(alice.account_id) == (0, 2 * SIZE)
    assert outcome_types(commit(database, *batch[:2])) == [UploadResult, UploadResult]
    assert database.used(alice.account_id) == (2 * SIZE, 0)


def test_same_name_twice_in_batch_creates_two_versions(database: Meta, alice: Caller) -> None:
    batch = [plan_upload(alice, "a"), plan_upload(alice, "a")]
    begin(database, *batch)
    first, second = commit(database, *batch)
    assert isinstance(first, UploadResult)
    assert isinstance(second, UploadResult)
    assert (first.file_id, first.version, second.version) == (second.file_id, 1, 2)


def test_only_one_of_two_uploads_expecting_new_file_commits(database: Meta, alice: Caller) -> None:
    batch = [plan_upload(alice, "a", expected_version=0), plan_upload(alice, "a", expected_version=0)]
    begin(database, *batch)
    assert outcome_types(commit(database, *batch)) == [UploadResult, VersionMoved]
    database.run(uploads.abort_all, [upload.upload_id for upload in batch])
    assert database.used(alice.account_id) == (SIZE, 0)
    database.check_consistency(alice)


def test_batch_retry_returns_original_result_for_each_upload(database: Meta, alice: Caller) -> None:
    def asked() -> list[PlannedUpload]:
        return [plan_upload(alice, name, request_id=name) for name in ("a", "b", "c")]

    first = asked()
    begin(database, *first)
    results = commit(database, *first[:2])
    again = begin(database, *asked())
    assert again[:2] == results
    assert isinstance(again[2], StartedUpload), "it was left open: the new one takes its place"
    assert outcome_types(commit(database, first[2])) == [UploadEnded]
    assert database.used(alice.account_id) == (2 * SIZE, SIZE)


def test_rejected_retry_leaves_first_attempt_open(database: Meta, alice: Caller) -> None:
    first, again = plan_upload(alice, "a", request_id="r"), plan_upload(alice, "a", request_id="r", expected_version=3)
    begin(database, first)
    assert outcome_types(begin(database, again, plan_upload(alice, "b"))) == [VersionMoved, StartedUpload]
    assert outcome_types(commit(database, first)) == [UploadResult]


def test_batch_with_expired_leases_is_aborted_not_committed(database: Meta, alice: Caller) -> None:
    batch = [plan_upload(alice, "a"), plan_upload(alice, "b")]
    begin(database, *batch)
    database.age("upload", "lease_until_at", 2 * HOUR)
    assert outcome_types(commit(database, *batch)) == [UploadEnded, UploadEnded]
    expired_ids = database.run(uploads.find_expired, 10)
    assert sorted(expired_ids) == sorted(upload.upload_id for upload in batch)
    database.run(uploads.abort_all, expired_ids)
    assert database.used(alice.account_id) == (0, 0)
    assert file_names(database, alice) == []
    assert database.events("upload.abandoned") == 2


def test_upload_with_deleted_folder_or_missed_quorum_fails_alone(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "gone")
    batch = [plan_upload(alice, "a"), plan_upload(alice, "b", parent_id=folder), plan_upload(alice, "c")]
    begin(database, *batch)
    database.run(changes.trash, alice, folder)
    sent_uploads = [as_sent(batch[0]), as_sent(batch[1]), as_sent(batch[2], quorum=2)]
    assert outcome_types(database.run(upload_commit.commit_all, sent_uploads, KEEP)) == [
        UploadResult,
        UploadEnded,
        UploadEnded,
    ]
    assert file_names(database, alice) == ["a"]
    assert database.run(Receipt.select().count) == 0, "nothing stays of what failed half way"
    database.run(uploads.abort_all, [upload.upload_id for upload in batch])
    assert database.used(alice.account_id) == (SIZE, 0)
    database.check_consistency(alice)


@pytest.mark.parametrize(("permission", "kind"), [("read", ReadOnlyShare), ("write", StartedUpload)])
def test_batch_into_shared_folder_respects_share_permission(
    database: Meta, alice: Caller, bob: Caller, permission: str, kind: type
) -> None:
    folder, secret = database.mkdir(alice, "shared"), database.mkdir(alice, "secret")
    database.run(sharing.share, alice, folder, bob.email, Terms(permission, None))
    batch = [plan_upload(bob, "a", parent_id=folder), plan_upload(bob, "b", parent_id=secret), plan_upload(bob, "c")]
    assert outcome_types(begin(database, *batch)) == [kind, Missing, StartedUpload]
    opened = [upload for upload in batch if database.run(Upload.get_or_none, Upload.upload_id == upload.upload_id)]
    assert {*outcome_types(commit(database, *opened))} == {UploadResult}
    assert database.used(alice.account_id) == (SIZE if kind is StartedUpload else 0, 0)
    assert database.used(bob.account_id) == (SIZE, 0)


def test_concurrent_batches_into_same_drives_do_not_deadlock(
    database: Meta, alice: Caller, bob: Caller, postgres_deadlocks: Any
) -> None:
    alice_folder, bob_folder = database.mkdir(alice, "shared"), database.mkdir(bob, "shared")
    database.run(sharing.share, alice, alice_folder, bob.email, Terms("write", None))
    database.run(sharing.share, bob, bob_folder, alice.email, Terms("write", None))
    before = postgres_deadlocks()
    batches = [
        [plan_upload(person, f"{number}{person.email}{folder}", parent_id=folder) for folder in folders]
        for number in range(4)
        for person, folders in ((alice, [alice_folder, bob_folder]), (bob, [bob_folder, alice_folder]))
    ]
    for begun in database.race([partial(upload_start.begin_all, batch, HOUR, LIMITS) for batch in batches]):
        assert outcome_types(begun) == [StartedUpload, StartedUpload]
    commits = [partial(upload_commit.commit_all, [as_sent(upload) for upload in batch], KEEP) for batch in batches]
    for results in database.race(commits):
        assert outcome_types(results) == [UploadResult, UploadResult]
    assert postgres_deadlocks() == before
    assert database.used(alice.account_id) == (8 * SIZE, 0) == database.used(bob.account_id)


@pytest.fixture
def postgres_deadlocks(database: Meta, request: pytest.FixtureRequest) -> Any:
    """Return a function that counts the deadlocks in PostgreSQL's log. On SQLite it returns 0."""
    if not database.is_postgres:
        return lambda: 0
    log = request.getfixturevalue("postgres").folder / "log"
    return lambda: log.read_text(errors="replace").count("deadlock detected")
