"""Wait for an overloaded or unresponsive gateway, because users' connections can drop for minutes."""

from __future__ import annotations

import math
import os
import threading
import time
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.errors import CallTooSlow, CloudError, GatewayUnreachable, InvalidField

if TYPE_CHECKING:
    from collections.abc import Callable

RETRY_VARIABLE = "CLOUDGRPC_RETRY_S"
DEFAULT_RETRY_S = 300.0
PROBE_TIMEOUT_S = 5.0
PROBE_PAUSE_S = 0.5


class ProbeableGateway(Protocol):
    """The parts of `session.Gateway` that this module needs."""

    address: str
    answers: int

    def is_serving(self, timeout_s: float) -> object: ...


def resolve_retry_s(retry_s: float | None = None) -> float | None:
    """Return the retry time from the argument or the environment, or None if unset. Raises: InvalidField."""
    text = os.environ.get(RETRY_VARIABLE, "").strip()
    if retry_s is None and not text:
        return None
    try:
        seconds = float(text.replace(",", ".") if retry_s is None else retry_s)
    except ValueError:
        seconds = math.nan
    if not seconds >= 0:
        raise InvalidField(field=RETRY_VARIABLE if retry_s is None else "retry_s", reason="must be 0 or more seconds")
    return seconds


class OutageWaiter:
    """Waits for a gateway to respond again. Thread-safe.

    `retry_s`: the maximum time to wait without progress. If None, `default_s` is used, and only if the gateway has
    responded before, so that a wrong address fails immediately. `report` is called with a message when an outage starts
    and ends.
    """

    def __init__(
        self,
        gateway: ProbeableGateway,
        retry_s: float | None,
        report: Callable[[str], object],
        default_s: float = DEFAULT_RETRY_S,
    ) -> None:
        self._gateway = gateway
        self._retry_s = default_s if retry_s is None else retry_s
        self._report = report
        # Requests only wait out an outage while `gateway.answers` exceeds this. 0 requires an earlier response, and -1
        # doesn't. An unsuccessful wait sets it to the current count, so later requests fail immediately.
        self._answers = 0 if retry_s is None else -1
        self._is_reported = False
        self._overload_reported_until_s = 0.0
        self._lock = threading.Lock()

    def wait(self, waited_s: float, stop: threading.Event) -> float:
        """Wait until the gateway responds or `stop` is set, and return the seconds waited.

        Returns 0 if the gateway responds immediately. `waited_s`: how long the caller has already waited without
        progress, which counts towards the limit. The user is notified once when the connection is lost and once when
        it's restored.

        Raises: GatewayUnreachable if the limit is reached.
        """
        started_s = time.monotonic()
        if self._is_responding():
            return 0
        while waited_s + time.monotonic() - started_s < self._retry_s and self.is_waiting:
            self._report_status(is_away=True)
            if stop.wait(PROBE_PAUSE_S):
                self._is_reported = False
            elif self._is_responding():
                self._report_status(is_away=False)
            else:
                continue
            return time.monotonic() - started_s
        # Make `is_waiting` false until the gateway responds again, so other requests don't repeat the wait.
        self._answers = self._gateway.answers
        self._is_reported = False
        raise GatewayUnreachable(address=self._gateway.address)

    def wait_out_overload(self, pause_s: float, waited_s: float, stop: threading.Event) -> float:
        """Pause before retrying a request that an overloaded gateway rejected.

        Returns the seconds waited, or 0 if the caller should give up. `pause_s`: the delay requested by the gateway.
        `waited_s`: how long the caller has already waited without progress. The user is notified at most once every
        `DEFAULT_RETRY_S`.
        """
        if waited_s >= self._retry_s:
            return 0
        if time.monotonic() >= self._overload_reported_until_s:
            self._overload_reported_until_s = time.monotonic() + DEFAULT_RETRY_S
            self._report(f"{self._gateway.address} is overloaded. Retrying{self._limit_text}.")
        stop.wait(pause_s)
        return pause_s

    @property
    def _limit_text(self) -> str:
        return "; press Ctrl-C to stop" if math.isinf(self._retry_s) else f" for up to {self._retry_s:g} s"

    @property
    def is_waiting(self) -> bool:
        """Whether a request would currently wait for an outage to end instead of failing."""
        return self._retry_s > 0 and self._gateway.answers > self._answers

    def _is_responding(self) -> bool:
        try:
            self._gateway.is_serving(PROBE_TIMEOUT_S)
        except CloudError as error:
            return not isinstance(error, GatewayUnreachable | CallTooSlow)
        return True

    def _report_status(self, *, is_away: bool) -> None:
        with self._lock:
            if self._is_reported == is_away:
                return
            self._is_reported = is_away
            waiting = f"Can't connect to {self._gateway.address}. Retrying{self._limit_text}."
            self._report(waiting if is_away else "Connection restored.")
