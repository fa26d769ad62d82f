"""Test plans, vouchers, receipts, free storage and countdowns in the metadata, on both database engines."""

from __future__ import annotations

import io
from dataclasses import fields, replace
from datetime import UTC
from functools import partial

import pytest

from cloudgrpc.core.accounts.mailboxes import mailbox_digest
from cloudgrpc.core.accounts.notices import IDLE, OVER_QUOTA
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.offers import Offer
from cloudgrpc.errors import InvalidField, NotInvited, PoolPromised, QuotaExceeded, SoldOut, VoucherUsed
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts import account_admin, accounts, addresses, mailboxes, notice_lists, notices, overcommit
from cloudgrpc.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.meta.clock.moments import Moments, Spans
from cloudgrpc.meta.database import money_replay
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments import (
    countdowns,
    payment_admin,
    payments,
    plans,
    receipt_numbers,
    shop_report,
    vouchers,
)
from cloudgrpc.meta.payments.models import Payment
from support.metadata.backups import another, back_up, faults_of, journal_of, records_in, restore
from support.metadata.meta_database import session, visitor
from support.metadata.payments import PLENTY
from support.metadata.purchases import MONTH, begin, buy

pytestmark = pytest.mark.quick

MOMENTS = {
    "storage_grant": ["granted_at"],
    "plan": ["until_at", "ended_at", "settled_at", "check_at"],
    "payment": ["completed_at", "until_at"],
    "countdown": ["stepped_at", "seen_at"],
    "account": ["created_at", "last_login_at"],
    "session": ["last_used_at"],
}


def pass_days(database, days):
    for table, columns in MOMENTS.items():
        for column in columns:
            database.age(table, column, int(days * DAY_US))
    for account_id in database.read(plans.due, 100):
        database.run(plans.settle, account_id)


def mails(database, person):
    """Return the kinds of the person's queued emails, and clear the queue as if they had been sent."""
    found = database.rows(f"SELECT kind FROM notice WHERE email = '{person.email}' ORDER BY kind")
    database.sql("DELETE FROM notice")
    return [kind for (kind,) in found]


def quota(database, person):
    return database.read(payments.quota_of, person.account_id)


def enroll(database, email, policy, site=None):
    return database.run(
        accounts.enroll, email, "A", database.prove(email), session(), policy, site=site or SiteSettings()
    )


def test_a_plan_reminds_runs_out_keeps_the_files_and_comes_back(database):
    alice = database.enroll(100)
    buy(database, alice)
    database.put(alice, "photo", 900)
    assert (quota(database, alice), mails(database, alice)) == (1100, ["receipt"])
    for days, wanted in ((22, []), (2, ["plan_ending"]), (2, []), (3.5, ["plan_ending"]), (1, ["plan_ended"]), (9, [])):
        pass_days(database, days)
        assert mails(database, alice) == wanted
    assert (quota(database, alice), database.used(alice.account_id)[0]) == (100, 900)
    with pytest.raises(QuotaExceeded, match="paid storage expired on"):
        database.put(alice, "more", 1)

    buy(database, alice, policy=OvercommitPolicy(100, 1, 1e6))
    database.put(alice, "more", 1)
    assert [one.storage_bytes for one in database.read(plans.sources, alice.account_id)] == [100, 1000]
    report = database.read(shop_report.report, "production", 100)
    assert (report.ended, report.renewed, report.paying.accounts) == (1, 1, 1)
    assert sum(month["revenue_xaf"] for month in report.months.values()) == 1000


def test_storage_for_ever_ends_the_note_about_storage_that_ran_out(database):
    alice = database.enroll(100)
    buy(database, alice)
    pass_days(database, 31)
    buy(database, alice, Offer("ever", "Ever", "", 1000, 500, 500))
    assert database.read(plans.of, alice.account_id).ended_at is None


def test_a_refund_takes_back_exactly_its_period(database):
    alice = database.enroll(100)
    first, second = buy(database, alice), buy(database, alice)
    database.run(payment_admin.refund, first, "twice", visitor(), "boss")
    pass_days(database, 29)
    assert quota(database, alice) == 1100
    database.run(payment_admin.refund, second, "sorry", visitor(), "boss")
    assert quota(database, alice) == 100


def test_a_sold_out_pool_still_renews(database):
    alice, nothing = database.enroll(100), OvercommitPolicy(100, 1, 1e-30)
    buy(database, alice)
    buy(database, alice, policy=nothing)
    with pytest.raises(SoldOut):
        buy(database, alice, Offer("large", "Large", "", 2000, 900, 900, days=30), nothing)


def test_of_many_who_redeem_one_voucher_one_gets_it_and_receipts_have_no_gaps(database):
    people = [database.enroll(100) for _ in range(4)]
    database.run(vouchers.add, ["a", "b"], MONTH, "", "boss")
    results = database.race(partial(vouchers.redeem, one, "a", PLENTY, "") for one in people)
    assert sum(isinstance(one, VoucherUsed) for one in results) == 3
    (winner,) = (one for one in people if quota(database, one) == 1100)
    again = database.run(vouchers.redeem, winner, "a", PLENTY, "")
    buy(database, people[0])
    assert again.receipt_number == 1
    assert database.rows("SELECT receipt_number FROM payment ORDER BY 1") == [(1,), (2,)]


@pytest.mark.lengthy
def test_receipt_numbers_that_were_given_after_a_backup_are_not_given_again_after_its_restore(
    database, request, tmp_path
):
    alice = database.enroll(100)
    buy(database, alice)
    data = back_up(database)
    buy(database, alice)
    with another(request, "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        buy(restored, alice)
        buy(restored, alice)
        kept, first, second = (number for (number,) in restored.rows("SELECT receipt_number FROM payment ORDER BY 1"))
    assert (kept, first > 2, second) == (1, True, first + 1)


@pytest.mark.parametrize(("amount_xaf", "days"), [(0, [30, 365]), (2000, [105])], ids=["a gift", "sold"])
def test_a_larger_voucher_does_what_its_preview_showed_and_a_gift_keeps_the_paid_year(database, amount_xaf, days):
    alice = database.enroll(100)
    buy(database, alice, Offer("year", "Year", "", 1000, 5000, 5000, days=365))
    database.run(vouchers.add, ["code"], Offer("large", "Large", "", 5000, 2000, amount_xaf, days=30), "", "boss")
    shown = database.read(vouchers.preview, alice, "code")
    assert bool(shown.former_until_at) == bool(amount_xaf)
    payment = database.run(vouchers.redeem, alice, "code", PLENTY, "")
    after = database.read(plans.timeline, alice.account_id)[1:]
    for found in (shown.periods, after):
        assert [round((one.until_at - one.from_at) / DAY_US) for one in found] == days
    assert (payment.from_at, payment.until_at) == (after[0].from_at, after[0].until_at)
    pass_days(database, 200)
    assert database.read(payments.quota_of, alice.account_id) == (100 if amount_xaf else 1100)


@pytest.mark.parametrize("source", ["journal", pytest.param("later backup", marks=pytest.mark.lengthy)])
def test_a_replay_brings_back_payments_refunds_and_new_buyers_once(database, request, tmp_path, source):
    alice, lasting = database.enroll(100), replace(MONTH, tier_id="lasting", days=0)
    refunded, open_then = buy(database, alice, lasting), begin(database, alice)
    database.run(vouchers.add, ["a" * 64, "b" * 64], MONTH, "", "boss")
    data = back_up(database)
    database.run(payment_admin.refund, refunded, "twice", visitor(), "boss")
    database.run(payments.mark_requested, open_then, 1)
    stale = journal_of(database)
    database.run(payments.complete, open_then)
    open_now, bob = begin(database, alice), database.enroll(70)
    buy(database, bob, lasting)
    database.run(vouchers.redeem, bob, "a" * 64, PLENTY, "")
    database.run(vouchers.revoke, "b" * 12, "boss")
    database.run(vouchers.add, ["c" * 64], MONTH, "", "boss")
    queries = (
        "SELECT account_id, email, quota_bytes FROM account ORDER BY 1",
        f"SELECT * FROM payment WHERE payment_id <> '{open_now}' ORDER BY 1",
        "SELECT * FROM storage_grant ORDER BY 1",
        "SELECT * FROM voucher ORDER BY 1",
    )
    wanted = [database.rows(query) for query in queries]
    later = journal_of(database) if source == "journal" else records_in(io.BytesIO(back_up(database)))
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        for records in (later, stale, later):
            restored.run(money_replay.replay, records)
            assert [restored.rows(query) for query in queries] == wanted
        assert restored.read(payments.known, open_now).is_unclear, "it may have reached Campay"
        assert len(journal_of(restored).rows[Payment]) == 5, "a second loss would lose them"
        assert not faults_of(restored)


@pytest.mark.lengthy
def test_a_journal_that_is_replayed_before_the_backup_it_follows_credits_nothing_twice(database, request, tmp_path):
    lasting = replace(MONTH, tier_id="lasting", days=0)
    database.run(vouchers.add, ["a" * 64], lasting, "", "boss")
    oldest, bob = back_up(database), database.enroll(70)
    database.run(vouchers.redeem, bob, "a" * 64, PLENTY, "")
    on_a_late_node = records_in(io.BytesIO(back_up(database)))
    buy(database, bob, lasting)
    latest = journal_of(database)
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, oldest)
        for records in (latest, on_a_late_node):
            restored.run(money_replay.replay, records)
            assert restored.read(payments.quota_of, bob.account_id) == 2070
            assert not restored.rows("SELECT 1 FROM voucher WHERE payment_id = ''")


@pytest.mark.lengthy
def test_a_receipt_that_missed_the_journal_is_not_repeated_after_a_second_restore(database, request, tmp_path):
    alice = database.enroll(100)
    data = back_up(database)
    database.run(receipt_numbers.skip_lost, DAY_US)  # simulate the first restore
    buy(database, alice)
    saved, missed = journal_of(database), database.read(payments.known, buy(database, alice))
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        restored.run(money_replay.replay, saved)
        assert restored.read(payments.known, buy(restored, alice)).receipt_number > missed.receipt_number


def test_an_account_cannot_move_to_a_blocked_domain(database):
    alice, email = database.enroll(100), "a@trash.example"
    proofs = database.prove(alice.email), database.prove(email)
    with pytest.raises(NotInvited):
        database.run(
            addresses.change_own, alice, email, proofs, SiteSettings(blocked_domains=("trash.example",)), visitor()
        )


def test_a_gift_adds_storage_but_no_revenue_and_no_receipt(database):
    alice = database.enroll(100)
    database.run(vouchers.add, ["gift"], Offer("month", "Month", "", 1000, 500, 0, days=30), "", "boss")
    payment = database.run(vouchers.redeem, alice, "gift", PLENTY, "")
    assert (quota(database, alice), payment.amount_xaf, payment.receipt_number) == (1100, 0, None)


def test_a_mailbox_gets_free_storage_once_and_empty_accounts_keep_no_buyer_out(database):
    database.add_node("pool")
    capacity, promised = (
        database.read(overcommit.limit_bytes, OvercommitPolicy(0, 1, 1)),
        database.read(overcommit.promised_bytes),
    )
    policy = OvercommitPolicy(1000, 1, (promised + 2500) / capacity, sells=True)
    names = ["a.b@example.org", "a.b+2@example.org", "ab@example.org", "d@example.org"]
    people = [enroll(database, email, policy) for email in names]
    assert [quota(database, one) for one in people] == [1000, 0, 1000, 0]
    buy(database, people[3], policy=policy)
    with pytest.raises(PoolPromised):
        enroll(database, "e@example.org", OvercommitPolicy(1000, 1, policy.overcommit))
    with pytest.raises(NotInvited):
        enroll(database, "f@mx.trash.example", policy, SiteSettings(blocked_domains=("trash.example",)))


def test_an_upgrade_frees_the_mailbox_that_only_lacks_the_dots_of_an_account(database):
    database.add_node("pool")
    enroll(database, "j.oe@example.org", PLENTY)
    database.sql(f"UPDATE mailbox SET digest = '{mailbox_digest('joe@example.org')}'")  # as 0.3.0 stored it
    database.run(schema.fill_derived)
    assert not database.read(mailboxes.has_free_storage, "joe@example.org")
    assert database.read(mailboxes.has_free_storage, "j.oe+2@example.org")


def count_down(database, person, kind, days, *, is_mail_sent=True):
    """Advance time one day at a time, and return the days on which the person was warned."""
    warned = []
    for day in range(days):
        for account_id, found in database.read(countdowns.candidates, {kind: 10}, 100):
            while database.run(countdowns.advance, account_id, found, 10, 100):
                pass
        if is_mail_sent and kind in mails(database, person):
            warned.append(day)
        pass_days(database, 1)
    return warned


@pytest.mark.lengthy
def test_only_the_excess_is_deleted_and_only_after_three_warnings_that_left(database):
    alice = database.enroll(100)
    buy(database, alice)
    for name, size in (("old", 80), ("new", 500), ("newest", 400)):
        database.put(alice, name, size)
    pass_days(database, 31)
    count_down(database, alice, OVER_QUOTA, 45, is_mail_sent=False)
    assert len(count_down(database, alice, OVER_QUOTA, 29)) == 3
    assert database.used(alice.account_id)[0] == 980
    count_down(database, alice, OVER_QUOTA, 3)
    assert database.used(alice.account_id)[0] == 80
    database.check_books(alice)


@pytest.mark.lengthy
def test_only_an_empty_unused_account_that_never_paid_expires(database):
    idle, keeper, buyer = (database.enroll(100) for _ in range(3))
    database.put(keeper, "notes", 1)
    buy(database, buyer, Offer("day", "Day", "", 1, 1, 1, days=1))
    assert len(count_down(database, idle, IDLE, 45)) == 3
    assert [quota(database, one) for one in (idle, keeper, buyer)] == [0, 100, 100]


def lapsed(database):
    """Create a user who stores 900 bytes and whose quota has dropped to 100."""
    alice = database.enroll(100)
    buy(database, alice)
    database.put(alice, "photo", 900)
    pass_days(database, 31)
    return alice


@pytest.mark.lengthy
def test_a_warning_that_could_not_be_mailed_does_not_count(database):
    alice = lapsed(database)
    for _ in range(12):
        count_down(database, alice, OVER_QUOTA, 5, is_mail_sent=False)
        database.age("notice", "created_at", 5 * DAY_US)
        database.age("job", "due_at", 5 * DAY_US)
        while database.read(notices.is_any_due):
            database.run(notices.take, DAY_US, None, UTC)  # never sent: the mail server is down
    assert database.used(alice.account_id)[0] == 900


@pytest.mark.lengthy
def test_an_account_in_use_loses_nothing_until_three_days_after_a_warning_was_read(database):
    alice = lapsed(database)

    def use_for(days):
        for _ in range(days):
            database.sql(f"UPDATE session SET last_used_at = {database.run(now)}")
            yield from count_down(database, alice, OVER_QUOTA, 1)

    assert len([*use_for(70)]) == 5  # the final warning is repeated
    assert database.read(notice_lists.unwarned) == [800]
    assert database.used(alice.account_id)[0] == 900
    listed = database.read(notice_lists.of, alice.account_id)
    database.run(notice_lists.mark_read, alice.account_id, [one.number for one in listed if one.kind != OVER_QUOTA])
    assert len([*use_for(2)]) == 1
    database.run(notice_lists.mark_read, alice.account_id, [listed[0].number])
    assert database.read(notice_lists.unwarned) == []
    [*use_for(3)]
    assert database.used(alice.account_id)[0] == 900
    [*use_for(1)]
    assert database.used(alice.account_id)[0] == 0


def test_a_receipt_outlasts_a_week_without_mail(database):
    alice = database.enroll(100)
    buy(database, alice)
    database.age("notice", "created_at", 7 * DAY_US)
    assert database.run(notices.take, 1, None, UTC).kind == "receipt"


@pytest.mark.lengthy
def test_a_payment_ends_the_countdown_at_once(database):
    alice = lapsed(database)
    assert len(count_down(database, alice, OVER_QUOTA, 39)) == 3
    buy(database, alice)
    pass_days(database, 31)  # countdowns don't run meanwhile, as when the clock is unconfirmed
    count_down(database, alice, OVER_QUOTA, 1)
    assert database.used(alice.account_id)[0] == 900


def test_a_sold_out_pool_lets_people_pay_late_for_the_files_that_it_holds(database):
    alice = lapsed(database)
    buy(database, alice, policy=OvercommitPolicy(100, 1, 1e-30))
    assert quota(database, alice) == 1100


def test_storage_that_ran_out_by_a_wrong_clock_comes_back_with_the_right_one(database):
    alice = lapsed(database)
    pass_days(database, -31)
    database.run(lambda: Moments(Spans(*[DAY_US] * len(fields(Spans)))).limit(now(), is_confirmed=True))
    pass_days(database, 0)
    assert quota(database, alice) == 1100


def test_an_open_payment_is_not_taken_for_another_quantity(database):
    alice = database.enroll(100)
    first = begin(database, alice)
    with pytest.raises(InvalidField, match="still pending"):
        begin(database, alice, replace(MONTH, storage_bytes=4000, quantity=4))
    assert begin(database, alice) == first


def test_a_large_order_that_nobody_pays_keeps_no_buyer_out(database):
    mallory, alice = database.enroll(100), database.enroll(100)
    capacity, promised = (
        database.read(overcommit.limit_bytes, OvercommitPolicy(0, 1, 1)),
        database.read(overcommit.promised_bytes),
    )
    policy = OvercommitPolicy(0, 1, (promised + 100_500) / capacity)
    begin(database, mallory, replace(MONTH, storage_bytes=100_000, quantity=100), policy)
    buy(database, alice, policy=policy)
    assert quota(database, alice) == 1100


def test_waiting_mails_and_free_storage_follow_a_new_address(database):
    database.add_node("pool")
    alice = enroll(database, "old@example.org", policy := OvercommitPolicy(100, 1, 1e6))
    buy(database, alice)
    database.run(account_admin.rename, alice.email, "", "new@example.org", "boss", visitor())
    assert database.rows("SELECT email FROM notice WHERE kind = 'receipt'") == [("new@example.org",)]
    assert [quota(database, enroll(database, f"{name}+2@example.org", policy)) for name in ("old", "new")] == [0, 0]
