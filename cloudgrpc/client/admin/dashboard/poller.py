"""Poll the gateway in background threads, so that the dashboard's UI never blocks."""

from __future__ import annotations

import threading
import time
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.client import EventSelection, EventStreamStart
from cloudgrpc.client.admin.feed import RETRY_S, TRANSIENT_ERRORS, follow
from cloudgrpc.errors import CloudError, InvalidField, Unexpected

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

POLL_INTERVAL_S = 2.0
MAX_EVENTS_KEPT = 1000
INITIAL_EVENT_COUNT = 200


@dataclass(frozen=True)
class ClusterSnapshot:
    """The status of the cluster and its nodes, which every page receives."""

    status: pb.SystemStatusResponse
    nodes: Sequence[pb.NodeInfo]


@dataclass(frozen=True, eq=False)
class PollRequest:
    """A page-specific request to the gateway, polled in addition to the snapshot that every page receives.

    `ask` calls the gateway and runs in a background thread.
    """

    ask: Callable[[], object]
    every_s: float = POLL_INTERVAL_S


@dataclass(frozen=True)
class PollResponse:
    request: PollRequest
    answer: object


@dataclass(frozen=True)
class PollFailure:
    """The error from a page's failed request."""

    request: PollRequest
    error: CloudError


@dataclass(frozen=True)
class ConnectionLost:
    """Reports that the gateway isn't responding. Polling continues."""

    error: CloudError


@dataclass(frozen=True)
class PollingStopped:
    """Reports that polling has stopped because of a non-retryable error, such as a revoked key."""

    error: CloudError


PollResult = ClusterSnapshot | PollResponse | PollFailure | ConnectionLost | PollingStopped


class Poller:
    """Polls for status, nodes and events, and calls `report` with the results from a background thread."""

    def __init__(self, client: AdminClient, report: Callable[[PollResult], object]) -> None:
        self._client = client
        self._report = report
        self._stopped = threading.Event()
        self._wake = threading.Event()
        self._is_paused = False
        # Whether to poll once immediately, even if polling is paused.
        self._polls_now = False
        self._request: PollRequest | None = None
        # The monotonic time at which the page's request was last sent. 0.0 means that it's due now.
        self._asked_at = 0.0
        # New events that the dashboard has not fetched yet.
        self._events: deque[pb.SystemEvent] = deque(maxlen=MAX_EVENTS_KEPT)

    def start(self) -> None:
        for run in (self._poll, self._follow_events):
            threading.Thread(target=self._run_reporting_errors, args=(run,), daemon=True).start()

    def stop(self) -> None:
        """Tell both threads to stop.

        Each exits after its current request, which fails when the gateway connection is closed.
        """
        self._stopped.set()
        self._wake.set()

    def pause(self, is_paused: bool) -> None:
        self._is_paused = is_paused
        if not is_paused:
            self.poll_now()

    def set_request(self, request: PollRequest | None) -> None:
        """Replace the page-specific request that is polled. Pass None if the page has no request."""
        self._request = request
        self.poll_now()

    def poll_now(self) -> None:
        """Poll immediately, even if polling is paused."""
        self._asked_at = 0.0
        self._polls_now = True
        self._wake.set()

    def events(self) -> list[pb.SystemEvent]:
        """Return the events that arrived since the last call, in order."""
        return [self._events.popleft() for _ in range(len(self._events))]

    def _run_reporting_errors(self, run: Callable[[], None]) -> None:
        try:
            run()
        except CloudError as error:
            if not self._stopped.is_set():
                self._report(PollingStopped(error))
        except Exception as error:  # noqa: BLE001 - if the thread died silently, the screen would keep old figures
            # For example, gRPC raises ValueError for a call on a closed connection.
            if not self._stopped.is_set():
                self._report(PollingStopped(Unexpected(fault=f"{type(error).__name__}: {error}")))

    def _poll(self) -> None:
        """Poll every `POLL_INTERVAL_S` seconds until stopped. While paused, only poll when `poll_now` is called.

        Transient errors (`TRANSIENT_ERRORS`) are reported as `ConnectionLost`, and polling continues.
        """
        while not self._stopped.is_set():
            self._wake.clear()
            is_forced = self._polls_now
            self._polls_now = False
            report = self._report if is_forced else self._report_unless_paused
            try:
                self._poll_once(report)
            except TRANSIENT_ERRORS as error:
                report(ConnectionLost(error))
            while not self._wake.wait(POLL_INTERVAL_S) and self._is_paused:
                pass

    def _report_unless_paused(self, result: PollResult) -> None:
        """Report a result, unless the user paused while the request was in flight."""
        if not self._is_paused:
            self._report(result)

    def _poll_once(self, report: Callable[[PollResult], object]) -> None:
        """Report a cluster snapshot, then send the current page's request if it's due and report the result.

        After a transient error (`TRANSIENT_ERRORS`), the request is retried on the next poll.
        """
        report(ClusterSnapshot(self._client.status(), self._client.nodes()))
        request = self._request
        if request is None or (self._asked_at and time.monotonic() - self._asked_at < request.every_s):
            return
        self._asked_at = time.monotonic()
        try:
            report(PollResponse(request, request.ask()))
        except TRANSIENT_ERRORS:
            self._asked_at = 0.0
            raise
        except CloudError as error:
            report(PollFailure(request, error))

    def _follow_events(self) -> None:
        """Collect the gateway's events in `_events` until stopped, starting with the most recent past events."""
        while not self._stopped.is_set():
            try:
                self._stream_events()
            except InvalidField:
                # The gateway now has a different database, which doesn't contain the last event ID.
                self._stopped.wait(RETRY_S)

    def _stream_events(self) -> None:
        last_id = 0
        for event in self._fetch_recent_events():
            last_id = event.event_id
            self._events.append(event)
        # Ignore a lost connection here, because the other thread reports it.
        for event in follow(
            self._client, EventSelection(), EventStreamStart(last_id), lambda _: None, self._stopped.wait
        ):
            self._events.append(event)

    def _fetch_recent_events(self) -> list[pb.SystemEvent]:
        while not self._stopped.is_set():
            try:
                return self._client.list_recent_events(EventSelection(), INITIAL_EVENT_COUNT)
            except TRANSIENT_ERRORS:
                self._stopped.wait(RETRY_S)
        return []
