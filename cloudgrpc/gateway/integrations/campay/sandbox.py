"""A local simulation of Campay's HTTP API and webhook calls. Each test phone number triggers a specific outcome.

No money is charged. The gateway talks to the sandbox exactly as it does to Campay, so a laptop runs the same code as
production.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections import Counter
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from starlette.applications import Starlette
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from cloudgrpc.config import Payments
from cloudgrpc.core.payments.phone import COUNTRY, LOCAL_DIGITS, USSD, get_network, mask
from cloudgrpc.errors import PhoneWrong
from cloudgrpc.gateway.integrations.campay.responses import parse_whole_xaf
from cloudgrpc.gateway.integrations.campay.sandbox_ledger import SandboxLedger, SandboxTransaction
from cloudgrpc.gateway.integrations.campay.sandbox_scenarios import (
    SUCCESSFUL,
    SandboxReply,
    SandboxScenario,
    get_scenario,
)
from cloudgrpc.gateway.integrations.campay.webhook import sign_claims
from cloudgrpc.gateway.integrations.http_transport import HttpFailure, HttpTransport

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from starlette.requests import Request

    Handler = Callable[[Request], Awaitable[Response]]

MAX_XAF = 1_000_000

# The delay before a late response, which is longer than any client's timeout.
LATE_RESPONSE_S = 60.0

TOKEN_LIFETIME_S = 3600
WEBHOOK_TIMEOUT_S = 5.0
MAX_WEBHOOK_RESPONSE_BYTES = 1 << 20
SIGNATURE_LIFETIME_S = 300
NETWORK_NAMES = {"mtn_momo": "MTN", "orange_money": "ORANGE"}


class CampaySandbox:
    """The sandbox's state and its HTTP application, `app`.

    `pace`: a multiplier for all delays. `journal`: the file that stores the transactions, or None to keep them in
    memory. `tell`: called with a line of text for each event worth reporting.

    Tests can control the sandbox from any thread with `settle`, `send_webhook`, `revoke_tokens`, `webhook_method` and
    `token_s`. They can also read `transactions`, and `requests`, which counts the requests to each path.
    """

    def __init__(
        self,
        username: str,
        password: str,
        webhook_key: str,
        webhook_url: str,
        *,
        pace: float = 1.0,
        journal: Path | None = None,
        tell: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.requests: Counter[str] = Counter()
        # The HTTP method used to call the webhook.
        self.webhook_method = "GET"
        self.token_s = TOKEN_LIFETIME_S
        # How long a scenario with a late reply delays its HTTP response.
        self.late_s = LATE_RESPONSE_S * pace
        self.webhook_url = webhook_url
        self._credentials = (username, password)
        self._key = webhook_key
        self._pace = pace
        self._tell = tell
        self._ledger = SandboxLedger(journal)
        self._tokens: dict[str, float] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self.app = self._build_app()

    @property
    def transactions(self) -> dict[str, SandboxTransaction]:
        return self._ledger.transactions

    def resume(self) -> None:
        """Resume the transactions that a previous run left unfinished.

        Call this from the event loop that serves the app.
        """
        for transaction in list(self.transactions.values()):
            self._start(transaction)

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def settle(self, reference: str, status: str) -> None:
        """Set a transaction's status manually, skipping its remaining steps."""
        transaction = self.transactions[reference]
        transaction.steps_done = len(get_scenario(transaction.phone).steps)
        self._set_status(transaction, status)

    def revoke_tokens(self) -> None:
        self._tokens.clear()

    def send_webhook(self, reference: str, **changes: str) -> int:
        """Call the webhook and return the HTTP status, or 0 if there's no response.

        `changes`: parameters to override.
        """
        fields = {
            **_build_webhook_parameters(self.transactions[reference]),
            "signature": self._create_signature(),
            **changes,
        }
        query, form = (fields, None) if self.webhook_method == "GET" else (None, fields)
        transport = HttpTransport(
            timeout_s=WEBHOOK_TIMEOUT_S, max_response_bytes=MAX_WEBHOOK_RESPONSE_BYTES, use_proxy=False
        )
        try:
            response = transport.send(self.webhook_method, self.webhook_url, query=query, data=form)
        except HttpFailure as failure:
            self._tell(f"webhook for {reference}: {failure}")
            return 0
        self._tell(f"webhook for {reference}: {response.status}")
        return response.status

    def _create_signature(self) -> str:
        now = int(time.time())
        return sign_claims({"iat": now, "exp": now + SIGNATURE_LIFETIME_S}, self._key) if self._key else ""

    # Transaction steps

    def _start(self, transaction: SandboxTransaction) -> None:
        if transaction.steps_done < len(get_scenario(transaction.phone).steps):
            task = asyncio.get_running_loop().create_task(self._run_scenario(transaction))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _run_scenario(self, transaction: SandboxTransaction) -> None:
        """Run the remaining steps of a transaction's scenario, each at its scheduled time.

        Each step sets the status and then calls the gateway's webhook `rings` times. Steps completed before a restart
        are skipped.
        """
        steps = get_scenario(transaction.phone).steps
        for number, step in enumerate(steps, 1):
            if number <= transaction.steps_done:
                continue
            await asyncio.sleep(max(0.0, transaction.made_at + step.after_s * self._pace - time.time()))
            # The transaction was settled manually while we were sleeping.
            if number <= transaction.steps_done:
                return
            transaction.steps_done = number
            self._set_status(transaction, step.status)
            for _ in range(step.rings if self.webhook_url else 0):
                await asyncio.to_thread(self.send_webhook, transaction.reference)

    def _set_status(self, transaction: SandboxTransaction, status: str) -> None:
        transaction.set_status(status)
        self._ledger.put(transaction)
        self._tell(f"transaction {transaction.reference}: {status}")

    # The HTTP API

    def _build_app(self) -> Starlette:
        """Build the web application with Campay's routes. Requests are counted, so that tests can check them."""
        routes = [
            Route("/api/token/", self._count_requests(self._issue_token), methods=["POST"]),
            Route("/api/collect/", self._count_requests(self._require_token(self._collect)), methods=["POST"]),
            Route("/api/transaction/{reference}/", self._count_requests(self._require_token(self._get_transaction))),
            Route(
                "/api/history/", self._count_requests(self._require_token(self._get_history)), methods=["GET", "POST"]
            ),
            Route("/api/balance/", self._count_requests(self._require_token(self._get_balance))),
        ]
        app = Starlette(routes=routes)
        app.router.redirect_slashes = False
        return app

    def _count_requests(self, answer: Handler) -> Handler:
        async def count(request: Request) -> Response:
            self.requests["/" + request.url.path.split("/")[2] + "/"] += 1
            return await answer(request)

        return count

    def _require_token(self, answer: Handler) -> Handler:
        async def check(request: Request) -> Response:
            kind, _, token = request.headers.get("authorization", "").partition(" ")
            if kind != "Token" or time.monotonic() >= self._tokens.get(token, 0):
                return JSONResponse({"detail": "Invalid token."}, 401)
            return await answer(request)

        return check

    async def _issue_token(self, request: Request) -> Response:
        fields = await _read_json_fields(request)
        if (fields.get("username"), fields.get("password")) != self._credentials:
            self._tell("token: rejected, incorrect username or password")
            return JSONResponse({"non_field_errors": ["Unable to log in with provided credentials."]}, 400)
        token = secrets.token_hex(20)
        self._tokens[token] = time.monotonic() + self.token_s
        return JSONResponse({"token": token, "expires_in": self.token_s})

    async def _collect(self, request: Request) -> Response:
        """Validate a collect request as Campay does, then follow the scenario for its phone number.

        A scenario may reject the request or create a transaction, possibly for the wrong amount. `_reply` starts the
        transaction's steps, and may deliberately delay or break the response.
        """
        fields = await _read_json_fields(request)
        phone = str(fields.get("from", ""))
        amount = parse_whole_xaf(fields.get("amount"))
        network = _detect_network(phone)
        if network is None:
            return self._reject("ER101", "Invalid phone number. It must begin with 237")
        if not network:
            return self._reject("ER102", "Unsupported phone number carrier. Only MTN and Orange are accepted")
        if amount is None or not 1 <= amount <= MAX_XAF or fields.get("currency", "XAF") != "XAF":
            return self._reject("ER201", "Invalid amount. Decimal numbers are not allowed")
        scenario = get_scenario(phone)
        self._tell(f"collect {amount} XAF from {mask(phone)}: {scenario.words}")
        if scenario.reply is SandboxReply.REFUSED:
            return self._reject("ER301", "Insufficient balance")
        if not scenario.is_made:
            return _make_throttled_response() if scenario.reply is SandboxReply.THROTTLED else _make_server_error()
        transaction = SandboxTransaction(
            external_reference=str(fields.get("external_reference", "")),
            phone=phone,
            operator=NETWORK_NAMES[network],
            amount=amount + scenario.extra_xaf,
            description=str(fields.get("description", "")),
        )
        self._ledger.put(transaction)
        return await self._reply(request, scenario, transaction, USSD[network])

    async def _reply(
        self, request: Request, scenario: SandboxScenario, transaction: SandboxTransaction, ussd_code: str
    ) -> Response:
        """Start the transaction and respond as its scenario says: normally, late, with an error or not at all.

        The transaction always starts. This simulates a customer who may be charged even though the gateway got no
        response.
        """
        if scenario.reply is SandboxReply.LATE:
            await _wait_for_disconnect(request, self.late_s)
        self._start(transaction)
        if scenario.reply is SandboxReply.CUT:
            return await _drop_connection(request)
        if scenario.reply is SandboxReply.ERROR:
            return _make_server_error()
        return JSONResponse(
            {"reference": transaction.reference, "ussd_code": ussd_code, "operator": transaction.operator.lower()}
        )

    def _reject(self, code: str, words: str) -> Response:
        self._tell(f"collect: rejected, {code}: {words}")
        return JSONResponse({"message": words, "error_code": code}, 400)

    async def _get_transaction(self, request: Request) -> Response:
        transaction = self.transactions.get(request.path_params["reference"])
        if transaction is None:
            return JSONResponse({"message": "Transaction not found"}, 404)
        return JSONResponse(transaction.record())

    async def _get_history(self, request: Request) -> Response:
        """Respond with the transactions created from `start_date` to `end_date` inclusive, in UTC."""
        fields = {**request.query_params, **await _read_json_fields(request)}
        try:
            first, last = (datetime.fromisoformat(str(fields[key])).date() for key in ("start_date", "end_date"))
        except KeyError, ValueError:
            return JSONResponse({"message": "start_date and end_date must be YYYY-MM-DD"}, 400)
        entries = [
            transaction.entry()
            for transaction in self.transactions.values()
            if first <= datetime.fromtimestamp(transaction.made_at, UTC).date() <= last
        ]
        return JSONResponse({"data": entries})

    async def _get_balance(self, _request: Request) -> Response:
        sums = dict.fromkeys(NETWORK_NAMES.values(), 0.0)
        for transaction in self.transactions.values():
            sums[transaction.operator] += transaction.net_xaf if transaction.status == SUCCESSFUL else 0
        by_network = {f"{name.lower()}_balance": round(amount, 2) for name, amount in sums.items()}
        return JSONResponse({"total_balance": round(sum(sums.values()), 2), **by_network, "currency": "XAF"})


def _detect_network(phone: str) -> str | None:
    """Return a phone number's mobile network: None if the number is invalid, "" if it's unsupported."""
    if not (phone.isascii() and phone.isdigit() and phone.startswith(COUNTRY)):
        return None
    if len(phone) != len(COUNTRY) + LOCAL_DIGITS:
        return None
    defaults = Payments()
    try:
        return get_network(phone, {"mtn_momo": defaults.mtn_prefixes, "orange_money": defaults.orange_prefixes})
    except PhoneWrong:
        return ""


def _build_webhook_parameters(transaction: SandboxTransaction) -> dict[str, str]:
    names = ("status", "reference", "currency", "operator", "code", "operator_reference", "external_reference")
    record = transaction.record()
    return {**{name: str(record[name]) for name in names}, "amount": str(transaction.amount), "external_user": ""}


async def _read_json_fields(request: Request) -> dict[str, Any]:
    try:
        fields = await request.json()
    except ValueError:
        return {}
    return fields if isinstance(fields, dict) else {}


async def _wait_for_disconnect(request: Request, timeout_s: float) -> None:
    """Wait up to `timeout_s` seconds for the client to disconnect."""
    try:
        async with asyncio.timeout(timeout_s):
            while (await request.receive())["type"] != "http.disconnect":
                pass
    except TimeoutError:
        pass


async def _drop_connection(request: Request) -> Response:
    """Drop the connection without responding. ASGI can't do this, so `HttpListener` provides a hook."""
    request.scope["cloudgrpc.abort"]()
    await _wait_for_disconnect(request, 1.0)
    # This response is never sent.
    return Response()


def _make_throttled_response() -> Response:
    return JSONResponse({"message": "Rate limit per phone number exceeded"}, 400)


def _make_server_error() -> Response:
    return JSONResponse({"message": "Something went wrong"}, 500)
