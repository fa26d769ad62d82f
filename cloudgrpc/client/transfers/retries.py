"""Repeat the calls of transfers while the gateway or its nodes are away, and end all running calls at once."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Protocol, TypeVar

from cloudgrpc.client.transfers.rate_limit import RateLimit
from cloudgrpc.errors import (
    AccessKeyFolderGone,
    AccessKeyReadOnly,
    CallTooSlow,
    CloudError,
    GatewayStopping,
    GatewayUnreachable,
    NodesTooFew,
    NotSignedIn,
    Overloaded,
    PeerSilent,
    TooManyCalls,
    Unavailable,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.client.outages import Outages

T = TypeVar("T")

# Together these pauses are longer than a gateway takes to restart.
RETRY_PAUSES_S = (0.2, 0.5, 1.0, 2.0, 4.0)

# The errors after which a transfer is repeated: AWAY if it must start over, AWAY_OR_SLOW if it can resume.
AWAY: tuple[type[CloudError], ...] = (Unavailable,)
AWAY_OR_SLOW: tuple[type[CloudError], ...] = (Unavailable, PeerSilent, CallTooSlow)
# After these errors every further file would fail in the same way, each after its own long wait.
HOPELESS = (GatewayUnreachable, NodesTooFew, NotSignedIn, AccessKeyReadOnly, AccessKeyFolderGone)

# A dropped line shows as one of these errors.
LINE_FAULTS = (GatewayUnreachable, GatewayStopping, PeerSilent, CallTooSlow)

# Setting this event ends the waiting of the current thread's calls.
STOP: ContextVar[threading.Event] = ContextVar("stop")


class Live(Protocol):
    """A running call."""

    def cancel(self) -> object: ...


class Stopped(Exception):
    """All transfers were ended with `Calls.stop`. Each thread that runs one gets this exception."""


class Calls:
    """The running calls of all transfers. Safe to use from several threads."""

    def __init__(
        self,
        limit_bytes_s: int | None = None,
        *,
        is_flushing: bool = False,
        outages: Outages | None = None,
        stop: threading.Event | None = None,
    ) -> None:
        self._outages = outages
        # With this flag, large downloads wait for the disk, too.
        self.is_flushing = is_flushing
        self._live: set[Live] = set()
        self._lock = threading.Lock()
        self._is_stopped = stop or threading.Event()
        self.limit = RateLimit(limit_bytes_s, self._is_stopped.wait) if limit_bytes_s else None

    def stop(self) -> None:
        """Cancel all running calls and allow no new ones. Each transfer raises in its own thread."""
        with self._lock:
            self._is_stopped.set()
            live = list(self._live)
        for call in live:
            call.cancel()

    def check_running(self) -> None:
        """Let long local work notice `stop`. Raises: Stopped."""
        if self._is_stopped.is_set():
            raise Stopped

    def adopt_thread(self) -> None:
        """Let `stop` also end the waiting of all other calls that this thread makes."""
        STOP.set(self._is_stopped)

    @contextmanager
    def under_way(self, call: Live) -> Iterator[None]:
        """Register a call while the block runs, and cancel it if it is still running afterwards. Raises: Stopped."""
        try:
            with self._lock:
                if self._is_stopped.is_set():
                    raise Stopped
                self._live.add(call)
            yield
        finally:
            # This has no effect on a finished call.
            call.cancel()
            with self._lock:
                self._live.discard(call)

    def persistently(
        self,
        once: Callable[[], T],
        faults: tuple[type[CloudError], ...],
        progress: Callable[[], int] = lambda: 0,
        may_repeat: Callable[[CloudError], bool] = lambda _: True,
    ) -> T:
        """Call `once`, and repeat it after the errors in `faults`, at the rate limit, and after a dropped line.

        The attempts last about as long as a gateway takes to restart, not counting an outage or overload. They start
        over whenever `progress()` has grown. `may_repeat` decides about the errors of a dropped line.
        Raises: the last of these errors, and others at once; Stopped.
        """
        faults += (TooManyCalls, Overloaded)
        seen = progress()
        attempts = 0
        waited_s = 0.0
        while True:
            try:
                return once()
            except CloudError as error:
                if progress() > seen:
                    seen = progress()
                    attempts = 0
                    waited_s = 0.0
                outages = self._outages
                is_repeated = isinstance(error, faults)
                if outages and isinstance(error, Overloaded):
                    if pause_s := outages.wait_out_overload(error.seconds, waited_s, self._is_stopped):
                        attempts = 0
                        waited_s = waited_s + pause_s
                    is_repeated = bool(pause_s)
                elif outages and outages.is_waiting and isinstance(error, LINE_FAULTS) and may_repeat(error):
                    if outage_s := outages.wait(waited_s, self._is_stopped):
                        attempts = 0
                        waited_s = waited_s + outage_s
                    # The line may have returned a moment ago, so even a gateway that answers gets a second attempt.
                    is_repeated |= not attempts
                if not is_repeated or attempts == len(RETRY_PAUSES_S):
                    raise
            if self._is_stopped.wait(RETRY_PAUSES_S[attempts]):
                raise Stopped
            attempts += 1
