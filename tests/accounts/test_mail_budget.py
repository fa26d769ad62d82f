"""Test the daily email budget and email priorities on both database engines."""

from __future__ import annotations

from contextlib import suppress
from datetime import UTC

import pytest

from cloudgrpc.core.accounts import notices as kinds
from cloudgrpc.core.accounts.mail_order import MailBudget, Rank
from cloudgrpc.core.accounts.mail_topics import ANNOUNCEMENTS
from cloudgrpc.core.nodes.peers import Visitor, email_mark
from cloudgrpc.errors import MailBudgetSpent
from cloudgrpc.meta.accounts import mail_budget, notice_lists, notices
from cloudgrpc.meta.accounts.mail_budget import Grant
from cloudgrpc.meta.accounts.models import Account, MailedCode
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.sharing import sharing
from support.metadata.meta_database import HOUR, Meta
from support.metadata.purchases import buy

pytestmark = pytest.mark.quick

BUDGET = MailBudget(per_day=40, reserve_percent=50)
NOBODY = "nobody@example.org"


def granted(
    database: Meta, email: str, device: str, *, is_known: bool = False, count: int = 10, host: str = "192.0.2.1"
) -> list[Grant]:
    """Request `count` emails concurrently from one device, and return the grants that weren't rejected."""
    visitor = Visitor(host=host, device=device, email_marks=(email_mark(device, email),) if is_known else ())
    answers = database.race([lambda: mail_budget.take(BUDGET, new_id(), email, visitor)] * count)
    return [answer for answer in answers if not isinstance(answer, MailBudgetSpent)]


def spend_what_anybody_gets(database: Meta) -> None:
    for count in (10, 10, 2):
        assert granted(database, NOBODY, "first", count=count) == [Grant.MAIL] * count


def paying(database: Meta):
    buy(database, person := database.enroll())
    return person


def old(database: Meta):
    person = database.enroll()
    database.age("account", "created_at", 30 * 24 * HOUR, f"email = '{person.email}'")
    return person


def warning(database: Meta) -> str:
    return database.read(mail_budget.concerns, BUDGET)[-1].code


def mailed(database: Meta, budget: MailBudget = BUDGET) -> list:
    """Send every notification email that is due and within the budget, and return the digests sent."""
    found = []
    while database.read(notices.is_any_due):
        if digest := database.run(notices.take, 1, budget, UTC):
            database.run(notices.done, digest)
            found.append(digest)
    return found


def test_each_rank_leaves_a_part_of_the_budget_to_those_above_it(database: Meta) -> None:
    alice, bob, carl, young = paying(database).email, old(database).email, old(database).email, database.enroll().email
    assert not database.read(mail_budget.concerns, BUDGET)
    assert [len(granted(database, NOBODY, "first", count=count)) for count in (10, 5)] == [10, 5]
    assert warning(database) == "mail_near"
    assert granted(database, NOBODY, "first", count=8).count(Grant.MAIL) == 5 + 2
    assert warning(database) == "mail_budget.low"
    assert granted(database, young, "his", is_known=True) == [Grant.RESERVE] * 5
    assert granted(database, young, "his other", is_known=True) == []
    assert granted(database, young, "a stranger") == [Grant.NO_MAIL] * 5
    assert warning(database) == "mail_budget.established"
    assert granted(database, bob, "new phone") == [Grant.RESERVE] * 4
    assert granted(database, alice, "a stranger") == []  # this network has left many codes unused
    assert granted(database, carl, "his", is_known=True) == [Grant.RESERVE] * 5
    assert [one.kind for one in mailed(database)] == ["receipt"]
    assert granted(database, alice, "her new phone", host="198.51.100.1") == [Grant.RESERVE] * 2
    assert warning(database) == "mail_budget.reserve"
    assert granted(database, alice, "her old phone", is_known=True) == [Grant.RESERVE]
    assert (warning(database), database.events("mail.limited")) == ("mail_budget.empty", 4)
    database.age("mailed_code", "sent_at", 23 * HOUR)
    with pytest.raises(MailBudgetSpent, match="within 1 h"):
        database.run(mail_budget.take, BUDGET, new_id(), bob, Visitor())
    database.age("mailed_code", "sent_at", HOUR)
    database.age("pace", "due_at", 24 * HOUR)
    assert not database.read(mail_budget.concerns, BUDGET)
    spend_what_anybody_gets(database)


def test_each_network_gets_two_codes_for_newcomers_after_an_abuser_has_taken_the_rest(database: Meta) -> None:
    def mails(host: str) -> int:
        return granted(database, f"{new_id()}@example.org", "phone", count=4, host=host).count(Grant.MAIL)

    spend_what_anybody_gets(database)
    database.sql(f"DELETE FROM mailed_code WHERE rank = {Rank.FIRST:d}")
    assert [mails(host) for host in ("192.0.2.1", "2001:db8:1:1::/64", "2001:db8:1:2::/64")] == [0, 2, 0]
    # only the paying user's sign-in frees a code for a newcomer
    for person, count in ((database.enroll(), 0), (paying(database), 1)):
        database.run(mail_budget.code_used, person.email, Visitor(host="192.0.2.1"), [])
        assert mails("192.0.2.1") == count
    assert mails("198.51.100.1") == 0  # capped at a twelfth of the budget


def test_an_announcement_reaches_every_account_over_days_and_lets_receipts_pass(database: Meta) -> None:
    budget, emails = MailBudget(per_day=16, reserve_percent=50), [database.enroll().email for _ in range(14)]
    assert database.run(notices.announce, "A breach", "Une fuite", "operator") == 14
    days = []
    for day in range(5):
        if day == 1:
            paying(database)
        days.append(mailed(database, budget))
        for table, column in (("mailed_code", "sent_at"), ("job", "due_at"), ("notice", "created_at")):
            database.age(table, column, 25 * HOUR)
    assert days[1][0].kind == "receipt"
    announced = [[one.email for one in day if one.kind == "announced"] for day in days]
    assert [len(day) for day in announced] == [3, 3, 3, 3, 2]
    assert sorted(email for day in announced for email in day) == sorted(emails)


def test_an_essential_announcement_is_mailed_to_a_customer_who_stopped_the_others(database: Meta) -> None:
    email = database.enroll().email
    database.run(notices.set_muted, ANNOUNCEMENTS.subscription_key(email), is_on=True)
    database.run(notices.announce, "New prices", "", "operator")
    database.run(notices.announce, "We close", "", "operator", is_essential=True)
    assert [(one.email, one.kind) for one in mailed(database, BUDGET)] == [(email, "announced_essential")]


def test_a_share_is_mailed_at_once_while_an_announcement_waits_for_the_budget(database: Meta) -> None:
    budget, emails = MailBudget(per_day=16, reserve_percent=50), [database.enroll().email for _ in range(6)]
    database.run(notices.announce, "A breach", "", "operator")
    assert {one.kind for one in mailed(database, budget)} == {"announced"}
    database.run(notices.add, emails[0], kinds.Shared(owner="a@example.org", name="a"))
    assert [one.kind for one in mailed(database, budget)] == ["shared"]
    database.run(notices.add, emails[1], kinds.Shared(owner="a@example.org", name="a"))
    for table, column in (("mailed_code", "sent_at"), ("job", "due_at")):
        database.age(table, column, 25 * HOUR)
    assert [one.kind for one in mailed(database, budget)] == ["shared", "announced", "announced"]


def test_a_warning_that_is_tried_again_does_not_wait_for_the_budget_of_a_later_notice(database: Meta) -> None:
    person = paying(database)
    mailed(database)
    without_news = MailBudget(per_day=10, reserve_percent=100)
    ending = kinds.PlanEnding(bytes=1, until_at=1)
    for _ in range(notices.USUAL_PER_DAY):
        database.run(notices.add, person.email, ending)
    digest = database.run(notices.take, 1, without_news, UTC)
    database.run(queue.fail, digest.attempt, "mail_failed", is_fault=False)
    database.run(notices.failed, digest)

    # This notification is ranked as news, and this budget allows no news emails.
    database.run(notices.add, person.email, ending)
    sent = mailed(database, without_news)
    database.age("job", "due_at", HOUR)
    sent += mailed(database, without_news)
    assert [len(mail.notices) for mail in sent] == [notices.USUAL_PER_DAY + 1]


def test_each_account_keeps_the_ten_latest_announcements(database: Meta) -> None:
    people = [database.enroll() for _ in range(2)]
    for number in range(12):
        database.run(notices.announce, f"{number}", "", "operator")
        database.age("listed_notice", "created_at", HOUR)
    for person in people:
        listed = [kinds.stored(one.kind, one.facts) for one in database.read(notice_lists.of, person.account_id)]
        assert [str(one) for one in listed] == [f"{number}" for number in range(11, 1, -1)]


def test_money_leaves_before_older_shares_and_the_rest_is_counted_as_waiting(database: Meta) -> None:
    for number in range(12):
        database.run(notices.add, f"{number}@example.org", kinds.Shared(owner="a@example.org", name="a"))
    database.age("notice", "created_at", 2 * HOUR)
    paying(database)
    assert [one.kind for one in mailed(database)] == ["receipt", *["shared"] * 10]
    count, waited_us = database.read(notices.waiting)
    assert (count, waited_us >= 2 * HOUR) == (2, True)


def test_a_flood_of_warnings_for_one_paying_account_does_not_keep_the_rank_of_receipts(database: Meta) -> None:
    alice, sent = paying(database), []
    for _ in range(12):
        database.run(notices.add, alice.email, kinds.FileRefused(device="Phone", name="a"))
        database.sql("DELETE FROM pace")
        sent += [one.kind for one in mailed(database, MailBudget(200, 100))]
    assert sent.count("file_refused") == 5
    assert database.rows("SELECT COUNT(*) FROM listed_notice WHERE kind = 'file_refused'") == [(10,)]


@pytest.mark.lengthy
def test_mails_about_shares_grow_with_the_senders_age_and_payments(database: Meta) -> None:
    emails, lines = [f"{number}@example.org" for number in range(60)], []
    for person in (database.enroll(quota=0), database.enroll(), old(database), paying(database)):
        folder = database.mkdir(person, "Pay now")
        database.run(sharing.share_with_all, person, folder, emails, sharing.Terms("read", None), notify=True)
        found = database.rows("SELECT line FROM notice WHERE kind = 'shared'")
        database.sql("DELETE FROM notice")
        lines.append((len(found), any("Pay now" in line for (line,) in found)))
    assert lines == [(0, False), (5, False), (20, True), (50, True)]


def test_the_reserve_refuses_addresses_with_and_without_an_account_alike(database: Meta) -> None:
    alice = paying(database).email
    spend_what_anybody_gets(database)
    for device, count in (("one", 5), ("two", 3), ("three", 0)):
        assert granted(database, NOBODY, device) == [Grant.NO_MAIL] * count
        assert granted(database, alice, device) == [Grant.RESERVE] * count


def test_the_accounts_of_one_mailbox_share_their_part_of_the_reserve(database: Meta) -> None:
    emails = [f"mallory+{number}@example.org" for number in range(3)]
    for email in emails:
        database.run(Account.update(email=email).where(Account.email == paying(database).email).execute)
    spend_what_anybody_gets(database)
    assert [len(granted(database, email, email, is_known=True)) for email in emails] == [5, 3, 0]


def test_one_address_cannot_waste_the_reserve(database: Meta) -> None:
    budget, emails = MailBudget(450, 50), [old(database).email for _ in range(30)]
    for number in range(8 * len(emails) + 112):
        email = NOBODY if number < 112 else emails[number % len(emails)]
        with suppress(MailBudgetSpent):
            database.run(mail_budget.take, budget, new_id(), email, Visitor(host="192.0.2.1", device=str(number)))
    assert database.read(lambda: MailedCode.select().count()) == 2 * 112
