"""The owner hears once of a device that deletes much, and one call brings back what that device deleted."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.meta.files import changes, mass_deletions, sharing, trash
from cloudgrpc.meta.files.mass_deletions import PATIENCE_US, QUIET_US
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def device(person: Caller) -> Caller:
    return replace(person, key=KeyScope("k1", "Laptop", is_confined=False, is_read_only=False))


def fill(database: Meta, person: Caller, files: int, size: int = 1, folder_id: str = "") -> list[str]:
    return [database.put(person, f"{size}-{number}", size, parent_id=folder_id) for number in range(files)]


def delete(database: Meta, person: Caller, entry_ids: list[str]) -> None:
    database.run(lambda: [changes.trash(person, entry_id) for entry_id in entry_ids])


def mails_after_a_pause(database: Meta) -> list[tuple[str, str]]:
    database.age("deleting_key", "check_at", QUIET_US)
    while due := database.read(mass_deletions.due):
        database.run(mass_deletions.check, *due)
    return database.rows("SELECT email, line FROM notice")


def test_one_mail_is_sent_and_only_the_deletions_of_the_device_are_undone(database: Meta, alice: Caller) -> None:
    by_hand, *file_ids = fill(database, alice, 16)
    delete(database, device(alice), file_ids[:6])
    assert database.read(mass_deletions.due) is None
    assert mails_after_a_pause(database) == []
    delete(database, device(alice), file_ids[6:12])
    mail = [(alice.email, "Laptop: 12 files and folders / fichiers et dossiers (12 B)")]
    assert mails_after_a_pause(database) == mail
    delete(database, alice, [by_hand])
    delete(database, device(alice), file_ids[12:])
    assert mails_after_a_pause(database) == mail
    assert database.read(mass_deletions.reported, device(alice)) == []
    (report,) = database.read(mass_deletions.reported, alice)
    assert report.entry_count == 15
    restored, _ = database.run(trash.restore_since, alice, report.since_at, None, 99, LIMITS, key_id=report.key_id)
    assert restored.entries == 15
    assert [one.entry_id for one in database.read(trash.page, alice, None, 99)[0]] == [by_hand]
    assert database.read(mass_deletions.reported, alice) == []
    delete(database, device(alice), file_ids)
    assert len(mails_after_a_pause(database)) == 2


def test_a_small_part_of_a_drive_and_deletions_by_hand_cause_no_mail(database: Meta, alice: Caller) -> None:
    file_ids = fill(database, alice, 45)
    delete(database, device(alice), file_ids[:10])
    assert mails_after_a_pause(database) == []
    delete(database, alice, file_ids[10:])
    assert mails_after_a_pause(database) == []
    assert database.rows("SELECT * FROM deleting_key") == []


def test_the_owner_hears_of_a_guests_device_that_never_pauses(database: Meta, alice: Caller, bob: Caller) -> None:
    shared = database.mkdir(alice, "shared")
    inner = database.mkdir(alice, "inner", shared)
    fill(database, alice, 9, 100, inner)
    fill(database, alice, 35)
    database.run(sharing.share, alice, shared, bob.email, sharing.Terms("write", None))
    delete(database, device(bob), [inner])
    database.age("deleting_key", "began_at", PATIENCE_US)
    database.run(mass_deletions.check, *database.read(mass_deletions.due))
    assert [(one.device, one.size_bytes) for one in database.read(mass_deletions.reported, alice)] == [(bob.email, 900)]
    assert database.rows("SELECT email FROM notice") == [(alice.email,)]
    database.run(changes.purge, alice, inner)
    assert database.read(mass_deletions.reported, alice) == []
