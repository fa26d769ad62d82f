"""Tests for the admin's overview of totals, nodes and accounts, on both database engines."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import UserUnknown
from cloudgrpc.gateway.meta.accounts import closed_accounts, users
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.monitoring import overview
from support.metadata.meta_database import GB, HOUR, INVALID_IDS, SECOND, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.accounts.users import UserDetails, UserSummary
    from cloudgrpc.gateway.meta.monitoring.overview import ClusterOverview

pytestmark = pytest.mark.quick

DAY = 24 * HOUR


def read_overview(database: Meta) -> ClusterOverview:
    return database.read(overview.get_overview)


def list_users(database: Meta, search: str = "", limit: int = 100) -> list[UserSummary]:
    return database.read(users.list_page, search, None, limit)[0]


def user_details(database: Meta, user: str) -> UserDetails:
    return database.read(users.get_details, user, 100, 20, 50)


def pay(
    database: Meta, person: Caller, payment_id: str, state: str, *, begun: int, completed: int | None = None
) -> None:
    database.sql(
        "INSERT INTO payment (payment_id, account_id, email, tier_id, tier_name, mode, provider, phone, state,"
        " storage_bytes, price_xaf, amount_xaf, created_at, completed_at) VALUES"
        f" ('{payment_id}', '{person.account_id}', '{person.email}', '{payment_id}', 't', 'production', 'mtn', '2',"
        f" '{state}', {GB}, 500, 10, {begun}, {completed or 'NULL'})"
    )


# Totals


def test_overview_of_empty_database_is_all_zeros(database: Meta) -> None:
    result = read_overview(database)
    assert (result.users, result.allocated_bytes, result.used_bytes, result.sessions, result.uploads) == (0, 0, 0, 0, 0)
    assert result.restored_at is None


def test_overview_sums_accounts_storage_sessions_and_uploads(database: Meta) -> None:
    alice, bob = database.enroll(GB), database.enroll(2 * GB)
    database.put(alice, "a", 10)
    database.put(bob, "b", 20)
    database.begin(bob, "c", 5)
    result = read_overview(database)
    assert (result.users, result.allocated_bytes, result.used_bytes) == (2, 3 * GB, 30)
    assert (result.sessions, result.uploads, result.disabled_users) == (2, 1, 0)
    assert result.capacity_bytes == 1 << 60


def test_expired_sessions_and_uploads_are_not_counted(database: Meta) -> None:
    alice = database.enroll()
    database.begin(alice, "a", 5)
    database.age("upload", "lease_until_at", 2 * HOUR)
    database.age("session", "expires_at", 2 * HOUR)
    result = read_overview(database)
    assert (result.sessions, result.uploads) == (0, 0)


def test_removed_account_is_not_counted(database: Meta) -> None:
    alice = database.enroll()
    database.sql(f"UPDATE account SET closes_at = 1 WHERE account_id = '{alice.account_id}'")
    assert database.run(closed_accounts.remove, alice.account_id)
    assert read_overview(database).users == 0
    assert list_users(database) == []
    with pytest.raises(UserUnknown):
        user_details(database, alice.account_id)


def test_payments_count_by_start_date_and_revenue_by_completion_date(database: Meta) -> None:
    alice = database.enroll()
    result, today = read_overview(database), 0
    while result.asked_at // DAY * DAY != today:  # retry if midnight passed in the meantime
        today = result.asked_at // DAY * DAY
        database.sql("DELETE FROM payment")
        pay(database, alice, "1", "completed", begun=today - SECOND, completed=today)
        pay(database, alice, "2", "completed", begun=today - DAY, completed=today - 1)
        pay(database, alice, "3", "completed", begun=today, completed=today)
        pay(database, alice, "4", "pending", begun=today)
        result = read_overview(database)
    assert result.payments_today == {"completed": 1, "pending": 1}
    assert result.revenue_today == {"XAF": 20}
    assert result.promised_bytes == result.allocated_bytes + GB  # includes the pending payment's storage


def test_payments_needing_admin_attention_are_counted(database: Meta) -> None:
    alice = database.enroll()
    pay(database, alice, "1", "processing", begun=1)
    database.sql("UPDATE payment SET attention = 'look'")
    assert read_overview(database).payments_attention == 1


def test_draining_node_reports_remaining_copies(database: Meta) -> None:
    alice = database.enroll()
    database.add_node("node1")
    database.put(alice, "a", 1, 1, on=["node1"])
    assert [node.copies_left for node in database.read(overview.list_node_records)] == [0, 0]
    database.sql("UPDATE node SET draining_at = 1 WHERE node_id = 'node1'")
    left = {node.row.node_id: node.copies_left for node in database.read(overview.list_node_records)}
    assert left == {"node1": 2, "pool": 0}


# Accounts


def test_accounts_are_listed_newest_first_with_file_and_session_counts(database: Meta) -> None:
    alice, bob = database.enroll(), database.enroll()
    for name in ("a", "b", "c"):
        database.put(alice, name, 1)
    trashed = database.mkdir(alice, "gone")
    database.put(alice, "inner", 1, parent_id=trashed)
    database.run(changes.trash, alice, trashed)
    result = list_users(database)
    assert [user.account.email for user in result] == [bob.email, alice.email]
    assert [(user.files, user.sessions) for user in result] == [(0, 1), (3, 1)]


def test_account_pagination_returns_each_account_once(database: Meta) -> None:
    people = [database.enroll().email for _ in range(7)]
    database.sql("UPDATE account SET created_at = 1")  # identical timestamps, as after an import
    emails, after = list[str](), None
    for _ in range(4):
        page, after = database.read(users.list_page, "", after, 2)
        emails += [user.account.email for user in page]
    assert after is None
    assert sorted(emails) == sorted(people)


@pytest.mark.parametrize("search", ["ÉLODIE", "éLo", "erson A", "x@EXAMPLE"])
def test_account_search_matches_email_and_name_case_insensitively(database: Meta, search: str) -> None:
    database.enroll()
    wanted = database.enroll()
    database.sql(
        "UPDATE account SET full_name = 'Élodie Person A', email = 'xx@example.com'"
        f" WHERE account_id = '{wanted.account_id}'"
    )
    database.sql(f"UPDATE account SET full_name = 'Other' WHERE account_id <> '{wanted.account_id}'")
    assert [user.account.account_id for user in list_users(database, search)] == [wanted.account_id]


def test_account_search_is_paginated(database: Meta) -> None:
    for _ in range(5):
        database.enroll()
    page, after = database.read(users.list_page, "person", None, 3)
    assert len(page) == 3
    rest, end = database.read(users.list_page, "PERSON", after, 3)
    assert len(rest) == 2
    assert end is None
    assert not {user.account.email for user in page} & {user.account.email for user in rest}


def test_user_details_can_be_looked_up_by_id_or_email(database: Meta) -> None:
    alice = database.enroll()
    for result in (alice.account_id, alice.email, f" {alice.email.upper()} "):
        assert user_details(database, result).user.account.account_id == alice.account_id


@pytest.mark.parametrize("user", [*INVALID_IDS, "", "nobody@example.org"])
def test_user_details_reject_unknown_user(database: Meta, user: str) -> None:
    database.enroll()
    with pytest.raises(UserUnknown):
        user_details(database, user)


def test_user_details_show_newest_live_files(database: Meta) -> None:
    alice, bob = database.enroll(), database.enroll()
    database.put(bob, "not hers", 1)
    folder = database.mkdir(alice, "folder")
    kept = [database.put(alice, f"f{number}", 1, parent_id=folder if number % 2 else "") for number in range(5)]
    trashed = database.mkdir(alice, "gone")
    database.put(alice, "inner", 1, parent_id=trashed)
    database.run(changes.trash, alice, trashed)
    database.run(changes.trash, alice, kept[4])
    database.put(alice, "f1", 9, parent_id=folder)  # the new version makes it the newest file
    result = user_details(database, alice.email)
    assert [file.name for file in result.files] == ["f1", "f3", "f2", "f0"]
    assert (result.files[0].size_bytes, result.files[0].version) == (9, 2)
    assert result.user.files == 4
    assert result.usage.trash_bytes == 2
    assert result.usage.version_bytes == 1
    assert result.usage.total_folders == 1


def test_user_details_find_live_files_behind_many_trashed_ones(database: Meta, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(users, "FILES_AT_ONCE", 2)
    alice = database.enroll()
    database.put(alice, "old", 1)
    trashed = database.mkdir(alice, "gone")
    for number in range(5):
        database.put(alice, f"f{number}", 1, parent_id=trashed)
    database.run(changes.trash, alice, trashed)
    assert [file.name for file in user_details(database, alice.email).files] == ["old"]


def test_details_show_sessions_payments_and_events(database: Meta) -> None:
    alice = database.enroll()
    pay(database, alice, "older", "failed", begun=1)
    pay(database, alice, "newer", "pending", begun=2)
    result = user_details(database, alice.email)
    assert len(result.sessions) == 1
    assert [payment.payment_id for payment in result.payments] == ["newer", "older"]
    assert [event.kind for event in result.events][-1] == "account.enrolled"
    assert {event.account_id for event in result.events} == {alice.account_id}
