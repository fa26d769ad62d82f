"""Wait for a gateway that is overloaded or has stopped answering, because people's lines drop for minutes."""

from __future__ import annotations

import math
import os
import threading
import time
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.errors import CallTooSlow, CloudError, GatewayUnreachable, InvalidField

if TYPE_CHECKING:
    from collections.abc import Callable

VARIABLE = "CLOUDGRPC_RETRY_S"
DEFAULT_RETRY_S = 300.0
PROBE_TIMEOUT_S = 5.0
PROBE_PAUSE_S = 0.5


class Probed(Protocol):
    """What this module needs of a `session.Gateway`."""

    address: str
    answers: int

    def is_serving(self, timeout_s: float) -> object: ...


def chosen_retry_s(given: float | None = None) -> float | None:
    """Return `given`, or else the time in the environment, or None. Raises: InvalidField."""
    text = os.environ.get(VARIABLE, "").strip()
    if given is None and not text:
        return None
    try:
        seconds = float(text.replace(",", ".") if given is None else given)
    except ValueError:
        seconds = math.nan
    if not seconds >= 0:
        raise InvalidField(field=VARIABLE if given is None else "retry_s", reason="must be 0 or more seconds")
    return seconds


class Outages:
    """Waits until one gateway answers again. Safe to use from several threads.

    `retry_s`: the longest wait without progress. With None it is `default_s`, and only a gateway that has answered
    before is waited for, so that a wrong address fails at once. `report` gets a sentence at the start and at the end.
    """

    def __init__(
        self,
        gateway: Probed,
        retry_s: float | None,
        report: Callable[[str], object],
        default_s: float = DEFAULT_RETRY_S,
    ) -> None:
        self._gateway = gateway
        self._retry_s = default_s if retry_s is None else retry_s
        self._report = report
        # The gateway's count of answers must exceed this. After a vain wait, further calls thus fail at once.
        self._answers = 0 if retry_s is None else -1
        self._is_reported = False
        self._overload_reported_until_s = 0.0
        self._lock = threading.Lock()

    def wait(self, waited_s: float, stop: threading.Event) -> float:
        """Wait until the gateway answers or `stop` is set. Return the seconds waited, or 0 if it answered at once.

        `waited_s`: how long the caller has waited already without progress, which counts towards the limit. The user
        is told once that the connection is lost, and once that it is back. Raises: GatewayUnreachable if the limit is
        reached.
        """
        began_s = time.monotonic()
        if self._is_answering():
            return 0
        while waited_s + time.monotonic() - began_s < self._retry_s and self.is_waiting:
            self._note(is_away=True)
            if stop.wait(PROBE_PAUSE_S):
                self._is_reported = False
            elif self._is_answering():
                self._note(is_away=False)
            else:
                continue
            return time.monotonic() - began_s
        # This makes `is_waiting` false until the gateway answers again, so other calls do not repeat the wait.
        self._answers = self._gateway.answers
        self._is_reported = False
        raise GatewayUnreachable(address=self._gateway.address)

    def wait_out_overload(self, pause_s: float, waited_s: float, stop: threading.Event) -> float:
        """Pause before a call is repeated that an overloaded gateway has refused.

        Return the seconds waited, or 0 if the caller should give up. `pause_s`: the pause that the gateway asked for.
        `waited_s`: the caller's earlier waits without progress. The notice is shown at most once in DEFAULT_RETRY_S.
        """
        if waited_s >= self._retry_s:
            return 0
        if time.monotonic() >= self._overload_reported_until_s:
            self._overload_reported_until_s = time.monotonic() + DEFAULT_RETRY_S
            self._report(f"{self._gateway.address} is overloaded. Retrying{self._limit}.")
        stop.wait(pause_s)
        return pause_s

    @property
    def _limit(self) -> str:
        return "; press Ctrl-C to stop" if math.isinf(self._retry_s) else f" for up to {self._retry_s:g} s"

    @property
    def is_waiting(self) -> bool:
        """Whether an outage would be waited out now."""
        return self._retry_s > 0 and self._gateway.answers > self._answers

    def _is_answering(self) -> bool:
        try:
            self._gateway.is_serving(PROBE_TIMEOUT_S)
        except CloudError as error:
            return not isinstance(error, GatewayUnreachable | CallTooSlow)
        return True

    def _note(self, *, is_away: bool) -> None:
        with self._lock:
            if self._is_reported == is_away:
                return
            self._is_reported = is_away
            waiting = f"Can't connect to {self._gateway.address}. Retrying{self._limit}."
            self._report(waiting if is_away else "Connection restored.")
