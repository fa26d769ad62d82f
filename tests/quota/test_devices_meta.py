"""Test that the owner is notified once about a full drive, a rejected device or an inactive phone, and is told how much
storage to add.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudgrpc.core.accounts.access_keys import KeyTerms
from cloudgrpc.core.accounts.quota import Shortage
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.nodes.peers import Visitor
from cloudgrpc.errors import InvalidField, QuotaExceeded
from cloudgrpc.meta.accounts import access_keys, backup_reminders, devices, key_holders, quota
from cloudgrpc.meta.clock.models import Downtime
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import auto_free, changes
from cloudgrpc.meta.models import new_id
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def connect(database: Meta, owner: Caller, name: str = "Android", client: str = "Nextcloud-android/34.1.0") -> Caller:
    digest = new_id()
    database.run(access_keys.create, owner.account_id, KeyTerms(name, is_for_device=True), digest, LIMITS)
    database.run(key_holders.touch, digest, Visitor("", "", client))
    database.sql("DELETE FROM notice WHERE kind = 'device_added'")
    return database.read(key_holders.find, digest)


def refuse(database: Meta, device: Caller, name: str, size: int) -> None:
    with pytest.raises(QuotaExceeded) as refusal:
        database.begin(device, name, size)
    database.run(devices.note_refused, device, name, refusal.value)


def missing(database: Meta, device: Caller) -> list[str]:
    return sorted(one.name for one in database.read(devices.backups, device.account_id)[device.key.key_id].missing)


def new_mails(database: Meta) -> list[tuple[str, str]]:
    for account_id in database.read(devices.to_check):
        database.run(devices.check, account_id)
    assert database.read(devices.to_check) == []
    found = database.rows("SELECT kind, line FROM notice ORDER BY created_at")
    database.sql("DELETE FROM notice")
    return found


def set_quota(database: Meta, quota_bytes: int) -> None:
    database.sql(f"UPDATE account SET quota_bytes = {quota_bytes}")


@settings(derandomize=True)
@given(*[st.integers(0, 1 << 42)] * 3)
def test_what_suffices_holds_everything_and_leaves_the_drive_not_nearly_full(has: int, kept: int, waiting: int) -> None:
    bought = has + Shortage(has, kept, waiting).needed_bytes
    assert bought >= kept + waiting
    assert Shortage(bought, kept + waiting).needed_bytes == 0


def test_an_account_far_over_its_quota_is_told_the_excess_and_room_for_photos(database: Meta) -> None:
    ada = database.enroll()
    database.put(ada, "photos", 73)
    set_quota(database, 10)
    with pytest.raises(QuotaExceeded, match="Another 142 B of storage would be enough for all your files"):
        database.begin(ada, "next.jpg", 3)
    assert database.read(quota.shortage, ada.account_id, 3).needed_bytes == 142
    refuse(database, connect(database, ada), "next.jpg", 3)
    assert database.read(quota.shortage, ada.account_id).needed_bytes == 142
    assert new_mails(database) == [
        ("device_refused", "73 B of 10 B used. You need 142 B more. Android couldn't save next.jpg")
    ]


def test_a_nearly_full_drive_is_told_once_until_it_has_had_room_again(database: Meta) -> None:
    ada = database.enroll(quota=100)
    database.put(ada, "a", 70)
    large = database.put(ada, "b", 19)
    assert new_mails(database) == []
    small = database.put(ada, "c", 1)
    assert new_mails(database) == [("nearly_full", "90 B of 100 B used. You need 80 B more.")]
    database.run(changes.purge, ada, small)
    assert new_mails(database) == []
    database.put(ada, "c", 2)
    assert new_mails(database) == []
    database.run(changes.purge, ada, large)
    assert new_mails(database) == []
    database.run(changes.trash, ada, database.put(ada, "b", 19))
    assert [kind for kind, _ in new_mails(database)] == ["nearly_full_of_past"]


def test_a_drive_that_makes_room_is_not_full_of_its_trash(database: Meta) -> None:
    ada = database.enroll(quota=100)
    database.run(auto_free.choose, ada, is_on=True)
    database.run(changes.trash, ada, database.put(ada, "a", 100))
    assert new_mails(database) == []


def test_a_refused_device_is_told_once_and_its_files_are_missing_until_they_arrive(database: Meta) -> None:
    ada = database.enroll(quota=100)
    phone = connect(database, ada)
    database.run(changes.trash, ada, database.put(ada, "film", 95))
    for name in ("a.jpg", "b.jpg", "a.jpg"):
        refuse(database, phone, name, 10)
    assert [kind for kind, _ in new_mails(database)] == ["device_refused_for_past"]
    assert missing(database, phone) == ["a.jpg", "b.jpg"]
    database.run(auto_free.choose, ada, is_on=True)
    database.put(phone, "a.jpg", 10)
    assert missing(database, phone) == ["b.jpg"]
    database.put(ada, "b.jpg", 10)  # uploaded from the web app
    database.put(phone, "notes.txt", 1)
    (backup,) = database.read(devices.backups, ada.account_id).values()
    assert (backup.last_photo, backup.missing) == ("a.jpg", [])


def test_a_refused_photo_stays_missing_when_another_photo_of_its_name_arrives(database: Meta) -> None:
    ada = database.enroll(quota=100)
    refused, other = connect(database, ada), connect(database, ada, "iPhone")
    refuse(database, refused, "IMG_0001.JPG", 200)
    database.put(other, "IMG_0001.JPG", 10)
    assert missing(database, refused) == ["IMG_0001.JPG"]
    database.put(ada, "IMG_0001.JPG", 20)  # uploaded from the web app
    assert missing(database, refused) == ["IMG_0001.JPG"]
    set_quota(database, 1000)
    database.put(refused, "IMG_0001.JPG", 200)
    assert missing(database, refused) == []


def test_a_device_is_told_again_if_the_storage_that_was_bought_is_full_too(database: Meta) -> None:
    phone = connect(database, database.enroll(quota=10))
    for quota_bytes in (10, 10, 20, 20):
        set_quota(database, quota_bytes)
        refuse(database, phone, "film.mp4", 50)
    assert [kind for kind, _ in new_mails(database)] == ["device_refused"] * 2


def test_missing_files_are_bounded_and_end_with_their_key_or_when_it_no_longer_tries(database: Meta) -> None:
    ada = database.enroll(quota=10)
    phone, other = connect(database, ada), connect(database, ada, "Other")
    database.sql(
        f"WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {devices.MAX_MISSING}) "
        f"INSERT INTO missing_file SELECT '{ada.account_id}', '{phone.key.key_id}', 'old' || i, 0, i, 'file_refused', "
        "NULL FROM n"
    )
    for device in (phone, other, other):
        database.run(devices.note_refused, device, f"\0{new_id()}" * 99, InvalidField(field="path", reason="is bad"))
    assert database.rows("SELECT COUNT(*), MAX(LENGTH(name)) FROM missing_file") == [(devices.MAX_MISSING, 255)]
    assert [kind for kind, _ in new_mails(database)] == ["file_refused"]
    assert (len(missing(database, phone)), len(missing(database, other))) == (0, 1)
    database.run(access_keys.end, ada.account_id, "Other")
    assert database.rows("SELECT * FROM missing_file") == []


def test_only_a_phone_that_used_to_back_up_is_told_of_two_silent_weeks_and_only_once(database: Meta) -> None:
    ada = database.enroll(quota=100)
    phone, refused = connect(database, ada), connect(database, ada, "Refused")
    for device, count in (
        (phone, 10),
        (refused, 10),
        (connect(database, ada, "PC", "mirall/3"), 10),
        (connect(database, ada, "New"), 1),
    ):
        for _ in range(count):
            database.put(device, f"{new_id()}.jpg", 1)
    refuse(database, refused, "film.mp4", 100)
    database.age("access_key", "last_photo_at", 13 * DAY_US)
    assert [kind for kind, _ in new_mails(database)] == ["device_refused"]
    database.age("access_key", "last_photo_at", 2 * DAY_US)
    assert [(kind, line.split(":")[0]) for kind, line in new_mails(database)] == [("phone_silent", "Android")]
    assert new_mails(database) == []


def test_only_an_android_phone_in_use_causes_a_monthly_reminder_of_skipped_photos(database: Meta) -> None:
    ada = database.enroll(quota=100)
    connect(database, ada, "Only looks")
    for device in (connect(database, ada), connect(database, ada, "iPhone", "Nextcloud-iOS/7")):
        database.put(device, f"{new_id()}.jpg", 1)

    def reminders_after(days: int, *columns: str) -> list[tuple[str, str]]:
        for column in columns:
            database.age("access_key", column, days * DAY_US)
        database.run(backup_reminders.remind)
        return new_mails(database)

    assert reminders_after(29, "created_at") == []
    assert reminders_after(2, "created_at") == [("backup_check_due", "Android")]
    assert reminders_after(29, "reminded_at") == []
    assert reminders_after(2, "reminded_at") == [("backup_check_due", "Android")]
    assert reminders_after(31, "reminded_at", "last_used_at") == []


def test_a_phone_is_not_silent_for_the_weeks_in_which_the_drive_was_off(database: Meta) -> None:
    phone = connect(database, database.enroll(quota=100))
    for _ in range(10):
        database.put(phone, f"{new_id()}.jpg", 1)
    database.run(lambda: Downtime.create(began_at=now() - 36 * DAY_US, ended_at=now() - DAY_US))
    database.age("access_key", "last_photo_at", 48 * DAY_US)
    assert new_mails(database) == []
    database.age("access_key", "last_photo_at", 2 * DAY_US)
    assert [kind for kind, _ in new_mails(database)] == ["phone_silent"]
