"""Test the seller's figures, reminders and searches, and the free storage that a full server owes."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from cloudgrpc.config import Config
from cloudgrpc.core.accounts.site import make_change_tokens
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.voucher_codes import hash_code
from cloudgrpc.errors import PreconditionFailed, VoucherUnknown
from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import account_admin, accounts
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import journal, money_replay
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.monitoring import overview
from cloudgrpc.gateway.meta.payments import (
    claims,
    free_storage,
    payment_admin,
    payment_lists,
    payments,
    shop_report,
    vouchers,
)
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.gateway.meta.payments.payment_lists import PaymentListFilter
from support.metadata.meta_database import opened, session, visitor
from support.metadata.payments import ADMIN, GENEROUS_POLICY
from support.metadata.purchases import MONTH, advance_days, buy, order_transfer

pytestmark = pytest.mark.quick


def list_ids(database, **criteria):
    found, _ = database.read(payment_lists.get_page, PaymentListFilter(**criteria), None, 10)
    return [payment.payment_id for payment in found]


def test_every_report_books_a_refund_on_its_own_day(database, alice):
    payment_id = buy(database, alice)
    advance_days(database, 40)
    database.run(payment_admin.refund, payment_id, "sorry", visitor(), "boss")
    split_at = database.run(now) - 5 * DAY_US
    periods = PaymentListFilter(until=split_at), PaymentListFilter(since=split_at)
    totals = [database.read(payment_lists.calculate_totals, period, "XAF").money for period in periods]
    assert totals == list(database.read(shop_report.build, 0).months.values())
    assert [(each.sales, each.refunded, each.revenue) for each in totals] == [(500, 0, 500), (0, 500, -500)]
    assert database.read(overview.get_overview).revenue_today == {"XAF": -500}


@pytest.mark.parametrize("unpaid", ["mode = 'demo'", "mode = 'voucher', amount_xaf = 0"])
def test_renewal_rate_leaves_out_free_vouchers_and_test_payments(database, alice, unpaid):
    buy(database, alice)
    database.sql(f"UPDATE payment SET {unpaid} WHERE payment_id = '{buy(database, alice)}'")
    advance_days(database, 61)
    report = database.read(shop_report.build, 0)
    assert (report.ended, report.renewed) == (1, 0)


@pytest.mark.parametrize(("decision", "owed"), [("as_ordered", 200), ("keep", 0), ("prorate", 0), ("reject", 700)])
def test_money_is_owed_until_marked_as_returned_even_after_a_replay(database, alice, decision, owed):
    payment_id = order_transfer(database, alice)
    database.run(claims.claim, alice, payment_id, "UAA0000001", "", visitor())
    if decision == "reject":
        payment = database.run(claims.reject, payment_id, "", 700, visitor(), "boss")
    else:
        payment = database.run(claims.confirm, ClaimConfirmation(payment_id, "UAA0000001", 700, decision), None, "boss")
    assert payment.owed_amount == owed
    assert list_ids(database, only_owed=True) == ([payment_id] if owed else [])
    assert bool(database.read(payment_lists.get_owed_warning)) == bool(owed)
    earlier = database.read(journal.read_database)
    assert not database.run(payment_admin.mark_money_returned, payment_id, visitor(), "boss").owed_amount
    later = database.read(journal.read_database)
    database.sql("UPDATE payment SET is_money_returned = FALSE")
    for records in (later, earlier):
        database.run(money_replay.replay, records)
        assert database.read(payment_lists.get_owed_warning) is None


def test_search_finds_payment_by_anything_on_its_receipt(database, alice, bob):
    other_id = order_transfer(database, bob, replace(MONTH, name="Week", amount_xaf=900), payer="254700000002")
    payment_id = buy(database, alice, replace(MONTH, amount_xaf=1500))
    database.sql(f"UPDATE account SET full_name = 'Aïcha Ngo Bell' WHERE account_id = '{alice.account_id}'")
    columns = "reference = 'ab-cd', operator_reference = 'MP26.01'"
    database.sql(f"UPDATE payment SET {columns} WHERE payment_id = '{payment_id}'")
    grouped_id = f"{payment_id[:8]} {payment_id[8:16]}".upper()
    phones = ("670 00 00 01", "+237670000001", "67* ** ** 01")
    for text in ("1", "1 500 FCFA", "month", "ngo bell", alice.email, grouped_id, "ab-cd", "mp26.01.", *phones):
        assert list_ids(database, search=text) == [payment_id], text
    for text in ("AÏCHA", "aicha ngo", "Mönth"):
        assert list_ids(database, search=text) == [payment_id], text
    database.sql(f"UPDATE payment SET received_amount = 1200 WHERE payment_id = '{other_id}'")
    for text in ("m-pesa", "5123456", "512 34 56", "0700 000 002", "1200"):
        assert list_ids(database, search=text) == [other_id], text
    for text in ("%", "9" * 30, "nobody"):
        assert not list_ids(database, search=text), text


def test_vouchers_are_found_by_search_and_revoked_by_batch(database, alice):
    used, lost, also_lost, kept = map(hash_code, "ABCD")
    database.run(vouchers.add, [used, lost, also_lost], MONTH, "Kiosk", "boss")
    database.run(vouchers.add, [kept], MONTH, "Kiosk in Édéa", "boss")
    for text in ("édéa", "EDEA", "d-", kept[:12]):
        assert [found.digest for found in database.read(vouchers.get_page, None, 10, text)] == [kept]
    database.run(vouchers.redeem, alice, used, GENEROUS_POLICY, "")
    assert database.run(vouchers.revoke_batch, used[:12], "boss") == 2
    assert {found.digest for found in database.read(vouchers.get_page, None, 10)} == {used, kept}
    with pytest.raises(VoucherUnknown):
        database.run(vouchers.redeem, alice, lost, GENEROUS_POLICY, "")


def test_setting_is_not_saved_if_it_has_changed_since_it_was_read(database):
    async def save_twice():
        site = SiteAdmin(database.database, Config())
        tokens = make_change_tokens((await site.read())[0])
        await site.change({"tiers": []}, ["tiers"], [], ADMIN, {"tiers": tokens["tiers"]})
        await site.change({"name": "Kribi"}, ["name"], [], ADMIN, {"name": tokens["name"]})
        with pytest.raises(PreconditionFailed):
            await site.change({}, [], ["tiers"], ADMIN, {"tiers": tokens["tiers"]})
        assert not (await site.read())[0].tiers

    asyncio.run(save_twice())


def test_accounts_that_joined_a_full_server_get_free_storage_in_order_once_per_mailbox(database):
    def sell_up_to(limit_bytes):
        return OvercommitPolicy(100, 1, limit_bytes / 2**60, sells=True)

    def give_up_to(limit_bytes):
        for account_id in database.read(free_storage.list_waiting, 10):
            database.run(free_storage.give, account_id, sell_up_to(limit_bytes))
        return [database.read(payments.get_quota, person.account_id) for person in people]

    database.enroll(100)
    people = [
        database.run(accounts.enroll, email, "A", database.verify_email(email), session(), sell_up_to(128))
        for email in ("ann@example.org", "ann+2@example.org", "set@example.org", "late@example.org")
    ]
    database.run(account_admin.set_quota, "set@example.org", 0, None, "boss", visitor())
    assert (give_up_to(128), database.read(free_storage.get_warning).count) == ([0, 0, 0, 0], 3)
    assert give_up_to(256) == [100, 0, 0, 0]
    buy(database, people[-1])
    assert (give_up_to(4096), database.read(free_storage.get_warning)) == ([100, 0, 0, 1100], None)
    assert len(database.rows("SELECT 1 FROM notice WHERE kind = 'free_storage_added'")) == 2


@pytest.mark.both_databases
@pytest.mark.usefixtures("keyring")
def test_upgrade_finds_accounts_that_missed_their_free_storage(settings, tmp_path):
    with opened(settings, tmp_path) as old:
        old.run(schema.migrate, "0043_settled_timelines")
        columns = "account_id, email, full_name, root_id, quota_bytes, is_quota_set_by_admin, created_at"
        for name, quota_bytes, is_set in (("got", 100, False), ("missed", 0, False), ("set", 0, True)):
            old.sql(f"INSERT INTO account ({columns}) VALUES ({f'{name!r}, ' * 4}{quota_bytes}, {is_set}, 1)")
        old.sql("INSERT INTO mailbox (digest, account_id) VALUES ('got', 'got')")
        old.run(schema.migrate, "0045_shop_follow_ups")
        assert old.read(free_storage.list_waiting, 10) == ["missed"]
