"""Test that the owner is notified once about a full drive, a rejected device or an inactive phone, and is told how much
storage to add.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.core.accounts.quota import QuotaShortage
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.nodes.peers import PeerInfo
from cloudgrpc.errors import InvalidField, QuotaExceeded
from cloudgrpc.gateway.meta.accounts import access_key_auth, access_keys, backup_reminders, devices, quota
from cloudgrpc.gateway.meta.clock.models import Downtime
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import auto_free, changes
from cloudgrpc.gateway.meta.models import new_id
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def connect_device(
    database: Meta, owner: Caller, name: str = "Android", client: str = "Nextcloud-android/34.1.0"
) -> Caller:
    digest = new_id()
    database.run(access_keys.create, owner.account_id, AccessKeyOptions(name, is_for_device=True), digest, LIMITS)
    database.run(access_key_auth.touch, digest, PeerInfo("", "", client))
    database.sql("DELETE FROM notice WHERE kind = 'device_added'")
    return database.read(access_key_auth.find, digest)


def reject_upload(database: Meta, device: Caller, name: str, size: int) -> None:
    with pytest.raises(QuotaExceeded) as error:
        database.begin(device, name, size)
    database.run(devices.record_rejected, device, name, error.value)


def missing_names(database: Meta, device: Caller) -> list[str]:
    return sorted(
        file.name for file in database.read(devices.get_backups, device.account_id)[device.key.key_id].missing
    )


def new_emails(database: Meta) -> list[tuple[str, str]]:
    for account_id in database.read(devices.list_accounts_to_check):
        database.run(devices.check, account_id)
    assert database.read(devices.list_accounts_to_check) == []
    rows = database.rows("SELECT kind, line FROM notice ORDER BY created_at")
    database.sql("DELETE FROM notice")
    return rows


def set_quota(database: Meta, quota_bytes: int) -> None:
    database.sql(f"UPDATE account SET quota_bytes = {quota_bytes}")


@settings(derandomize=True)
@given(*[st.integers(0, 1 << 42)] * 3)
def test_needed_storage_fits_everything_and_leaves_drive_not_nearly_full(has: int, kept: int, waiting: int) -> None:
    bought = has + QuotaShortage(has, kept, waiting).needed_bytes
    assert bought >= kept + waiting
    assert QuotaShortage(bought, kept + waiting).needed_bytes == 0


def test_needed_storage_far_over_quota_includes_excess_and_space_for_photos(database: Meta) -> None:
    ada = database.enroll()
    database.put(ada, "photos", 73)
    set_quota(database, 10)
    with pytest.raises(QuotaExceeded, match="Another 142 B of storage would be enough for all your files"):
        database.begin(ada, "next.jpg", 3)
    assert database.read(quota.get_shortage, ada.account_id, 3).needed_bytes == 142
    reject_upload(database, connect_device(database, ada), "next.jpg", 3)
    assert database.read(quota.get_shortage, ada.account_id).needed_bytes == 142
    assert new_emails(database) == [
        ("device_refused", "73 B of 10 B used. You need 66 B more. Android couldn't save next.jpg")
    ]


@pytest.mark.parametrize(
    ("quota_bytes", "waiting_bytes", "missing_bytes", "is_deleting_enough"),
    [(100, 10, 0, False), (100, 11, 1, True), (100, 30, 20, True), (100, 31, 21, False), (80, 0, 10, True)],
)
def test_shortage_is_what_does_not_fit_and_says_if_emptying_trash_is_enough(
    database: Meta, quota_bytes: int, waiting_bytes: int, missing_bytes: int, is_deleting_enough: bool
) -> None:
    ada = database.enroll()
    database.put(ada, "photos", 70)
    database.run(changes.trash, ada, database.put(ada, "film", 20))
    set_quota(database, quota_bytes)
    shortage = database.read(quota.get_shortage, ada.account_id, waiting_bytes)
    assert (shortage.missing_bytes, shortage.is_deleting_enough) == (missing_bytes, is_deleting_enough)


def test_nearly_full_notification_is_sent_once_until_space_is_freed(database: Meta) -> None:
    ada = database.enroll(quota=100)
    database.put(ada, "a", 70)
    large = database.put(ada, "b", 19)
    assert new_emails(database) == []
    small = database.put(ada, "c", 1)
    assert new_emails(database) == [("nearly_full", "90 B of 100 B used.")]
    database.run(changes.purge, ada, small)
    assert new_emails(database) == []
    database.put(ada, "c", 2)
    assert new_emails(database) == []
    database.run(changes.purge, ada, large)
    assert new_emails(database) == []
    database.run(changes.trash, ada, database.put(ada, "b", 19))
    assert [kind for kind, _ in new_emails(database)] == ["nearly_full_of_past"]


@pytest.mark.parametrize(("quota", "expected"), [(51, "nearly_full"), (50, "full"), (20, "full")])
def test_drive_with_no_space_left_is_called_full(database: Meta, quota: int, expected: str) -> None:
    ada = database.enroll(quota=100)
    database.put(ada, "a", 50)
    database.sql(f"UPDATE account SET quota_bytes = {quota}")
    assert [kind for kind, _ in new_emails(database)] == [expected]


def test_trash_does_not_trigger_nearly_full_notification_with_auto_free(database: Meta) -> None:
    ada = database.enroll(quota=100)
    database.run(auto_free.set_enabled, ada, is_on=True)
    database.run(changes.trash, ada, database.put(ada, "a", 100))
    assert new_emails(database) == []


def test_rejected_device_notifies_once_and_files_stay_missing_until_uploaded(database: Meta) -> None:
    ada = database.enroll(quota=100)
    phone = connect_device(database, ada)
    database.run(changes.trash, ada, database.put(ada, "film", 95))
    for name in ("a.jpg", "b.jpg", "a.jpg"):
        reject_upload(database, phone, name, 10)
    assert [kind for kind, _ in new_emails(database)] == ["device_refused_for_past"]
    assert missing_names(database, phone) == ["a.jpg", "b.jpg"]
    database.run(auto_free.set_enabled, ada, is_on=True)
    database.put(phone, "a.jpg", 10)
    assert missing_names(database, phone) == ["b.jpg"]
    database.put(ada, "b.jpg", 10)  # uploaded from the web app
    database.put(phone, "notes.txt", 1)
    (backup,) = database.read(devices.get_backups, ada.account_id).values()
    assert (backup.last_photo, backup.missing) == ("a.jpg", [])


def test_rejected_photo_stays_missing_when_other_photo_with_same_name_arrives(database: Meta) -> None:
    ada = database.enroll(quota=100)
    rejected, other = connect_device(database, ada), connect_device(database, ada, "iPhone")
    reject_upload(database, rejected, "IMG_0001.JPG", 200)
    database.put(other, "IMG_0001.JPG", 10)
    assert missing_names(database, rejected) == ["IMG_0001.JPG"]
    database.put(ada, "IMG_0001.JPG", 20)  # uploaded from the web app
    assert missing_names(database, rejected) == ["IMG_0001.JPG"]
    set_quota(database, 1000)
    database.put(rejected, "IMG_0001.JPG", 200)
    assert missing_names(database, rejected) == []


def test_rejected_device_notifies_again_when_added_storage_is_also_full(database: Meta) -> None:
    phone = connect_device(database, database.enroll(quota=10))
    for quota_bytes in (10, 10, 20, 20):
        set_quota(database, quota_bytes)
        reject_upload(database, phone, "film.mp4", 50)
    assert [kind for kind, _ in new_emails(database)] == ["device_refused"] * 2


@pytest.mark.both_databases
def test_missing_files_are_capped_and_cleared_when_stale_or_key_is_revoked(database: Meta) -> None:
    ada = database.enroll(quota=10)
    phone, other = connect_device(database, ada), connect_device(database, ada, "Other")
    database.sql(
        f"WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {devices.MAX_MISSING_FILES}) "
        f"INSERT INTO missing_file SELECT '{ada.account_id}', '{phone.key.key_id}', 'old' || i, 0, i, 'file_refused', "
        "NULL FROM n"
    )
    for device in (phone, other, other):
        database.run(devices.record_rejected, device, f"\0{new_id()}" * 99, InvalidField(field="path", reason="is bad"))
    assert database.rows("SELECT COUNT(*), MAX(LENGTH(name)) FROM missing_file") == [(devices.MAX_MISSING_FILES, 255)]
    assert [kind for kind, _ in new_emails(database)] == ["file_refused"]
    assert (len(missing_names(database, phone)), len(missing_names(database, other))) == (0, 1)
    database.run(access_keys.revoke, ada.account_id, "Other")
    assert database.rows("SELECT * FROM missing_file") == []


def test_inactive_phone_notifies_once_after_two_weeks_if_it_used_to_back_up(database: Meta) -> None:
    ada = database.enroll(quota=100)
    phone, rejected = connect_device(database, ada), connect_device(database, ada, "Refused")
    for device, count in (
        (phone, 10),
        (rejected, 10),
        (connect_device(database, ada, "PC", "mirall/3"), 10),
        (connect_device(database, ada, "New"), 1),
    ):
        for _ in range(count):
            database.put(device, f"{new_id()}.jpg", 1)
    reject_upload(database, rejected, "film.mp4", 100)
    database.age("access_key", "last_photo_at", 13 * DAY_US)
    assert [kind for kind, _ in new_emails(database)] == ["device_refused"]
    database.age("access_key", "last_photo_at", 2 * DAY_US)
    assert [(kind, line.split(":")[0]) for kind, line in new_emails(database)] == [("phone_silent", "Android")]
    assert new_emails(database) == []


def test_monthly_skipped_photos_reminder_is_only_for_active_android_phones(database: Meta) -> None:
    ada = database.enroll(quota=100)
    connect_device(database, ada, "Only looks")
    for device in (connect_device(database, ada), connect_device(database, ada, "iPhone", "Nextcloud-iOS/7")):
        database.put(device, f"{new_id()}.jpg", 1)

    def reminders_after(days: int, *columns: str) -> list[tuple[str, str]]:
        for column in columns:
            database.age("access_key", column, days * DAY_US)
        database.run(backup_reminders.queue_due)
        return new_emails(database)

    assert reminders_after(29, "created_at") == []
    assert reminders_after(2, "created_at") == [("backup_check_due", "Android")]
    assert reminders_after(29, "reminded_at") == []
    assert reminders_after(2, "reminded_at") == [("backup_check_due", "Android")]
    assert reminders_after(31, "reminded_at", "last_used_at") == []


def test_server_downtime_does_not_count_as_phone_inactivity(database: Meta) -> None:
    phone = connect_device(database, database.enroll(quota=100))
    for _ in range(10):
        database.put(phone, f"{new_id()}.jpg", 1)
    database.run(lambda: Downtime.create(began_at=now() - 36 * DAY_US, ended_at=now() - DAY_US))
    database.age("access_key", "last_photo_at", 48 * DAY_US)
    assert new_emails(database) == []
    database.age("access_key", "last_photo_at", 2 * DAY_US)
    assert [kind for kind, _ in new_emails(database)] == ["phone_silent"]
