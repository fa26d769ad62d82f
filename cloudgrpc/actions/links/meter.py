"""Meter what links send, and hold each account to its daily allowance."""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.config import MIB
from cloudgrpc.core.accounts.rate_limit import in_seconds
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.errors import CloudError, LinkPaused
from cloudgrpc.meta.links import traffic

if TYPE_CHECKING:
    from cloudgrpc.config import Links as Settings
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.links.visits import OpenLink

STORE_S = 1.0  # a gallery's pictures then cost one transaction, and a crash forgets no more
# an address is heavy once it has taken a tenth of an allowance
HEAVY_PART = 10
HOSTS_KEPT = 100


class Meter:
    def __init__(self, database: Database, settings: Settings) -> None:
        self._db = database
        self._settings = settings
        self._unstored: defaultdict[str, Counter[str]] = defaultdict(Counter)  # by account and link
        self._overrun: set[str] = set()
        # by account and address
        self._day = 0
        self._taken = defaultdict[str, Counter[str]](Counter)

    def check(self, link: OpenLink) -> None:
        """Check that a request may begin. Raises: LinkPaused.

        What heavy addresses took pauses only them, up to twice the allowance. Otherwise one stranger could pause all
        links cheaply, because a request that is broken off counts the megabytes in the network's buffers.
        """
        if self._day < link.asked_at // DAY_US:
            self._day = link.asked_at // DAY_US
            self._taken.clear()
        if 0 < (allowance := self._allowance(link.quota_bytes)) <= link.today_bytes:
            heavy = {host: n for host, n in self._taken[link.guest.account_id].items() if n * HEAVY_PART >= allowance}
            if VISITOR.get().host in heavy or link.today_bytes >= allowance + min(allowance, sum(heavy.values())):
                raise _paused(link)
        self._overrun.discard(link.guest.account_id)

    def add(self, link: OpenLink, length: int, *, has_more: bool) -> None:
        """Count a piece of a response, which may run on until the allowance is used twice. Raises: LinkPaused."""
        if has_more and link.guest.account_id in self._overrun:
            raise _paused(link)
        self._unstored[link.guest.account_id][link.link_id] += length
        taken = self._taken[link.guest.account_id]
        taken[VISITOR.get().host] += length
        if len(taken) > 2 * HOSTS_KEPT:
            self._taken[link.guest.account_id] = Counter(dict(taken.most_common(HOSTS_KEPT)))

    async def run(self) -> None:
        """Store the counts until cancelled."""
        while True:
            try:
                await asyncio.sleep(STORE_S)
            finally:
                await self._store()

    async def _store(self) -> None:
        unstored = self._unstored
        self._unstored = defaultdict(Counter)
        for account_id, by_link in unstored.items():
            with suppress(CloudError):  # a database that cannot count stops no download
                if await self._db.run(traffic.count, account_id, by_link, self._allowance):
                    self._overrun.add(account_id)

    def _allowance(self, quota_bytes: int) -> int:
        return self._settings.daily_mb and self._settings.daily_mb * MIB + self._settings.daily_quotas * quota_bytes


def _paused(link: OpenLink) -> LinkPaused:
    return LinkPaused(seconds=in_seconds(DAY_US - link.asked_at % DAY_US))
