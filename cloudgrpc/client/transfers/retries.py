"""Repeat the calls of transfers while the gateway or its nodes are away, and end all running calls at once."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol, TypeVar

from cloudgrpc.client.transfers.rate_limit import RateLimit
from cloudgrpc.errors import (
    AccessKeyFolderGone,
    AccessKeyReadOnly,
    CallTooSlow,
    CloudError,
    GatewayUnreachable,
    NodesTooFew,
    NotSignedIn,
    PeerSilent,
    TooManyCalls,
    Unavailable,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

T = TypeVar("T")

RETRY_PAUSES_S = (0.2, 0.5, 1.0, 2.0, 4.0)  # in total, longer than a gateway takes to restart

# The errors after which a transfer is repeated: AWAY if it must start over, AWAY_OR_SLOW if it can resume.
AWAY: tuple[type[CloudError], ...] = (Unavailable,)
AWAY_OR_SLOW: tuple[type[CloudError], ...] = (Unavailable, PeerSilent, CallTooSlow)
# After these errors every further file would fail in the same way, each after its own long wait.
HOPELESS = (GatewayUnreachable, NodesTooFew, NotSignedIn, AccessKeyReadOnly, AccessKeyFolderGone)


class Live(Protocol):
    """A running call."""

    def cancel(self) -> object: ...


class Stopped(Exception):
    """All transfers were ended with `Calls.stop`. Each thread that runs one gets this exception."""


class Calls:
    """The running calls of all transfers. Safe to use from several threads."""

    def __init__(self, limit_bytes_s: int | None = None, *, is_flushing: bool = False) -> None:
        self.is_flushing = is_flushing  # whether large downloads wait for the disk, too
        self._live: set[Live] = set()
        self._lock = threading.Lock()
        self._is_stopped = threading.Event()
        self.limit = RateLimit(limit_bytes_s, self._is_stopped.wait) if limit_bytes_s else None

    def stop(self) -> None:
        """Cancel all running calls and allow no new ones. Each transfer raises in its own thread."""
        with self._lock:
            self._is_stopped.set()
            live = list(self._live)
        for call in live:
            call.cancel()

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
    ) -> T:
        """Call `once`, and repeat it after the errors in `faults` and at the rate limit. Raise others at once.

        The attempts last about as long as a gateway takes to restart. They start over whenever `progress()` has grown.
        Raises: the last of these errors; Stopped.
        """
        faults += (TooManyCalls,)
        seen, pauses = progress(), iter(RETRY_PAUSES_S)
        while True:
            try:
                return once()
            except faults:
                if progress() > seen:
                    seen, pauses = progress(), iter(RETRY_PAUSES_S)
                pause_s = next(pauses, None)
                if pause_s is None:
                    raise
            if self._is_stopped.wait(pause_s):
                raise Stopped
