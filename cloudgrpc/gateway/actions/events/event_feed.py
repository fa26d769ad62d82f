"""The live event feed: replay events after a given number, then deliver new ones, each exactly once.

    a commit that recorded events --notifies--> `_read_new` numbers them --news--> each stream reads the next ones

Only numbered events are delivered, in number order, so a client can resume after any number on any gateway.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.event_kinds import expand_type_filter
from cloudgrpc.core.units import parse_timestamp_us
from cloudgrpc.errors import CloudError, GatewayStopping, InvalidField, TooManyFollowers
from cloudgrpc.gateway.meta.accounts import closed_accounts
from cloudgrpc.gateway.meta.events import event_lists, events
from cloudgrpc.gateway.meta.events.event_lists import EventFilter, EventRecord

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from cloudgrpc.config import Upkeep
    from cloudgrpc.gateway.meta.db import Database

    Check = Callable[[], Awaitable[None]]

log = logging.getLogger(__name__)

MAX_FOLLOWERS = 100
PAGE = 250
NUMBERING_BATCH_SIZE = 1000
DELETE_BATCH_SIZE = 1000

# The minimum interval between reads, so that thousands of events per second are batched into a few pages.
MIN_READ_INTERVAL_S = 0.05

# The maximum interval between reads, in case another gateway crashes before announcing its events.
MAX_READ_INTERVAL_S = 2.0

# How often to recheck a client's permission to follow events, in case its admin key has been revoked.
ACCESS_CHECK_INTERVAL_S = 2.0

MAX_USER_LENGTH = 320
DAY_US = 86_400_000_000


@dataclass(frozen=True)
class FeedRequest:
    """A client's request for events.

    If `after_id` is None, the stream starts at `since`, or with new events if `since` is empty.
    """

    after_id: int | None
    since: str
    types: Sequence[str]
    user: str
    stop_at_end: bool


class EventFeed:
    """Delivers events to all of this gateway's subscribed clients."""

    def __init__(self, database: Database, settings: Upkeep) -> None:
        self._db = database
        self._settings = settings
        self._followers = 0
        self._reading: asyncio.Task[None] | None = None
        self._notified = asyncio.Event()
        # The highest event number seen so far.
        self.last = 0
        # Set and then replaced with a new event whenever `last` increases or the feed closes.
        self.new_events = asyncio.Event()
        self.is_closed = False

    @property
    def _keep_us(self) -> int:
        return int(self._settings.event_days * DAY_US)

    @contextlib.asynccontextmanager
    async def follow(self, request: FeedRequest, check: Check) -> AsyncIterator[EventSubscription]:
        """Open an event stream. `check` must raise an error if the caller is no longer allowed to read it.

        Raises: InvalidField, UserUnknown, TooManyFollowers, GatewayStopping.
        """
        if self.is_closed:
            raise GatewayStopping
        if self._followers >= MAX_FOLLOWERS:
            raise TooManyFollowers(most=MAX_FOLLOWERS)
        self._followers += 1
        try:
            yield await self._open_stream(request, check)
        finally:
            self._followers -= 1

    async def clean_up(self) -> None:
        """Delete expired events, and number new ones so that they don't pile up when no one is following."""
        await self._assign_numbers()
        while await self._db.run(events.delete_expired, self._keep_us, DELETE_BATCH_SIZE) == DELETE_BATCH_SIZE:
            pass
        await self._db.run(closed_accounts.forget_addresses, self._keep_us)

    async def close(self) -> None:
        """End all streams with an error that tells clients to resume on another gateway."""
        self.is_closed = True
        self._announce()
        self._db.notifier.set_listener(None)
        if self._reading is not None:
            self._reading.cancel()
            await asyncio.gather(self._reading, return_exceptions=True)

    async def _open_stream(self, request: FeedRequest, check: Check) -> EventSubscription:
        """Validate a client's request and return its stream, positioned before the first requested event."""
        kinds = expand_type_filter(request.types) if request.types else None
        since = parse_timestamp_us(request.since, "since") if request.since else 0
        account_id = await self._resolve_account_id(request.user) if request.user else ""
        # Start this task before reading the last number. Otherwise, events recorded in between would have to wait for
        # the next notification.
        if self._reading is None:
            self._reading = asyncio.create_task(self._read_new())
        last = await self._assign_numbers()
        after = last if request.after_id is None else request.after_id
        if not 0 <= after <= last:
            raise InvalidField(field="after_id", reason=f"isn't a valid event ID; the latest ID is {last}")
        if since and request.after_id is None:
            after = await self._db.read(event_lists.find_number_before, since)
        event_filter = EventFilter(kinds, account_id, since)
        return EventSubscription(
            self, self._db, event_filter, check, after=after, end=last if request.stop_at_end else None
        )

    async def _resolve_account_id(self, user: str) -> str:
        if len(user) > MAX_USER_LENGTH or not user.isprintable():
            raise InvalidField(field="user", reason="must be an account ID or an email address")
        return await self._db.read(event_lists.resolve_account_id, user)

    async def _read_new(self) -> None:
        """Number and announce new events until no clients are following."""
        loop = asyncio.get_running_loop()

        def wake() -> None:
            # If the event loop has closed, there are no clients left to wake.
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(self._notified.set)

        self._db.notifier.set_listener(wake)
        try:
            while self._followers:
                self._notified.clear()
                await self._read_once()
                await asyncio.sleep(MIN_READ_INTERVAL_S)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(MAX_READ_INTERVAL_S):
                        await self._notified.wait()
        finally:
            self._reading = None

    async def _read_once(self) -> None:
        """Number any new events and wake the streams. If this fails, the next read catches up."""
        try:
            last = await self._assign_numbers()
        except CloudError as error:
            log.warning("event delivery delayed: %s", error)
        except Exception:
            log.exception("event delivery delayed")
        else:
            if last > self.last:
                self.last = last
                self._announce()

    async def _assign_numbers(self) -> int:
        """Number all recorded events, and return the last number."""
        while True:
            count, last = await self._db.run(events.assign_numbers, NUMBERING_BATCH_SIZE)
            if count < NUMBERING_BATCH_SIZE:
                return last

    def _announce(self) -> None:
        waiting = self.new_events
        self.new_events = asyncio.Event()
        waiting.set()


class EventSubscription:
    """One client's event stream.

    It buffers at most one page of events and only reads the next page once the client has consumed them all, so a slow
    client doesn't delay others. The stream starts after event number `after`. It stops at event number `end`, or
    continues with new events if `end` is None.
    """

    def __init__(
        self,
        feed: EventFeed,
        database: Database,
        event_filter: EventFilter,
        check: Check,
        *,
        after: int,
        end: int | None,
    ) -> None:
        self.after = after
        self._feed = feed
        self._db = database
        self._event_filter = event_filter
        self._end = end
        self._check = check
        self._check_at = clock.monotonic() + ACCESS_CHECK_INTERVAL_S

    async def events(self) -> AsyncIterator[EventRecord]:
        """Yield the events. Raises: GatewayStopping, DatabaseUnavailable, and anything that the check raises."""
        while True:
            new_events = self._feed.new_events
            until = self._feed.last if self._end is None else self._end
            while self.after < until:
                page, last_read = await self._db.read(
                    event_lists.read_page, self._event_filter, self.after, until, PAGE
                )
                for event in page:
                    await self._check_can_continue()
                    yield event
                self.after = last_read
            if self._end is not None:
                return
            await self._check_can_continue()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(max(0.0, self._check_at - clock.monotonic())):
                    await new_events.wait()

    async def _check_can_continue(self) -> None:
        if self._feed.is_closed:
            raise GatewayStopping
        if clock.monotonic() >= self._check_at:
            await self._check()
            self._check_at = clock.monotonic() + ACCESS_CHECK_INTERVAL_S
