"""Test the daily email budget and email priorities on both database engines."""

from __future__ import annotations

from contextlib import suppress
from datetime import UTC

import pytest

from cloudgrpc.core.accounts import notifications as kinds
from cloudgrpc.core.accounts.email_priority import EmailBudget, EmailPriority
from cloudgrpc.core.accounts.email_topics import ANNOUNCEMENTS
from cloudgrpc.core.nodes.peers import PeerInfo, hash_device_email
from cloudgrpc.errors import MailBudgetSpent
from cloudgrpc.gateway.meta.accounts import email_budget, notification_lists, notifications
from cloudgrpc.gateway.meta.accounts.email_budget import EmailGrant
from cloudgrpc.gateway.meta.accounts.models import Account, MailedCode
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.meta_database import HOUR, Meta
from support.metadata.purchases import buy

pytestmark = pytest.mark.quick

BUDGET = EmailBudget(per_day=40, reserve_percent=50)
UNKNOWN_EMAIL = "nobody@example.org"


def request_codes(
    database: Meta, email: str, device: str, *, is_known: bool = False, count: int = 10, host: str = "192.0.2.1"
) -> list[EmailGrant]:
    """Request `count` emails concurrently from one device, and return the grants that weren't rejected."""
    visitor = PeerInfo(host=host, device=device, email_marks=(hash_device_email(device, email),) if is_known else ())
    results = database.race([lambda: email_budget.take_for_code(BUDGET, new_id(), email, visitor)] * count)
    return [result for result in results if not isinstance(result, MailBudgetSpent)]


def spend_open_budget(database: Meta) -> None:
    for count in (10, 10, 2):
        assert request_codes(database, UNKNOWN_EMAIL, "first", count=count) == [EmailGrant.MAIL] * count


def paying_user(database: Meta):
    buy(database, person := database.enroll())
    return person


def old_user(database: Meta):
    person = database.enroll()
    database.age("account", "created_at", 30 * 24 * HOUR, f"email = '{person.email}'")
    return person


def warning_code(database: Meta) -> str:
    return database.read(email_budget.get_warnings, BUDGET)[-1].code


def send_due(database: Meta, budget: EmailBudget = BUDGET) -> list:
    """Send every notification email that is due and within the budget, and return the digests sent."""
    digests = []
    while database.read(notifications.is_any_due):
        if digest := database.run(notifications.take_next, 1, budget, UTC):
            database.run(notifications.mark_sent, digest)
            digests.append(digest)
    return digests


@pytest.mark.both_databases
def test_each_rank_leaves_part_of_budget_for_higher_ranks(database: Meta) -> None:
    alice, bob, carl, young = (
        paying_user(database).email,
        old_user(database).email,
        old_user(database).email,
        database.enroll().email,
    )
    assert not database.read(email_budget.get_warnings, BUDGET)
    assert [len(request_codes(database, UNKNOWN_EMAIL, "first", count=count)) for count in (10, 5)] == [10, 5]
    assert warning_code(database) == "mail_near"
    assert request_codes(database, UNKNOWN_EMAIL, "first", count=8).count(EmailGrant.MAIL) == 5 + 2
    assert warning_code(database) == "mail_budget.low"
    assert request_codes(database, young, "his", is_known=True) == [EmailGrant.RESERVE] * 5
    assert request_codes(database, young, "his other", is_known=True) == []
    assert request_codes(database, young, "a stranger") == [EmailGrant.NO_MAIL] * 5
    assert warning_code(database) == "mail_budget.established"
    assert request_codes(database, bob, "new phone") == [EmailGrant.RESERVE] * 4
    assert request_codes(database, alice, "a stranger") == []  # this network has left many codes unused
    assert request_codes(database, carl, "his", is_known=True) == [EmailGrant.RESERVE] * 5
    assert [item.kind for item in send_due(database)] == ["receipt"]
    assert request_codes(database, alice, "her new phone", host="198.51.100.1") == [EmailGrant.RESERVE] * 2
    assert warning_code(database) == "mail_budget.reserve"
    assert request_codes(database, alice, "her old phone", is_known=True) == [EmailGrant.RESERVE]
    assert (warning_code(database), database.events("mail.limited")) == ("mail_budget.empty", 4)
    database.age("mailed_code", "sent_at", 23 * HOUR)
    with pytest.raises(MailBudgetSpent, match="within 1 h"):
        database.run(email_budget.take_for_code, BUDGET, new_id(), bob, PeerInfo())
    database.age("mailed_code", "sent_at", HOUR)
    database.age("pace", "due_at", 24 * HOUR)
    assert not database.read(email_budget.get_warnings, BUDGET)
    spend_open_budget(database)


@pytest.mark.both_databases
def test_each_network_gets_two_newcomer_codes_after_abuser_spends_budget(database: Meta) -> None:
    def mails(host: str) -> int:
        return request_codes(database, f"{new_id()}@example.org", "phone", count=4, host=host).count(EmailGrant.MAIL)

    spend_open_budget(database)
    database.sql(f"DELETE FROM mailed_code WHERE rank = {EmailPriority.FIRST:d}")
    assert [mails(host) for host in ("192.0.2.1", "2001:db8:1:1::/64", "2001:db8:1:2::/64")] == [0, 2, 0]
    # Each network gets a few sign-in codes for new users. An established (here, paying) user's sign-in refunds one of
    # them, but a new account's doesn't.
    for person, count in ((database.enroll(), 0), (paying_user(database), 1)):
        database.run(email_budget.refund_used_code, person.email, PeerInfo(host="192.0.2.1"), [])
        assert mails("192.0.2.1") == count
    assert mails("198.51.100.1") == 0  # capped at a twelfth of the budget


def test_announcement_is_spread_over_days_and_does_not_delay_receipts(database: Meta) -> None:
    budget, emails = EmailBudget(per_day=16, reserve_percent=50), [database.enroll().email for _ in range(14)]
    assert database.run(notifications.announce, "A breach", "Une fuite", "operator") == 14
    days = []
    for day in range(5):
        if day == 1:
            paying_user(database)
        days.append(send_due(database, budget))
        for table, column in (("mailed_code", "sent_at"), ("job", "due_at"), ("notice", "created_at")):
            database.age(table, column, 25 * HOUR)
    assert days[1][0].kind == "receipt"
    announced = [[item.email for item in day if item.kind == "announced"] for day in days]
    assert [len(day) for day in announced] == [3, 3, 3, 3, 2]
    assert sorted(email for day in announced for email in day) == sorted(emails)


def test_essential_announcement_is_emailed_to_unsubscribed_customer(database: Meta) -> None:
    email = database.enroll().email
    database.run(notifications.set_muted, ANNOUNCEMENTS.subscription_key(email), is_on=True)
    database.run(notifications.announce, "New prices", "", "operator")
    database.run(notifications.announce, "We close", "", "operator", is_essential=True)
    assert [(item.email, item.kind) for item in send_due(database, BUDGET)] == [(email, "announced_essential")]


def test_share_email_is_sent_while_announcement_waits_for_budget(database: Meta) -> None:
    budget, emails = EmailBudget(per_day=16, reserve_percent=50), [database.enroll().email for _ in range(6)]
    database.run(notifications.announce, "A breach", "", "operator")
    assert {item.kind for item in send_due(database, budget)} == {"announced"}
    database.run(notifications.add, emails[0], kinds.ShareReceived(owner="a@example.org", name="a"))
    assert [item.kind for item in send_due(database, budget)] == ["shared"]
    database.run(notifications.add, emails[1], kinds.ShareReceived(owner="a@example.org", name="a"))
    for table, column in (("mailed_code", "sent_at"), ("job", "due_at")):
        database.age(table, column, 25 * HOUR)
    assert [item.kind for item in send_due(database, budget)] == ["shared", "announced", "announced"]


def test_retried_warning_is_not_blocked_by_later_lower_ranked_notification(database: Meta) -> None:
    person = paying_user(database)
    send_due(database)
    without_news = EmailBudget(per_day=10, reserve_percent=100)
    ending = kinds.PlanExpiring(bytes=1, until_at=1)
    for _ in range(notifications.MAX_PRIORITISED_PER_DAY):
        database.run(notifications.add, person.email, ending)
    digest = database.run(notifications.take_next, 1, without_news, UTC)
    database.run(queue.fail, digest.attempt, "mail_failed", is_fault=False)
    database.run(notifications.handle_failure, digest)

    # This notification exceeds `MAX_PRIORITISED_PER_DAY`, so it's demoted to the "news" priority, for which this budget
    # allows no emails.
    database.run(notifications.add, person.email, ending)
    sent = send_due(database, without_news)
    database.age("job", "due_at", HOUR)
    sent += send_due(database, without_news)
    assert [len(mail.notices) for mail in sent] == [notifications.MAX_PRIORITISED_PER_DAY + 1]


def test_each_account_keeps_ten_latest_announcements(database: Meta) -> None:
    people = [database.enroll() for _ in range(2)]
    for number in range(12):
        database.run(notifications.announce, f"{number}", "", "operator")
        database.age("listed_notice", "created_at", HOUR)
    for person in people:
        listed = [
            kinds.from_stored(item.kind, item.facts)
            for item in database.read(notification_lists.list_all, person.account_id)
        ]
        assert [str(item) for item in listed] == [f"{number}" for number in range(11, 1, -1)]


def test_receipt_is_sent_before_older_shares_and_rest_count_as_waiting(database: Meta) -> None:
    for number in range(12):
        database.run(notifications.add, f"{number}@example.org", kinds.ShareReceived(owner="a@example.org", name="a"))
    database.age("notice", "created_at", 2 * HOUR)
    paying_user(database)
    assert [item.kind for item in send_due(database)] == ["receipt", *["shared"] * 10]
    count, waited_us = database.read(notifications.get_backlog)
    assert (count, waited_us >= 2 * HOUR) == (2, True)


def test_flood_of_warnings_for_paying_account_loses_receipt_rank(database: Meta) -> None:
    alice, sent = paying_user(database), []
    for _ in range(12):
        database.run(notifications.add, alice.email, kinds.FileRejected(device="Phone", name="a"))
        database.sql("DELETE FROM pace")
        sent += [item.kind for item in send_due(database, EmailBudget(200, 100))]
    assert sent.count("file_refused") == 5
    assert database.rows("SELECT COUNT(*) FROM listed_notice WHERE kind = 'file_refused'") == [(10,)]


@pytest.mark.lengthy
def test_share_email_allowance_grows_with_sender_account_age_and_payments(database: Meta) -> None:
    emails, lines = [f"{number}@example.org" for number in range(60)], []
    for person in (database.enroll(quota=0), database.enroll(), old_user(database), paying_user(database)):
        folder = database.mkdir(person, "Pay now")
        database.run(sharing.share_with_all, person, folder, emails, sharing.Terms("read", None), notify=True)
        rows = database.rows("SELECT line FROM notice WHERE kind = 'shared'")
        database.sql("DELETE FROM notice")
        lines.append((len(rows), any("Pay now" in line for (line,) in rows)))
    assert lines == [(0, False), (5, False), (20, True), (50, True)]


@pytest.mark.both_databases
def test_reserve_rejects_emails_with_and_without_account_alike(database: Meta) -> None:
    alice = paying_user(database).email
    spend_open_budget(database)
    for device, count in (("one", 5), ("two", 3), ("three", 0)):
        assert request_codes(database, UNKNOWN_EMAIL, device) == [EmailGrant.NO_MAIL] * count
        assert request_codes(database, alice, device) == [EmailGrant.RESERVE] * count


@pytest.mark.both_databases
def test_accounts_with_same_mailbox_share_reserve_allowance(database: Meta) -> None:
    emails = [f"mallory+{number}@example.org" for number in range(3)]
    for email in emails:
        database.run(Account.update(email=email).where(Account.email == paying_user(database).email).execute)
    spend_open_budget(database)
    assert [len(request_codes(database, email, email, is_known=True)) for email in emails] == [5, 3, 0]


@pytest.mark.lengthy
def test_single_ip_address_cannot_exhaust_reserve(database: Meta) -> None:
    budget, emails = EmailBudget(450, 50), [old_user(database).email for _ in range(30)]
    for number in range(8 * len(emails) + 112):
        email = UNKNOWN_EMAIL if number < 112 else emails[number % len(emails)]
        with suppress(MailBudgetSpent):
            database.run(
                email_budget.take_for_code, budget, new_id(), email, PeerInfo(host="192.0.2.1", device=str(number))
            )
    assert database.read(lambda: MailedCode.select().count()) == 2 * 112
