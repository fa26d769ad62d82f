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

from cloudgrpc.core.event_kinds import kinds_of
from cloudgrpc.core.units import micros_of
from cloudgrpc.errors import CloudError, GatewayStopping, InvalidField, TooManyFollowers
from cloudgrpc.meta.events import event_lists, events
from cloudgrpc.meta.events.event_lists import EventFilter, EventRecord
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from cloudgrpc.meta.db import Database

    Check = Callable[[], Awaitable[None]]

log = logging.getLogger(__name__)

MAX_FOLLOWERS = 100
PAGE = 250
NUMBERED_AT_ONCE = 1000
SWEPT_AT_ONCE = 1000

# The minimum interval between reads, so that thousands of events per second are batched into a few pages.
GAP_S = 0.05

# The maximum interval between reads, in case another gateway crashes before announcing its events.
LONGEST_GAP_S = 2.0

# How often to recheck a client's permission to follow events, in case its admin key has been revoked.
CHECK_S = 2.0

USER_LETTERS = 320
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
    """Delivers events to all of this gateway's subscribed clients. Events are kept for `keep_days`."""

    def __init__(self, database: Database, keep_days: float) -> None:
        self._db = database
        self._keep_us = int(keep_days * DAY_US)
        self._followers = 0
        self._reading: asyncio.Task[None] | None = None
        self._notified = asyncio.Event()
        # The highest event number seen so far.
        self.last = 0
        # Set and then replaced with a new event whenever `last` increases or the feed closes.
        self.news = asyncio.Event()
        self.is_closed = False

    @contextlib.asynccontextmanager
    async def follow(self, asked: FeedRequest, check: Check) -> AsyncIterator[Following]:
        """Open an event stream. `check` must raise an error if the caller is no longer allowed to read it.

        Raises: InvalidField, UserUnknown, TooManyFollowers, GatewayStopping.
        """
        if self.is_closed:
            raise GatewayStopping
        if self._followers >= MAX_FOLLOWERS:
            raise TooManyFollowers(most=MAX_FOLLOWERS)
        self._followers += 1
        try:
            yield await self._begin(asked, check)
        finally:
            self._followers -= 1

    async def tidy(self) -> None:
        """Delete expired events, and number new ones so that they don't pile up when no one is following."""
        await self._number()
        while await self._db.run(events.sweep, self._keep_us, SWEPT_AT_ONCE) == SWEPT_AT_ONCE:
            pass

    async def close(self) -> None:
        """End all streams with an error that tells clients to resume on another gateway."""
        self.is_closed = True
        self._announce()
        self._db.notifier.hear(None)
        if self._reading is not None:
            self._reading.cancel()
            await asyncio.gather(self._reading, return_exceptions=True)

    async def _begin(self, asked: FeedRequest, check: Check) -> Following:
        """Validate a client's request and return its stream, positioned before the first requested event."""
        kinds = kinds_of(asked.types) if asked.types else None
        since = micros_of(asked.since, "since") if asked.since else 0
        account_id = await self._account_id_of(asked.user) if asked.user else ""
        # Start this task before reading the last number. Otherwise, events recorded in between would have to wait for
        # the next notification.
        if self._reading is None:
            self._reading = asyncio.create_task(self._read_new())
        last = await self._number()
        after = last if asked.after_id is None else asked.after_id
        if not 0 <= after <= last:
            raise InvalidField(field="after_id", reason=f"isn't a valid event ID; the latest ID is {last}")
        if since and asked.after_id is None:
            after = await self._db.read(event_lists.before, since)
        wanted = EventFilter(kinds, account_id, since)
        return Following(self, self._db, wanted, check, after=after, end=last if asked.stop_at_end else None)

    async def _account_id_of(self, user: str) -> str:
        if len(user) > USER_LETTERS or not user.isprintable():
            raise InvalidField(field="user", reason="must be an account ID or an email address")
        return await self._db.read(event_lists.account_id_of, user)

    async def _read_new(self) -> None:
        """Number and announce new events until no clients are following."""
        loop = asyncio.get_running_loop()

        def wake() -> None:
            # If the event loop has closed, there are no clients left to wake.
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(self._notified.set)

        self._db.notifier.hear(wake)
        try:
            while self._followers:
                self._notified.clear()
                await self._read_once()
                await asyncio.sleep(GAP_S)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(LONGEST_GAP_S):
                        await self._notified.wait()
        finally:
            self._reading = None

    async def _read_once(self) -> None:
        """Number any new events and wake the streams. If this fails, the next read catches up."""
        try:
            last = await self._number()
        except CloudError as error:
            log.warning("event delivery delayed: %s", error)
        except Exception:
            log.exception("event delivery delayed")
        else:
            if last > self.last:
                self.last = last
                self._announce()

    async def _number(self) -> int:
        """Number all recorded events, and return the last number."""
        while True:
            given, last = await self._db.run(events.number, NUMBERED_AT_ONCE)
            if given < NUMBERED_AT_ONCE:
                return last

    def _announce(self) -> None:
        waiting = self.news
        self.news = asyncio.Event()
        waiting.set()


class Following:
    """One client's event stream.

    It buffers at most one page of events and only reads the next page once the client has consumed them all, so a slow
    client doesn't delay others. The stream starts after event number `after`. It stops at event number `end`, or
    continues with new events if `end` is None.
    """

    def __init__(
        self, feed: EventFeed, database: Database, wanted: EventFilter, check: Check, *, after: int, end: int | None
    ) -> None:
        self.after = after
        self._feed = feed
        self._db = database
        self._wanted = wanted
        self._end = end
        self._check = check
        self._check_at = clock.monotonic() + CHECK_S

    async def events(self) -> AsyncIterator[EventRecord]:
        """Yield the events. Raises: GatewayStopping, DatabaseUnavailable, and anything that the check raises."""
        while True:
            news = self._feed.news
            until = self._feed.last if self._end is None else self._end
            while self.after < until:
                page, last_read = await self._db.read(event_lists.page, self._wanted, self.after, until, PAGE)
                for event in page:
                    await self._go_on()
                    yield event
                self.after = last_read
            if self._end is not None:
                return
            await self._go_on()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(max(0.0, self._check_at - clock.monotonic())):
                    await news.wait()

    async def _go_on(self) -> None:
        if self._feed.is_closed:
            raise GatewayStopping
        if clock.monotonic() >= self._check_at:
            await self._check()
            self._check_at = clock.monotonic() + CHECK_S
