"""Test buying storage over gRPC, using a real gateway and a Campay sandbox that calls its webhook."""

from __future__ import annotations

import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import TYPE_CHECKING

import pytest
import requests

from cloudgrpc.config import MIB
from cloudgrpc.core.monitoring.admin_warnings import CountdownsCancelled
from cloudgrpc.gateway.integrations.campay.webhook import sign_claims
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import warning_codes
from support.clients.every_rpc import admin_key
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port
from support.servers.campay_sandbox import WEBHOOK_KEY, SandboxServer

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster as AnyCluster
    from support.servers.postgres import Database

PAYS_IMMEDIATELY, STAYS_PENDING, NOTIFIES_TWICE = ("2376700000" + digits for digits in ("01", "12", "14"))
BOUGHT_BYTES = 250 * MIB


@pytest.fixture(scope="module")
def shop(campay: SandboxServer, tmp_path_factory: pytest.TempPathFactory) -> Iterator[AnyCluster]:
    """Start a gateway without periodic payment checks. Only webhooks and client requests update a payment."""
    port = free_port()
    campay.sandbox.webhook_url = f"http://{HOST}:{port}/webhooks/campay"
    folder = tmp_path_factory.mktemp("shop")
    payment_settings = {**campay.variables(), "http_port": port, "limits_admin_tries_per_hour": 5}
    cluster = LocalCluster(folder, nodes=1, capacity_gb=500, **IDLE, **payment_settings)  # type: ignore[arg-type]
    try:
        yield cluster.start()
    finally:
        cluster.close()


@pytest.fixture
def alice(shop: AnyCluster, tmp_path: Path) -> GrpcUser:
    return shop.enroll(f"alice-{tmp_path.name}@example.org")


def read_state(shop: AnyCluster, payment_id: str) -> str:
    """Return the payment's state from the database, without asking Campay."""
    return str(shop.rows(f"SELECT state FROM payment WHERE payment_id = '{payment_id}'")[0][0])


@pytest.mark.parametrize(
    ("phone", "rings"), [(PAYS_IMMEDIATELY, 1), (NOTIFIES_TWICE, 2)], ids=["rung once", "rung twice"]
)
def test_webhook_alone_grants_storage_exactly_once(
    campay: SandboxServer, shop: AnyCluster, alice: GrpcUser, phone: str, rings: int
) -> None:
    before = alice.quota()
    payment = alice.buy(phone)
    assert payment.amount_xaf == 10
    log_line = f"webhook for {payment.transaction_ref}: 200"
    shop.wait(lambda: campay.told.count(log_line) == rings, what="the webhook")
    shop.wait(lambda: read_state(shop, payment.payment_id) == "completed", what="the webhook's effect")
    assert alice.quota() == before + BOUGHT_BYTES
    checked = alice.payment(payment.payment_id)
    assert (checked.status, checked.storage_added, checked.quota_bytes) == (
        "completed",
        BOUGHT_BYTES,
        before + BOUGHT_BYTES,
    )


def test_external_reference_is_a_uuid4(campay: SandboxServer, shop: AnyCluster, alice: GrpcUser) -> None:
    payment = alice.buy(PAYS_IMMEDIATELY)
    sent = campay.sandbox.transactions[payment.transaction_ref].external_reference
    assert uuid.UUID(sent).version == 4
    assert sent == str(uuid.UUID(payment.payment_id))
    shop.wait(lambda: read_state(shop, payment.payment_id) == "completed", what="the webhook's effect")


@pytest.mark.parametrize("quantity", [-1, -(2**31), 101, 2**31 - 1])
def test_purchase_rejects_quantity_out_of_range(shop: AnyCluster, alice: GrpcUser, quantity: int) -> None:
    request = pb.InitiatePaymentRequest(
        session_token=alice.token,
        tier_id="starter",
        provider="mtn_momo",
        phone_number=PAYS_IMMEDIATELY,
        quantity=quantity,
    )
    with rejected("INVALID_ARGUMENT"):
        shop.payments.InitiatePayment(request, timeout=CALL_S)
    assert not shop.rows(f"SELECT 1 FROM payment WHERE email = '{alice.email}'")


def test_purchase_works_with_plain_grpc_client(shop: AnyCluster, alice: GrpcUser) -> None:
    tiers = shop.payments.GetStorageTiers(pb.GetStorageTiersRequest(), timeout=CALL_S).tiers
    assert [(tier.tier_id, tier.price_xaf) for tier in tiers][:2] == [("starter", 500), ("basic", 900)]
    payment = alice.buy(PAYS_IMMEDIATELY, "basic")
    assert (payment.success, len(payment.payment_id)) == (True, 32)
    shop.wait(lambda: alice.payment(payment.payment_id).status == "completed", what="the payment to be completed")
    (record,) = shop.payments.GetPaymentHistory(
        pb.GetPaymentHistoryRequest(session_token=alice.token, limit=5), timeout=CALL_S
    ).payments
    assert (record.tier_name, record.storage_bytes, record.status) == ("Basic", 512 * MIB, "completed")


def test_concurrent_status_checks_grant_storage_once(campay: SandboxServer, alice: GrpcUser) -> None:
    before, payment = alice.quota(), alice.buy(STAYS_PENDING)
    campay.sandbox.settle(payment.transaction_ref, "SUCCESSFUL")
    with ThreadPoolExecutor(8) as clients:
        checked = list(clients.map(lambda _: alice.payment(payment.payment_id), range(8)))
    assert {response.status for response in checked} == {"completed"}
    assert {response.quota_bytes for response in checked} == {before + BOUGHT_BYTES}


@pytest.mark.parametrize(
    "signature",
    [
        "",
        "nonsense",
        sign_claims({"iat": 1}, "another-key-than-the-one-it-has"),
        "eyJhbGciOiJub25lIiwidHlwIjoiSldUIn0.e30.",
    ],
    ids=["missing", "nonsense", "another key", "none"],
)
def test_webhook_with_invalid_signature_changes_nothing(
    campay: SandboxServer, shop: AnyCluster, alice: GrpcUser, signature: str
) -> None:
    payment = alice.buy(STAYS_PENDING)
    campay.sandbox.settle(payment.transaction_ref, "SUCCESSFUL")
    request_count = campay.sandbox.requests.total()
    assert campay.sandbox.send_webhook(payment.transaction_ref, signature=signature) == 403
    assert (read_state(shop, payment.payment_id), campay.sandbox.requests.total()) == ("processing", request_count)


def test_signed_webhook_is_verified_with_campay(campay: SandboxServer, shop: AnyCluster, alice: GrpcUser) -> None:
    payment = alice.buy(STAYS_PENDING)
    request_count = campay.sandbox.requests["/transaction/"]
    assert campay.sandbox.send_webhook(payment.transaction_ref, status="SUCCESSFUL", amount="1000000") == 200
    shop.wait(lambda: campay.sandbox.requests["/transaction/"] > request_count, what="Campay to be asked")
    assert alice.payment(payment.payment_id).status == "processing"
    unknown = requests.get(
        campay.sandbox.webhook_url,
        params={"external_reference": "0" * 32, "signature": sign_claims({}, WEBHOOK_KEY)},
        timeout=CALL_S,
    )
    assert unknown.status_code == 200


def test_tier_list_rejects_invalid_session(shop: AnyCluster, alice: GrpcUser) -> None:
    with rejected("UNAUTHENTICATED", "session_ended"):
        shop.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token="gone"), timeout=CALL_S)


def test_sold_out_purchase_records_event_for_admins(shop: AnyCluster, alice: GrpcUser) -> None:
    shop.change("UPDATE node SET capacity_bytes = 1")
    try:
        with rejected("RESOURCE_EXHAUSTED", "sold_out"):
            alice.buy(STAYS_PENDING)
    finally:
        shop.change(f"UPDATE node SET capacity_bytes = {500 << 30}")
    shop.wait(lambda: bool(shop.rows("SELECT 1 FROM event WHERE kind = 'refused.sold_out'")), what="its event")
    assert alice.buy(STAYS_PENDING).success


def test_released_rpcs_return_payment_amount_totals_and_list(shop: AnyCluster, alice: GrpcUser) -> None:
    key = admin_key(shop)
    before = shop.admin.GetPaymentStats(pb.PaymentStatsRequest(admin_key=key))
    paid = alice.buy(PAYS_IMMEDIATELY)
    assert {field.number: value for field, value in paid.ListFields()}.items() >= {(5, 10), (6, 10)}
    shop.wait(lambda: read_state(shop, paid.payment_id) == "completed")
    waiting = alice.buy(STAYS_PENDING)
    # Sandbox payments aren't revenue.
    with shop.transaction("rw") as cursor:
        cursor.execute(f"UPDATE payment SET mode = 'production' WHERE payment_id = '{paid.payment_id}'")
    after = shop.admin.GetPaymentStats(pb.PaymentStatsRequest(admin_key=key))
    released_totals = [field.name for field in after.DESCRIPTOR.fields if 2 <= field.number <= 7]
    increases = [getattr(after, name) - getattr(before, name) for name in released_totals]
    assert increases == [2, 1, 1, 0, 10, BOUGHT_BYTES]
    for status, newest in [("", waiting), ("completed", paid)]:
        (listed,) = shop.admin.GetAllPayments(pb.GetAllPaymentsRequest(admin_key=key, limit=1, status=status)).payments
        assert (listed.payment_id, listed.email) == (newest.payment_id, alice.email)


def test_wrong_admin_keys_lock_out_even_the_correct_key(shop: AnyCluster) -> None:
    def ask(key: str) -> None:
        shop.admin.GetPaymentTotals(pb.PaymentTotalsRequest(admin_key=key), timeout=CALL_S)

    for _ in range(50):
        ask(admin_key(shop))
    for _ in range(5):
        with rejected("UNAUTHENTICATED", "admin_key_wrong"):
            ask("a guess of sixteen")
    for key in ("another guess of it", admin_key(shop)):
        with rejected("RESOURCE_EXHAUSTED", "too_many_tries"):
            ask(key)


def test_missing_campay_account_disables_purchases_only(idle_cluster: AnyCluster, tmp_path: Path) -> None:
    bob = idle_cluster.enroll(f"bob-{tmp_path.name}@example.org")
    with rejected("UNAVAILABLE", "payments_off"):
        bob.buy(PAYS_IMMEDIATELY)
    response = idle_cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=bob.token), timeout=CALL_S)
    assert (response.mode, len(response.tiers)) == ("", 4)
    assert idle_cluster.payments.GetPaymentHistory(
        pb.GetPaymentHistoryRequest(session_token=bob.token), timeout=CALL_S
    ).success


def test_sandbox_on_postgres_needs_opt_in_and_no_real_payment(
    campay: SandboxServer, tmp_path: Path, postgres_database: Database
) -> None:
    settings = {**IDLE, **campay.variables()}
    cluster = LocalCluster(tmp_path, nodes=1, capacity_gb=500, database=postgres_database, **settings)  # type: ignore[arg-type]

    def read_startup_error() -> str:
        result = cluster.run("gateway", "--data-dir", str(cluster.data))
        assert result.returncode == 2
        return result.stderr

    def redeem_voucher(*, is_gift: bool) -> None:
        request = pb.CreateVouchersRequest(admin_key=admin_key(cluster), tier_id="starter", count=1, is_gift=is_gift)
        (voucher,) = cluster.admin.CreateVouchers(request).vouchers
        cluster.payments.RedeemVoucher(pb.RedeemVoucherRequest(session_token=user.token, code=voucher.code))

    with closing(cluster):
        assert "add CAMPAY_ALLOW_SANDBOX=true to .env" in read_startup_error()
        (cluster.logs / ".env").write_text("CAMPAY_ALLOW_SANDBOX=true\n")
        user = cluster.start().enroll("alice@example.org")
        payment = user.buy(PAYS_IMMEDIATELY)
        cluster.wait(lambda: user.payment(payment.payment_id).status == "completed")
        redeem_voucher(is_gift=True)
        cluster.stop_gateway()
        cluster.start_gateway()
        redeem_voucher(is_gift=False)
        cluster.stop_gateway()
        assert "this database has real payments" in read_startup_error()


def test_reachable_gateway_only_offers_sandbox_to_alert_addresses(
    campay: SandboxServer, make_cluster: Callable[..., AnyCluster]
) -> None:
    settings = {"gateway_behind_proxy": True, "alerts_emails": '["Admin@example.org"]', **campay.variables()}
    cluster = make_cluster(nodes=1, capacity_gb=100, payments_remove_excess_days=30, **IDLE, **settings)
    assert "only for the addresses in [alerts] emails" in cluster.gateway.output
    stranger, admin = cluster.enroll("stranger@example.org"), cluster.enroll("admin@example.org")
    for token, mode, amount in (("", "", 500), (stranger.token, "", 500), (admin.token, "sandbox", 10)):
        offer = cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=token), timeout=CALL_S)
        assert (offer.mode, offer.has_campay, offer.tiers[0].amount_xaf) == (mode, bool(mode), amount)
    with rejected("UNAVAILABLE", "payments_off"):
        stranger.buy(PAYS_IMMEDIATELY)
    payment = admin.buy(PAYS_IMMEDIATELY)
    cluster.wait(lambda: admin.payment(payment.payment_id).status == "completed")
    # Customers who can't pay mustn't lose their files for being over quota.
    assert CountdownsCancelled.code in warning_codes(cluster)


def test_tier_has_short_name_and_display_name(idle_cluster: LocalCluster) -> None:
    tier = idle_cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest(), timeout=CALL_S).tiers[0]
    assert (tier.name, tier.display_name) == ("starter", "Starter (250.0 MB)")
