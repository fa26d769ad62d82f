"""Simulate a seller's phone: an M-Pesa account that generates payment SMS, and the app that forwards them."""

from __future__ import annotations

import json
import time
from contextlib import closing
from datetime import UTC, datetime
from http.client import HTTPConnection
from typing import TYPE_CHECKING
from urllib.parse import urlsplit
from zoneinfo import ZoneInfo

from support.clients.grpc_user import CALL_S
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import tzinfo

NAIROBI = ZoneInfo("Africa/Nairobi")
SENDER = "MPESA"
JANE = "JANE WANJIKU 0712345111"
LANDLORD = "LANDLORD 0722000999"
HEADINGS = "Receipt No.,Completion Time,Details,Transaction Status,Paid In,Withdrawn,Balance"

# Invented payment SMS layouts that the server has no template for: an advertisement first, a rewording, and a language
# in which it doesn't know the words for "received" or "balance".
UNKNOWN_RECEIPTS = (
    (
        "Win 1GB with the new M-PESA app! {id} Confirmed. You have received Ksh{amount:,.2f} from {payer} {when} New "
        "M-PESA balance is Ksh{balance:,.2f}."
    ),
    "Transfer Ksh{amount:,.0f} by {payer} {when} Note:{note} Bal:Ksh{balance:,.0f} ID:{id}",
    "{id} Nigwitikirika. Niwamukira Ksh{amount:,.2f} kuuma {payer} {when}. Matigari ni Ksh{balance:,.2f}.",
)
# Debit SMS layouts that don't state the fee.
UNKNOWN_DEBITS = (
    "{id} Confirmed.Ksh{amount:,.2f} moved to wallet {payer} {when}. M-PESA balance is Ksh{balance:,.2f}.",
    "{id} Nigwitikirika. Niwatuma Ksh{amount:,.2f} kuri {payer} {when}. Matigari ni Ksh{balance:,.2f}.",
)


class FakeMpesaAccount:
    """An M-Pesa account. Each transaction returns its SMS and adds a row to the statement."""

    def __init__(self, balance: int = 7312, now_s: Callable[[], float] = time.time, zone: tzinfo = UTC) -> None:
        """`zone` is the server's time zone, because networks write local time. Bare metadata uses UTC."""
        self._zone = zone
        self.balance = balance
        self.now_s = now_s
        self._rows = [HEADINGS]

    @property
    def statement(self) -> str:
        return "\n".join(self._rows)

    def receive(self, transaction_id: str, amount: float, payer: str = JANE) -> str:
        when = self._record_transaction(transaction_id, f"Funds received from - {_mask_payer(payer)}", amount)
        return f"{transaction_id} Confirmed.You have received Ksh{amount:,.2f} from {payer} {when} {self._balance()}"

    def send(self, transaction_id: str, amount: int, fee: int, payee: str = LANDLORD) -> str:
        when = self._record_transaction(transaction_id, f"Customer Transfer to - {_mask_payer(payee)}", -amount - fee)
        sent = f"Ksh{amount:,.2f} sent to {payee} {when}"
        return f"{transaction_id} Confirmed. {sent}. {self._balance()} Transaction cost, Ksh{fee:.2f}."

    def receive_in(self, layout: str, transaction_id: str, amount: int, payer: str = JANE, note: str = "drive") -> str:
        """Receive money, and return the SMS in one of the `UNKNOWN_RECEIPTS` layouts."""
        when = self._record_transaction(transaction_id, f"Funds received from - {_mask_payer(payer)}", amount)
        return layout.format(id=transaction_id, amount=amount, payer=payer, when=when, note=note, balance=self.balance)

    def send_in(self, layout: str, transaction_id: str, amount: int, fee: int = 0, payee: str = LANDLORD) -> str:
        """Send money, and return the SMS in one of the `UNKNOWN_DEBITS` layouts."""
        when = self._record_transaction(transaction_id, f"Customer Transfer to - {_mask_payer(payee)}", -amount - fee)
        return layout.format(id=transaction_id, amount=amount, payer=payee, when=when, balance=self.balance)

    def reverse(self, transaction_id: str, original_id: str, amount: int, payer: str = JANE) -> str:
        """Reverse a payment. Only the SMS names the original transaction; the statement names its payer."""
        when = self._record_transaction(
            transaction_id, f"Send Money Reversal via API to - {_mask_payer(payer)}", -amount
        )
        return (
            f"{transaction_id} confirmed. Reversal of transaction {original_id} has been successfully reversed {when}"
            f" and Ksh{amount:,.2f} is debited from your M-PESA account. {self._balance()}"
        )

    def _record_transaction(self, transaction_id: str, details: str, change: float) -> str:
        """Record a transaction, update the balance, and return the time as formatted in an SMS."""
        self.balance += change
        timestamp = datetime.fromtimestamp(self.now_s(), self._zone)
        cells = f"{change:.2f}," if change > 0 else f",{change:.2f}"
        self._rows.append(
            f"{transaction_id},{timestamp:%Y-%m-%d %H:%M:%S},{details},Completed,{cells},{self.balance:.2f}"
        )
        return f"on {timestamp:%d/%m/%y at %I:%M %p}"

    def _balance(self) -> str:
        return f"New M-PESA balance is Ksh{self.balance:,.2f}."


def _mask_payer(payer: str) -> str:
    name, _, number = payer.rpartition(" ")
    return f"254{number[1:4]}***{number[-3:]} {name}"


def forward(url: str, text: str, sender: str = SENDER, sent_at_s: float = 0, port: int = 0) -> int:
    """Post an SMS like the forwarder app, and return the HTTP status.

    The request uses the app's default template, its headers and a chunked body.
    """
    timestamp_ms = int((sent_at_s or time.time()) * 1000)
    fields = {
        "from": sender,
        "text": text,
        "sentStamp": timestamp_ms,
        "receivedStamp": timestamp_ms,
        "sim": "undetected",
    }
    headers = {"Content-Type": "application/json; charset=utf-8", "User-agent": "SMS Forwarder App"}
    address = urlsplit(url)
    with closing(HTTPConnection(HOST, port or address.port, timeout=CALL_S)) as connection:
        connection.request("POST", address.path, iter([json.dumps(fields, indent=2).encode()]), headers)
        return connection.getresponse().status
