"""Test that a change that evicts an old version only needs quota for the size difference, on both database engines."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.meta.files import changes, copying, versions
from cloudgrpc.meta.sharing import sharing
from cloudgrpc.meta.transfers import uploads
from support.metadata.meta_database import KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

SIZE = 520


def at_the_limit(database: Meta, *names: str, spare: int = 0) -> tuple[Caller, list[str]]:
    alice = database.enroll(quota=len(names) * KEEP * SIZE + spare)
    files = {name: database.put(alice, name, SIZE) for name in names * KEEP}
    return alice, list(files.values())


def member_of(database: Meta, owner: Caller, entry_id: str) -> Caller:
    """Return a member with write access to an entry.

    Versions are only evicted to free up quota for their owner's changes.
    """
    member = database.enroll()
    database.run(sharing.share, owner, entry_id, member.email, sharing.Terms("write", None))
    return member


def test_files_are_replaced_at_the_limit_also_several_at_once(database: Meta) -> None:
    alice, (file_id, _) = at_the_limit(database, "a", "b", spare=1)
    with pytest.raises(QuotaExceeded, match="needs 2 B, but only 1 B"):
        database.begin(member_of(database, alice, file_id), "a", SIZE + 2, parent_id=file_id)
    begun = {size: database.begin(alice, name, size) for name, size in (("a", SIZE), ("b", SIZE + 1))}
    for size, upload_id in begun.items():
        database.send(upload_id, 0, size)
        database.commit(upload_id)
    assert database.used(alice.account_id) == (2 * KEEP * SIZE + 1, 0)
    database.check_books(alice)


def test_an_old_version_pays_for_one_upload_and_outlives_its_failure(database: Meta) -> None:
    alice, (file_id,) = at_the_limit(database, "a")
    first = database.begin(alice, "a", SIZE)
    with pytest.raises(QuotaExceeded):
        database.begin(member_of(database, alice, file_id), "a", SIZE, parent_id=file_id)
    database.run(uploads.abandon, first)
    assert len(database.chunks_of(file_id)) == KEEP
    database.put(alice, "a", SIZE)


def test_an_upload_that_no_longer_pushes_out_its_version_is_refused(database: Meta) -> None:
    alice, (file_id,) = at_the_limit(database, "a")
    upload_id = database.begin(alice, "a", SIZE)
    database.send(upload_id, 0, SIZE)
    database.run(changes.move, alice, file_id, changes.Move(None, "renamed"), LIMITS)
    with pytest.raises(QuotaExceeded):
        database.commit(upload_id)
    database.check_books(alice)


def test_a_version_is_restored_and_a_file_copied_over_another_at_the_limit(database: Meta) -> None:
    alice, (file_id, _) = at_the_limit(database, "a", "b")
    database.sql("UPDATE version SET mime_type = 'other/content' WHERE number = 1")
    assert database.run(versions.restore, alice, file_id, 1, None, KEEP) == KEEP + 1
    database.run(copying.copy, alice, file_id, copying.CopyTo("", "b", replace=True), LIMITS, KEEP)
    assert database.used(alice.account_id) == (2 * KEEP * SIZE, 0)


@pytest.mark.parametrize("loss", ["version", "file", "folder", "overwrite"])
def test_a_credit_ends_with_the_version_that_gave_it(database: Meta, loss: str) -> None:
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


def test_an_upload_whose_credit_has_ended_is_committed_into_the_storage_that_became_free(database: Meta) -> None:
    alice, (file_id,) = at_the_limit(database, "a")
    upload_id = database.begin(alice, "a", SIZE)
    database.send(upload_id, 0, SIZE)
    database.run(versions.delete, alice, file_id, 1)
    database.commit(upload_id)
    assert database.used(alice.account_id) == (KEEP * SIZE, 0)


def test_one_version_does_not_pay_for_upload_after_upload(database: Meta) -> None:
    alice = database.enroll(quota=SIZE)
    empty, file_id = database.put(alice, "empty"), database.put(alice, "a", SIZE)
    for _ in range(KEEP - 1):
        database.put(alice, "a")
    database.begin(alice, "a", SIZE)
    database.run(versions.delete, alice, file_id, KEEP - 1)
    database.run(copying.copy, alice, empty, copying.CopyTo("", "a", replace=True), LIMITS, KEEP)
    with pytest.raises(QuotaExceeded):
        database.begin(alice, "a", SIZE)
