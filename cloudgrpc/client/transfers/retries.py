"""Retry transfer requests while the gateway or its nodes are unavailable, and cancel all running requests on demand."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Protocol, TypeVar

from cloudgrpc.client.transfers.rate_limit import BandwidthLimiter
from cloudgrpc.common.network.node_connections import Stopped
from cloudgrpc.errors import (
    AccessKeyCreatorGone,
    AccessKeyFolderGone,
    AccessKeyReadOnly,
    AccessKeySuspended,
    CallTooSlow,
    CloudError,
    GatewayStopping,
    GatewayUnreachable,
    NodesTooFew,
    NotSignedIn,
    Overloaded,
    PeerSilent,
    RecoveryCodeNeeded,
    TooManyCalls,
    Unavailable,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.client.outages import OutageWaiter

T = TypeVar("T")

# In total, these delays are longer than a gateway restart.
RETRY_PAUSES_S = (0.2, 0.5, 1.0, 2.0, 4.0)

# Retryable errors: AWAY for transfers that have to start again, and AWAY_OR_SLOW for those that can resume.
AWAY: tuple[type[CloudError], ...] = (Unavailable,)
AWAY_OR_SLOW: tuple[type[CloudError], ...] = (Unavailable, PeerSilent, CallTooSlow)
# Errors that would make every remaining file fail the same way, each after its own long wait.
HOPELESS = (
    GatewayUnreachable,
    NodesTooFew,
    RecoveryCodeNeeded,
    NotSignedIn,
    AccessKeyReadOnly,
    AccessKeyFolderGone,
    AccessKeyCreatorGone,
    AccessKeySuspended,
)

# Errors that a dropped connection can cause.
LINE_FAULTS = (GatewayUnreachable, GatewayStopping, PeerSilent, CallTooSlow)

# An event that, when set, interrupts any waiting in the current thread's requests.
STOP: ContextVar[threading.Event] = ContextVar("stop")


class Live(Protocol):
    """A running request that can be cancelled."""

    def cancel(self) -> object: ...


class Calls:
    """Tracks the running requests of all transfers. Thread-safe."""

    def __init__(
        self,
        limit_bytes_s: int | None = None,
        *,
        outages: OutageWaiter | None = None,
        stop: threading.Event | None = None,
    ) -> None:
        self._outages = outages
        self._live: set[Live] = set()
        self._lock = threading.Lock()
        self._is_stopped = stop or threading.Event()
        self.limit = BandwidthLimiter(limit_bytes_s, self._is_stopped.wait) if limit_bytes_s else None

    def stop(self) -> None:
        """Cancel all running requests and prevent new ones. Each transfer raises in its own thread."""
        with self._lock:
            self._is_stopped.set()
            live = list(self._live)
        for call in live:
            call.cancel()

    def check_running(self) -> None:
        """Check whether `stop` was called. For use in long-running local work. Raises: Stopped."""
        if self._is_stopped.is_set():
            raise Stopped

    def adopt_thread(self) -> None:
        """Make `stop` also interrupt waiting in any other requests that the current thread makes."""
        STOP.set(self._is_stopped)

    @contextmanager
    def track_call(self, call: Live) -> Iterator[None]:
        """Track a request for the duration of the block, and cancel it on exit if it's still running.

        Raises: Stopped.
        """
        try:
            with self._lock:
                if self._is_stopped.is_set():
                    raise Stopped
                self._live.add(call)
            yield
        finally:
            # Cancelling a finished request has no effect.
            call.cancel()
            with self._lock:
                self._live.discard(call)

    def call_with_retries(
        self,
        once: Callable[[], T],
        faults: tuple[type[CloudError], ...],
        progress: Callable[[], int] = lambda: 0,
        may_repeat: Callable[[CloudError], bool] = lambda _: True,
    ) -> T:
        """Call `once`, retrying on the errors in `faults`, on rate limiting and on a dropped connection.

        Retries continue for about as long as a gateway restart takes, not counting time spent waiting out an outage or
        overload. The retry count resets whenever `progress()` increases. `may_repeat` decides whether to retry an error
        caused by a dropped connection.

        Raises: the last retryable error, or any other error immediately; Stopped.
        """
        faults += (TooManyCalls, Overloaded)
        last_progress = progress()
        attempts = 0
        waited_s = 0.0
        while True:
            try:
                return once()
            except CloudError as error:
                if progress() > last_progress:
                    last_progress = progress()
                    attempts = 0
                    waited_s = 0.0
                outages = self._outages
                should_retry = isinstance(error, faults)
                if outages and isinstance(error, Overloaded):
                    if pause_s := outages.wait_out_overload(error.seconds, waited_s, self._is_stopped):
                        attempts = 0
                        waited_s = waited_s + pause_s
                    should_retry = bool(pause_s)
                elif outages and outages.is_waiting and isinstance(error, LINE_FAULTS) and may_repeat(error):
                    if outage_s := outages.wait(waited_s, self._is_stopped):
                        attempts = 0
                        waited_s = waited_s + outage_s
                    # The connection may have only just come back, so retry once even if the gateway is responding.
                    should_retry |= not attempts
                if not should_retry or attempts == len(RETRY_PAUSES_S):
                    raise
            if self._is_stopped.wait(RETRY_PAUSES_S[attempts]):
                raise Stopped
            attempts += 1
