"""Meter each account's public downloads, and enforce a daily allowance.

The allowance is a fixed-window counter in the database, where the window is the UTC day. Each gateway accumulates
counts in memory and flushes them once a second (write-behind).

An IP address that has used a large part of the allowance is a heavy hitter. Its traffic only pauses its own downloads,
until the account reaches twice its allowance. Otherwise a single visitor could cheaply pause an account's links for
everyone, because an aborted request still counts the megabytes in the network buffers.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.config import MIB
from cloudgrpc.core.accounts.rate_limit import ceil_seconds
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.errors import CloudError, LinkPaused
from cloudgrpc.gateway.meta.links import traffic

if TYPE_CHECKING:
    from cloudgrpc.config import Links as Settings
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.links.traffic import TrafficPayer

# With this interval, all the images in a gallery cost one transaction, and a crash loses only the last second of
# counts.
FLUSH_INTERVAL_S = 1.0

# An IP address is a heavy hitter once it has used a tenth of the allowance.
HEAVY_HITTER_DIVISOR = 10

# Only an account's busiest IP addresses can be heavy hitters, so the rest are discarded to limit memory use.
TRACKED_HOSTS = 100


class PublicDownloadMeter:
    def __init__(self, database: Database, settings: Settings) -> None:
        self._db = database
        self._settings = settings

        # Byte counts not yet written to the database, by account ID and then link ID.
        self._unstored_bytes: defaultdict[str, Counter[str]] = defaultdict(Counter)

        # Bytes this gateway has sent on `_day`, by account ID and then the visitor's IP address.
        self._bytes_by_host: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self._day = 0

        # Accounts that have used twice their allowance. Their downloads in progress are cut off.
        self._overrun_accounts: set[str] = set()

    def check(self, payer: TrafficPayer) -> None:
        """Check that the current visitor can start a request. Raises: LinkPaused."""
        today = payer.read_at // DAY_US
        if self._day < today:
            self._day = today
            self._bytes_by_host.clear()
        if self._is_paused(payer):
            raise _build_paused_error(payer)
        # If the account was overrun, a new day or a larger quota has since cleared that.
        self._overrun_accounts.discard(payer.account_id)

    def add(self, payer: TrafficPayer, length: int, *, has_more: bool) -> None:
        """Count a piece of a response, which can continue up to twice the allowance. Raises: LinkPaused."""
        if has_more and payer.account_id in self._overrun_accounts:
            raise _build_paused_error(payer)
        self._unstored_bytes[payer.account_id][payer.link_id] += length

        by_host = self._bytes_by_host[payer.account_id]
        by_host[CURRENT_PEER.get().host] += length
        if len(by_host) > 2 * TRACKED_HOSTS:
            busiest = dict(by_host.most_common(TRACKED_HOSTS))
            self._bytes_by_host[payer.account_id] = Counter(busiest)

    async def store(self) -> None:
        """Write the counts accumulated since the last call to the database."""
        unstored = self._unstored_bytes
        self._unstored_bytes = defaultdict(Counter)
        for account_id, bytes_by_link in unstored.items():
            # A database error while counting must not interrupt downloads.
            with suppress(CloudError):
                is_overrun = await self._db.run(traffic.count, account_id, bytes_by_link, self._compute_allowance_bytes)
                if is_overrun:
                    self._overrun_accounts.add(account_id)

    def _is_paused(self, payer: TrafficPayer) -> bool:
        """Return whether the account's daily allowance is used up for the current visitor.

        Heavy hitters are paused as soon as the allowance is reached. For other visitors, the heavy hitters' traffic is
        excluded from the total, up to one full allowance.
        """
        allowance_bytes = self._compute_allowance_bytes(payer.quota_bytes)
        if not allowance_bytes or payer.today_bytes < allowance_bytes:
            return False
        heavy_hosts = {
            host: sent_bytes
            for host, sent_bytes in self._bytes_by_host[payer.account_id].items()
            if sent_bytes * HEAVY_HITTER_DIVISOR >= allowance_bytes
        }
        if CURRENT_PEER.get().host in heavy_hosts:
            return True
        forgiven_bytes = min(allowance_bytes, sum(heavy_hosts.values()))
        return payer.today_bytes - forgiven_bytes >= allowance_bytes

    def _compute_allowance_bytes(self, quota_bytes: int) -> int:
        """Return the daily allowance for an account with this quota, or 0 if the server has no limit."""
        if self._settings.daily_mb <= 0:
            return 0
        return self._settings.daily_mb * MIB + self._settings.daily_quotas * quota_bytes


def _build_paused_error(payer: TrafficPayer) -> LinkPaused:
    wait_us = DAY_US - payer.read_at % DAY_US
    return LinkPaused(seconds=ceil_seconds(wait_us))
