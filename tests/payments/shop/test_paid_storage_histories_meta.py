"""Check random histories of purchases, gifts, vouchers, refunds, expiries and admins' edits against the receipts."""

from __future__ import annotations

import random
from collections import Counter
from dataclasses import replace

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments.offers import StorageOffer
from cloudgrpc.gateway.meta.accounts import account_admin
from cloudgrpc.gateway.meta.backups import money_replay
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments import gifts, payment_admin, payments, plans, vouchers
from support.metadata.backups import another_database, back_up, journal_records, restore
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import advance_days, buy

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

OFFERS = [
    StorageOffer(f"tier-{size}-{days}", "Plan", "", size, price, price, days=days)
    for size, days, price in (
        (20, 30, 500),
        (20, 360, 5000),
        (50, 7, 400),
        (50, 30, 900),
        (100, 30, 2000),
        (30, 0, 700),
    )
]
STEPS = 45
# The clock keeps running during a step, so lengths are compared to the nearest hour.
HOUR_US = DAY_US // 24


class CustomerHistory:
    """One customer, and what their receipts and the admin's edits entitle them to."""

    def __init__(self, database, rng):
        self.database, self.rng = database, rng
        self.customer, self.friend = database.enroll(10), database.enroll(10)
        self.free_bytes = 10
        # The total that the admin typed, while it's holding back paid storage.
        self.limit_bytes = None
        # The unrefunded payments, and the ID to refund for each.
        self.receipts = {}
        self.refund_ids = {}
        # For each upgrade, the payments whose time it converted, directly or through an earlier upgrade.
        self.converted_ids = {}

    def buy(self):
        offer = self.rng.choice(OFFERS)
        self._receive(offer, lambda: buy(self.database, self.customer, offer), may_convert=True)

    def redeem_voucher(self):
        offer = self.rng.choice(OFFERS)
        offer = replace(offer, amount_xaf=self.rng.choice([0, offer.price_xaf]))
        digest = self.rng.randbytes(32).hex()
        self.database.run(vouchers.add, [digest], offer, "", "boss")
        self._receive(offer, lambda: self._redeem(digest), may_convert=bool(offer.amount_xaf))

    def accept_gift(self):
        offer = replace(self.rng.choice(OFFERS), is_gift=True)
        purchase_id, digest = buy(self.database, self.friend, offer), self.rng.randbytes(32).hex()
        self.database.run(gifts.issue_voucher, self.friend, purchase_id, digest)
        self.refund_ids[self._receive(offer, lambda: self._redeem(digest), may_convert=False)] = purchase_id

    def refund(self):
        if not self.receipts:
            return
        payment_id = self.rng.choice(list(self.receipts))
        before = self._read_time_left()
        preview = self.database.read(payment_admin.preview_refund, self.refund_ids[payment_id])
        self.database.run(payment_admin.refund, self.refund_ids[payment_id], "asked", visitor(), "boss")
        del self.receipts[payment_id]
        after = self._read_time_left()
        assert payment_id not in after
        for other_id, receipt in self.receipts.items():
            was_converted = payment_id in self.converted_ids.get(other_id, ())
            credit_us = receipt.until_at - receipt.from_at - receipt.days * DAY_US if was_converted else 0
            assert after[other_id] >= before[other_id] - credit_us - HOUR_US
            if other_id not in self.converted_ids.get(payment_id, ()):
                assert after[other_id] <= before[other_id] + HOUR_US
        assert preview.quota_bytes == self._read_quota_bytes()
        until_at = max((period.until_at for period in self.read_periods()), default=0)
        assert (preview.until_at or 0) == pytest.approx(until_at, abs=HOUR_US)

    def wait(self):
        before = self._read_time_left()
        # The fraction keeps steps away from the exact end of a period.
        days = self.rng.choice([1, 6, 23, 40]) + self.rng.uniform(0.1, 0.2)
        advance_days(self.database, days)
        expected_us = max(0, before.total() - days * DAY_US)
        assert self._read_time_left().total() == pytest.approx(expected_us, abs=HOUR_US)

    def edit_quota(self):
        size_bytes, is_free_part = self.rng.choice([0, 5, 20, 60, 300]), self.rng.choice([False, True])
        account_id, paid_bytes = self.customer.account_id, self._compute_paid_bytes()
        self.database.run(
            account_admin.set_quota, account_id, size_bytes, None, "boss", visitor(), is_free_part=is_free_part
        )
        if is_free_part or size_bytes >= paid_bytes:
            self.free_bytes, self.limit_bytes = size_bytes - (0 if is_free_part else paid_bytes), None
        else:
            self.free_bytes, self.limit_bytes = min(size_bytes, self.free_bytes), size_bytes

    def check_quota(self):
        entitled_bytes = self.free_bytes + self._compute_paid_bytes()
        if self.limit_bytes is not None and self.limit_bytes >= entitled_bytes:
            self.limit_bytes = None
        assert self._read_quota_bytes() == (entitled_bytes if self.limit_bytes is None else self.limit_bytes)
        # The periods start now and have no gaps, so all the time that's left can be used.
        end_at = self.database.read(now)
        for period in self.read_periods():
            assert period.from_at <= end_at + HOUR_US
            end_at = period.until_at

    def read_periods(self, database=None):
        sources = (database or self.database).read(plans.list_sources, self.customer.account_id)
        return [source for source in sources if source.until_at]

    def _receive(self, offer, pay, *, may_convert):
        before = self._read_time_left()
        running_bytes = max((self.receipts[other_id].storage_bytes for other_id in before), default=0)
        payment_id = pay()
        receipt = self.receipts[payment_id] = self.database.read(payments.get_payment, payment_id)
        self.refund_ids[payment_id] = payment_id
        self.limit_bytes = None
        expected = before + Counter({payment_id: offer.days * DAY_US})
        if offer.days and may_convert and offer.storage_bytes > running_bytes:
            self.converted_ids[payment_id] = set(before).union(*(self.converted_ids.get(key, ()) for key in before))
            expected = {payment_id: receipt.until_at - receipt.from_at}
            assert offer.days * DAY_US <= expected[payment_id] <= offer.days * DAY_US + before.total()
        assert dict(self._read_time_left()) == pytest.approx(dict(expected), abs=HOUR_US)
        return payment_id

    def _redeem(self, digest):
        return self.database.run(vouchers.redeem, self.customer, digest, GENEROUS_POLICY, "").payment_id

    def _compute_paid_bytes(self):
        plan_bytes = max((self.receipts[key].storage_bytes for key in self._read_time_left()), default=0)
        return plan_bytes + sum(receipt.storage_bytes for receipt in self.receipts.values() if not receipt.days)

    def _read_time_left(self):
        at = self.database.read(now)
        left = Counter()
        for period in self.read_periods():
            left[period.payment_id] += period.until_at - max(at, period.from_at)
        return +left

    def _read_quota_bytes(self):
        return self.database.read(payments.get_quota, self.customer.account_id)


@pytest.mark.parametrize("seed", range(3))
def test_customer_keeps_storage_and_days_on_receipts_through_random_history(database, request, tmp_path, seed):
    history = CustomerHistory(database, random.Random(seed))
    backup = back_up(database)
    steps = [history.buy, history.redeem_voucher, history.accept_gift, history.refund, history.wait, history.edit_quota]
    for step in history.rng.choices(steps, weights=[4, 2, 1, 4, 4, 2], k=STEPS):
        step()
        history.check_quota()

    records, periods = journal_records(database), history.read_periods()
    with another_database(request, "sqlite", tmp_path / "restored") as restored:
        restore(restored, backup)
        restored.run(money_replay.replay, records)
        assert history.read_periods(restored) == periods
