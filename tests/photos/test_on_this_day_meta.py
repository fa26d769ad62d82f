"""Test that photos resurface on their anniversary, unless the owner has hidden that day or turned the feature off."""

from __future__ import annotations

from datetime import date, timedelta

import pytest

from cloudgrpc.core.photos import anniversaries
from cloudgrpc.errors import TooManyHiddenDays
from cloudgrpc.gateway.meta.accounts import exports
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.photos import on_this_day
from cloudgrpc.gateway.meta.photos.on_this_day import OnThisDayPreferencesUpdate

pytestmark = pytest.mark.quick

TODAY = date(2025, 3, 15)


def add_photos(database, person, *timestamps):
    """Store photos with timestamps such as "20240315_183000" in their names, and return their IDs."""
    return [database.put(person, f"IMG_{timestamp}.jpg", 1) for timestamp in timestamps]


def photos_by_day(database, person, today=TODAY):
    days = database.read(on_this_day.list_earlier_days, person, today)
    return {str(item.day): [photo.entry.name[4:-4] for photo in item.photos] for item in days}


@pytest.mark.parametrize(
    ("today", "days"),
    [
        ("2025-03-15", "2024-03-15 2023-03-15"),
        ("2025-02-28", "2024-02-29 2024-02-28 2023-02-28"),
        ("2025-03-01", "2024-03-01 2023-03-01"),
        ("2028-02-28", "2025-02-28 2024-02-28 2023-02-28"),
        ("2028-02-29", "2024-02-29"),
        ("2023-01-01", ""),
    ],
)
def test_each_day_has_one_anniversary_per_year(today, days):
    result = anniversaries.find_earlier_days(date.fromisoformat(today), first_year=2023, last_year=2025)
    assert list(map(str, result)) == days.split()


def test_day_boundaries_follow_camera_clock_in_any_time_zone(database, alice, bob):
    database.sql("UPDATE account SET time_zone = 'Pacific/Kiritimati'")
    add_photos(database, alice, "20240314_235959", "20240315_000000", "20240315_235959", "20240316_000000")
    add_photos(database, alice, "20250315_080000", "19650315_120000")
    add_photos(database, bob, "20230315_120000")
    (deleted_id,) = add_photos(database, alice, "20220315_120000")
    database.run(changes.trash, alice, deleted_id)
    assert photos_by_day(database, alice) == {
        "2024-03-15": ["20240315_235959", "20240315_000000"],
        "1965-03-15": ["19650315_120000"],
    }


def test_on_this_day_limits_days_and_photos_per_day(database, alice):
    add_photos(database, alice, *(f"20240315_12000{second}" for second in range(6)))
    add_photos(database, alice, *(f"{year}0315_120000" for year in range(2010, 2024)))
    result = photos_by_day(database, alice)
    assert list(result) == [f"{year}-03-15" for year in range(2024, 2012, -1)]
    assert len(result["2024-03-15"]) == 3


def test_hidden_day_stays_hidden_in_later_years_for_its_owner_only(database, alice, bob):
    for person in (alice, bob):
        add_photos(database, person, "20240315_120000", "20230315_120000")
    for _ in range(2):
        database.run(
            on_this_day.update_preferences, alice.account_id, OnThisDayPreferencesUpdate(day_to_hide=date(2024, 3, 15))
        )
    assert (
        list(photos_by_day(database, alice))
        == list(photos_by_day(database, alice, date(2031, 3, 15)))
        == ["2023-03-15"]
    )
    assert len(photos_by_day(database, bob)) == 2

    database.run(on_this_day.update_preferences, alice.account_id, OnThisDayPreferencesUpdate(is_enabled=False))
    assert photos_by_day(database, alice) == {}
    exported = database.read(exports.read_profile, alice.account_id)["account"]
    assert (exported["shows_on_this_day"], exported["hidden_days"]) == (False, ["2024-03-15"])

    database.run(on_this_day.update_preferences, alice.account_id, OnThisDayPreferencesUpdate(is_enabled=True))
    assert list(photos_by_day(database, alice)) == ["2023-03-15"]
    database.run(
        on_this_day.update_preferences, alice.account_id, OnThisDayPreferencesUpdate(day_to_show=date(2024, 3, 15))
    )
    assert len(photos_by_day(database, alice)) == 2


def test_hiding_too_many_days_is_rejected(database, alice):
    days = [TODAY - timedelta(days=number + 1) for number in range(on_this_day.MAX_HIDDEN_DAYS)]
    database.sql("INSERT INTO hidden_day VALUES " + ", ".join(f"('{alice.account_id}', '{day}')" for day in days))
    with pytest.raises(TooManyHiddenDays):
        database.run(on_this_day.update_preferences, alice.account_id, OnThisDayPreferencesUpdate(day_to_hide=TODAY))
    assert database.read(on_this_day.get_preferences, alice.account_id).hidden_days == days
