"""Payments with webhooks, maintenance rounds, cancellations, operators and crashes in random order.

A payment grants storage at most once, and always if Campay reports that the money came. A request_id
that was answered always leads to the same payment.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test

from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.errors import CloudError
from cloudgrpc.integrations.campay import sandbox_scenarios
from cloudgrpc.integrations.campay.sandbox_scenarios import Reply, Scenario
from cloudgrpc.meta.models import Account
from cloudgrpc.meta.payment_models import Payment, StorageGrant
from support.metadata.payments import BOSS, TIER, Shop
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Coroutine, Iterator

    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

# Phone numbers, and how the sandbox answers a payment from each. No payment succeeds before the test says so.
PHONES = {
    "237670000090": Scenario("answers, and stays pending"),
    "237670000091": Scenario("answers 500, but it was made", reply=Reply.ERROR),
    "237670000092": Scenario("is cut, but it was made", reply=Reply.CUT),
    "237670000093": Scenario("answers 500, and nothing was made", reply=Reply.ERROR, is_made=False),
    "237670000094": Scenario("refuses", reply=Reply.REFUSED, is_made=False),
}
TIERS = st.sampled_from([TIER, "basic"])
REQUESTS = st.sampled_from(["", "phone", "laptop", "tablet"])
ANY = st.integers(0, 1 << 30)
EFFECTS = st.one_of(st.none(), st.none(), st.integers(0, 11))


class Shopping(RuleBasedStateMachine):
    database: Meta
    campay: SandboxServer

    def __init__(self) -> None:
        super().__init__()
        self.campay.sandbox.transactions.clear()
        self.database.sql("UPDATE payment SET look_at = NULL")  # only the payments of this run are checked
        self.alice = self.database.enroll()
        self.answered: dict[str, dict[str, str]] = {}  # payment IDs by tier and request
        self.at_first = self.look()[0]
        self.shop = Shop(self.database.database, self.campay.settings())

    def teardown(self) -> None:
        """Check that the next rounds settle every payment, whatever happened before."""
        self.everything_due()
        self.shop.run(self.shop.settling.look_due())
        self.check_every_payment_is_granted()
        self.shop.close()

    # Reading

    def look(self) -> tuple[int, list[Payment], dict[str, StorageGrant]]:
        """Return Alice's quota, payments and grants.

        One transaction reads them all, since this runs after every step.
        """

        def work() -> tuple[int, list[Payment], dict[str, StorageGrant]]:
            quota = Account.get_by_id(self.alice.account_id).quota_bytes
            mine = Payment.select().where(Payment.account_id == self.alice.account_id).order_by(Payment.created_at)
            grants = StorageGrant.select().where(StorageGrant.account_id == self.alice.account_id)
            return quota, list(mine), {grant.payment_id: grant for grant in grants}

        return self.database.run(work)

    def answered_for(self, tier: str) -> dict[str, str]:
        return self.answered.setdefault(tier, {})

    def pick(self, which: int) -> Payment | None:
        _, there, _ = self.look()
        return there[which % len(there)] if there else None

    def attempt(self, crash_at: int | None, work: Coroutine[Any, Any, Any]) -> Any:
        self.shop.fuse.left = crash_at
        try:
            return self.shop.run(work)
        except CloudError as error:
            return error
        finally:
            self.shop.fuse.left = None

    def everything_due(self) -> None:
        mine = f"account_id = '{self.alice.account_id}'"
        self.database.sql(f"UPDATE payment SET look_at = 0 WHERE look_at IS NOT NULL AND {mine}")

    # Steps

    @rule(tier=TIERS, phone=st.sampled_from(sorted(PHONES)), request=REQUESTS, crash_at=EFFECTS)
    def buy(self, tier: str, phone: str, request: str, crash_at: int | None) -> None:
        before = len(self.look()[1])
        request_id = request and f"{request}-{tier}"
        outcome = self.attempt(crash_at, self.shop.payments.buy(self.alice, tier, "mtn_momo", phone, request_id))
        if request in self.answered_for(tier):
            assert len(self.look()[1]) == before, "a repeated request began another payment"
        if request and isinstance(outcome, tuple):
            payment_id = outcome[0].payment_id
            assert self.answered_for(tier).setdefault(request, payment_id) == payment_id

    @rule(tier=TIERS)
    def another_device_joins(self, tier: str) -> None:
        for request in ("", f"device-{len(self.answered_for(tier))}"):
            self.buy(tier, min(PHONES), request, None)

    @rule(tier=TIERS, crash_at=EFFECTS)
    def every_device_repeats_its_request(self, tier: str, crash_at: int | None) -> None:
        for request in list(self.answered_for(tier)):
            self.buy(tier, min(PHONES), request, crash_at)

    @rule(which=ANY, status=st.sampled_from(["SUCCESSFUL", "SUCCESSFUL", "FAILED"]))
    def money_moves_or_not(self, which: int, status: str) -> None:
        made = [each for each in self.campay.sandbox.transactions.values() if each.status != "SUCCESSFUL"]
        if made:
            self.campay.sandbox.settle(made[which % len(made)].reference, status)

    @rule(which=ANY, crash_at=EFFECTS, lies=st.booleans())
    def the_webhook_arrives(self, which: int, crash_at: int | None, lies: bool) -> None:
        made = list(self.campay.sandbox.transactions.values())
        if made:
            told = made[which % len(made)]
            reference = made[0].reference if lies else told.reference
            self.attempt(crash_at, self.shop.settling.ring(told.external_reference, reference))

    @rule(crash_at=EFFECTS)
    def a_round_comes(self, crash_at: int | None) -> None:
        self.everything_due()
        self.attempt(crash_at, self.shop.settling.look_due())

    @rule(which=ANY, crash_at=EFFECTS)
    def the_buyer_looks(self, which: int, crash_at: int | None) -> None:
        payment = self.pick(which)
        if payment:
            self.attempt(crash_at, self.shop.payments.check(self.alice, payment.payment_id))

    @rule(which=ANY, crash_at=EFFECTS)
    def the_buyer_cancels(self, which: int, crash_at: int | None) -> None:
        payment = self.pick(which)
        if payment:
            self.attempt(crash_at, self.shop.payments.cancel(self.alice, payment.payment_id))

    @rule(which=ANY, crash_at=EFFECTS)
    def an_operator_asks(self, which: int, crash_at: int | None) -> None:
        payment = self.pick(which)
        if payment:
            self.attempt(crash_at, self.shop.desk.reconcile(BOSS, payment.payment_id))

    @rule(which=ANY, of=ANY, crash_at=EFFECTS)
    def an_operator_gives_a_reference(self, which: int, of: int, crash_at: int | None) -> None:
        payment, made = self.pick(which), list(self.campay.sandbox.transactions)
        if payment and made:
            self.attempt(crash_at, self.shop.desk.set_reference(BOSS, payment.payment_id, made[of % len(made)]))

    @rule(which=ANY, crash_at=EFFECTS)
    def an_operator_pays_back(self, which: int, crash_at: int | None) -> None:
        payment = self.pick(which)
        if payment:
            self.attempt(crash_at, self.shop.desk.refund(BOSS, payment.payment_id, "a mistake"))

    @rule(which=ANY, crash_at=EFFECTS)
    def an_operator_ends_it(self, which: int, crash_at: int | None) -> None:
        payment = self.pick(which)
        if payment:
            self.attempt(crash_at, self.shop.desk.close(BOSS, payment.payment_id, "nothing came"))

    @rule()
    def two_minutes_pass(self) -> None:
        self.database.age("payment", "created_at", 120_000_000)

    # Invariants

    @invariant()
    def the_laws_hold(self) -> None:
        quota, payments, grants = self.look()
        made = list(self.campay.sandbox.transactions.values())
        granted = {each.payment_id: each.storage_bytes for each in grants.values() if each.taken_back_at is None}
        assert quota == self.at_first + sum(granted.values())
        assert {*granted} == {each.payment_id for each in payments if each.state == State.COMPLETED}
        assert {*grants} <= {each.external_reference for each in made if each.status == "SUCCESSFUL"}
        asked = [each.external_reference for each in made]
        assert len(asked) == len(set(asked)), "Campay was asked twice to collect"
        tiers = [each.tier_id for each in payments if each.state in (State.PENDING, State.PROCESSING)]
        assert len(tiers) == len(set(tiers)), "two payments for one tier are open"

    def check_every_payment_is_granted(self) -> None:
        _, payments, grants = self.look()
        for payment in payments:
            if payment.state == State.REFUNDED:
                continue
            came = [
                each
                for each in self.campay.sandbox.transactions.values()
                if (each.external_reference, each.status) == (payment.payment_id, "SUCCESSFUL")
            ]
            assert bool(came) == (payment.payment_id in grants), payment.__data__


@pytest.fixture
def campay(monkeypatch: pytest.MonkeyPatch) -> Iterator[SandboxServer]:
    for phone, play in PHONES.items():
        monkeypatch.setitem(sandbox_scenarios.PLAYS, int(phone[-2:]), play)
    with SandboxServer() as server:
        yield server


@pytest.mark.timeout(1800)
def test_every_money_that_came_is_storage_once_whatever_happens_in_between(
    database: Meta, campay: SandboxServer, pytestconfig: pytest.Config
) -> None:
    is_long = pytestconfig.getoption("--soak")
    runs = settings(max_examples=200 if is_long else 12, stateful_step_count=60 if is_long else 20, deadline=None)
    machine = type("Shopping", (Shopping,), {"database": database, "campay": campay})
    run_state_machine_as_test(machine, settings=runs)
