"""Test that the owner is notified once when a device deletes or overwrites many files, and that the originals are
protected.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.gateway.meta.db import is_postgres, now
from cloudgrpc.gateway.meta.files import auto_free, changes, mass_changes, saves, trash
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.mass_changes import DEBOUNCE_US, MAX_WAIT_US
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata import large_folder
from support.metadata.meta_database import LIMITS, Meta
from support.metadata.query_cost import measure_work
from trash.test_rewind_meta import make_rewinds

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def as_device(person: Caller) -> Caller:
    return replace(person, key=KeyScope("k1", "Laptop", is_confined=False, is_read_only=False))


def fill(database: Meta, person: Caller, files: int, size: int = 1, folder_id: str = "") -> list[str]:
    return [database.put(person, f"{size}-{number}", size, parent_id=folder_id) for number in range(files)]


def delete(database: Meta, person: Caller, entry_ids: list[str]) -> None:
    database.run(lambda: [changes.trash(person, entry_id) for entry_id in entry_ids])


def emails_after_pause(database: Meta, pause_us: int = DEBOUNCE_US) -> list[tuple[str, str]]:
    database.age("job", "due_at", pause_us, "kind = 'mass_change'")
    asyncio.run(make_rewinds(database).run_maintenance())
    return database.rows("SELECT email, line FROM notice")


def test_mass_deletion_sends_one_email_and_undo_restores_only_device_deletions(database: Meta, alice: Caller) -> None:
    by_hand, *file_ids = fill(database, alice, 16)
    delete(database, as_device(alice), file_ids[:6])
    assert not database.read(queue.is_any_due, jobs.MASS_CHANGE)
    assert emails_after_pause(database) == []
    delete(database, as_device(alice), file_ids[6:12])
    emails = [(alice.email, "Laptop: 12 files and folders (12 B)")]
    assert emails_after_pause(database) == emails
    delete(database, alice, [by_hand])
    delete(database, as_device(alice), file_ids[12:])
    assert emails_after_pause(database) == emails
    assert database.read(mass_changes.list_open_reports, as_device(alice)) == []
    (report,) = database.read(mass_changes.list_open_reports, alice)
    assert report.entry_count == 15
    restored, _ = database.run(trash.restore_since, alice, report.since_at, None, 99, LIMITS, key_id=report.key_id)
    assert restored.entries == 15
    assert [item.entry_id for item in database.read(trash.list_page, alice, None, 99)[0]] == [by_hand]
    assert database.read(mass_changes.list_open_reports, alice) == []
    delete(database, as_device(alice), file_ids)
    assert len(emails_after_pause(database)) == 2


def test_small_or_manual_deletions_send_no_email(database: Meta, alice: Caller) -> None:
    file_ids = fill(database, alice, 45)
    delete(database, as_device(alice), file_ids[:10])
    assert emails_after_pause(database) == []
    delete(database, alice, file_ids[10:])
    assert emails_after_pause(database) == []
    assert database.rows("SELECT * FROM deleting_key") == []
    assert database.rows("SELECT * FROM job") == []


def test_continuous_deletions_by_guest_device_are_reported_to_owner(database: Meta, alice: Caller, bob: Caller) -> None:
    shared = database.mkdir(alice, "shared")
    inner = database.mkdir(alice, "inner", shared)
    fill(database, alice, 9, 100, inner)
    fill(database, alice, 35)
    database.run(sharing.share, alice, shared, bob.email, sharing.Terms("write", None))
    delete(database, as_device(bob), [database.mkdir(alice, "first", shared)])
    database.age("deleting_key", "began_at", MAX_WAIT_US)
    delete(database, as_device(bob), [inner])
    emails_after_pause(database, pause_us=0)
    assert [(item.device, item.size_bytes) for item in database.read(mass_changes.list_open_reports, alice)] == [
        (bob.email, 900)
    ]
    assert database.rows("SELECT email FROM notice") == [(alice.email,)]
    database.run(trash.empty, alice, database.run(now), 9)
    assert database.read(mass_changes.list_open_reports, alice) == []


def share_folder(database: Meta, owner: Caller, member: Caller, name: str) -> str:
    folder_id = database.mkdir(owner, name)
    database.run(sharing.share, owner, folder_id, member.email, sharing.Terms("write", None))
    return folder_id


@pytest.mark.parametrize("order", ["files first", "whole folder"])
def test_member_emptying_small_shared_folder_is_reported_with_its_name(
    database: Meta, alice: Caller, bob: Caller, order: str
) -> None:
    fill(database, alice, 45, size=10)
    lessons = database.mkdir(alice, "Lessons", share_folder(database, alice, bob, "Class"))
    file_ids = fill(database, alice, 11, folder_id=lessons)
    delete(database, as_device(bob), [*file_ids, lessons] if order == "files first" else [lessons])
    assert emails_after_pause(database) == [(alice.email, f"{bob.email}: 12 files and folders (11 B) from /Class")]
    assert [report.entry_count for report in database.read(mass_changes.list_open_reports, alice)] == [12]


@pytest.mark.parametrize(("deleter", "kept_count"), [("member", 31), ("owner", 0)])
def test_shared_folder_alarm_ignores_small_share_of_folder_and_owner_device(
    database: Meta, alice: Caller, bob: Caller, deleter: str, kept_count: int
) -> None:
    fill(database, alice, 35, size=10)
    file_ids = fill(database, alice, 10 + kept_count, folder_id=share_folder(database, alice, bob, "Class"))
    delete(database, as_device(bob if deleter == "member" else alice), file_ids[:10])
    assert emails_after_pause(database) == []


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_mass_change_check_does_not_read_folder_contents_in_write(new_database: Meta) -> None:
    def measure_check(file_count: int) -> int:
        owner = new_database.enroll()
        folder_id = new_database.mkdir(owner, "deleted")
        kept_id = new_database.mkdir(owner, "kept")
        file_id = new_database.put(owner, "original", 1, parent_id=kept_id)
        for statement in large_folder.clone_statements(file_id, [folder_id, kept_id], 2 * file_count):
            new_database.sql(statement)
        if new_database.read(is_postgres):
            new_database.sql("ANALYZE")  # as autovacuum would, or the plans could still be those of an empty table
        delete(new_database, as_device(owner), [folder_id])
        subject = mass_changes.make_job_subject(owner.account_id, "k1")
        counted = new_database.read(mass_changes.prepare_check_job, subject)
        work = new_database.run(measure_work, partial(mass_changes.run_check_job, subject, counted))
        (report,) = new_database.read(mass_changes.list_open_reports, owner)
        assert (report.entry_count, report.size_bytes) == (file_count + 1, file_count)
        return work

    small_work = measure_check(20)
    assert measure_check(520) < small_work + 500


def test_mass_change_check_sees_changes_made_after_folders_were_counted(database: Meta, alice: Caller) -> None:
    shrunk, restored, late = (database.mkdir(alice, name) for name in ("shrunk", "restored", "late"))
    rescued_id, *_ = fill(database, alice, 12, 1, database.mkdir(alice, "inner", shrunk))
    fill(database, alice, 1, 100, restored)
    fill(database, alice, 1, 1000, late)
    delete(database, as_device(alice), [shrunk, restored])
    subject = mass_changes.make_job_subject(alice.account_id, "k1")
    counted = database.read(mass_changes.prepare_check_job, subject)
    assert counted.keys() == {shrunk, restored}

    database.run(trash.restore, alice, rescued_id, trash.RestoreTarget(""), LIMITS)
    database.run(trash.restore, alice, restored, trash.RestoreTarget(None), LIMITS)
    delete(database, as_device(alice), [late])
    database.run(mass_changes.run_check_job, subject, counted)
    (report,) = database.read(mass_changes.list_open_reports, alice)
    assert (report.entry_count, report.size_bytes) == (15, 1011)


def overwrite(database: Meta, person: Caller, source_id: str, files: int, keep: int = 10) -> int:
    """Copy a file over the 100-byte files created by `fill`. Return how many copies were rejected."""
    targets = [CopyTarget("", f"100-{number}", replace=True) for number in range(files)]
    limits, rejected = replace(LIMITS, get_keep_versions=lambda: keep), 0
    for target in targets:
        try:
            database.run(saves.copy, person, source_id, target, limits)
        except QuotaExceeded:
            rejected += 1
    return rejected


def count_good_versions(database: Meta) -> int:
    is_good = "size_bytes = 100 AND name <> '' AND NOT is_extra"
    return len(database.rows(f"SELECT 1 FROM version JOIN entry USING (entry_id) WHERE {is_good}"))


@pytest.mark.lengthy
@pytest.mark.parametrize("is_on", [True, False])
def test_mass_overwrite_of_nearly_full_drive_is_rejected_and_keeps_good_versions(database: Meta, is_on: bool) -> None:
    ada = database.enroll(quota=3000 + 99 + 25 * 99)
    fill(database, ada, 30, 100)
    junk = database.put(ada, "junk", 99)
    database.run(auto_free.set_enabled, ada, is_on=is_on)
    assert (overwrite(database, as_device(ada), junk, 30), count_good_versions(database)) == (5, 30)
    assert emails_after_pause(database) == [(ada.email, "Laptop: 25 files")]
    (report,) = database.read(mass_changes.list_open_reports, ada)
    assert report.overwritten_count == 25
    with pytest.raises(QuotaExceeded) as excinfo:
        database.put(ada, "new", 500)
    assert ("are temporarily protected" in str(excinfo.value)) == is_on
    with pytest.raises(QuotaExceeded, match="are temporarily protected because a device changed"):
        database.put(ada, "100-29", 100)
    database.run(mass_changes.dismiss, ada, report.key_id)
    # Only automatic freeing takes the version that is being replaced.
    assert overwrite(database, as_device(ada), junk, 30) == (0 if is_on else 5)
    assert len(emails_after_pause(database)) == 1
    assert database.read(mass_changes.list_open_reports, ada) == []
    database.check_consistency(ada)


@pytest.mark.lengthy
def test_version_limit_keeps_protected_versions_for_seven_days(database: Meta, alice: Caller) -> None:
    fill(database, alice, 12, 100)
    junk = database.put(alice, "junk", 101)
    for _ in range(4):
        overwrite(database, as_device(alice), junk, 12, keep=2)
    assert len(emails_after_pause(database)) == 1
    overwrite(database, as_device(alice), junk, 12, keep=2)
    assert count_good_versions(database) == 12
    database.age("deleting_key", "since_at", mass_changes.HOLD_US)
    database.sql("UPDATE deleting_key SET began_at = NULL")
    emails_after_pause(database)
    overwrite(database, alice, junk, 12, keep=2)
    assert count_good_versions(database) == 0


def test_auto_free_does_not_purge_deleted_files_for_their_encrypted_copies(database: Meta) -> None:
    ada = database.enroll(quota=1000)
    file_ids = fill(database, ada, 10, 100)
    database.run(auto_free.set_enabled, ada, is_on=True)
    delete(database, as_device(ada), file_ids[:3])
    with pytest.raises(QuotaExceeded):
        database.put(ada, "a.locked", 101)
    assert emails_after_pause(database) == []
    database.put(ada, "an ordinary file", 101)
