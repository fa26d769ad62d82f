"""A client for the HTTP API of Campay, which collects mobile money payments. Requests run in small, dedicated thread
pools.

A collect request has three possible outcomes. If it was never sent or Campay rejects it, the customer definitely isn't
charged. If Campay returns a transaction, the transaction's record shows what happens next. Anything else raises
`CollectOutcomeUnknown`: the customer may be charged, and the gateway has to find out.
"""

from __future__ import annotations

import asyncio
import logging
import math
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, timedelta
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import quote

from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.payments import payment_ids
from cloudgrpc.core.payments.payment_states import CURRENCY
from cloudgrpc.core.payments.phone import mask
from cloudgrpc.errors import CampayDown, MobileMoneyDown
from cloudgrpc.gateway.integrations.campay import responses
from cloudgrpc.gateway.integrations.campay.responses import CampayResponse, NoCampayResponse

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from cloudgrpc.config import Campay as Settings
    from cloudgrpc.core.payments.payment_states import CampayHistoryEntry, CampayRecord
    from cloudgrpc.gateway.integrations.campay.http import CampayTransport

log = logging.getLogger(__name__)
T = TypeVar("T")

THREADS = 4
MAX_PENDING_REQUESTS = THREADS + 32

# How long before expiry a token is renewed. Capped at a tenth of the token's lifetime.
RENEWAL_MARGIN_S = 60.0

# If the clock was wrong or a very old backup was restored, the history to fetch can span years. In that case each
# request covers several days, to avoid flooding Campay.
MAX_HISTORY_REQUESTS = 100

DEFAULT_TOKEN_LIFETIME_S = 60.0
MAX_TOKEN_LIFETIME_S = 86400.0
TOKEN_PATTERN = re.compile(r"[!-~]{1,4096}")
# HTTP statuses caused by incorrect settings or rate limiting. They mean that Campay hasn't started a payment.
NON_CUSTOMER_ERROR_STATUSES = frozenset({401, 403, 404, 405, 429})


@dataclass(frozen=True)
class CollectResult:
    """An accepted collect request: Campay has asked the customer to confirm the payment on their phone."""

    reference: str
    ussd_code: str


class CollectOutcomeUnknown(Exception):
    """Campay may have received the request and may charge the customer. The message explains what went wrong.

    Never retry the request, because that could charge the customer twice.
    """


class CampayClient:
    """A client for Campay's HTTP API.

    A call waits up to `timeout_s` for a free thread, and each HTTP request then has its own `timeout_s` deadline. A
    call normally makes one request, or up to four if the token has to be renewed. Cancelling the caller doesn't stop
    the work.

    `on_answer` is called with each request's path and response.

    Raises: SettingsWrong if the trusted certificates can't be read.
    """

    def __init__(
        self,
        settings: Settings,
        on_answer: Callable[[str, CampayResponse], object] = lambda *_: None,
    ) -> None:
        # Imported lazily: importing requests takes 0.1 s, and a gateway without payments doesn't need it.
        from cloudgrpc.gateway.integrations.campay.http import CampayTransport

        self.mode = settings.mode
        # Removed from Campay's error messages before they're shown or logged.
        self._secrets = (settings.password, settings.username)
        self._transport = CampayTransport(settings, on_answer)
        self._token = CampayToken(self._transport, settings.username, settings.password)
        # Separate thread pools, so that customers never have to wait behind queries.
        self._collect_pool = RequestThreadPool("campay-collect", settings.timeout_s)
        self._lookup_pool = RequestThreadPool("campay-look", settings.timeout_s)

    async def collect(self, payment_id: str, amount_xaf: int, phone: str, description: str) -> CollectResult:
        """Request a payment from a phone's owner. The request is only made once.

        `payment_id`: our ID, which Campay stores as `external_reference`. `phone`: 237 followed by nine digits.

        Raises: PhoneWrong, AmountRefused, PaymentRefused, PaymentThrottled or MobileMoneyDown if the customer
        definitely won't be charged; otherwise CollectOutcomeUnknown.
        """
        external_reference = payment_ids.to_external_reference(payment_id)
        request = {
            "amount": str(amount_xaf),
            "currency": CURRENCY,
            "from": phone,
            "description": description,
            "external_reference": external_reference,
        }
        try:
            response = await self._collect_pool.run(lambda: self._send_request("POST", "/collect/", request))
        except NoCampayResponse as error:
            log.warning(
                "no usable response to the collect request for payment %s from %s: %s", payment_id, mask(phone), error
            )
            if error.was_sent:
                # The mobile network may still take the money. If we reported a failure, the customer could be charged
                # and get nothing.
                raise CollectOutcomeUnknown(str(error)) from None
            raise MobileMoneyDown(reason=error) from None
        try:
            return self._parse_collect_response(response)
        except Exception as error:
            log.warning(
                "no usable response to the collect request for payment %s from %s: %s", payment_id, mask(phone), error
            )
            raise

    async def get_transaction(self, reference: str) -> CampayRecord | None:
        """Return Campay's record of a transaction, or None if it has no such transaction. Raises: CampayDown."""
        response = await self._query("GET", f"/transaction/{quote(reference, safe='')}/")
        # A 404 without a JSON body means that the URL is wrong, and says nothing about the transaction.
        if response.status == 404 and isinstance(response.body, dict):
            return None
        return _require_parsed(responses.parse_record(self._require_body(response)))

    async def find(self, payment_id: str, since: datetime, until: datetime) -> str | None:
        """Search Campay's history in this date range for our payment, and return its transaction reference.

        Returns None if there's no transaction for it yet. Raises: CampayDown.
        """
        return responses.find_payment(await self._fetch_history(since, until), payment_id)

    async def list_transactions(self, since: datetime, until: datetime) -> list[CampayHistoryEntry]:
        """Return every transaction in Campay's history for this date range. Raises: CampayDown."""
        return responses.parse_transactions(await self._fetch_history(since, until))

    async def get_balance(self) -> int:
        """Return our Campay account balance in XAF. Raises: CampayDown."""
        body = self._require_body(await self._query("GET", "/balance/"))
        return _require_parsed(
            responses.parse_rounded_down(body.get("total_balance")) if isinstance(body, dict) else None
        )

    def close(self) -> None:
        """Abort all requests in progress, so that the process doesn't wait for them on exit."""
        self._transport.close()
        self._collect_pool.close()
        self._lookup_pool.close()

    async def _fetch_history(self, since: datetime, until: datetime) -> list[dict[str, Any]]:
        """Return the transactions in this date range, without duplicates.

        They're fetched day by day, because a long list may be truncated.
        """
        first_day = since.astimezone(UTC).date()
        day_count = max(1, (until.astimezone(UTC).date() - first_day).days + 1)
        # For a very long range, each request covers several days, to avoid flooding Campay.
        days_per_request = math.ceil(day_count / MAX_HISTORY_REQUESTS)
        by_reference = {}
        for offset in range(0, day_count, days_per_request):
            start = first_day + timedelta(days=offset)
            # Campay doesn't document its time zone or whether the end date is inclusive. So each request ends on the
            # day the next one starts, and a transaction may be listed twice.
            end = start + timedelta(days=days_per_request)
            date_range = {"start_date": start.isoformat(), "end_date": end.isoformat()}
            response = await self._query("POST", "/history/", date_range)
            for entry in _require_parsed(responses.parse_history(self._require_body(response))):
                by_reference[responses.get_entry_reference(entry)] = entry
        return list(by_reference.values())

    async def _query(self, method: str, path: str, body: dict[str, str] | None = None) -> CampayResponse:
        """Send a read-only request, using the thread pool for lookups. Raises: CampayDown."""
        try:
            return await self._lookup_pool.run(lambda: self._send_request(method, path, body))
        except NoCampayResponse as error:
            raise CampayDown(reason=error) from None

    def _send_request(self, method: str, path: str, body: dict[str, str] | None) -> CampayResponse:
        """Send an authenticated request. Runs in a worker thread.

        If Campay rejects the token, renew it and retry once. That's safe, because Campay didn't process the rejected
        request.
        """
        token = self._token.get()
        response = self._transport.exchange(method, path, token, body)
        if response.status == 401:
            response = self._transport.exchange(method, path, self._token.get(rejected_token=token), body)
        return response

    def _parse_collect_response(self, response: CampayResponse) -> CollectResult:
        """Interpret Campay's response to a collect request.

        A CloudError is only raised if the customer definitely won't be charged. Any other response without a reference
        raises CollectOutcomeUnknown, because they may still be charged.
        """
        reference = responses.parse_reference(response.body)
        if 200 <= response.status < 300 and reference:
            return CollectResult(reference, responses.get_text(response.body, "ussd_code"))
        code = responses.find_error_code(response.body, response.text)
        if code:
            raise responses.to_error(code, self._format_error_message(response))
        # Wrong settings or rate limiting: Campay hasn't started a payment.
        if response.status in NON_CUSTOMER_ERROR_STATUSES:
            raise MobileMoneyDown(reason=self._format_error_message(response))
        # A 408 may come from a proxy that gave up waiting for Campay, so it doesn't prove that the request was
        # rejected.
        if 400 <= response.status < 500 and response.status != 408:
            raise responses.to_error(code="", message=self._format_error_message(response))
        raise CollectOutcomeUnknown(
            f"HTTP {response.status} response has no reference: {self._format_error_message(response)}"
        )

    def _require_body(self, response: CampayResponse) -> Any:
        if response.status == 200 and response.body is not None:
            return response.body
        raise CampayDown(reason=f"HTTP {response.status}: {self._format_error_message(response)}")

    def _format_error_message(self, response: CampayResponse) -> str:
        return responses.extract_message(response.body, response.text, (*self._secrets, self._token.current))


class RequestThreadPool:
    """A small, dedicated thread pool for API calls.

    If the API hangs, the event loop's own threads stay free for other work.
    """

    def __init__(self, name: str, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._threads = ThreadPoolExecutor(THREADS, thread_name_prefix=name)
        self._slots = threading.BoundedSemaphore(MAX_PENDING_REQUESTS)

    async def run(self, work: Callable[[], T]) -> T:
        """Run `work` in a thread and return its result.

        Raises: NoCampayResponse, with `was_sent` false, if no thread becomes free in time; anything that `work` raises.
        """
        if not self._slots.acquire(blocking=False):
            raise NoCampayResponse(f"{MAX_PENDING_REQUESTS} requests are already in progress", was_sent=False)
        requested_at = time.monotonic()
        try:
            task = self._threads.submit(lambda: self._run_unless_expired(requested_at, work))
        except RuntimeError:
            # The thread pool has been shut down.
            self._slots.release()
            raise NoCampayResponse("the gateway is shutting down", was_sent=False) from None
        task.add_done_callback(lambda _: self._slots.release())
        return await run_shielded(asyncio.wrap_future(task))

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)

    def _run_unless_expired(self, requested_at: float, work: Callable[[], T]) -> T:
        """Run `work`, unless it has waited too long for a thread.

        By then the caller may have given up, and a late payment request would confuse the customer.
        """
        if time.monotonic() - requested_at >= self._timeout_s:
            raise NoCampayResponse(f"the request timed out after {self._timeout_s:g} s in the queue", was_sent=False)
        return work()


class CampayToken:
    """The API token that authenticates all other requests, cached until shortly before it expires.

    Thread-safe: one thread renews the token for all of them.
    """

    def __init__(self, transport: CampayTransport, username: str, password: str) -> None:
        self.current = ""
        self._transport = transport
        self._credentials = {"username": username, "password": password}
        self._lock = threading.Lock()
        self._renew_at = 0.0
        self._failed_at = -1.0
        self._failure = ""

    def get(self, rejected_token: str = "") -> str:
        """Return a valid token. `rejected_token`: a token that Campay has rejected.

        Raises: NoCampayResponse, with `was_sent` false, because the request that needs the token hasn't been sent.
        """
        requested_at = time.monotonic()
        with self._lock:
            if self.current and self.current != rejected_token and time.monotonic() < self._renew_at:
                return self.current
            # Another thread has just failed to renew the token, and a retry would take just as long.
            if self._failed_at >= requested_at:
                raise NoCampayResponse(self._failure, was_sent=False)
            try:
                self.current, self._renew_at = self._renew()
            except NoCampayResponse as error:
                self._failure = f"couldn't get a token: {error}"
                self._failed_at = time.monotonic()
                raise NoCampayResponse(self._failure, was_sent=False) from None
            return self.current

    def _renew(self) -> tuple[str, float]:
        """Fetch a new token, and return it with the monotonic time at which to renew it.

        Raises: NoCampayResponse.
        """
        started = time.monotonic()
        response = self._transport.exchange("POST", "/token/", body=self._credentials)
        body = response.body if isinstance(response.body, dict) else {}
        token = body.get("token")
        if response.status != 200:
            raise NoCampayResponse(self._format_error_message(response), was_sent=True)
        if not isinstance(token, str) or not TOKEN_PATTERN.fullmatch(token):
            # Don't include the response in the error, because it may contain a token.
            raise NoCampayResponse("the response has no valid token", was_sent=True)
        expires_in_s = responses.parse_rounded_down(body.get("expires_in"))
        lifetime_s = min(float(expires_in_s or DEFAULT_TOKEN_LIFETIME_S), MAX_TOKEN_LIFETIME_S)
        # Renew shortly before expiry, but use at least nine tenths of a short lifetime.
        return token, started + lifetime_s - min(RENEWAL_MARGIN_S, lifetime_s / 10)

    def _format_error_message(self, response: CampayResponse) -> str:
        message = responses.extract_message(response.body, response.text, self._credentials.values())
        return f"HTTP {response.status}: {message}"


def _require_parsed[T](value: T | None) -> T:
    if value is None:
        raise CampayDown(reason="its response couldn't be read")
    return value
