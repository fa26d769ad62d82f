"""Test plans, vouchers, receipts, free storage and countdowns in the metadata, on both database engines."""

from __future__ import annotations

import io
from dataclasses import fields, replace
from datetime import UTC
from functools import partial

import pytest

from cloudgrpc.core.accounts.mailboxes import hash_mailbox
from cloudgrpc.core.accounts.notifications import IDLE, OVER_QUOTA
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.offers import StorageOffer
from cloudgrpc.errors import InvalidField, NotInvited, PoolPromised, QuotaExceeded, SoldOut, VoucherUsed
from cloudgrpc.gateway.meta.accounts import (
    account_admin,
    accounts,
    email_change,
    mailboxes,
    notification_lists,
    notifications,
    overcommit,
)
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import money_replay
from cloudgrpc.gateway.meta.clock.timestamp_repair import MaxDurations, TimestampRepair
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.payments import (
    deletion_countdowns,
    payment_admin,
    payments,
    plans,
    receipt_numbers,
    shop_report,
    vouchers,
)
from cloudgrpc.gateway.meta.payments.models import Payment
from support.metadata.backups import another_database, back_up, find_faults, journal_records, read_records, restore
from support.metadata.meta_database import session, visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, advance_days, begin, buy

pytestmark = pytest.mark.quick


def take_emails(database, person):
    """Return the kinds of the person's queued emails, and clear the queue as if they had been sent."""
    rows = database.rows(f"SELECT kind FROM notice WHERE email = '{person.email}' ORDER BY kind")
    database.sql("DELETE FROM notice")
    return [kind for (kind,) in rows]


def quota(database, person):
    return database.read(payments.get_quota, person.account_id)


def enroll(database, email, policy, site=None):
    return database.run(
        accounts.enroll, email, "A", database.verify_email(email), session(), policy, site=site or SiteSettings()
    )


def test_plan_sends_reminders_expires_keeps_files_and_can_be_renewed(database):
    alice = database.enroll(100)
    buy(database, alice)
    database.put(alice, "photo", 900)
    assert (quota(database, alice), take_emails(database, alice)) == (1100, ["receipt"])
    for days, expected in (
        (22, []),
        (2, ["plan_ending"]),
        (2, []),
        (3.5, ["plan_ending"]),
        (1, ["plan_ended"]),
        (9, []),
    ):
        advance_days(database, days)
        assert take_emails(database, alice) == expected
    assert (quota(database, alice), database.used(alice.account_id)[0]) == (100, 900)
    with pytest.raises(QuotaExceeded, match="paid storage expired on"):
        database.put(alice, "more", 1)

    buy(database, alice, policy=OvercommitPolicy(100, 1, 1e6))
    database.put(alice, "more", 1)
    assert [source.storage_bytes for source in database.read(plans.list_sources, alice.account_id)] == [100, 1000]
    report = database.read(shop_report.build, 100)
    assert (report.ended, report.renewed, report.paying.accounts) == (1, 1, 1)
    assert sum(month.sales for month in report.months.values()) == 1000


@pytest.mark.parametrize(("bought_bytes", "is_cleared"), [(1000, True), (100, False)])
def test_permanent_purchase_clears_plan_expiry_if_the_files_fit_again(database, bought_bytes, is_cleared):
    alice = database.enroll(100)
    buy(database, alice)
    database.put(alice, "film", 900)
    advance_days(database, 31)
    buy(database, alice, StorageOffer("ever", "Ever", "", bought_bytes, 500, 500))
    assert (database.read(plans.get_plan, alice.account_id).ended_at is None) == is_cleared


def test_refund_removes_only_its_own_period(database):
    alice = database.enroll(100)
    first, second = buy(database, alice), buy(database, alice)
    database.run(payment_admin.refund, first, "twice", visitor(), "boss")
    advance_days(database, 29)
    assert quota(database, alice) == 1100
    database.run(payment_admin.refund, second, "sorry", visitor(), "boss")
    assert quota(database, alice) == 100


def test_renewal_is_allowed_when_pool_is_sold_out(database):
    alice, sold_out = database.enroll(100), OvercommitPolicy(100, 1, 1e-30)
    buy(database, alice)
    buy(database, alice, policy=sold_out)
    with pytest.raises(SoldOut):
        buy(database, alice, StorageOffer("large", "Large", "", 2000, 900, 900, days=30), sold_out)


@pytest.mark.both_databases
def test_concurrent_voucher_redemptions_have_one_winner_and_no_receipt_gaps(database):
    people = [database.enroll(100) for _ in range(4)]
    database.run(vouchers.add, ["a", "b"], MONTH, "", "boss")
    results = database.race(partial(vouchers.redeem, one, "a", GENEROUS_POLICY, "") for one in people)
    assert sum(isinstance(one, VoucherUsed) for one in results) == 3
    (winner,) = (one for one in people if quota(database, one) == 1100)
    again = database.run(vouchers.redeem, winner, "a", GENEROUS_POLICY, "")
    buy(database, people[0])
    assert again.receipt_number == 1
    assert database.rows("SELECT receipt_number FROM payment ORDER BY 1") == [(1,), (2,)]


@pytest.mark.lengthy
def test_receipt_numbers_are_not_reused_after_restore(database, request, tmp_path):
    alice = database.enroll(100)
    buy(database, alice)
    data = back_up(database)
    buy(database, alice)
    with another_database(request, "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        buy(restored, alice)
        buy(restored, alice)
        kept, first, second = (number for (number,) in restored.rows("SELECT receipt_number FROM payment ORDER BY 1"))
    assert (kept, first > 2, second) == (1, True, first + 1)


@pytest.mark.parametrize(("amount_xaf", "days"), [(0, [30, 365]), (2000, [105])], ids=["a gift", "sold"])
def test_larger_voucher_matches_preview_and_gift_keeps_paid_year(database, amount_xaf, days):
    alice = database.enroll(100)
    buy(database, alice, StorageOffer("year", "Year", "", 1000, 5000, 5000, days=365))
    database.run(
        vouchers.add, ["code"], StorageOffer("large", "Large", "", 5000, 2000, amount_xaf, days=30), "", "boss"
    )
    shown = database.read(vouchers.preview, alice, "code")
    assert bool(shown.former_until_at) == bool(amount_xaf)
    payment = database.run(vouchers.redeem, alice, "code", GENEROUS_POLICY, "")
    after = database.read(plans.get_timeline, alice.account_id)[1:]
    for periods in (shown.periods, after):
        assert [round((period.until_at - period.from_at) / DAY_US) for period in periods] == days
    assert (payment.from_at, payment.until_at) == (after[0].from_at, after[0].until_at)
    advance_days(database, 200)
    assert database.read(payments.get_quota, alice.account_id) == (100 if amount_xaf else 1100)


@pytest.mark.lengthy
@pytest.mark.parametrize("source", ["journal", pytest.param("later backup", marks=pytest.mark.lengthy)])
@pytest.mark.both_databases
def test_replay_restores_payments_refunds_and_new_customers_once(database, request, tmp_path, source):
    alice, permanent = database.enroll(100), replace(MONTH, tier_id="lasting", days=0)
    refunded, open_then = buy(database, alice, permanent), begin(database, alice)
    database.run(vouchers.add, ["a" * 64, "b" * 64], MONTH, "", "boss")
    data = back_up(database)
    database.run(payment_admin.refund, refunded, "twice", visitor(), "boss")
    database.run(payments.mark_requested, open_then, 1)
    stale = journal_records(database)
    database.run(payments.complete, open_then)
    open_now, bob = begin(database, alice), database.enroll(70)
    buy(database, bob, permanent)
    database.run(vouchers.redeem, bob, "a" * 64, GENEROUS_POLICY, "")
    database.run(vouchers.revoke, "b" * 12, "boss")
    database.run(vouchers.add, ["c" * 64], MONTH, "", "boss")
    queries = (
        "SELECT account_id, email, quota_bytes FROM account ORDER BY 1",
        f"SELECT * FROM payment WHERE payment_id <> '{open_now}' ORDER BY 1",
        "SELECT * FROM storage_grant ORDER BY 1",
        "SELECT * FROM voucher ORDER BY 1",
    )
    expected = [database.rows(query) for query in queries]
    later = journal_records(database) if source == "journal" else read_records(io.BytesIO(back_up(database)))
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        for records in (later, stale, later):
            restored.run(money_replay.replay, records)
            assert [restored.rows(query) for query in queries] == expected
        assert restored.read(payments.get_payment, open_now).is_unclear, "it may have reached Campay"
        assert len(journal_records(restored).rows[Payment]) == 5, "a second loss would lose them"
        assert not find_faults(restored)


@pytest.mark.lengthy
def test_replaying_journal_before_its_backup_does_not_credit_twice(database, request, tmp_path):
    permanent = replace(MONTH, tier_id="lasting", days=0)
    database.run(vouchers.add, ["a" * 64], permanent, "", "boss")
    oldest, bob = back_up(database), database.enroll(70)
    database.run(vouchers.redeem, bob, "a" * 64, GENEROUS_POLICY, "")
    on_a_late_node = read_records(io.BytesIO(back_up(database)))
    buy(database, bob, permanent)
    latest = journal_records(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, oldest)
        for records in (latest, on_a_late_node):
            restored.run(money_replay.replay, records)
            assert restored.read(payments.get_quota, bob.account_id) == 2070
            assert not restored.rows("SELECT 1 FROM voucher WHERE payment_id = ''")


@pytest.mark.lengthy
def test_receipt_number_missing_from_journal_is_not_reused_after_second_restore(database, request, tmp_path):
    alice = database.enroll(100)
    data = back_up(database)
    database.run(receipt_numbers.skip_lost, DAY_US)  # simulate the first restore
    buy(database, alice)
    saved, missed = journal_records(database), database.read(payments.get_payment, buy(database, alice))
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        restored.run(money_replay.replay, saved)
        assert restored.read(payments.get_payment, buy(restored, alice)).receipt_number > missed.receipt_number


def test_email_change_to_blocked_domain_is_rejected(database):
    alice, email = database.enroll(100), "a@trash.example"
    proofs = database.verify_email(alice.email), database.verify_email(email)
    with pytest.raises(NotInvited):
        database.run(
            email_change.change_own_email,
            alice,
            email,
            proofs,
            SiteSettings(blocked_domains=("trash.example",)),
            visitor(),
        )


def test_gift_voucher_adds_storage_without_revenue_or_receipt(database):
    alice = database.enroll(100)
    database.run(vouchers.add, ["gift"], StorageOffer("month", "Month", "", 1000, 500, 0, days=30), "", "boss")
    payment = database.run(vouchers.redeem, alice, "gift", GENEROUS_POLICY, "")
    assert (quota(database, alice), payment.amount_xaf, payment.receipt_number) == (1100, 0, None)


def test_free_storage_is_once_per_mailbox_and_empty_accounts_do_not_block_sales(database):
    database.add_node("pool")
    capacity, promised = (
        database.read(overcommit.compute_limit_bytes, OvercommitPolicy(0, 1, 1)),
        database.read(overcommit.sum_quota_bytes),
    )
    policy = OvercommitPolicy(1000, 1, (promised + 2500) / capacity, sells=True)
    names = ["a.b@example.org", "a.b+2@example.org", "ab@example.org", "d@example.org"]
    people = [enroll(database, email, policy) for email in names]
    assert [quota(database, person) for person in people] == [1000, 0, 1000, 0]
    buy(database, people[3], policy=policy)
    with pytest.raises(PoolPromised):
        enroll(database, "e@example.org", OvercommitPolicy(1000, 1, policy.overcommit))
    with pytest.raises(NotInvited):
        enroll(database, "f@mx.trash.example", policy, SiteSettings(blocked_domains=("trash.example",)))


@pytest.mark.both_databases
def test_upgrade_fixes_mailbox_digest_stored_without_dots(database):
    database.add_node("pool")
    enroll(database, "j.oe@example.org", GENEROUS_POLICY)
    database.sql(f"UPDATE mailbox SET digest = '{hash_mailbox('joe@example.org')}'")  # as 0.3.0 stored it
    database.run(backfills.run)
    assert not database.read(mailboxes.has_claimed_free_storage, "joe@example.org")
    assert database.read(mailboxes.has_claimed_free_storage, "j.oe+2@example.org")


def run_countdown(database, person, kind, days, *, is_mail_sent=True):
    """Advance time one day at a time, and return the days on which the person was warned."""
    warned = []
    for day in range(days):
        for account_id, due_kind in database.read(deletion_countdowns.find_candidates, {kind: 10}, 100):
            while database.run(deletion_countdowns.advance, account_id, due_kind, 10, 100):
                pass
        if is_mail_sent and kind in take_emails(database, person):
            warned.append(day)
        advance_days(database, 1)
    return warned


@pytest.mark.lengthy
def test_only_excess_is_deleted_and_only_after_three_sent_warnings(database):
    alice = database.enroll(100)
    buy(database, alice)
    for name, size in (("old", 80), ("new", 500), ("newest", 400)):
        database.put(alice, name, size)
    advance_days(database, 31)
    run_countdown(database, alice, OVER_QUOTA, 45, is_mail_sent=False)
    assert len(run_countdown(database, alice, OVER_QUOTA, 29)) == 3
    assert database.used(alice.account_id)[0] == 980
    run_countdown(database, alice, OVER_QUOTA, 3)
    assert database.used(alice.account_id)[0] == 80
    database.check_consistency(alice)


@pytest.mark.lengthy
def test_only_empty_idle_account_that_never_paid_expires(database):
    idle, keeper, buyer = (database.enroll(100) for _ in range(3))
    database.put(keeper, "notes", 1)
    buy(database, buyer, StorageOffer("day", "Day", "", 1, 1, 1, days=1))
    assert len(run_countdown(database, idle, IDLE, 45)) == 3
    assert [quota(database, person) for person in (idle, keeper, buyer)] == [0, 100, 100]


def create_lapsed_user(database):
    """Create a user who stores 900 bytes and whose quota has dropped to 100."""
    alice = database.enroll(100)
    buy(database, alice)
    database.put(alice, "photo", 900)
    advance_days(database, 31)
    return alice


@pytest.mark.lengthy
def test_warning_that_could_not_be_emailed_does_not_count(database):
    alice = create_lapsed_user(database)
    for _ in range(12):
        run_countdown(database, alice, OVER_QUOTA, 5, is_mail_sent=False)
        database.age("notice", "created_at", 5 * DAY_US)
        database.age("job", "due_at", 5 * DAY_US)
        while database.read(notifications.is_any_due):
            database.run(notifications.take_next, DAY_US, None, UTC)  # never sent: the mail server is down
    assert database.used(alice.account_id)[0] == 900


@pytest.mark.lengthy
def test_active_account_keeps_files_until_three_days_after_warning_is_read(database):
    alice = create_lapsed_user(database)

    def use_for(days):
        for _ in range(days):
            database.sql(f"UPDATE session SET last_used_at = {database.run(now)}")
            yield from run_countdown(database, alice, OVER_QUOTA, 1)

    assert len([*use_for(70)]) == 5  # the final warning is repeated
    assert database.read(notification_lists.get_unwarned_excess_bytes) == [800]
    assert database.used(alice.account_id)[0] == 900
    listed = database.read(notification_lists.list_all, alice.account_id)
    database.run(
        notification_lists.mark_read, alice.account_id, [one.number for one in listed if one.kind != OVER_QUOTA]
    )
    assert len([*use_for(2)]) == 1
    database.run(notification_lists.mark_read, alice.account_id, [listed[0].number])
    assert database.read(notification_lists.get_unwarned_excess_bytes) == []
    [*use_for(3)]
    assert database.used(alice.account_id)[0] == 900
    [*use_for(1)]
    assert database.used(alice.account_id)[0] == 0


def test_receipt_survives_week_long_email_outage(database):
    alice = database.enroll(100)
    buy(database, alice)
    database.age("notice", "created_at", 7 * DAY_US)
    assert database.run(notifications.take_next, 1, None, UTC).kind == "receipt"


@pytest.mark.lengthy
def test_payment_cancels_countdown_immediately(database):
    alice = create_lapsed_user(database)
    assert len(run_countdown(database, alice, OVER_QUOTA, 39)) == 3
    buy(database, alice)
    advance_days(database, 31)  # countdowns don't run meanwhile, as when the clock is unconfirmed
    run_countdown(database, alice, OVER_QUOTA, 1)
    assert database.used(alice.account_id)[0] == 900


def test_late_renewal_for_stored_files_is_allowed_when_pool_is_sold_out(database):
    alice = create_lapsed_user(database)
    buy(database, alice, policy=OvercommitPolicy(100, 1, 1e-30))
    assert quota(database, alice) == 1100


def test_storage_expired_by_wrong_clock_returns_when_clock_is_fixed(database):
    alice = create_lapsed_user(database)
    advance_days(database, -31)
    database.run(
        lambda: TimestampRepair(MaxDurations(*[DAY_US] * len(fields(MaxDurations)))).limit(now(), is_confirmed=True)
    )
    advance_days(database, 0)
    assert quota(database, alice) == 1100


def test_open_payment_is_not_reused_for_different_quantity(database):
    alice = database.enroll(100)
    first = begin(database, alice)
    with pytest.raises(InvalidField, match="still pending"):
        begin(database, alice, replace(MONTH, storage_bytes=4000, quantity=4))
    assert begin(database, alice) == first


def test_large_unpaid_order_does_not_block_other_customers(database):
    mallory, alice = database.enroll(100), database.enroll(100)
    capacity, promised = (
        database.read(overcommit.compute_limit_bytes, OvercommitPolicy(0, 1, 1)),
        database.read(overcommit.sum_quota_bytes),
    )
    policy = OvercommitPolicy(0, 1, (promised + 100_500) / capacity)
    begin(database, mallory, replace(MONTH, storage_bytes=100_000, quantity=100), policy)
    buy(database, alice, policy=policy)
    assert quota(database, alice) == 1100


def test_queued_emails_and_free_storage_follow_email_change(database):
    database.add_node("pool")
    alice = enroll(database, "old@example.org", policy := OvercommitPolicy(100, 1, 1e6))
    buy(database, alice)
    database.run(account_admin.rename, alice.email, "", "new@example.org", "boss", visitor())
    assert database.rows("SELECT email FROM notice WHERE kind = 'receipt'") == [("new@example.org",)]
    assert [quota(database, enroll(database, f"{name}+2@example.org", policy)) for name in ("old", "new")] == [0, 0]
