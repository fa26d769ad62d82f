"""Test that a file's versions are evicted when the owner's new version wouldn't otherwise fit, but only once the new
version is stored.
"""

from __future__ import annotations

import random
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.meta.files import auto_free, changes, copying, trash, versions
from cloudgrpc.meta.transfers import committing, uploads
from support.metadata.meta_database import KEEP, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

EITHER = pytest.mark.parametrize("is_on", [False, True], ids=["plain", "auto_free"])


def sizes(database: Meta, person: Caller, file_id: str) -> list[int]:
    return [one.size_bytes for one in reversed(database.read(versions.page, person, file_id, None, 99)[0])]


def owner(database: Meta, *, is_on: bool = False) -> Caller:
    ada = database.enroll(quota=100)
    database.run(auto_free.choose, ada, is_on=is_on)
    return ada


@EITHER
def test_a_file_above_half_the_quota_is_saved_again_and_outlives_a_failed_save(database: Meta, is_on: bool) -> None:
    ada = owner(database, is_on=is_on)
    file_id = database.put(ada, "film", 60)
    failing = database.begin(ada, "film", 70)
    database.send(failing, 0, 35)
    database.run(uploads.abandon, failing)
    with pytest.raises(QuotaExceeded):
        database.begin(ada, "film", 101)
    assert sizes(database, ada, file_id) == [60]
    database.put(ada, "film", 70)
    assert (sizes(database, ada, file_id), database.used(ada.account_id)) == ([70], (70, 0))
    database.check_books(ada)


def test_only_the_needed_versions_of_the_replaced_file_go(database: Meta) -> None:
    ada = owner(database)
    database.run(changes.trash, ada, database.put(ada, "old", 10))
    file_id = database.put(ada, "plan", 1)
    database.put(ada, "plan", 60)
    database.put(ada, "plan", 50)
    assert sizes(database, ada, file_id) == [1, 50]
    assert len(database.read(trash.page, ada, None, 9)[0]) == database.events("versions.ended") == 1


def test_with_auto_free_the_trash_and_the_replaced_version_make_way_together(database: Meta) -> None:
    ada = owner(database, is_on=True)
    database.run(changes.trash, ada, database.put(ada, "old", 40))
    file_id = database.put(ada, "film", 60)
    database.put(ada, "film", 100)
    assert (sizes(database, ada, file_id), database.used(ada.account_id)) == ([100], (100, 0))


def test_only_the_owners_own_choice_and_own_change_empty_her_trash(database: Meta, bob: Caller) -> None:
    ada = owner(database)
    database.run(changes.trash, ada, database.put(ada, "old", 40))
    database.sql("UPDATE account SET quota_bytes = 30")
    for chooser, changer, used_bytes in ((bob, ada, 40), (ada, bob, 40), (ada, ada, 0)):
        database.run(auto_free.choose, chooser, is_on=True)
        database.run(auto_free.repay, changer, ada.account_id, "/new")
        assert database.used(ada.account_id) == (used_bytes, 0)


def test_several_versions_make_way_if_one_is_not_enough(database: Meta) -> None:
    ada = owner(database)
    for size_bytes in (30, 31, 32, 60):
        file_id = database.put(ada, "plan", size_bytes)
    assert sizes(database, ada, file_id) == [32, 60]


def test_a_copy_over_a_file_makes_its_version_go(database: Meta) -> None:
    ada = owner(database)
    source_id, file_id = database.put(ada, "a", 40), database.put(ada, "b", 50)
    database.run(copying.copy, ada, source_id, copying.CopyTo("", "b", replace=True), LIMITS, KEEP)
    assert (sizes(database, ada, file_id), database.used(ada.account_id)) == ([40], (80, 0))


def test_files_of_a_full_drive_are_replaced_in_one_batch(database: Meta) -> None:
    ada = owner(database)
    for name in "ab":
        database.put(ada, name, 50)
    begun = [database.begin(ada, name, 50) for name in "ab"]
    for upload_id in begun:
        database.send(upload_id, 0, 50)
    answers = database.run(committing.commit_all, [committing.Sent(one, [], "d" * 64, 1) for one in begun], KEEP)
    assert ([one.version for one in answers], database.used(ada.account_id)) == ([2, 2], (100, 0))


def test_a_drive_over_its_quota_loses_no_version_to_a_save(database: Meta) -> None:
    ada = owner(database)
    file_id, _ = database.put(ada, "a", 10), database.put(ada, "b", 80)
    upload_id = database.begin(ada, "a", 20)
    database.send(upload_id, 0, 20)
    database.sql(f"UPDATE account SET quota_bytes = 50 WHERE account_id = '{ada.account_id}'")
    with pytest.raises(QuotaExceeded):
        database.commit(upload_id)
    assert sizes(database, ada, file_id) == [10]


@EITHER
@pytest.mark.lengthy
def test_interleaved_saves_never_leave_more_stored_than_the_quota(database: Meta, is_on: bool) -> None:
    ada, chance, begun, stored = owner(database, is_on=is_on), random.Random(7), [], 0
    for _ in range(120):
        with suppress(QuotaExceeded):
            if len(begun) < 3 and chance.random() < 0.6:
                size = chance.randint(1, 50)
                begun.append(database.begin(ada, chance.choice("abc"), size))
                database.send(begun[-1], 0, size)
            elif begun:
                upload_id = begun.pop(chance.randrange(len(begun)))
                try:
                    stored += chance.random() < 0.8 and bool(database.commit(upload_id))
                finally:
                    database.run(uploads.abandon, upload_id)
        assert max(database.used(ada.account_id)) <= 100
    assert stored > 15
    database.check_books(ada)
