"""The dashboard's payments page: today's totals, payments that need attention and recent payments."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING

from rich.text import Text
from textual.containers import VerticalScroll

from cloudgrpc.client.admin.client import PaymentFilter
from cloudgrpc.client.admin.dashboard import actions
from cloudgrpc.client.admin.dashboard.page import Drawn, Page, Title
from cloudgrpc.client.admin.dashboard.poller import PollRequest
from cloudgrpc.client.admin.dashboard.text import (
    FAINT,
    WARN,
    draw_section,
    draw_table,
    format_labelled_lines,
    join_lines,
)
from cloudgrpc.client.admin.views.payment_view import SALES_OFF_MESSAGE
from cloudgrpc.client.payments import short
from cloudgrpc.client.terminal import receipt, render
from cloudgrpc.client.terminal.money import TEST_MODE_LABELS
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from textual.app import ComposeResult

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The polling interval. It's long because each request makes the gateway fetch the balance from Campay.
POLL_INTERVAL_S = 30.0
MAX_RECENT = 50
MAX_NEEDING_ATTENTION = 20


@dataclass(frozen=True)
class SalesSummary:
    today: pb.PaymentTotalsResponse
    waiting: Sequence[pb.PaymentRecord]
    newest: Sequence[pb.PaymentRecord]


class PaymentsPage(Page):
    def __init__(self, client: AdminClient) -> None:
        super().__init__(id="payments")
        self._client = client
        self._shown: list[pb.PaymentRecord] = []
        self._drawn = Drawn("Loading …", is_long=True)
        self._scroll = VerticalScroll(self._drawn)

    def compose(self) -> ComposeResult:
        yield Title("Payments", [("r", "refresh"), ("a", "check status, refund, close")])
        yield self._scroll

    def poll_request(self) -> PollRequest:
        return PollRequest(self._fetch_sales, POLL_INTERVAL_S)

    def get_action_menu(self) -> actions.ActionMenu | None:
        return partial(actions.build_payments_menu, self._shown)

    def activate(self) -> None:
        self._scroll.focus()

    def handle_response(self, answer: object) -> None:
        if isinstance(answer, SalesSummary):
            self._shown = [*answer.waiting, *answer.newest]
            self._drawn.draw(join_lines(format_sales(answer, self.width)))

    def _fetch_sales(self) -> SalesSummary:
        today = datetime.now(UTC).strftime("%Y-%m-%dT00:00:00Z")
        return SalesSummary(
            self._client.get_payment_totals(PaymentFilter(since=today)),
            list(self._client.payments(PaymentFilter(only_attention=True), MAX_NEEDING_ATTENTION)),
            list(self._client.payments(PaymentFilter(), MAX_RECENT)),
        )


def format_sales(summary: SalesSummary, width: int) -> list[Text]:
    shown = format_labelled_lines(_format_today_totals(summary.today), width)
    shown.append(draw_section("Needs attention", width))
    if summary.waiting:
        rows = [
            [short(item), render.printable(item.email), render.printable(item.attention)] for item in summary.waiting
        ]
        waiting = draw_table(["ID", "Account", "Reason"], rows, width)
        for line in waiting[1:]:
            line.stylize(WARN)
        shown += waiting
    else:
        shown += [Text("nothing", FAINT)]
    shown.append(draw_section("Recent payments", width))
    titles = ["ID", "Date", "Plan", "Amount", "Status", "Account"]
    shown += (
        draw_table(titles, [_format_row(item) for item in summary.newest], width, ["Amount"])
        if summary.newest
        else [Text("none", FAINT)]
    )
    return shown


def _format_today_totals(totals: pb.PaymentTotalsResponse) -> Iterator[tuple[str, str]]:
    if mode := TEST_MODE_LABELS.get(totals.mode, "" if totals.mode or totals.has_places else SALES_OFF_MESSAGE):
        yield "Mode", mode
    counts = [f"{totals.payments[state]:,} {state}" for state in PaymentState if totals.payments.get(state)]
    yield "Today (UTC)", ", ".join(counts) or "no payments yet"
    yield "Revenue", f"{format_money(totals.revenue_xaf, totals.currency)}, {format_size(totals.bytes_sold)} sold"
    if totals.test_sales:
        yield "Test sales", format_money(totals.test_sales, totals.currency)
    if totals.unclear:
        yield "Unclear", f"{totals.unclear:,}"
    if totals.mode:
        yield (
            "Campay balance",
            format_money(totals.balance_xaf, totals.currency) if totals.HasField("balance_xaf") else "not available",
        )


def _format_row(payment: pb.PaymentRecord) -> list[str]:
    return [
        short(payment),
        render.local_time(payment.created_at),
        render.printable(payment.tier_name),
        format_money(payment.amount_xaf, payment.currency),
        receipt.format_status(payment) + (" !" if payment.attention else ""),
        render.printable(payment.email),
    ]
