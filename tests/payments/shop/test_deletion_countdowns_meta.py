"""Test which accounts get a deletion countdown, when each step happens, and what is deleted at the end."""

from __future__ import annotations

import json

import pytest

from cloudgrpc.core.accounts.notifications import IDLE, OVER_QUOTA
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.event_kinds import ExcessDeleted
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.payments import claims, deletion_countdowns
from cloudgrpc.gateway.meta.payments.models import Countdown
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.backup_keys import add_backup_key
from support.metadata.meta_database import visitor
from support.metadata.purchases import begin, order_transfer

pytestmark = pytest.mark.quick

DAYS = 10
FREE_BYTES = 100


def make_accounts_idle(database, days):
    for table, column in (("account", "created_at"), ("account", "last_login_at"), ("session", "last_used_at")):
        database.age(table, column, days * DAY_US)


def advance(database, person, kind):
    while database.run(deletion_countdowns.advance, person.account_id, kind, DAYS, FREE_BYTES):
        pass


def test_countdown_applies_only_to_open_over_quota_or_empty_idle_accounts(database):
    changes_by_name = {
        "idle": "used_bytes = 0",
        "member": "used_bytes = 0",
        "recent": f"last_login_at = {database.run(now) + 2 * DAY_US}",
        "uploading": "reserved_bytes = 1",
        "with more storage": "quota_bytes = 101",
        "full": "entry_count = 1, used_bytes = 100",
        "over": "entry_count = 1, used_bytes = 101",
        "disabled": "disabled_at = 1, used_bytes = 101",
        "closed": "closes_at = 1",
    }
    people = {name: database.enroll(FREE_BYTES) for name in changes_by_name}
    folder_id = database.mkdir(people["full"], "shared")
    database.run(sharing.share, people["full"], folder_id, people["member"].email, sharing.Terms("read", None))
    for name, change in changes_by_name.items():
        database.sql(f"UPDATE account SET {change} WHERE account_id = '{people[name].account_id}'")
    make_accounts_idle(database, DAYS + 1)
    candidates = database.run(deletion_countdowns.find_candidates, {IDLE: DAYS, OVER_QUOTA: DAYS}, FREE_BYTES)
    assert set(candidates) == {(people["idle"].account_id, IDLE), (people["over"].account_id, OVER_QUOTA)}


@pytest.fixture
def lapsed(database):
    """An account that stores 130 bytes (10 of them in the trash) and whose quota has dropped to 100."""
    person = database.enroll()
    database.run(changes.trash, person, database.put(person, "trashed", 10))
    for name, size_bytes in (("oldest", 99), ("old", 1), ("new", 1), ("newest", 19)):
        database.put(person, name, size_bytes)
    database.sql(f"UPDATE account SET quota_bytes = {FREE_BYTES}")
    return person


def test_countdown_sends_three_scheduled_warnings_then_deletes_only_excess(database, lapsed):
    def state_after(days):
        database.sql("DELETE FROM notice")
        database.age("countdown", "stepped_at", days * DAY_US)
        advance(database, lapsed, OVER_QUOTA)
        return len(database.rows("SELECT 1 FROM notice")), database.used(lapsed.account_id)[0]

    make_accounts_idle(database, 31)
    # Another account's activity or open payment doesn't pause the countdown.
    begin(database, database.enroll())
    advance(database, lapsed, OVER_QUOTA)
    for wait_days, mails, used_bytes in ((DAYS, 1, 130), (16, 1, 130), (11, 1, 130), (3, 0, 100)):
        assert state_after(wait_days - 1) == (0, 130)
        assert state_after(1) == (mails, used_bytes)


def test_backup_keys_allowance_starts_no_countdown(database):
    person = database.enroll(FREE_BYTES)
    database.put(person, "photo", FREE_BYTES)
    database.put(add_backup_key(database, person), "snapshot", 300)
    advance(database, person, OVER_QUOTA)
    assert not database.rows("SELECT 1 FROM countdown")


def test_countdown_waits_for_email_and_stops_when_back_within_quota(database, lapsed):
    for _ in range(3):
        advance(database, lapsed, OVER_QUOTA)
        database.age("countdown", "stepped_at", 30 * DAY_US)
    advance(database, database.enroll(), OVER_QUOTA)
    assert database.rows("SELECT warnings FROM countdown") == [(1,)]
    assert database.rows("SELECT kind FROM notice") == [(OVER_QUOTA,)]
    database.sql("UPDATE account SET quota_bytes = 130")
    advance(database, lapsed, OVER_QUOTA)
    assert not database.rows("SELECT 1 FROM countdown")


@pytest.mark.parametrize(
    ("read_days_ago", "is_paying", "used_bytes"), [(None, False, 130), (2, False, 130), (4, True, 130), (4, False, 100)]
)
def test_deletion_in_active_account_waits_for_read_warning_and_open_payment(
    database, lapsed, read_days_ago, is_paying, used_bytes
):
    seen_at = database.run(now) - read_days_ago * DAY_US if read_days_ago else None
    countdown = {"kind": OVER_QUOTA, "warnings": 3, "stepped_at": 1, "seen_at": seen_at}
    database.run(Countdown.create, account=lapsed.account_id, **countdown)
    if is_paying:
        begin(database, lapsed)
    advance(database, lapsed, OVER_QUOTA)
    assert database.used(lapsed.account_id)[0] == used_bytes


def set_last_warning(database, person, days_ago):
    warned_at = database.run(now) - days_ago * DAY_US
    database.run(Countdown.create, account=person.account_id, kind=OVER_QUOTA, warnings=3, stepped_at=warned_at)


def test_unread_final_warning_is_repeated_with_excess_and_new_date(database, lapsed, bob):
    database.sql("DELETE FROM notice")
    # Another account being idle must not make this account count as idle.
    make_accounts_idle(database, 31)
    database.sql(f"UPDATE account SET last_login_at = {database.run(now)} WHERE account_id <> '{bob.account_id}'")
    set_last_warning(database, lapsed, days_ago=20)
    for _ in range(2):
        advance(database, lapsed, OVER_QUOTA)
    ((facts, warned_at),) = database.rows("SELECT facts, stepped_at FROM notice, countdown")
    assert json.loads(facts).items() >= {"bytes": 30, "due_at": warned_at + 3 * DAY_US}.items()


def test_claimed_transfer_postpones_deletion_by_up_to_a_week(database, lapsed):
    database.run(claims.claim, lapsed, order_transfer(database, lapsed), "UAA0000001", "", visitor())
    make_accounts_idle(database, 31)
    set_last_warning(database, lapsed, days_ago=3)
    for days, used_bytes in ((6, 130), (2, 100)):
        database.age("countdown", "stepped_at", days * DAY_US)
        advance(database, lapsed, OVER_QUOTA)
        assert database.used(lapsed.account_id)[0] == used_bytes


def test_campay_payment_postpones_deletion_as_soon_as_it_starts(database, lapsed):
    begin(database, lapsed)
    make_accounts_idle(database, 31)
    set_last_warning(database, lapsed, days_ago=4)
    advance(database, lapsed, OVER_QUOTA)
    assert database.used(lapsed.account_id)[0] == 130


def test_deletion_skips_empty_files_and_other_accounts_and_reports_bytes(database, bob):
    person = database.enroll()
    for owner, name, lengths in ((person, "excess", [101]), (person, "empty", []), (bob, "other", [10])):
        database.put(owner, name, *lengths)
    database.sql(f"UPDATE account SET quota_bytes = {FREE_BYTES}")
    # A failed payment doesn't postpone the deletion.
    begin(database, person)
    database.sql("UPDATE payment SET state = 'failed'")
    make_accounts_idle(database, 31)
    set_last_warning(database, person, days_ago=4)
    assert database.run(deletion_countdowns.advance, person.account_id, OVER_QUOTA, DAYS, FREE_BYTES)
    assert database.rows("SELECT name FROM entry WHERE parent_id IS NOT NULL ORDER BY 1") == [("empty",), ("other",)]
    ((details,),) = database.rows(f"SELECT details FROM event WHERE kind = '{ExcessDeleted.code}'")
    assert json.loads(details)["bytes"] == 101


def test_idle_account_is_warned_immediately_and_removed_after_30_days(database):
    person = database.enroll(FREE_BYTES)
    make_accounts_idle(database, DAYS + 1)
    for wait_days in (16, 11, 3):
        advance(database, person, IDLE)
        assert database.rows("SELECT kind FROM notice") == [(IDLE,)]
        database.sql("DELETE FROM notice")
        database.age("countdown", "stepped_at", wait_days * DAY_US)
    advance(database, person, IDLE)
    assert database.events("account.removed") == 1
