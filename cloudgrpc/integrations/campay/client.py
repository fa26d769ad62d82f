"""A client for the HTTP API of Campay, which collects mobile money payments. Requests run in small, dedicated thread
pools.

A collect request has three possible outcomes. If it was never sent or Campay rejects it, the customer definitely isn't
charged. If Campay returns a transaction, the transaction's record shows what happens next. Anything else raises
`Unclear`: the customer may be charged, and the gateway has to find out.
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

from cloudgrpc.core.payments.payment_states import CURRENCY
from cloudgrpc.core.payments.phone import masked
from cloudgrpc.errors import CampayDown, MobileMoneyDown
from cloudgrpc.integrations.campay import answers
from cloudgrpc.integrations.campay.answers import Answer, Unanswered
from cloudgrpc.system.shielding import shielded

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from cloudgrpc.config import Campay as Settings
    from cloudgrpc.core.payments.payment_states import Listed, Record
    from cloudgrpc.integrations.campay.http import Http

log = logging.getLogger(__name__)
T = TypeVar("T")

THREADS = 4
AT_ONCE = THREADS + 32

# How long before expiry a token is renewed. Capped at a tenth of the token's lifetime.
EARLY_S = 60.0

# If the clock was wrong or a very old backup was restored, the history to fetch can span years. In that case each
# request covers several days, to avoid flooding Campay.
MAX_HISTORY_REQUESTS = 100

DEFAULT_LIFE_S = 60.0
LONGEST_LIFE_S = 86400.0
TOKEN = re.compile(r"[!-~]{1,4096}")
# HTTP statuses caused by incorrect settings or rate limiting. They mean that Campay hasn't started a payment.
NOT_THE_BUYERS_FAULT = frozenset({401, 403, 404, 405, 429})


@dataclass(frozen=True)
class Collected:
    """An accepted collect request: Campay has asked the customer to confirm the payment on their phone."""

    reference: str
    ussd_code: str


class Unclear(Exception):
    """Campay may have received the request and may charge the customer. The message explains what went wrong.

    Never retry the request, because that could charge the customer twice.
    """


class Campay:
    """A client for Campay's HTTP API.

    A call waits up to `timeout_s` for a free thread, and each HTTP request then has its own `timeout_s` deadline. A
    call normally makes one request, or up to four if the token has to be renewed. Cancelling the caller doesn't stop
    the work.

    `on_answer`: see `Http`. Raises: SettingsWrong if the trusted certificates can't be read.
    """

    def __init__(self, settings: Settings, on_answer: Callable[[str, Answer], object] = lambda *_: None) -> None:
        # Imported lazily: importing requests takes 0.1 s, and a gateway without payments doesn't need it.
        from cloudgrpc.integrations.campay.http import Http

        self.mode = settings.mode
        self._secrets = (settings.password, settings.username)
        self._http = Http(settings, on_answer)
        self._token = Token(self._http, settings.username, settings.password)
        # Separate thread pools, so that customers never have to wait behind queries.
        self._collecting = CallThreads("campay-collect", settings.timeout_s)
        self._looking = CallThreads("campay-look", settings.timeout_s)

    async def collect(self, payment_id: str, amount_xaf: int, phone: str, description: str) -> Collected:
        """Request a payment from a phone's owner. The request is only made once.

        `payment_id`: our ID, which Campay stores as `external_reference`. `phone`: 237 followed by nine digits.

        Raises: PhoneWrong, AmountRefused, PaymentRefused, PaymentThrottled or MobileMoneyDown if the customer
        definitely won't be charged; otherwise Unclear.
        """
        request = {
            "amount": str(amount_xaf),
            "currency": CURRENCY,
            "from": phone,
            "description": description,
            "external_reference": payment_id,
        }
        try:
            answer = await self._collecting.run(lambda: self._ask("POST", "/collect/", request))
        except Unanswered as error:
            log.warning(
                "no usable response to the collect request for payment %s from %s: %s", payment_id, masked(phone), error
            )
            if error.was_sent:
                # The mobile network may still take the money. If we reported a failure, the customer could be charged
                # and get nothing.
                raise Unclear(str(error)) from None
            raise MobileMoneyDown(reason=error) from None
        try:
            return self._collected(answer)
        except Exception as error:
            log.warning(
                "no usable response to the collect request for payment %s from %s: %s", payment_id, masked(phone), error
            )
            raise

    async def transaction(self, reference: str) -> Record | None:
        """Return Campay's record of a transaction, or None if it has no such transaction. Raises: CampayDown."""
        answer = await self._query("GET", f"/transaction/{quote(reference, safe='')}/")
        # A 404 without a JSON body means that the URL is wrong, and says nothing about the transaction.
        if answer.status == 404 and isinstance(answer.body, dict):
            return None
        return _readable(answers.record_in(self._body_of(answer)))

    async def find(self, payment_id: str, since: datetime, until: datetime) -> str | None:
        """Search Campay's history in this date range for our payment, and return its transaction reference.

        Returns None if there's no transaction for it yet. Raises: CampayDown.
        """
        return answers.find_payment(await self._history(since, until), payment_id)

    async def list_transactions(self, since: datetime, until: datetime) -> list[Listed]:
        """Return every transaction in Campay's history for this date range. Raises: CampayDown."""
        return answers.told_in(await self._history(since, until))

    async def balance(self) -> int:
        """Return our Campay account balance in XAF. Raises: CampayDown."""
        body = self._body_of(await self._query("GET", "/balance/"))
        return _readable(answers.floor_xaf(body.get("total_balance")) if isinstance(body, dict) else None)

    def close(self) -> None:
        """Abort all requests in progress, so that the process doesn't wait for them on exit."""
        self._http.close()
        self._collecting.close()
        self._looking.close()

    async def _history(self, since: datetime, until: datetime) -> list[dict[str, Any]]:
        """Return the transactions in this date range, without duplicates.

        They're fetched day by day, because a long list may be truncated.
        """
        first_day = since.astimezone(UTC).date()
        day_count = max(1, (until.astimezone(UTC).date() - first_day).days + 1)
        days_per_request = math.ceil(day_count / MAX_HISTORY_REQUESTS)
        by_reference = {}
        for offset in range(0, day_count, days_per_request):
            start = first_day + timedelta(days=offset)
            # Campay doesn't document its time zone or whether the end date is inclusive. So each request ends on the
            # day the next one starts, and a transaction may be listed twice.
            end = start + timedelta(days=days_per_request)
            days = {"start_date": start.isoformat(), "end_date": end.isoformat()}
            answer = await self._query("POST", "/history/", days)
            for entry in _readable(answers.history_in(self._body_of(answer))):
                by_reference[answers.listed_reference(entry)] = entry
        return list(by_reference.values())

    async def _query(self, method: str, path: str, body: dict[str, str] | None = None) -> Answer:
        try:
            return await self._looking.run(lambda: self._ask(method, path, body))
        except Unanswered as error:
            raise CampayDown(reason=error) from None

    def _ask(self, method: str, path: str, body: dict[str, str] | None) -> Answer:
        """Send an authenticated request. Runs in a worker thread.

        If Campay rejects the token, renew it and retry once. That's safe, because Campay didn't process the rejected
        request.
        """
        token = self._token.get()
        answer = self._http.exchange(method, path, token, body)
        if answer.status == 401:
            answer = self._http.exchange(method, path, self._token.get(refused=token), body)
        return answer

    def _collected(self, answer: Answer) -> Collected:
        """Interpret Campay's response to a collect request.

        A CloudError is only raised if the customer definitely won't be charged. Any other response without a reference
        raises Unclear, because they may still be charged.
        """
        reference = answers.reference_in(answer.body)
        if 200 <= answer.status < 300 and reference:
            return Collected(reference, answers.text_in(answer.body, "ussd_code"))
        code = answers.error_code(answer.body, answer.text)
        if code:
            raise answers.refusal(code, self._message_of(answer))
        if answer.status in NOT_THE_BUYERS_FAULT:
            raise MobileMoneyDown(reason=self._message_of(answer))
        # A 408 may come from a proxy that gave up waiting for Campay, so it doesn't prove that the request was
        # rejected.
        if 400 <= answer.status < 500 and answer.status != 408:
            raise answers.refusal("", self._message_of(answer))
        raise Unclear(f"HTTP {answer.status} response has no reference: {self._message_of(answer)}")

    def _body_of(self, answer: Answer) -> Any:
        if answer.status == 200 and answer.body is not None:
            return answer.body
        raise CampayDown(reason=f"HTTP {answer.status}: {self._message_of(answer)}")

    def _message_of(self, answer: Answer) -> str:
        return answers.saying(answer.body, answer.text, (*self._secrets, self._token.now))


class CallThreads:
    """A small, dedicated thread pool for API calls.

    If the API hangs, the event loop's own threads stay free for other work.
    """

    def __init__(self, name: str, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._threads = ThreadPoolExecutor(THREADS, thread_name_prefix=name)
        self._slots = threading.BoundedSemaphore(AT_ONCE)

    async def run(self, work: Callable[[], T]) -> T:
        """Run `work` in a thread and return its result.

        Raises: Unanswered, with `was_sent` false, if no thread becomes free in time; anything that `work` raises.
        """
        if not self._slots.acquire(blocking=False):
            raise Unanswered(f"{AT_ONCE} requests are already in progress", was_sent=False)
        asked_at = time.monotonic()
        try:
            task = self._threads.submit(lambda: self._in_time(asked_at, work))
        except RuntimeError:
            # The thread pool has been shut down.
            self._slots.release()
            raise Unanswered("the gateway is shutting down", was_sent=False) from None
        task.add_done_callback(lambda _: self._slots.release())
        return await shielded(asyncio.wrap_future(task))

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)

    def _in_time(self, asked_at: float, work: Callable[[], T]) -> T:
        """Run `work`, unless it has waited too long for a thread.

        By then the caller may have given up, and a late payment request would confuse the customer.
        """
        if time.monotonic() - asked_at >= self._timeout_s:
            raise Unanswered(f"the request timed out after {self._timeout_s:g} s in the queue", was_sent=False)
        return work()


class Token:
    """The API token that authenticates all other requests, cached until shortly before it expires.

    Thread-safe: one thread renews the token for all of them.
    """

    def __init__(self, http: Http, username: str, password: str) -> None:
        self.now = ""
        self._http = http
        self._credentials = {"username": username, "password": password}
        self._lock = threading.Lock()
        self._until = 0.0
        self._failed_at = -1.0
        self._failure = ""

    def get(self, refused: str = "") -> str:
        """Return a valid token. `refused`: a token that Campay has rejected.

        Raises: Unanswered, with `was_sent` false.
        """
        asked_at = time.monotonic()
        with self._lock:
            if self.now and self.now != refused and time.monotonic() < self._until:
                return self.now
            # Another thread has just failed to renew the token, and a retry would take just as long.
            if self._failed_at >= asked_at:
                raise Unanswered(self._failure, was_sent=False)
            try:
                self.now, self._until = self._renew()
            except Unanswered as error:
                self._failure = f"couldn't get a token: {error}"
                self._failed_at = time.monotonic()
                raise Unanswered(self._failure, was_sent=False) from None
            return self.now

    def _renew(self) -> tuple[str, float]:
        """Fetch a new token, and return it with the monotonic time at which to renew it. Raises: Unanswered."""
        started = time.monotonic()
        answer = self._http.exchange("POST", "/token/", body=self._credentials)
        body = answer.body if isinstance(answer.body, dict) else {}
        token = body.get("token")
        if answer.status != 200:
            raise Unanswered(self._refusal(answer), was_sent=True)
        if not isinstance(token, str) or not TOKEN.fullmatch(token):
            # Don't include the response in the error, because it may contain a token.
            raise Unanswered("the response has no valid token", was_sent=True)
        life_s = min(float(answers.floor_xaf(body.get("expires_in")) or DEFAULT_LIFE_S), LONGEST_LIFE_S)
        return token, started + life_s - min(EARLY_S, life_s / 10)

    def _refusal(self, answer: Answer) -> str:
        return f"HTTP {answer.status}: {answers.saying(answer.body, answer.text, self._credentials.values())}"


def _readable(read: T | None) -> T:
    if read is None:
        raise CampayDown(reason="its response couldn't be read")
    return read
