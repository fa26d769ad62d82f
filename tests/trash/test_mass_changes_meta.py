"""Test that the owner is notified once when a device deletes or overwrites many files, and that the originals are
protected.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import auto_free, changes, mass_changes, saves, trash
from cloudgrpc.meta.files.copying import CopyTo
from cloudgrpc.meta.files.mass_changes import PATIENCE_US, QUIET_US
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.sharing import sharing
from support.metadata.meta_database import LIMITS, Meta
from trash.test_rewind_meta import rewinds_of

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def device(person: Caller) -> Caller:
    return replace(person, key=KeyScope("k1", "Laptop", is_confined=False, is_read_only=False))


def fill(database: Meta, person: Caller, files: int, size: int = 1, folder_id: str = "") -> list[str]:
    return [database.put(person, f"{size}-{number}", size, parent_id=folder_id) for number in range(files)]


def delete(database: Meta, person: Caller, entry_ids: list[str]) -> None:
    database.run(lambda: [changes.trash(person, entry_id) for entry_id in entry_ids])


def mails_after_a_pause(database: Meta, pause_us: int = QUIET_US) -> list[tuple[str, str]]:
    database.age("job", "due_at", pause_us, "kind = 'mass_change'")
    asyncio.run(rewinds_of(database).round())
    return database.rows("SELECT email, line FROM notice")


def test_one_mail_is_sent_and_only_the_deletions_of_the_device_are_undone(database: Meta, alice: Caller) -> None:
    by_hand, *file_ids = fill(database, alice, 16)
    delete(database, device(alice), file_ids[:6])
    assert not database.read(queue.is_any_due, jobs.MASS_CHANGE)
    assert mails_after_a_pause(database) == []
    delete(database, device(alice), file_ids[6:12])
    mail = [(alice.email, "Laptop: 12 files and folders (12 B)")]
    assert mails_after_a_pause(database) == mail
    delete(database, alice, [by_hand])
    delete(database, device(alice), file_ids[12:])
    assert mails_after_a_pause(database) == mail
    assert database.read(mass_changes.reported, device(alice)) == []
    (report,) = database.read(mass_changes.reported, alice)
    assert report.entry_count == 15
    restored, _ = database.run(trash.restore_since, alice, report.since_at, None, 99, LIMITS, key_id=report.key_id)
    assert restored.entries == 15
    assert [one.entry_id for one in database.read(trash.page, alice, None, 99)[0]] == [by_hand]
    assert database.read(mass_changes.reported, alice) == []
    delete(database, device(alice), file_ids)
    assert len(mails_after_a_pause(database)) == 2


def test_a_small_part_of_a_drive_and_deletions_by_hand_cause_no_mail(database: Meta, alice: Caller) -> None:
    file_ids = fill(database, alice, 45)
    delete(database, device(alice), file_ids[:10])
    assert mails_after_a_pause(database) == []
    delete(database, alice, file_ids[10:])
    assert mails_after_a_pause(database) == []
    assert database.rows("SELECT * FROM deleting_key") == []
    assert database.rows("SELECT * FROM job") == []


def test_the_owner_hears_of_a_guests_device_that_never_pauses(database: Meta, alice: Caller, bob: Caller) -> None:
    shared = database.mkdir(alice, "shared")
    inner = database.mkdir(alice, "inner", shared)
    fill(database, alice, 9, 100, inner)
    fill(database, alice, 35)
    database.run(sharing.share, alice, shared, bob.email, sharing.Terms("write", None))
    delete(database, device(bob), [database.mkdir(alice, "first", shared)])
    database.age("deleting_key", "began_at", PATIENCE_US)
    delete(database, device(bob), [inner])
    mails_after_a_pause(database, pause_us=0)
    assert [(one.device, one.size_bytes) for one in database.read(mass_changes.reported, alice)] == [(bob.email, 900)]
    assert database.rows("SELECT email FROM notice") == [(alice.email,)]
    database.run(trash.empty, alice, database.run(now), 9)
    assert database.read(mass_changes.reported, alice) == []


def overwrite(database: Meta, person: Caller, source_id: str, files: int, keep: int = 10) -> int:
    """Copy a file over the 100-byte files created by `fill`. Return how many copies were rejected."""
    targets = [CopyTo("", f"100-{number}", replace=True) for number in range(files)]
    limits, refused = replace(LIMITS, keep_versions=keep), 0
    for target in targets:
        try:
            database.run(saves.copy, person, source_id, target, limits)
        except QuotaExceeded:
            refused += 1
    return refused


def good_versions(database: Meta) -> int:
    return len(database.rows("SELECT 1 FROM version JOIN entry USING (entry_id) WHERE size_bytes = 100 AND name <> ''"))


@pytest.mark.parametrize("is_on", [True, False])
def test_a_filling_drive_refuses_mass_overwriting_and_keeps_the_good_versions(database: Meta, is_on: bool) -> None:
    ada = database.enroll(quota=3000 + 99 + 25 * 99)
    fill(database, ada, 30, 100)
    junk = database.put(ada, "junk", 99)
    database.run(auto_free.choose, ada, is_on=is_on)
    assert (overwrite(database, device(ada), junk, 30), good_versions(database)) == (5, 30)
    assert mails_after_a_pause(database) == [(ada.email, "Laptop: 25 files")]
    (report,) = database.read(mass_changes.reported, ada)
    assert report.overwritten_count == 25
    with pytest.raises(QuotaExceeded) as refusal:
        database.put(ada, "new", 500)
    assert ("are temporarily protected" in str(refusal.value)) == is_on
    with pytest.raises(QuotaExceeded, match="are temporarily protected because a device changed"):
        database.put(ada, "100-29", 100)
    database.run(mass_changes.dismiss, ada, report.key_id)
    assert overwrite(database, device(ada), junk, 30) == 0
    assert len(mails_after_a_pause(database)) == 1
    assert database.read(mass_changes.reported, ada) == []
    database.check_books(ada)


def test_the_version_limit_spares_the_good_versions_for_seven_days(database: Meta, alice: Caller) -> None:
    fill(database, alice, 12, 100)
    junk = database.put(alice, "junk", 101)
    for _ in range(4):
        overwrite(database, device(alice), junk, 12, keep=2)
    assert len(mails_after_a_pause(database)) == 1
    overwrite(database, device(alice), junk, 12, keep=2)
    assert good_versions(database) == 12
    database.age("deleting_key", "since_at", mass_changes.HOLD_US)
    database.sql("UPDATE deleting_key SET began_at = NULL")
    mails_after_a_pause(database)
    overwrite(database, alice, junk, 12, keep=2)
    assert good_versions(database) == 0


def test_deleted_files_do_not_make_room_for_their_encrypted_copies(database: Meta) -> None:
    ada = database.enroll(quota=1000)
    file_ids = fill(database, ada, 10, 100)
    database.run(auto_free.choose, ada, is_on=True)
    delete(database, device(ada), file_ids[:3])
    with pytest.raises(QuotaExceeded):
        database.put(ada, "a.locked", 101)
    assert mails_after_a_pause(database) == []
    database.put(ada, "an ordinary file", 101)
