"""Tests for buying storage through the payment sandbox, on both database engines.

Each test covers one guarantee to customers or admins.
"""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.accounts.site import DEFAULTS
from cloudgrpc.core.nodes.peers import PeerInfo
from cloudgrpc.core.payments.payment_ids import to_external_reference
from cloudgrpc.core.payments.payment_states import GIVE_UP_US, UNKNOWN_AFTER_US, PaymentState
from cloudgrpc.errors import (
    AdminKeyWrong,
    CampayDown,
    InvalidField,
    MobileMoneyDown,
    NotClosable,
    NotRefundable,
    OperatorWrong,
    PaymentEnded,
    PaymentOpen,
    PaymentRefused,
    PaymentUnknown,
    PhoneWrong,
    PlanChanged,
    PriceChanged,
    QuotaExceeded,
    ReferenceKnown,
    ReferenceTaken,
    ReferenceWrong,
    RequestIdReused,
    SoldOut,
    TierUnknown,
    TooManyPayments,
    TooManyTries,
    Unavailable,
)
from cloudgrpc.gateway.actions.accounts.admin_keys import AdminKeys
from cloudgrpc.gateway.actions.payments.payment_admin import parse_filter
from cloudgrpc.gateway.actions.payments.payment_reconciliation import OPEN_CACHE_TTL_S
from cloudgrpc.gateway.api.grpc.services.payment_serializers import words
from cloudgrpc.gateway.integrations.campay import sandbox_scenarios
from cloudgrpc.gateway.integrations.campay.sandbox_scenarios import SandboxReply, SandboxScenario
from cloudgrpc.gateway.meta.accounts import account_admin, closed_accounts, exports, site
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.events import history
from cloudgrpc.gateway.meta.payments import payment_lists, payments
from cloudgrpc.gateway.meta.payments.models import Payment, StorageGrant
from support.metadata.meta_database import HOUR
from support.metadata.payments import ADMIN, ANONYMOUS_VISITOR, TIER, TIER_BYTES, PaymentHarness, SimulatedCrash
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

SUCCEEDS, DECLINED, WAITING = "237670000001", "237670000011", "237670000012"
RESPONSE_LOST, NOT_CREATED, ERROR_BUT_CREATED = "237670000022", "237670000017", "237670000018"
NO_MONEY, WRONG_AMOUNT = "237670000020", "237670000021"


class SandboxCustomer:
    """A customer, with helper methods for making purchases and checking their outcome."""

    def __init__(self, database: Meta, campay: SandboxServer) -> None:
        self.database, self.campay = database, campay
        self.alice = database.enroll()
        self.shop = PaymentHarness(database.database, campay.settings())

    def buy(self, phone: str, tier: str = TIER, request_id: str = "", caller: Caller | None = None) -> Payment:
        payment, _ = self.shop.run(self.shop.payments.buy(caller or self.alice, tier, "mtn_momo", phone, request_id))
        return payment

    def check(self, payment: Payment) -> Payment:
        checked, _ = self.shop.run(self.shop.payments.check(self.alice, payment.payment_id))
        return checked

    def poll_all(self) -> None:
        self.database.sql("UPDATE payment SET look_at = 0 WHERE look_at IS NOT NULL")
        self.shop.run(self.shop.settling.poll_due())

    def handle_webhook(self, payment: Payment, reference: str = "") -> None:
        self.shop.run(self.shop.settling.handle_webhook(payment.payment_id, reference))

    def settle(self, payment: Payment, status: str) -> None:
        transactions = self.campay.sandbox.transactions.values()
        (reference,) = [
            transaction.reference
            for transaction in transactions
            if transaction.external_reference == to_external_reference(payment.payment_id)
        ]
        self.campay.sandbox.settle(reference, status)

    def reload(self, payment: Payment) -> Payment:
        return self.database.run(Payment.get_by_id, payment.payment_id)

    def quota(self, caller: Caller | None = None) -> int:
        return self.database.run(Account.get_by_id, (caller or self.alice).account_id).quota_bytes

    def count_grants(self) -> int:
        return self.database.run(StorageGrant.select().count)

    def age_payments(self, micros: int) -> None:
        self.database.age("payment", "created_at", micros)


@pytest.fixture(scope="module")
def shared_campay() -> Iterator[SandboxServer]:
    """Start one sandbox for all tests, because stopping it takes longer than most of the tests."""
    with SandboxServer() as server:
        yield server


@pytest.fixture
def campay(shared_campay: SandboxServer) -> SandboxServer:
    shared_campay.reset()
    return shared_campay


@pytest.fixture
def buying(database: Meta, campay: SandboxServer) -> Iterator[SandboxCustomer]:
    buying = SandboxCustomer(database, campay)
    yield buying
    buying.shop.close()


def test_successful_payment_adds_storage_and_reports_its_cost(buying: SandboxCustomer) -> None:
    before = buying.quota()
    payment = buying.check(buying.buy(SUCCEEDS))
    assert (payment.state, payment.price_xaf, payment.amount_xaf, payment.mode) == ("completed", 500, 10, "sandbox")
    assert buying.quota() == before + TIER_BYTES
    assert payment.phone == "23767*****01"
    kinds = ["payment.begun", "payment.processing", "payment.referenced", "payment.completed"]
    assert [buying.database.events(kind) for kind in kinds] == [1, 1, 1, 1]


def test_phone_number_is_not_stored_in_any_row_or_event(buying: SandboxCustomer) -> None:
    buying.check(buying.buy(SUCCEEDS))
    assert SUCCEEDS not in repr(buying.database.digest())
    assert SUCCEEDS[3:] not in repr(buying.database.digest())


@pytest.mark.parametrize("end", ["cancelled", "failed"])
def test_late_success_credits_cancelled_or_failed_payment(buying: SandboxCustomer, end: str) -> None:
    payment = buying.buy(WAITING)
    if end == "cancelled":
        buying.shop.run(buying.shop.payments.cancel(buying.alice, payment.payment_id))
    else:
        buying.settle(payment, "FAILED")
        buying.check(payment)
    assert buying.reload(payment).state == end
    buying.settle(payment, "SUCCESSFUL")
    buying.poll_all()
    assert buying.reload(payment).state == "completed"
    assert buying.count_grants() == 1


@pytest.mark.both_databases
def test_concurrent_checks_on_two_gateways_grant_storage_once(buying: SandboxCustomer) -> None:
    payment, before = buying.buy(WAITING), buying.quota()
    buying.settle(payment, "SUCCESSFUL")
    other = PaymentHarness(buying.database.database, buying.campay.settings())

    async def all_at_once() -> list[Any]:
        checks = [buying.shop.payments.check(buying.alice, payment.payment_id) for _ in range(4)]
        checks += [other.payments.check(buying.alice, payment.payment_id) for _ in range(4)]
        webhooks = [shop.settling.handle_webhook(payment.payment_id, "") for shop in (buying.shop, other)]
        *results, _, _ = await asyncio.gather(*checks, *webhooks)
        return results

    results = buying.shop.run(all_at_once())
    other.close()
    assert {seen.state for seen, _ in results} == {"completed"}
    assert buying.quota() == before + TIER_BYTES
    assert buying.database.events("payment.completed") == 1


@pytest.mark.parametrize("phone", [RESPONSE_LOST, ERROR_BUT_CREATED])
def test_payment_with_lost_response_is_found_in_history(buying: SandboxCustomer, phone: str) -> None:
    payment = buying.buy(phone)
    assert (payment.state, payment.is_unclear, payment.reference) == ("processing", True, None)
    buying.settle(payment, "SUCCESSFUL")
    buying.poll_all()
    assert buying.reload(payment).state == "completed"
    assert len(buying.campay.sandbox.transactions) == 1


def test_unclear_payment_search_covers_surrounding_days_only_hourly(buying: SandboxCustomer) -> None:
    def requests_of_a_round() -> int:
        before = buying.campay.sandbox.requests["/history/"]
        buying.poll_all()
        return buying.campay.sandbox.requests["/history/"] - before

    buying.buy(NOT_CREATED)
    buying.poll_all()
    # A normal search covers only the hour after the payment. That takes two requests if the hour runs into the next
    # day.
    assert requests_of_a_round() in {1, 2}
    buying.age_payments(HOUR)
    assert requests_of_a_round() > 2
    assert requests_of_a_round() in {1, 2}


def test_webhook_with_reference_resolves_unclear_payment(buying: SandboxCustomer) -> None:
    payment = buying.buy(RESPONSE_LOST)
    buying.settle(payment, "SUCCESSFUL")
    (reference,) = buying.campay.sandbox.transactions
    buying.handle_webhook(payment, reference)
    assert buying.reload(payment).state == "completed"


def test_webhook_with_another_payments_reference_changes_nothing(buying: SandboxCustomer) -> None:
    paid, unclear = buying.buy(WAITING), buying.buy(NOT_CREATED, "basic")
    buying.settle(paid, "SUCCESSFUL")
    buying.handle_webhook(unclear, paid.reference)
    assert (buying.reload(unclear).state, buying.reload(unclear).reference) == ("processing", None)
    assert buying.count_grants() == 0


def test_webhook_cannot_take_reference_of_another_unclear_payment(buying: SandboxCustomer) -> None:
    paid, unpaid = buying.buy(RESPONSE_LOST), buying.buy(NOT_CREATED, "basic")
    buying.settle(paid, "SUCCESSFUL")
    (reference,) = buying.campay.sandbox.transactions
    buying.handle_webhook(unpaid, reference)
    assert (buying.reload(unpaid).state, buying.reload(unpaid).reference) == ("processing", None)
    buying.handle_webhook(paid, reference)
    assert buying.reload(paid).state == "completed"
    assert buying.count_grants() == 1


def test_payment_without_transaction_stays_unclear_and_needs_admin_after_72_hours(buying: SandboxCustomer) -> None:
    payment = buying.buy(NOT_CREATED)
    buying.poll_all()
    assert (buying.reload(payment).state, buying.reload(payment).attention) == ("processing", "")
    buying.age_payments(GIVE_UP_US)
    buying.poll_all()
    assert "72 hours" in buying.reload(payment).attention
    assert buying.reload(payment).look_at is None
    assert len(buying.campay.sandbox.transactions) == 0


def test_webhook_still_credits_payment_after_72_hours(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    buying.age_payments(GIVE_UP_US)
    buying.poll_all()
    buying.settle(payment, "SUCCESSFUL")
    buying.handle_webhook(payment)
    assert (buying.reload(payment).state, buying.reload(payment).attention) == ("completed", "")


def test_payment_with_wrong_amount_grants_nothing_and_needs_admin(buying: SandboxCustomer) -> None:
    payment = buying.check(buying.buy(WRONG_AMOUNT))
    assert payment.state == "processing"
    assert "11 XAF instead of 10 XAF" in payment.attention
    buying.poll_all()
    assert buying.database.events("payment.attention") == 1
    assert buying.count_grants() == 0


@pytest.mark.parametrize(
    ("phone", "provider", "error"),
    [
        (NO_MONEY, "mtn_momo", PaymentRefused),
        ("237690000001", "mtn_momo", OperatorWrong),
        ("12345", "mtn_momo", PhoneWrong),
        (SUCCEEDS, "airtel", InvalidField),
    ],
)
def test_rejected_purchase_raises_error_and_leaves_no_open_payment(
    buying: SandboxCustomer, phone: str, provider: str, error: type[Exception]
) -> None:
    with pytest.raises(error):
        buying.shop.run(buying.shop.payments.buy(buying.alice, TIER, provider, phone, ""))
    assert buying.buy(SUCCEEDS).state == PaymentState.PROCESSING
    assert len(buying.campay.sandbox.transactions) == 1


def test_unreachable_campay_fails_payment_without_charging(buying: SandboxCustomer) -> None:
    unreachable = PaymentHarness(buying.database.database, settings_with_port(buying.campay, 1))
    with pytest.raises(MobileMoneyDown):
        unreachable.run(unreachable.payments.buy(buying.alice, TIER, "mtn_momo", SUCCEEDS, ""))
    (payment,) = unreachable.run(unreachable.payments.history(buying.alice, 10, ""))[0]
    unreachable.close()
    assert payment.state == "failed"
    assert "The request to Campay failed" in payment.reason


def settings_with_port(campay: SandboxServer, port: int) -> Any:
    return campay.settings(base_url=f"http://127.0.0.1:{port}/api")


def test_open_payment_is_reused_and_request_id_maps_to_one_payment(buying: SandboxCustomer) -> None:
    first = buying.buy(WAITING, request_id="one")
    assert buying.buy(WAITING).payment_id == first.payment_id
    assert buying.buy(SUCCEEDS, request_id="two").payment_id == first.payment_id
    buying.settle(first, "SUCCESSFUL")
    buying.check(first)
    assert buying.buy(WAITING, request_id="one").state == "completed"
    assert buying.buy(SUCCEEDS, request_id="two").payment_id == first.payment_id
    assert buying.shop.run(buying.shop.payments.get_joined_requests(buying.alice)) == {first.payment_id: ["two"]}
    with pytest.raises(RequestIdReused):
        buying.buy(WAITING, "basic", request_id="two")
    with pytest.raises(RequestIdReused):
        buying.buy(WAITING, "basic", request_id="one")
    assert buying.buy(WAITING).payment_id != first.payment_id


def test_joining_payment_is_rejected_beyond_request_id_limit(buying: SandboxCustomer) -> None:
    first = buying.buy(WAITING)
    for number in range(payments.MAX_JOINED_REQUESTS):
        buying.buy(WAITING, request_id=f"device {number}")
    with pytest.raises(TooManyPayments):
        buying.buy(WAITING, request_id="one more")
    assert buying.buy(WAITING, request_id="device 0").payment_id == first.payment_id


@pytest.mark.both_databases
def test_concurrent_purchases_of_same_tier_create_one_payment(buying: SandboxCustomer) -> None:
    async def both() -> list[Any]:
        tries = (buying.shop.payments.buy(buying.alice, TIER, "mtn_momo", WAITING, "") for _ in range(6))
        return await asyncio.gather(*tries)

    bought = buying.shop.run(both())
    assert len({payment.payment_id for payment, _ in bought}) == 1
    assert sorted(is_repeat for _, is_repeat in bought) == [False] + [True] * 5
    assert len(buying.campay.sandbox.transactions) == 1


@pytest.mark.parametrize("effect", range(9))
def test_crash_at_any_purchase_step_never_charges_without_granting_storage(
    buying: SandboxCustomer, effect: int
) -> None:
    buying.shop.fuse.left = effect
    ended = buying.shop.run(buying.shop.payments.buy(buying.alice, TIER, "mtn_momo", SUCCEEDS, ""))
    assert (ended is SimulatedCrash) == (effect < 8)
    buying.shop.fuse.left = None
    buying.age_payments(200_000_000)
    buying.database.sql("UPDATE payment SET look_at = 0 WHERE look_at IS NOT NULL")
    buying.shop.run(buying.shop.settling.poll_due())
    charge_count = len(buying.campay.sandbox.transactions)
    assert charge_count <= 1
    assert buying.count_grants() == charge_count
    if not charge_count and buying.database.run(Payment.select().count):
        (payment,) = buying.shop.run(buying.shop.payments.history(buying.alice, 1, ""))[0]
        assert payment.state in ("failed", "processing")


def test_purchase_beyond_pool_capacity_is_rejected(buying: SandboxCustomer) -> None:
    capacity = int(buying.database.rows("SELECT SUM(capacity_bytes) FROM node")[0][0])
    promised = int(buying.database.rows("SELECT SUM(quota_bytes) FROM account")[0][0])
    buying.database.sql("UPDATE account SET is_quota_set_by_admin = TRUE")
    only_one_tier = OvercommitPolicy(1, 1, (promised + TIER_BYTES) / capacity)
    small = PaymentHarness(buying.database.database, buying.campay.settings(), only_one_tier)
    payment, _ = small.run(small.payments.buy(buying.alice, TIER, "mtn_momo", WAITING, ""))
    bob = buying.database.enroll(quota=0)
    with pytest.raises(SoldOut, match=r"another 250\.0 MB"):
        small.run(small.payments.buy(bob, TIER, "mtn_momo", WAITING, ""))
    assert [warning.code for warning in small.run(small.actions.get_warnings())] == ["sales_rejected"]
    small.run(small.payments.cancel(buying.alice, payment.payment_id))
    assert small.run(small.payments.buy(bob, TIER, "mtn_momo", WAITING, ""))[0].state == "processing"
    small.close()


def test_another_users_payment_is_not_found(buying: SandboxCustomer) -> None:
    bob, payment = buying.database.enroll(), buying.buy(WAITING)
    for action in (buying.shop.payments.check, buying.shop.payments.cancel):
        with pytest.raises(PaymentUnknown):
            buying.shop.run(action(bob, payment.payment_id))
    assert buying.shop.run(buying.shop.payments.history(bob, 0, "")) == ([], "")
    assert buying.reload(payment).state == "processing"


def test_cancel_rejects_completed_payment_and_is_idempotent(buying: SandboxCustomer) -> None:
    payment = buying.check(buying.buy(SUCCEEDS))
    with pytest.raises(PaymentEnded):
        buying.shop.run(buying.shop.payments.cancel(buying.alice, payment.payment_id))
    waiting = buying.buy(WAITING, "basic")
    for _ in range(2):
        buying.shop.run(buying.shop.payments.cancel(buying.alice, waiting.payment_id))
    assert buying.database.events("payment.cancelled") == 1


def test_changing_tiers_does_not_affect_existing_purchase(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    settings = buying.shop._config
    tiers = tuple(tier for tier in settings.payments.tiers if tier.tier_id != TIER)
    buying.shop._config = type(settings)(campay=settings.campay, payments=type(settings.payments)(tiers=tiers))
    buying.shop.restart()
    buying.settle(payment, "SUCCESSFUL")
    assert buying.check(payment).state == "completed"
    with pytest.raises(TierUnknown):
        buying.buy(WAITING, TIER)


# Admin actions


def test_refund_removes_storage_without_deleting_files(buying: SandboxCustomer) -> None:
    payment = buying.check(buying.buy(SUCCEEDS))
    upload = buying.database.begin(buying.alice, "film", buying.quota() - 1)
    buying.database.send(upload, 0, buying.quota() - 1)
    buying.database.commit(upload)
    _, quota, used = buying.shop.run(buying.shop.desk.refund(ADMIN, payment.payment_id, "paid twice"))
    assert used == quota + TIER_BYTES - 1
    assert buying.database.used(buying.alice.account_id)[0] == used
    with pytest.raises(QuotaExceeded):
        buying.database.begin(buying.alice, "note", 0)
    with pytest.raises(NotRefundable):
        buying.shop.run(buying.shop.desk.refund(ADMIN, payment.payment_id, "again"))
    buying.poll_all()
    assert buying.quota() == quota


def test_admin_can_set_only_payments_own_reference(buying: SandboxCustomer) -> None:
    unclear, waiting = buying.buy(NOT_CREATED), buying.buy(WAITING, "basic")
    for reference, error in (
        (waiting.reference, ReferenceWrong),
        ("no-such", ReferenceWrong),
        ("../../x", InvalidField),
    ):
        with pytest.raises(error):
            buying.shop.run(buying.shop.desk.set_reference(ADMIN, unclear.payment_id, reference))
    with pytest.raises(ReferenceKnown):
        buying.shop.run(buying.shop.desk.set_reference(ADMIN, waiting.payment_id, "another"))
    lost = buying.buy(RESPONSE_LOST, "standard")
    buying.settle(lost, "SUCCESSFUL")
    (reference,) = [
        transaction.reference
        for transaction in buying.campay.sandbox.transactions.values()
        if transaction.external_reference == to_external_reference(lost.payment_id)
    ]
    assert buying.shop.run(buying.shop.desk.set_reference(ADMIN, lost.payment_id, reference)).state == "completed"


def test_reference_cannot_be_used_for_two_payments(buying: SandboxCustomer) -> None:
    """Only a fault at Campay could give two payments the same reference. Even then, it's credited once."""
    first, second = buying.buy(RESPONSE_LOST), buying.buy(NOT_CREATED, "basic")
    (transaction,) = buying.campay.sandbox.transactions.values()
    buying.settle(first, "SUCCESSFUL")
    buying.poll_all()
    transaction.external_reference = second.payment_id
    with pytest.raises(ReferenceTaken):
        buying.shop.run(buying.shop.desk.set_reference(ADMIN, second.payment_id, transaction.reference))
    assert buying.count_grants() == 1


def test_payment_for_deleted_account_needs_admin(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    buying.settle(payment, "SUCCESSFUL")
    buying.database.sql(f"UPDATE account SET root_id = '' WHERE account_id = '{buying.alice.account_id}'")
    buying.poll_all()
    assert "refund it" in buying.reload(payment).attention
    with pytest.raises(NotRefundable):
        buying.shop.run(buying.shop.desk.refund(ADMIN, payment.payment_id, "sent back"))
    ended = buying.shop.run(buying.shop.desk.close(ADMIN, payment.payment_id, "sent back"))
    assert (ended.state, ended.attention) == ("failed", "")


def test_sandbox_payment_is_not_looked_up_in_production(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    buying.settle(payment, "SUCCESSFUL")
    buying.shop.client.mode = "production"
    requests_before = buying.campay.sandbox.requests.total()
    buying.poll_all()
    with pytest.raises(CampayDown, match="sandbox mode"):
        buying.shop.run(buying.shop.desk.reconcile(ADMIN, payment.payment_id))
    assert buying.campay.sandbox.requests.total() == requests_before


def test_admin_payment_list_is_paginated_filtered_and_totalled(buying: SandboxCustomer) -> None:
    bob = buying.database.enroll()
    buying.check(buying.buy(SUCCEEDS))
    waiting = buying.buy(WAITING, "basic")
    refunded = buying.buy(WAITING, caller=bob)
    buying.settle(refunded, "SUCCESSFUL")
    buying.poll_all()
    buying.shop.run(buying.shop.desk.refund(ADMIN, refunded.payment_id, "a mistake"))
    buying.settle(waiting, "FAILED")
    buying.poll_all()
    desk, everything = buying.shop.desk, parse_filter("", "", "", "")
    listed, token = [], ""
    while True:
        page, token = buying.shop.run(desk.list(everything, 2, token))
        listed += page
        if not token:
            break
    assert [payment.state for payment in listed] == ["refunded", "failed", "completed"]
    totals = buying.shop.run(desk.get_totals(everything))
    assert (totals.money.revenue, totals.money.refunded, totals.sold_bytes) == (0, 0, 0)
    buying.database.sql("UPDATE payment SET mode = 'production'")
    totals = buying.shop.run(desk.get_totals(everything))
    assert (totals.money.revenue, totals.money.refunded) == (10, 10)
    assert totals.by_state == {"completed": 1, "failed": 1, "refunded": 1}
    assert [(day.revenue, day.payments) for day in totals.days.values()] == [(10, 2)]
    bob_filter = parse_filter("", bob.email.upper(), "", "")
    assert [payment.payment_id for payment in buying.shop.run(desk.list(bob_filter, 0, ""))[0]] == [refunded.payment_id]
    older_filter = replace(everything, until=listed[-1].created_at)
    assert buying.shop.run(desk.list(older_filter, 0, ""))[0] == []
    with pytest.raises(InvalidField):
        parse_filter("paid", "", "", "")


def test_account_export_includes_payments(buying: SandboxCustomer) -> None:
    payment = buying.check(buying.buy(SUCCEEDS))
    (row,), _ = buying.database.read(exports.list_payments, buying.alice, None, 10)
    assert (row["id"], row["status"], row["amount_xaf"]) == (payment.payment_id, "completed", 10)
    assert exports.SECTIONS["payments"] is exports.list_payments


def test_purchases_are_rate_limited_and_retries_do_not_count(buying: SandboxCustomer) -> None:
    limited_shop = PaymentHarness(buying.database.database, buying.campay.settings(), per_hour=3)

    def buy(caller: Caller, phone: str) -> Payment:
        payment, _ = limited_shop.run(limited_shop.payments.buy(caller, TIER, "mtn_momo", phone, ""))
        return payment

    for _ in range(3):
        payment = buy(buying.alice, WAITING)
        assert buy(buying.alice, WAITING).payment_id == payment.payment_id
        limited_shop.run(limited_shop.payments.cancel(buying.alice, payment.payment_id))
    with pytest.raises(TooManyPayments):
        buy(buying.alice, "237670000013")
    with pytest.raises(TooManyPayments):
        buy(buying.database.enroll(), WAITING)
    assert len(buying.campay.sandbox.transactions) == 3
    limited_shop.close()


def test_purchase_is_rejected_if_price_changed_after_agreement(buying: SandboxCustomer) -> None:
    with pytest.raises(PriceChanged, match="The price is now 10 XAF instead of 500 XAF"):
        buying.shop.run(buying.shop.payments.buy(buying.alice, TIER, "mtn_momo", SUCCEEDS, "", agreed_xaf=500))
    assert len(buying.campay.sandbox.transactions) == 0


@pytest.mark.parametrize("agreed", [{"agreed_bytes": 2 * TIER_BYTES}, {"agreed_days": 30}])
def test_purchase_is_rejected_if_size_or_duration_changed(buying: SandboxCustomer, agreed: dict[str, int]) -> None:
    with pytest.raises(PlanChanged):
        buying.shop.run(buying.shop.payments.buy(buying.alice, TIER, "mtn_momo", SUCCEEDS, "", **agreed))
    assert len(buying.campay.sandbox.transactions) == 0


def test_unsent_payment_is_sent_when_customer_retries(buying: SandboxCustomer) -> None:
    buying.shop.fuse.left = 1  # the gateway crashes after recording the payment
    buying.shop.run(buying.shop.payments.buy(buying.alice, TIER, "mtn_momo", SUCCEEDS, "one"))
    again = buying.buy(SUCCEEDS, request_id="one")
    assert buying.check(again).state == "completed"
    assert len(buying.campay.sandbox.transactions) == 1


def test_payment_closed_by_admin_frees_tier_and_is_still_credited_if_paid(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    with pytest.raises(NotRefundable):
        buying.shop.run(buying.shop.desk.refund(ADMIN, payment.payment_id, "nothing came"))
    ended = buying.shop.run(buying.shop.desk.close(ADMIN, payment.payment_id, "Campay knows nothing of it"))
    assert (ended.state, ended.reason) == ("failed", "Campay knows nothing of it")
    with pytest.raises(NotClosable):
        buying.shop.run(buying.shop.desk.close(ADMIN, payment.payment_id, "again"))
    assert buying.buy(WAITING).payment_id != payment.payment_id
    buying.settle(payment, "SUCCESSFUL")
    buying.handle_webhook(payment)
    assert buying.reload(payment).state == "completed"


def test_unclear_payment_closed_by_admin_is_still_credited_if_paid(
    buying: SandboxCustomer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(
        sandbox_scenarios.SCENARIOS, 90, SandboxScenario("is cut, but it was made", reply=SandboxReply.CUT)
    )
    payment = buying.buy("237670000090")
    buying.shop.run(buying.shop.desk.close(ADMIN, payment.payment_id, "nothing came"))
    buying.poll_all()
    ended = buying.reload(payment)
    assert (ended.state, ended.is_unclear, ended.reason) == ("failed", False, "nothing came")
    buying.settle(payment, "SUCCESSFUL")
    buying.poll_all()
    assert buying.reload(payment).state == "completed"
    assert buying.count_grants() == 1


def test_unknown_transaction_is_flagged_only_after_delay_and_cleared_when_found(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    (transaction,) = buying.campay.sandbox.transactions.values()
    buying.campay.sandbox.transactions.clear()
    buying.poll_all()
    assert buying.reload(payment).attention == ""
    buying.age_payments(UNKNOWN_AFTER_US)
    buying.poll_all()
    assert "no record of this transaction" in buying.reload(payment).attention
    buying.campay.sandbox.transactions[transaction.reference] = transaction
    buying.poll_all()
    assert (buying.reload(payment).attention, buying.reload(payment).state) == ("", "processing")


def test_payment_from_different_campay_account_eventually_needs_admin(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    buying.shop.client.mode = "production"
    assert buying.buy(WAITING).payment_id != payment.payment_id
    buying.age_payments(GIVE_UP_US)
    buying.poll_all()
    assert "started in sandbox mode" in buying.reload(payment).attention


def test_frequent_status_checks_send_limited_requests_to_campay(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    requests_before, started = buying.campay.sandbox.requests["/transaction/"], time.monotonic()
    for _ in range(50):
        buying.check(payment)
    max_requests = (time.monotonic() - started) / OPEN_CACHE_TTL_S + 1
    assert buying.campay.sandbox.requests["/transaction/"] - requests_before <= min(max_requests, 49)


def test_customer_history_hides_admin_name_ip_address_and_device(buying: SandboxCustomer) -> None:
    payment = buying.check(buying.buy(SUCCEEDS))
    buying.buy(WRONG_AMOUNT, "basic")
    buying.poll_all()
    admin_visitor = PeerInfo("", "203.0.113.9", "operators-laptop")
    buying.shop.run(buying.shop.desk.refund(ADMIN, payment.payment_id, "paid twice"), admin_visitor)
    recorded = repr(buying.database.rows("SELECT details FROM event"))
    assert "203.0.113.9" in recorded
    assert f'"operator": "{ADMIN.name}"' in recorded
    entries, _ = buying.database.read(history.list_events, buying.alice, history.MAX_EVENT_ID, 50)
    history_text = repr(entries)
    assert "was refunded (paid twice)" in history_text
    assert "waiting for an admin" in history_text
    assert "203.0.113.9" not in history_text
    assert "operators-laptop" not in history_text
    assert ADMIN.name not in history_text
    assert "11 XAF" not in history_text


@pytest.mark.both_databases
def test_account_removal_racing_with_payment_leaves_no_quota(buying: SandboxCustomer) -> None:
    for _ in range(5):
        bob = buying.database.enroll()
        payment = buying.buy(WAITING, caller=bob)
        buying.settle(payment, "SUCCESSFUL")
        buying.database.sql(f"UPDATE account SET closes_at = 1 WHERE account_id = '{bob.account_id}'")
        buying.database.race(
            [partial(payments.complete, payment.payment_id), partial(closed_accounts.remove, bob.account_id)]
        )
        assert buying.quota(bob) == 0
        is_granted = payment.payment_id in {
            row[0] for row in buying.database.rows("SELECT payment_id FROM storage_grant")
        }
        assert is_granted == (buying.reload(payment).state == "completed")


@pytest.mark.both_databases
def test_concurrent_admin_key_guesses_are_rate_limited(buying: SandboxCustomer) -> None:
    admins = AdminKeys(buying.database.database, "the right key of this gateway", 5)

    async def guess() -> list[Any]:
        """Try 99 wrong keys and then the right one, which comes too late to be checked."""
        guesses = [*(f"guess {number}" for number in range(99)), "the right key of this gateway"]
        return await asyncio.gather(*map(admins.check, guesses), return_exceptions=True)

    results = buying.shop.run(guess())
    assert sum(isinstance(result, AdminKeyWrong) for result in results) == 5
    assert sum(isinstance(result, TooManyTries) for result in results) == 95
    with pytest.raises(TooManyTries):
        buying.shop.run(admins.check("the right key of this gateway"))


def test_failure_with_literal_none_as_reason_gets_readable_message(buying: SandboxCustomer) -> None:
    payment = buying.buy(WAITING)
    transaction = buying.campay.sandbox.transactions[payment.reference]
    transaction.status, transaction.reason = "FAILED", "None"
    assert "failed: Campay reported that the payment wasn't confirmed. No storage" in words(buying.check(payment))


def test_campay_rate_limit_is_not_reported_as_low_balance(buying: SandboxCustomer) -> None:
    with pytest.raises(Unavailable, match="Rate limit per phone number") as refused:
        buying.buy("237670000023")
    assert refused.value.advice.startswith("Wait")
    assert buying.database.rows("SELECT state FROM payment") == [("failed",)]


@pytest.mark.parametrize(
    ("mode", "amount_xaf", "is_completed"),
    [("demo", 0, True), ("demo", 1, False), ("production", 0, False), ("sandbox", 0, False)],
)
def test_zero_amount_completes_only_demo_payment(
    buying: SandboxCustomer, mode: str, amount_xaf: int, is_completed: bool
) -> None:
    payment = buying.buy(WAITING)
    buying.shop.client.mode = mode
    buying.database.sql(f"UPDATE payment SET mode = '{mode}'")
    transaction = buying.campay.sandbox.transactions[payment.reference]
    transaction.status, transaction.amount = "SUCCESSFUL", amount_xaf
    assert (buying.check(payment).state == PaymentState.COMPLETED) == is_completed


def test_open_payment_survives_tier_removal_and_blocks_account_removal(buying: SandboxCustomer) -> None:
    payment, email = buying.buy(WAITING, request_id="once"), buying.alice.email
    buying.database.run(site.change, DEFAULTS, {"tiers": []}, [], "ops")
    assert buying.buy(WAITING, request_id="once").payment_id == payment.payment_id
    with pytest.raises(TierUnknown):
        buying.buy(WAITING, request_id="another")
    with pytest.raises(PaymentOpen):
        buying.database.run(account_admin.remove, email, email, "ops", ANONYMOUS_VISITOR, is_permanent=True)


def test_admin_finds_earlier_payments_by_new_email_address(buying: SandboxCustomer) -> None:
    payment = buying.buy(SUCCEEDS)
    buying.database.run(account_admin.rename, buying.alice.email, "", "new@example.org", "ops", ANONYMOUS_VISITOR)
    listed, _ = buying.database.run(
        payment_lists.get_page, payment_lists.PaymentListFilter(user="new@example.org"), None, 10
    )
    assert [item.payment_id for item in listed] == [payment.payment_id]
