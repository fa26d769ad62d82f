"""Test that a change that evicts an old version only needs quota for the size difference, on both database engines."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.gateway.meta.files import changes, copying, versions
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import uploads
from support.metadata.meta_database import KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

SIZE = 520


def create_full_account(database: Meta, *names: str, spare: int = 0) -> tuple[Caller, list[str]]:
    alice = database.enroll(quota=len(names) * KEEP * SIZE + spare)
    files = {name: database.put(alice, name, SIZE) for name in names * KEEP}
    return alice, list(files.values())


def add_member(database: Meta, owner: Caller, entry_id: str) -> Caller:
    """Return a member with write access to an entry.

    Versions are only evicted to free up quota for their owner's changes.
    """
    member = database.enroll()
    database.run(sharing.share, owner, entry_id, member.email, sharing.Terms("write", None))
    return member


def test_files_can_be_replaced_concurrently_at_quota_limit(database: Meta) -> None:
    alice, (file_id, _) = create_full_account(database, "a", "b", spare=1)
    with pytest.raises(QuotaExceeded, match="needs 2 B, but only 1 B"):
        database.begin(add_member(database, alice, file_id), "a", SIZE + 2, parent_id=file_id)
    begun = {size: database.begin(alice, name, size) for name, size in (("a", SIZE), ("b", SIZE + 1))}
    for size, upload_id in begun.items():
        database.send(upload_id, 0, size)
        database.commit(upload_id)
    assert database.used(alice.account_id) == (2 * KEEP * SIZE + 1, 0)
    database.check_consistency(alice)


def test_old_version_gives_credit_to_one_upload_and_survives_its_failure(database: Meta) -> None:
    alice, (file_id,) = create_full_account(database, "a")
    first = database.begin(alice, "a", SIZE)
    with pytest.raises(QuotaExceeded):
        database.begin(add_member(database, alice, file_id), "a", SIZE, parent_id=file_id)
    database.run(uploads.abort, first)
    assert len(database.chunks_of(file_id)) == KEEP
    database.put(alice, "a", SIZE)


def test_commit_is_rejected_if_upload_no_longer_evicts_version(database: Meta) -> None:
    alice, (file_id,) = create_full_account(database, "a")
    upload_id = database.begin(alice, "a", SIZE)
    database.send(upload_id, 0, SIZE)
    database.run(changes.move, alice, file_id, changes.MoveTarget(None, "renamed"), LIMITS)
    with pytest.raises(QuotaExceeded):
        database.commit(upload_id)
    database.check_consistency(alice)


def test_version_restore_and_copy_over_file_work_at_quota_limit(database: Meta) -> None:
    alice, (file_id, _) = create_full_account(database, "a", "b")
    database.sql("UPDATE version SET mime_type = 'other/content' WHERE number = 1")
    assert database.run(versions.restore, alice, file_id, 1, None, KEEP) == KEEP + 1
    database.run(copying.copy, alice, file_id, copying.CopyTarget("", "b", replace=True), LIMITS, KEEP)
    assert database.used(alice.account_id) == (2 * KEEP * SIZE, 0)


@pytest.mark.lengthy
@pytest.mark.parametrize("loss", ["version", "file", "folder", "overwrite"])
def test_credit_is_withdrawn_when_its_version_is_deleted(database: Meta, loss: str) -> None:
    alice = database.enroll(quota=SIZE)
    folder = database.mkdir(alice, "folder")
    file_id = database.put(alice, "a", SIZE, parent_id=folder)
    for _ in range(KEEP - 1):
        database.put(alice, "a", parent_id=folder)
    database.begin(alice, "a", SIZE, parent_id=folder)
    if loss == "version":
        database.run(versions.delete, alice, file_id, 1)
    elif loss == "overwrite":
        database.put(alice, "a", parent_id=folder)
    else:
        database.run(changes.purge, alice, file_id if loss == "file" else folder)
    assert database.used(alice.account_id) == (0, SIZE)
    with pytest.raises(QuotaExceeded, match="only 0 B"):
        database.begin(alice, "other", 1)


def test_upload_with_withdrawn_credit_commits_into_freed_storage(database: Meta) -> None:
    alice, (file_id,) = create_full_account(database, "a")
    upload_id = database.begin(alice, "a", SIZE)
    database.send(upload_id, 0, SIZE)
    database.run(versions.delete, alice, file_id, 1)
    database.commit(upload_id)
    assert database.used(alice.account_id) == (KEEP * SIZE, 0)


def test_version_credit_cannot_be_reused_for_successive_uploads(database: Meta) -> None:
    alice = database.enroll(quota=SIZE)
    empty, file_id = database.put(alice, "empty"), database.put(alice, "a", SIZE)
    for _ in range(KEEP - 1):
        database.put(alice, "a")
    database.begin(alice, "a", SIZE)
    database.run(versions.delete, alice, file_id, KEEP - 1)
    database.run(copying.copy, alice, empty, copying.CopyTarget("", "a", replace=True), LIMITS, KEEP)
    with pytest.raises(QuotaExceeded):
        database.begin(alice, "a", SIZE)
