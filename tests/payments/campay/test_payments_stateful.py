"""Run payments, webhooks, maintenance, cancellations, admin actions and crashes in random order.

A payment never grants storage more than once, and always grants it if Campay reports that the money arrived. Once a
request_id has received a response, it always leads to the same payment. As time passes, the quota equals the sum of the
storage that is still valid, according to a reference model.
"""

from __future__ import annotations

import copy
import secrets
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test

from cloudgrpc.core.clock import DAY_US, MINUTE_US, ClockState
from cloudgrpc.core.payments.payment_ids import from_external_reference
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.integrations.campay import sandbox_scenarios
from cloudgrpc.gateway.integrations.campay.sandbox_scenarios import SandboxReply, SandboxScenario
from cloudgrpc.gateway.meta.accounts.models import Account, Pace
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.clock.timestamp_repair import MaxDurations, TimestampRepair
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments import plans
from cloudgrpc.gateway.meta.payments.models import Payment, StorageGrant
from support.metadata.backups import another_database, back_up, restore
from support.metadata.payments import ADMIN, TIER, TIMED, PaymentHarness
from support.metadata.purchases import TIMESTAMP_COLUMNS
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Coroutine, Iterator
    from pathlib import Path

    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

# How the sandbox responds to a payment from each phone number. No payment succeeds until the test settles it.
PHONES = {
    "237670000090": SandboxScenario("answers, and stays pending"),
    "237670000091": SandboxScenario("answers 500, but it was made", reply=SandboxReply.ERROR),
    "237670000092": SandboxScenario("is cut, but it was made", reply=SandboxReply.CUT),
    "237670000093": SandboxScenario("answers 500, and nothing was made", reply=SandboxReply.ERROR, is_made=False),
    "237670000094": SandboxScenario("refuses", reply=SandboxReply.REFUSED, is_made=False),
}
TIERS = st.sampled_from([TIER, "month", "week"])
TIMED_TIERS = st.sampled_from([tier.tier_id for tier in TIMED])
QUANTITIES = st.sampled_from([1, 1, 3])
DAYS = st.sampled_from([1.013, 6.013, 24.013, 31.013, 340.013])
MOMENTS = TimestampRepair(MaxDurations(*[DAY_US] * len(fields(MaxDurations))))
REQUESTS = st.sampled_from(["", "phone", "laptop", "tablet"])
ANY_INDEX = st.integers(0, 1 << 30)
CRASH_POINTS = st.one_of(st.none(), st.none(), st.integers(0, 11))


@dataclass
class PrepaidPeriod:
    payment: Payment
    days_left: float


class PrepaidTimeModel:
    """The reference model: a queue of prepaid periods, largest first. The first one is used up day by day.

    It takes two facts from the gateway, because they depend on which payment wins a race: which periods an upgrade
    converts, and the days that are left after a refund. `test_paid_storage_histories_meta.py` tests those rules.
    """

    def __init__(self) -> None:
        self.queue: list[PrepaidPeriod] = []
        self.credited_ids: set[str] = set()
        self.refunded_ids: set[str] = set()

    def credit(self, payments: dict[str, Payment], grants: dict[str, StorageGrant]) -> None:
        """Add the time-limited purchases that are new, as paid today."""
        for grant in sorted(grants.values(), key=lambda grant: grant.granted_at):
            new = payments[grant.payment_id]
            if not new.days or new.payment_id in self.credited_ids:
                continue
            self.credited_ids.add(new.payment_id)
            days = float(new.days)
            for period in list(self.queue):
                old = period.payment
                if old.storage_bytes < new.storage_bytes and grants[old.payment_id].granted_at < grant.converts_before:
                    self.queue.remove(period)
                    days += period.days_left * min(1, (old.price_xaf / old.days) / (new.price_xaf / new.days))
            self.queue.append(PrepaidPeriod(new, days))
            self.queue.sort(key=lambda period: -period.payment.storage_bytes)

    def pass_days(self, days: float) -> None:
        while self.queue and self.queue[0].days_left <= days:
            days -= self.queue.pop(0).days_left
        if self.queue:
            self.queue[0].days_left -= days

    def get_plan_bytes(self, later_days: float) -> int:
        for period in self.queue:
            later_days -= period.days_left
            if later_days < 0:
                return period.payment.storage_bytes
        return 0


class PaymentStateMachine(RuleBasedStateMachine):
    database: Meta
    campay: SandboxServer
    request: pytest.FixtureRequest
    folder: Path

    def __init__(self) -> None:
        super().__init__()
        self.campay.sandbox.transactions.clear()
        self.database.sql("UPDATE payment SET look_at = NULL")  # only check this run's payments
        self.alice = self.database.enroll()
        self.answered: dict[str, dict[str, str]] = {}  # payment IDs by tier and request ID
        self.at_first = self.read_account()[0]
        self.database.sql("DELETE FROM plan")
        self.database.sql("DELETE FROM clock")
        self.ledger, self.was_restored = PrepaidTimeModel(), False
        self.shop, self.second = self.gateway(), self.gateway()

    def gateway(self) -> PaymentHarness:
        return PaymentHarness(self.database.database, self.campay.settings(), more_tiers=TIMED)

    def teardown(self) -> None:
        """Check that the next maintenance runs settle every payment, regardless of what happened before."""
        # An event loop that's left open fails whichever test is running when it's collected.
        with closing(self.shop), closing(self.second):
            self.make_all_checks_due()
            self.shop.run(self.shop.settling.poll_due())
            self.check_every_payment_is_granted()
            self.assert_invariants()
            self.renew("month", 1, None)
            self.assert_invariants()
            for days in (6.013, 25.013, 25.013, 25.013, 300.013):  # a wrong expiry date only shows once it has passed
                self.advance_time(days, None)
                self.assert_invariants()

    # Helpers

    def read_account(self) -> tuple[int, list[Payment], dict[str, StorageGrant]]:
        """Return Alice's quota, payments and grants.

        This runs after every step, so it reads them all in a single transaction.
        """

        def work() -> tuple[int, list[Payment], dict[str, StorageGrant]]:
            quota = Account.get_by_id(self.alice.account_id).quota_bytes
            mine = Payment.select().where(Payment.account_id == self.alice.account_id).order_by(Payment.created_at)
            grants = StorageGrant.select().where(StorageGrant.account_id == self.alice.account_id)
            return quota, list(mine), {grant.payment_id: grant for grant in grants}

        return self.database.run(work)

    def payment_ids_for(self, tier: str) -> dict[str, str]:
        return self.answered.setdefault(tier, {})

    def pick_payment(self, which: int) -> Payment | None:
        _, payments, _ = self.read_account()
        return payments[which % len(payments)] if payments else None

    def attempt(self, crash_at: int | None, work: Coroutine[Any, Any, Any]) -> Any:
        self.shop.fuse.left = crash_at
        try:
            return self.shop.run(work)
        except CloudError as error:
            return error
        finally:
            self.shop.fuse.left = None

    def make_all_checks_due(self) -> None:
        mine = f"account_id = '{self.alice.account_id}'"
        self.database.sql(f"UPDATE payment SET look_at = 0 WHERE look_at IS NOT NULL AND {mine}")

    def shift_clock(self, days: float) -> None:
        for table in ("storage_grant", "plan"):
            for column in TIMESTAMP_COLUMNS[table]:
                self.database.age(table, column, int(days * DAY_US), f"{column} > 0")

    def update_ledger(self, payments: list[Payment], grants: dict[str, StorageGrant]) -> None:
        by_id = {payment.payment_id: payment for payment in payments}
        self.ledger.credit(by_id, grants)
        refunded_ids = {grant.payment_id for grant in grants.values() if grant.is_timed and grant.taken_back_at}
        if refunded_ids == self.ledger.refunded_ids:
            return
        at = self.database.run(now)
        periods = [each for each in self.database.run(plans.list_sources, self.alice.account_id) if each.until_at]
        assert refunded_ids.isdisjoint(period.payment_id for period in periods)
        self.ledger.refunded_ids = refunded_ids
        self.ledger.queue = [
            PrepaidPeriod(by_id[period.payment_id], (period.until_at - max(at, period.from_at)) / DAY_US)
            for period in periods
        ]

    def pay_at_campay(self, tier: str, quantity: int) -> None:
        """Start a payment and confirm it on the phone, without any gateway learning of the confirmation."""
        self.buy(tier, min(PHONES), "", None, quantity)
        for made in list(self.campay.sandbox.transactions.values())[-1:]:
            if made.status == "PENDING":
                self.campay.sandbox.settle(made.reference, "SUCCESSFUL")

    # Rules

    @rule(tier=TIMED_TIERS, quantity=QUANTITIES, crash_at=CRASH_POINTS)
    def renew(self, tier: str, quantity: int, crash_at: int | None) -> None:
        self.pay_at_campay(tier, quantity)
        self.run_payment_checks(crash_at)

    @rule(tier=TIMED_TIERS, which=ANY_INDEX)
    def race_renewal_webhooks_with_refund(self, tier: str, which: int) -> None:
        async def handle_webhook(shop: PaymentHarness) -> None:
            for made in list(self.campay.sandbox.transactions.values())[-1:]:
                await shop.settling.handle_webhook(from_external_reference(made.external_reference), made.reference)

        self.pay_at_campay(tier, 1)
        with closing(self.gateway()) as third, ThreadPoolExecutor(2) as pool:
            futures = [pool.submit(shop.run, handle_webhook(shop)) for shop in (self.second, third)]
            self.refund_as_admin(which, None)
            for future in futures:
                future.result()

    @rule(tier=st.one_of(TIERS, TIMED_TIERS), crash_at=CRASH_POINTS)
    def redeem_voucher_twice(self, tier: str, crash_at: int | None) -> None:
        before = len(self.read_account()[1])
        ((_, code),) = self.shop.run(self.shop.actions.create_vouchers(ADMIN, tier, 1, "", is_gift=False))
        self.attempt(crash_at, self.shop.actions.redeem(self.alice, code))
        self.second.run(self.second.actions.redeem(self.alice, code))
        self.database.run(Pace.delete().execute)  # a crash counts as a wrong guess
        assert len(self.read_account()[1]) == before + 1

    @rule(days=DAYS, crash_at=CRASH_POINTS)
    def advance_time(self, days: float, crash_at: int | None) -> None:
        self.shift_clock(days)
        self.ledger.pass_days(days)
        self.attempt(crash_at, self.shop.actions.run_maintenance())
        self.shop.run(self.shop.actions.run_maintenance())

    @rule(days=st.sampled_from([-400.37, -20.37, 20.37, 400.37]), tier=TIMED_TIERS)
    def pay_with_wrong_clock(self, days: float, tier: str) -> None:
        self.shift_clock(days)
        began_at = self.database.run(now)
        self.database.run(Clock.create, name="database", **vars(ClockState(began_at, is_confirmed=False)))
        self.shop.run(self.shop.actions.run_maintenance())
        self.assert_invariants()
        self.redeem_voucher_twice(tier, None)
        self.assert_invariants()
        self.shift_clock(-days)
        if days < 0:
            behind_us = int(-days * DAY_US)
            first_at, last_at = began_at - behind_us - MINUTE_US, self.database.run(now) - behind_us + MINUTE_US
            self.database.run(MOMENTS.postpone, first_at, last_at, behind_us)
        self.database.sql("DELETE FROM clock")
        self.database.run(MOMENTS.limit, self.database.run(now), is_confirmed=True)
        self.shop.run(self.shop.actions.run_maintenance())

    @rule(tier=TIMED_TIERS, days=DAYS)
    def settle_renewal_after_restore(self, tier: str, days: float) -> None:
        # This check can't be a Hypothesis `@precondition`. Which payments have been paid depends on races, and
        # Hypothesis fails if the rules it can choose from differ between runs.
        if self.was_restored or not self.ledger.credited_ids:
            return
        self.was_restored = True
        self.pay_at_campay(tier, 1)
        data, kept = back_up(self.database), (self.database, self.shop, copy.deepcopy(self.ledger))
        with another_database(self.request, "sqlite", self.folder / secrets.token_hex(4)) as restored:
            restore(restored, data)
            self.database = restored
            self.shop = self.gateway()
            try:
                self.advance_time(days, None)
                self.run_payment_checks(None)
                self.check_every_payment_is_granted()
                self.assert_invariants()
            finally:
                self.shop.close()
                self.database, self.shop, self.ledger = kept

    @rule(
        tier=TIERS, phone=st.sampled_from(sorted(PHONES)), request=REQUESTS, crash_at=CRASH_POINTS, quantity=QUANTITIES
    )
    def buy(self, tier: str, phone: str, request: str, crash_at: int | None, quantity: int = 1) -> None:
        before = len(self.read_account()[1])
        request_id = request and f"{request}-{tier}"
        outcome = self.attempt(
            crash_at, self.shop.payments.buy(self.alice, tier, "mtn_momo", phone, request_id, quantity=quantity)
        )
        if isinstance(outcome, tuple):
            assert outcome[0].quantity == quantity
        if request in self.payment_ids_for(tier):
            assert len(self.read_account()[1]) == before, "a repeated request began another payment"
        if request and isinstance(outcome, tuple):
            payment_id = outcome[0].payment_id
            assert self.payment_ids_for(tier).setdefault(request, payment_id) == payment_id

    @rule(tier=TIERS)
    def buy_from_another_device(self, tier: str) -> None:
        for request in ("", f"device-{len(self.payment_ids_for(tier))}"):
            self.buy(tier, min(PHONES), request, None)

    @rule(tier=TIERS, crash_at=CRASH_POINTS)
    def retry_all_requests(self, tier: str, crash_at: int | None) -> None:
        for request in list(self.payment_ids_for(tier)):
            self.buy(tier, min(PHONES), request, crash_at)

    @rule(which=ANY_INDEX, status=st.sampled_from(["SUCCESSFUL", "SUCCESSFUL", "FAILED"]))
    def settle_at_campay(self, which: int, status: str) -> None:
        made = [each for each in self.campay.sandbox.transactions.values() if each.status != "SUCCESSFUL"]
        if made:
            self.campay.sandbox.settle(made[which % len(made)].reference, status)

    @rule(which=ANY_INDEX, crash_at=CRASH_POINTS, lies=st.booleans())
    def deliver_webhook(self, which: int, crash_at: int | None, lies: bool) -> None:
        made = list(self.campay.sandbox.transactions.values())
        if made:
            transaction = made[which % len(made)]
            reference = made[0].reference if lies else transaction.reference
            self.attempt(
                crash_at,
                self.shop.settling.handle_webhook(from_external_reference(transaction.external_reference), reference),
            )

    @rule(crash_at=CRASH_POINTS)
    def run_payment_checks(self, crash_at: int | None) -> None:
        self.make_all_checks_due()
        self.attempt(crash_at, self.shop.settling.poll_due())

    @rule(which=ANY_INDEX, crash_at=CRASH_POINTS)
    def check_as_customer(self, which: int, crash_at: int | None) -> None:
        payment = self.pick_payment(which)
        if payment:
            self.attempt(crash_at, self.shop.payments.check(self.alice, payment.payment_id))

    @rule(which=ANY_INDEX, crash_at=CRASH_POINTS)
    def cancel_as_customer(self, which: int, crash_at: int | None) -> None:
        payment = self.pick_payment(which)
        if payment:
            self.attempt(crash_at, self.shop.payments.cancel(self.alice, payment.payment_id))

    @rule(which=ANY_INDEX, crash_at=CRASH_POINTS)
    def reconcile_as_admin(self, which: int, crash_at: int | None) -> None:
        payment = self.pick_payment(which)
        if payment:
            self.attempt(crash_at, self.shop.desk.reconcile(ADMIN, payment.payment_id))

    @rule(which=ANY_INDEX, of=ANY_INDEX, crash_at=CRASH_POINTS)
    def set_reference_as_admin(self, which: int, of: int, crash_at: int | None) -> None:
        payment, made = self.pick_payment(which), list(self.campay.sandbox.transactions)
        if payment and made:
            self.attempt(crash_at, self.shop.desk.set_reference(ADMIN, payment.payment_id, made[of % len(made)]))

    @rule(which=ANY_INDEX, crash_at=CRASH_POINTS)
    def refund_as_admin(self, which: int, crash_at: int | None) -> None:
        payment = self.pick_payment(which)
        if payment:
            self.attempt(crash_at, self.shop.desk.refund(ADMIN, payment.payment_id, "a mistake"))

    @rule(which=ANY_INDEX, crash_at=CRASH_POINTS)
    def close_as_admin(self, which: int, crash_at: int | None) -> None:
        payment = self.pick_payment(which)
        if payment:
            self.attempt(crash_at, self.shop.desk.close(ADMIN, payment.payment_id, "nothing came"))

    @rule()
    def advance_two_minutes(self) -> None:
        self.database.age("payment", "created_at", 120_000_000)

    # Invariants

    @invariant()
    def assert_invariants(self) -> None:
        quota, payments, grants = self.read_account()
        made = list(self.campay.sandbox.transactions.values())
        granted = {each.payment_id: each.storage_bytes for each in grants.values() if each.taken_back_at is None}
        self.update_ledger(payments, grants)
        paid = [each for each in payments if each.state == PaymentState.COMPLETED]
        plan_bytes = quota - self.at_first - sum(each.storage_bytes for each in paid if not each.days)
        # The test itself takes time, so storage that expires in the next few minutes may already have expired.
        assert plan_bytes in {self.ledger.get_plan_bytes(later) for later in (0, 0.005)}
        assert {*granted} == {each.payment_id for each in paid}
        vouchers = [each for each in payments if each.mode == "voucher"]
        numbers = self.database.rows("SELECT COUNT(receipt_number), COALESCE(MAX(receipt_number), 0) FROM payment")
        assert all(each.receipt_number for each in vouchers)
        assert numbers[0][0] == numbers[0][1], "the receipts' numbers have a gap"
        assert {*grants} - {each.payment_id for each in vouchers} <= {
            from_external_reference(each.external_reference) for each in made if each.status == "SUCCESSFUL"
        }
        collected_ids = [from_external_reference(each.external_reference) for each in made]
        assert len(collected_ids) == len(set(collected_ids)), "Campay was asked twice to collect"
        tiers = [each.tier_id for each in payments if each.state in (PaymentState.PENDING, PaymentState.PROCESSING)]
        assert len(tiers) == len(set(tiers)), "two payments for one tier are open"

    def check_every_payment_is_granted(self) -> None:
        _, payments, grants = self.read_account()
        for payment in payments:
            if payment.state == PaymentState.REFUNDED or payment.mode == "voucher":
                continue
            successful = [
                each
                for each in self.campay.sandbox.transactions.values()
                if (from_external_reference(each.external_reference), each.status) == (payment.payment_id, "SUCCESSFUL")
            ]
            assert bool(successful) == (payment.payment_id in grants), payment.__data__


@pytest.fixture
def campay(monkeypatch: pytest.MonkeyPatch) -> Iterator[SandboxServer]:
    for phone, scenario in PHONES.items():
        monkeypatch.setitem(sandbox_scenarios.SCENARIOS, int(phone[-2:]), scenario)
    with SandboxServer() as server:
        yield server


@pytest.mark.timeout(5400)
@pytest.mark.lengthy
def test_each_successful_payment_grants_storage_once_in_any_event_order(
    database: Meta, campay: SandboxServer, pytestconfig: pytest.Config, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    is_long = pytestconfig.getoption("--soak")
    runs = settings(max_examples=200 if is_long else 12, stateful_step_count=60 if is_long else 20)
    machine = type(
        "Shopping",
        (PaymentStateMachine,),
        {"database": database, "campay": campay, "request": request, "folder": tmp_path},
    )
    run_state_machine_as_test(machine, settings=runs)
