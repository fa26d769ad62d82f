"""The live feed of events: replay events after a given number, then deliver new ones, each exactly once.

    a commit that recorded events --notifies--> _read_new: numbers them --news--> every Following: reads the next ones

Only events with a number are delivered, in the order of their numbers. So a client can continue after any number, at
any gateway.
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

# Two reads are at least this far apart, so that thousands of events a second are delivered in few pages.
GAP_S = 0.05

# Two reads are at most this far apart, because another gateway may die before it announces its events.
LONGEST_GAP_S = 2.0

# A client's right to follow is checked again after this time, because its admin key may have been revoked.
CHECK_S = 2.0

USER_LETTERS = 320
DAY_US = 86_400_000_000


@dataclass(frozen=True)
class FeedRequest:
    """A client's request for events. `after_id`: None to begin at `since`, or with new events if that is empty."""

    after_id: int | None
    since: str
    types: Sequence[str]
    user: str
    stop_at_end: bool


class EventFeed:
    """Delivers events to all clients of this gateway that follow them. `keep_days`: how long events are kept."""

    def __init__(self, database: Database, keep_days: float) -> None:
        self._db = database
        self._keep_us = int(keep_days * DAY_US)
        self._followers = 0
        self._reading: asyncio.Task[None] | None = None
        self._notified = asyncio.Event()
        # This is the highest event number that was seen.
        self.last = 0
        # When `last` grows or the feed closes, this event is set, and replaced by a new one.
        self.news = asyncio.Event()
        self.is_closed = False

    @contextlib.asynccontextmanager
    async def follow(self, asked: FeedRequest, check: Check) -> AsyncIterator[Following]:
        """Open a stream of events. `check`: raises an error if the caller may no longer read it.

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
        """Number new events even if nobody follows, so that they do not pile up, and delete events that are too old."""
        await self._number()
        while await self._db.run(events.sweep, self._keep_us, SWEPT_AT_ONCE) == SWEPT_AT_ONCE:
            pass

    async def close(self) -> None:
        """End all streams with an error that tells the clients to continue at another gateway."""
        self.is_closed = True
        self._announce()
        self._db.notifier.hear(None)
        if self._reading is not None:
            self._reading.cancel()
            await asyncio.gather(self._reading, return_exceptions=True)

    async def _begin(self, asked: FeedRequest, check: Check) -> Following:
        """Check a client's request, and return its stream, placed before the first event that it asked for."""
        kinds = kinds_of(asked.types) if asked.types else None
        since = micros_of(asked.since, "since") if asked.since else 0
        account_id = await self._account_id_of(asked.user) if asked.user else ""
        # Start this before the last number is read. Otherwise events recorded in between would wait for the next
        # notification.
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
        """Number new events and announce them, until nobody follows."""
        loop = asyncio.get_running_loop()

        def wake() -> None:
            # If the event loop has ended, no client is left to wake.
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
        """Number new events, and wake the streams if there are any. After a failure, the next read catches up."""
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
        """Give every recorded event a number, and return the last one."""
        while True:
            given, last = await self._db.run(events.number, NUMBERED_AT_ONCE)
            if given < NUMBERED_AT_ONCE:
                return last

    def _announce(self) -> None:
        waiting = self.news
        self.news = asyncio.Event()
        waiting.set()


class Following:
    """The stream of one client.

    It holds at most one page of events, and reads the next one when the client has taken them all. So a slow client
    does not delay others. `after`: the stream begins with the event after this number; `end`: the number of its last
    event, None to continue with new events.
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
        """Yield the events. Raises: GatewayStopping, DatabaseUnavailable, and what the check raises."""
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
