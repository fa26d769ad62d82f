"""Simulate a seller's month on a real gateway with a fake clock, and count the payments that need manual review.

The seller has one M-Pesa number, whose SMS messages their phone forwards, and has enabled automatic confirmation with
the default caps, also by the payer's number. Each customer pays once.

The probabilities below are assumptions, not observations of a real shop.
"""

from __future__ import annotations

import json
import random
import string
import sys
import time
from collections import Counter
from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING

from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.seller_phone import NAIROBI, SENDER, UNKNOWN_DEBITS, UNKNOWN_RECEIPTS, FakeMpesaAccount, forward
from support.clusters.cluster import LocalCluster

if TYPE_CHECKING:
    from pathlib import Path

SEED = 1
PRICE = 150
TIER = {"tier_id": "month", "name": "Month", "storage_mb": 1, "price_xaf": PRICE, "days": 30}

# Each day has four periods. The seller checks the admin console after every second period, and transfers money out once
# a week.
PERIODS_PER_DAY = 4
PERIOD_S = 86_400 // PERIODS_PER_DAY
SENDING_FEE = 33

# The share of messages in layouts that the server has no template for.
UNKNOWN_LAYOUT_RATE = 1 / 3
OTHER_NETWORK_RATE = 0.2
# The share of customers who order with the number that they then pay from.
RIGHT_NUMBER_RATE = 0.8
WRONG_AMOUNT_RATE = 0.02
LOST_SMS_RATE = 0.01
LATE_SMS_RATE = 0.05
DUPLICATE_SMS_RATE = 0.05

SAME_NETWORK = "within M-Pesa"
OTHER_NETWORK = "from Airtel"

# The ways in which customers claim a payment, and the percentage who use each.
CLAIM_METHODS = {
    SAME_NETWORK: {"right ID": 97, "typo": 3},
    OTHER_NETWORK: {"whole SMS": 50, "Airtel's ID": 40, "no ID": 10},
}


@dataclass
class SimulatedSale:
    network: str
    transaction_id: str
    amount: int
    # The reason why this payment would need manual review.
    cause: str
    is_served_at_once: bool
    has_needed_seller: bool = False


@dataclass(frozen=True)
class SellerMonthResult:
    network: str
    payments: int
    served_at_once: int
    # The number of payments that needed manual review, by cause.
    needed: dict[str, int]

    def __str__(self) -> str:
        count = sum(self.needed.values())
        causes = ", ".join(f"{cause}: {number}" for cause, number in self.needed.items())
        return (
            f"{self.network}: {self.payments} payments, {self.served_at_once} completed immediately,"
            f" {count} needed manual review ({count / self.payments:.1%}; {causes})"
        )


def measure(disk: Path, customers: int, days: int) -> list[SellerMonthResult]:
    tiers = json.dumps([TIER])
    cluster = LocalCluster(
        disk,
        nodes=1,
        movable=True,
        production=True,
        site_country="KE",
        site_currency="KES",
        site_time_zone=NAIROBI.key,
        payments_tiers=tiers,
        drive_new_account_mb=1,
    )
    with closing(cluster):
        sales = SellerMonthSimulation(cluster.start()).run(customers, days)
    figures = []
    for network in CLAIM_METHODS:
        if matching := [sale for sale in sales if sale.network == network]:
            needed = Counter(sale.cause for sale in matching if sale.has_needed_seller)
            figures.append(
                SellerMonthResult(
                    network, len(matching), sum(sale.is_served_at_once for sale in matching), dict(needed)
                )
            )
    return figures


class SellerMonthSimulation:
    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._key = admin_key(cluster)
        self._dice = random.Random(SEED)  # noqa: S311 - a simulation
        # A separate generator, so that changing the share of unknown layouts doesn't change what the customers do.
        self._layout_rng = random.Random(SEED)  # noqa: S311
        self._number_rng = random.Random(SEED + 1)  # noqa: S311
        self._passed_s = 0
        self._mpesa = FakeMpesaAccount(now_s=lambda: time.time() + self._passed_s, zone=NAIROBI)
        self._late_messages: list[tuple[str, float]] = []
        self._sales: dict[str, SimulatedSale] = {}

        payment_number = pb.PaymentPlace(name="M-Pesa", number="0711000900", holder="Shop")
        cluster.admin.SetPaymentPlaces(pb.SetPaymentPlacesRequest(admin_key=self._key, places=[payment_number]))
        self._place = cluster.admin.GetPaymentPlaces(pb.GetPaymentPlacesRequest(admin_key=self._key)).places[0]
        request = pb.SetForwarderRequest(
            admin_key=self._key, senders=[SENDER], confirms=True, new_key=True, is_storage_only=True
        )
        self._url = cluster.admin.SetForwarder(request).url

    def run(self, customers: int, days: int) -> list[SimulatedSale]:
        periods = range(1, days * PERIODS_PER_DAY + 1)
        payments = Counter(self._dice.choices(periods, k=customers))
        for period in periods:
            for _ in range(payments[period]):
                self._pay()
            if period % (7 * PERIODS_PER_DAY) == 0:
                self._forward(self._send(int(self._mpesa.balance) // 2))
            self._passed_s += PERIOD_S
            self._cluster.advance(PERIOD_S)
            while self._late_messages:
                self._post(*self._late_messages.pop())
            if period % 2 == 0:
                self._confirm_claims()
        return list(self._sales.values())

    def _pay(self) -> None:
        number = f"0712{len(self._sales):06}"
        token = self._cluster.enroll(f"{number}@example.org").token
        order = pb.InitiatePaymentRequest(
            session_token=token, tier_id="month", provider="transfer", place_id=self._place.place_id, currency="KES"
        )
        if self._number_rng.random() < RIGHT_NUMBER_RATE:
            order.phone_number = number
        payment_id = self._cluster.payments.InitiatePayment(order).payment_id

        network = OTHER_NETWORK if self._chance(OTHER_NETWORK_RATE) else SAME_NETWORK
        amount = PRICE - 10 if self._chance(WRONG_AMOUNT_RATE) else PRICE
        transaction_id = self._new_id()
        is_delivered = self._forward(self._receive(transaction_id, amount, f"PAYER {number}"))

        (method,) = self._dice.choices(list(CLAIM_METHODS[network]), list(CLAIM_METHODS[network].values()))
        text = self._claim_text(method, transaction_id)
        claim = pb.ClaimPaymentRequest(session_token=token, payment_id=payment_id, text=text, payer=number)
        is_served = self._cluster.payments.ClaimPayment(claim).payment.status == "completed"
        causes = {method: transaction_id not in text, "wrong amount": amount != PRICE, "lost SMS": not is_delivered}
        cause = next((name for name, applies in causes.items() if applies), "")
        self._sales[payment_id] = SimulatedSale(network, transaction_id, amount, cause, is_served)

    def _receive(self, transaction_id: str, amount: int, payer: str) -> str:
        if self._layout_rng.random() < UNKNOWN_LAYOUT_RATE:
            return self._mpesa.receive_in(self._layout_rng.choice(UNKNOWN_RECEIPTS), transaction_id, amount, payer)
        return self._mpesa.receive(transaction_id, amount, payer)

    def _send(self, amount: int) -> str:
        if self._layout_rng.random() < UNKNOWN_LAYOUT_RATE:
            return self._mpesa.send_in(self._layout_rng.choice(UNKNOWN_DEBITS), self._new_id(), amount, SENDING_FEE)
        return self._mpesa.send(self._new_id(), amount, SENDING_FEE)

    def _claim_text(self, way: str, transaction_id: str) -> str:
        airtel_id = f"X{self._new_id()}"
        texts = {
            "right ID": transaction_id,
            "typo": f"V{transaction_id[1:]}",
            "whole SMS": f"{airtel_id} Confirmed. Ksh {PRICE} sent to SHOP. Receiving TXN ID {transaction_id}.",
            "Airtel's ID": airtel_id,
            "no ID": "",
        }
        return texts[way]

    def _forward(self, text: str) -> bool:
        """Forward an SMS from the phone, possibly late or twice. Return False if it's lost."""
        if self._chance(LOST_SMS_RATE):
            return False
        is_late = self._chance(LATE_SMS_RATE)
        sent_at_s = self._mpesa.now_s()
        if not is_late:
            self._post(text, sent_at_s)
        if is_late or self._chance(DUPLICATE_SMS_RATE):
            self._late_messages.append((text, sent_at_s))
        return True

    def _post(self, text: str, sent_at_s: float) -> None:
        status = forward(self._url, text, sent_at_s=sent_at_s)
        if status != 200:
            raise AssertionError(f"a forwarded SMS got the status {status}")

    def _confirm_claims(self) -> None:
        """Confirm claims, oldest first, until none are left. Each confirmation may release later claims."""
        while claims := self._cluster.admin.ListClaims(pb.ListClaimsRequest(admin_key=self._key)).claims:
            oldest = claims[0]
            sale = self._sales[oldest.payment.payment_id]
            sale.has_needed_seller = True
            sale.cause = sale.cause or oldest.transaction.hold or oldest.verdict
            request = pb.ConfirmPaymentRequest(
                admin_key=self._key,
                payment_id=oldest.payment.payment_id,
                transaction_id=sale.transaction_id,
                received_amount=sale.amount,
                difference="prorate",
                attach=True,
                claimed_id=oldest.payment.operator_reference,
            )
            self._cluster.admin.ConfirmPayment(request)

    def _chance(self, probability: float) -> bool:
        return self._dice.random() < probability

    def _new_id(self) -> str:
        return "UL" + "".join(self._dice.choices(string.ascii_uppercase + string.digits, k=8))
