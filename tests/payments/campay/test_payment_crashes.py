"""Tests that kill the gateway at each step of a payment.

A successful payment must add its storage exactly once, and no one may be charged twice.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

import grpc
import pytest

from support.faults.backdating import delete_leases, execute
from support.processes.program import FAULTS
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

LAUNCHER = FAULTS / "crash_launcher.py"
NO_WEBHOOK_PHONE = "237670000015"  # this test number succeeds after 3 s and never calls the webhook
BOUGHT_BYTES = 250 << 20
# At these crash points the request definitely wasn't sent, so the client's retry sends it.
UNCLAIMED = ["before begin 1", "after begin 1", "before mark_requested 1"]
CLAIMED = [
    "after mark_requested 1",
    "before collect 1",
]  # as far as the restarted gateway knows, the request may have been sent
SENT = [
    "after collect 1",
    "before record_reference 1",
    "after record_reference 1",
    "before complete 1",
    "after complete 1",
]
SHORT_RUN = {"after mark_requested 1", "after collect 1", "before complete 1"}
CRASH_POINTS = [
    pytest.param(moment, marks=[] if moment in SHORT_RUN else [pytest.mark.soak], id=moment)
    for moment in UNCLAIMED + CLAIMED + SENT
]


@pytest.fixture
def campay() -> Iterator[SandboxServer]:
    with SandboxServer() as campay:
        yield campay


@pytest.mark.sample
@pytest.mark.parametrize("moment", CRASH_POINTS)
def test_gateway_crash_loses_no_money_and_never_charges_twice(
    make_cluster: Callable[..., LocalCluster], campay: SandboxServer, monkeypatch: pytest.MonkeyPatch, moment: str
) -> None:
    settings = {**campay.variables(), "payments_look_s": 0.2}
    cluster = make_cluster(nodes=1, capacity_gb=100, start=False, **settings)
    monkeypatch.setenv("CRASH_ORDERS", "orders")
    orders = cluster.logs / "orders"
    cluster.start_gateway(LAUNCHER)
    cluster.start_node("node1")
    alice = cluster.enroll("alice@example.org")
    before = alice.quota()
    orders.write_text(moment)
    with contextlib.suppress(grpc.RpcError):
        alice.buy(NO_WEBHOOK_PHONE, request_id="one")
    cluster.wait(lambda: not cluster.gateway.is_running, what="the gateway to be dead")
    orders.unlink()
    # Make the payment's next check due now, and expire the killed gateway's lease.
    execute(cluster, "UPDATE payment SET look_at = 1 WHERE state = 'processing'")
    delete_leases(cluster)
    cluster.start_gateway()
    retried = alice.buy(NO_WEBHOOK_PHONE, request_id="one")
    if moment in CLAIMED:  # the request wasn't sent, but the gateway can't know that and must not resend it
        assert len(campay.sandbox.transactions) == 0
        assert retried.payment.status == "processing"
        assert alice.quota() == before
        return
    cluster.wait(lambda: alice.payment(retried.payment_id).status == "completed", what="the room")
    assert len(campay.sandbox.transactions) == 1
    assert alice.quota() == before + BOUGHT_BYTES
