"""Test that a file's versions are evicted when the owner's new version wouldn't otherwise fit, but only once the new
version is stored.
"""

from __future__ import annotations

import random
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.backup_allowance import MAX_FILE_BYTES
from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.gateway.meta.files import auto_free, changes, copying, storage_use, trash, versions
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import upload_commit, uploads
from cloudgrpc.gateway.meta.transfers.uploads import StoredUpload
from support.metadata.backup_keys import add_backup_key, version_sizes
from support.metadata.meta_database import KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

WITH_AND_WITHOUT_AUTO_FREE = pytest.mark.parametrize("is_on", [False, True], ids=["plain", "auto_free"])


def create_owner(database: Meta, *, is_on: bool = False) -> Caller:
    ada = database.enroll(quota=100)
    database.run(auto_free.set_enabled, ada, is_on=is_on)
    return ada


@pytest.mark.parametrize("way", ["upload", "truncate first", "copy", "version restore"])
def test_overwrite_never_evicts_the_version_that_it_replaces(database: Meta, way: str) -> None:
    ada = create_owner(database)
    sizes = {"truncate first": [60, 0], "version restore": [30, 60]}.get(way, [60])
    for size_bytes in sizes:
        file_id = database.put(ada, "film", *filter(None, [size_bytes]))
    if way == "copy":
        source_id = database.put(ada, "source", 30)
        save = partial(
            database.run, copying.copy, ada, source_id, copying.CopyTarget("", "film", replace=True), LIMITS, KEEP
        )
    elif way == "version restore":
        database.sql("UPDATE account SET quota_bytes = 85")
        database.sql("UPDATE version SET digest = version_id")
        save = partial(database.run, versions.restore, ada, file_id, 1, None, KEEP)
    else:
        save = partial(database.begin, ada, "film", 50)
    with pytest.raises(QuotaExceeded, match=r"needs [35]0 B, but only (40|10|0) B.*room for both"):
        save()
    assert version_sizes(database, ada, file_id) == sizes


def test_overwrite_is_rejected_if_automatic_freeing_is_turned_off_while_it_is_sent(database: Meta) -> None:
    ada = create_owner(database, is_on=True)
    database.put(ada, "film", 60)
    upload_id = database.begin(ada, "film", 50)
    database.send(upload_id, 0, 50)
    database.run(auto_free.set_enabled, ada, is_on=False)
    with pytest.raises(QuotaExceeded):
        database.commit(upload_id)


def test_backup_key_evicts_earlier_versions_if_the_replaced_one_is_not_enough(database: Meta) -> None:
    ada = create_owner(database)
    for size_bytes in (70, 10):
        file_id = database.put(ada, "film", size_bytes)
    database.put(add_backup_key(database, ada), "film", 50)
    assert (version_sizes(database, ada, file_id), database.used(ada.account_id)) == ([50], (50, 0))


@pytest.mark.parametrize("has_backup_key", [False, True], ids=["auto_free", "backup_key"])
def test_file_over_half_the_quota_can_be_overwritten_and_survives_failed_save(
    database: Meta, has_backup_key: bool
) -> None:
    ada = create_owner(database, is_on=not has_backup_key)
    file_id = database.put(ada, "film", 60)
    if has_backup_key:
        ada = add_backup_key(database, ada)
    failing = database.begin(ada, "film", 70)
    database.send(failing, 0, 35)
    database.run(uploads.abort, failing)
    with pytest.raises(QuotaExceeded):
        database.begin(ada, "film", MAX_FILE_BYTES + 1 if has_backup_key else 101)
    assert version_sizes(database, ada, file_id) == [60]
    database.put(ada, "film", 70)
    assert (version_sizes(database, ada, file_id), database.used(ada.account_id)) == ([70], (70, 0))
    database.check_consistency(ada)


def test_overwrite_evicts_only_necessary_versions_of_replaced_file(database: Meta) -> None:
    ada = create_owner(database)
    database.run(changes.trash, ada, database.put(ada, "old", 10))
    file_id = database.put(ada, "plan", 1)
    for size_bytes in (60, 2, 50):
        database.put(ada, "plan", size_bytes)
    assert version_sizes(database, ada, file_id) == [1, 2, 50]
    assert len(database.read(trash.list_page, ada, None, 9)[0]) == database.events("versions.ended") == 1


def test_auto_free_evicts_trash_and_replaced_version_together(database: Meta) -> None:
    ada = create_owner(database, is_on=True)
    database.run(changes.trash, ada, database.put(ada, "old", 40))
    file_id = database.put(ada, "film", 60)
    database.put(ada, "film", 100)
    assert (version_sizes(database, ada, file_id), database.used(ada.account_id)) == ([100], (100, 0))


def test_auto_free_empties_trash_only_with_owners_setting_and_owners_change(database: Meta, bob: Caller) -> None:
    ada = create_owner(database)
    database.run(changes.trash, ada, database.put(ada, "old", 40))
    for chooser, changer, used_bytes in ((bob, ada, 40), (ada, bob, 40), (ada, ada, 0)):
        database.run(auto_free.set_enabled, chooser, is_on=True)
        database.sql("UPDATE account SET quota_bytes = 30, overdrawn_quota_bytes = 30")
        database.run(auto_free.repay_overdraft, changer, ada.account_id, "/new")
        assert database.used(ada.account_id) == (used_bytes, 0)


def test_overwrite_evicts_several_versions_if_one_is_not_enough(database: Meta) -> None:
    ada = create_owner(database)
    for size_bytes in (30, 31, 32, 60):
        file_id = database.put(ada, "plan", size_bytes)
    assert version_sizes(database, ada, file_id) == [32, 60]


def test_copying_over_file_evicts_its_earlier_version(database: Meta) -> None:
    ada = create_owner(database)
    source_id, file_id = database.put(ada, "a", 40), database.put(ada, "b", 50)
    database.put(ada, "b", 5)
    database.run(copying.copy, ada, source_id, copying.CopyTarget("", "b", replace=True), LIMITS, KEEP)
    assert (version_sizes(database, ada, file_id), database.used(ada.account_id)) == ([5, 40], (85, 0))


def test_files_in_full_drive_can_be_replaced_in_one_batch(database: Meta) -> None:
    ada = create_owner(database, is_on=True)
    for name in "ab":
        database.put(ada, name, 50)
    begun = [database.begin(ada, name, 50) for name in "ab"]
    for upload_id in begun:
        database.send(upload_id, 0, 50)
    results = database.run(upload_commit.commit_all, [StoredUpload(item, [], "d" * 64, 1) for item in begun], KEEP)
    assert ([item.version for item in results], database.used(ada.account_id)) == ([2, 2], (100, 0))


def test_save_in_drive_over_quota_evicts_no_version(database: Meta) -> None:
    ada = create_owner(database)
    file_id, _ = database.put(ada, "a", 10), database.put(ada, "b", 79)
    database.put(ada, "a", 1)
    upload_id = database.begin(ada, "a", 20)
    database.send(upload_id, 0, 20)
    database.sql(f"UPDATE account SET quota_bytes = 50 WHERE account_id = '{ada.account_id}'")
    with pytest.raises(QuotaExceeded):
        database.commit(upload_id)
    assert version_sizes(database, ada, file_id) == [10, 1]


@WITH_AND_WITHOUT_AUTO_FREE
@pytest.mark.lengthy
def test_interleaved_saves_never_exceed_quota(database: Meta, is_on: bool) -> None:
    ada, rng, begun, stored = create_owner(database, is_on=is_on), random.Random(7), [], 0
    for _ in range(120):
        with suppress(QuotaExceeded):
            if len(begun) < 3 and rng.random() < 0.6:
                size = rng.randint(1, 50)
                begun.append(database.begin(ada, rng.choice("abc"), size))
                database.send(begun[-1], 0, size)
            elif begun:
                upload_id = begun.pop(rng.randrange(len(begun)))
                try:
                    stored += rng.random() < 0.8 and bool(database.commit(upload_id))
                finally:
                    database.run(uploads.abort, upload_id)
        assert max(database.used(ada.account_id)) <= 100
    assert stored > 15
    database.check_consistency(ada)


def create_edited_file(database: Meta, bob: Caller, *, is_on: bool) -> tuple[Caller, str, str]:
    """Return an owner, a shared folder, and a file with 35 bytes by the owner and then 50 by Bob."""
    ada = create_owner(database, is_on=is_on)
    folder = database.mkdir(ada, "work")
    database.run(sharing.share, ada, folder, bob.email, sharing.Terms("write", None))
    database.put(ada, "plan", 35, parent_id=folder)
    return ada, folder, database.put(bob, "plan", 50, parent_id=folder)


@WITH_AND_WITHOUT_AUTO_FREE
@pytest.mark.parametrize("has_backup_key", [False, True], ids=["session", "backup_key"])
def test_overwrite_never_evicts_someone_elses_latest_version(
    database: Meta, bob: Caller, is_on: bool, has_backup_key: bool
) -> None:
    ada, folder, file_id = create_edited_file(database, bob, is_on=is_on)
    writer = add_backup_key(database, ada) if has_backup_key else ada
    with pytest.raises(QuotaExceeded, match="room for both"):
        database.begin(writer, "plan", MAX_FILE_BYTES + 1 if has_backup_key else 55, parent_id=folder)
    upload_id = database.begin(writer, "plan", 45, parent_id=folder)
    database.send(upload_id, 0, 45)
    assert database.commit(upload_id).dropped_versions == 1
    assert version_sizes(database, ada, file_id) == [50, 45]
    database.check_consistency(ada)


def test_backup_key_uses_its_allowance_instead_of_evicting_someone_elses_latest_version(database: Meta, bob: Caller):
    ada, folder, file_id = create_edited_file(database, bob, is_on=True)
    database.put(add_backup_key(database, ada), "plan", 55, parent_id=folder)
    assert version_sizes(database, ada, file_id)[-2:] == [50, 55]


def test_upload_is_rejected_if_someone_else_saves_while_it_is_sent(database: Meta, bob: Caller) -> None:
    ada, folder, file_id = create_edited_file(database, bob, is_on=True)
    database.run(versions.delete, ada, file_id, 1)
    database.put(ada, "plan", 1, parent_id=folder)
    by_bob = database.begin(bob, "plan", 45, parent_id=folder)
    database.send(by_bob, 0, 45)
    by_ada = database.begin(ada, "plan", 55, parent_id=folder)
    database.send(by_ada, 0, 55)
    database.commit(by_bob)
    database.sql(f"UPDATE account SET quota_bytes = 99 WHERE account_id = '{ada.account_id}'")
    with pytest.raises(QuotaExceeded):
        database.commit(by_ada)
    assert version_sizes(database, ada, file_id) == [50, 1, 45]


@WITH_AND_WITHOUT_AUTO_FREE
def test_copying_over_a_file_never_evicts_someone_elses_latest(database: Meta, bob: Caller, is_on: bool) -> None:
    ada, folder, file_id = create_edited_file(database, bob, is_on=is_on)
    database.sql(f"UPDATE account SET quota_bytes = 155 WHERE account_id = '{ada.account_id}'")
    source_id = database.put(ada, "source", 55)
    with pytest.raises(QuotaExceeded):
        database.run(copying.copy, ada, source_id, copying.CopyTarget(folder, "plan", replace=True), LIMITS, KEEP)
    assert version_sizes(database, ada, file_id) == [35, 50]


def test_auto_free_deletes_nothing_in_a_drive_that_is_already_over_quota(database: Meta) -> None:
    ada = create_owner(database, is_on=True)
    database.run(changes.trash, ada, database.put(ada, "first", 90))
    # An earlier overdraft must leave no permission behind.
    database.run(changes.trash, ada, database.put(ada, "old", 45))
    empty_id = database.put(ada, "empty")
    database.sql("UPDATE account SET quota_bytes = 12")
    with pytest.raises(QuotaExceeded):
        database.put(ada, "byte", 1)
    database.run(copying.copy, ada, empty_id, copying.CopyTarget("", "copy"), LIMITS, KEEP)
    assert [item.name for item in database.read(trash.list_page, ada, None, 9)[0]] == ["old"]
    assert database.read(storage_use.get_summary, ada.account_id).freeable_bytes == 0
    assert database.rows("SELECT overdrawn_quota_bytes FROM account") == [(None,)]
