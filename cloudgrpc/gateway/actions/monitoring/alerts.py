"""Alert the admin to problems on every channel. A crash may cause a duplicate message, but never a lost one."""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.base.languages import Phrase
from cloudgrpc.common.system import clock
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.monitoring import alerts
from cloudgrpc.core.monitoring.admin_warnings import DatabaseFailing
from cloudgrpc.core.monitoring.alerts import AlertState
from cloudgrpc.core.monitoring.cluster_health import RISK_MESSAGES
from cloudgrpc.core.payments.money import TotalsFact
from cloudgrpc.core.units import CountFact, SizeFact, format_minute
from cloudgrpc.errors import CloudError, DatabaseUnavailable
from cloudgrpc.gateway.meta.monitoring import alert_logs

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.gateway.actions.monitoring.overview import ClusterStatus, StatusCollector
    from cloudgrpc.gateway.meta.db import Database

    # Raises CloudError if sending fails.
    Send = Callable[[alerts.AlertMessage], Awaitable[None]]

log = logging.getLogger(__name__)

CHECKS_PER_DELAY = 2


class AlertSender:
    """Sends alerts and weekly reports to the admin.

    `channels` is keyed by a stable name. `probe` checks external services for the status report. `ping` tells an
    external monitor that the server is up. `figures` returns extra lines for the weekly report.
    """

    def __init__(
        self,
        database: Database,
        collector: StatusCollector,
        channels: Mapping[str, Send],
        probe: Callable[[], Awaitable[None]],
        *,
        delay_s: float,
        ping: Callable[[], Awaitable[None]] | None,
        figures: Callable[[], Awaitable[list[str]]],
    ) -> None:
        self._figures = figures
        self._db = database
        self._collector = collector
        self._channels = channels
        self._probe = probe
        self._delay_s = delay_s
        self._ping = ping
        self._next_s = 0.0
        self._resumed_at = 0
        # The warnings from the last successful status check.
        self._warnings: list[AdminWarning] = []
        # An in-memory copy of each channel's state, used while the database is unavailable.
        self._states: dict[str, AlertState] = {}
        self._unsaved: set[str] = set()

    async def run_once(self, failure: DatabaseUnavailable | None) -> None:
        """Send any alerts that are due, even if the database is unavailable.

        `failure` is the error from a write that the caller has just attempted, or None if it succeeded.
        """
        if not (self._channels or self._ping) or clock.monotonic() < self._next_s:
            return
        self._next_s = clock.monotonic() + self._delay_s / CHECKS_PER_DELAY
        if self._channels:
            await self._probe()
        now = clock.wall_us()
        report_lines = []
        try:
            status = await self._collector.status()
            report_lines = _build_report_lines(status) + await self._figures()
            self._warnings = status.warnings
            self._resumed_at = status.figures.resumed_at
            now = status.figures.asked_at
        except DatabaseUnavailable as error:
            failure = error
        warnings = [DatabaseFailing(error=str(failure)), *self._warnings] if failure else self._warnings
        for channel, send in self._channels.items():
            try:
                await self._update_channel(channel, send, warnings, report_lines, now)
            except CloudError as error:
                log.warning("couldn't send an alert by %s: %s", channel, error)
        # Don't ping while moving to another server, because that would hide an outage of the new server.
        if self._ping and not failure and status.mode != "moving":
            await self._ping()

    async def _update_channel(
        self, channel: str, send: Send, warnings: list[AdminWarning], facts: list[str], now: int
    ) -> None:
        """Update a channel's record of problems, and send the alert or weekly report if one is due.

        A message is only marked as sent after sending succeeds, so failed messages are retried.
        """
        if channel not in self._unsaved:
            with suppress(DatabaseUnavailable):
                self._states[channel] = await self._db.read(alert_logs.read, channel)
        old_state = self._states.get(channel, AlertState())
        state = alerts.observe(old_state, warnings, now, self._resumed_at)
        if state != old_state or channel in self._unsaved:
            await self._save(channel, state)
        if pending := alerts.get_due_message(state, now, int(self._delay_s * SECOND_US)) or alerts.get_due_report(
            state, facts, now
        ):
            message, new_state = pending
            await send(message)
            await self._save(channel, new_state)

    async def _save(self, channel: str, state: AlertState) -> None:
        self._states[channel] = state
        self._unsaved.add(channel)
        with suppress(DatabaseUnavailable):
            await self._db.run(alert_logs.write, channel, state)
            self._unsaved.remove(channel)


def _build_report_lines(status: ClusterStatus) -> list[str]:
    """Return the cluster summary lines for the weekly report."""
    cluster_overview = status.figures
    made_at = status.figures.backups.made_at
    revenue = {status.currency: 0} | status.count.revenue
    taken_bytes = cluster_overview.used_bytes if status.has_shared_space else cluster_overview.promised_bytes
    available = SizeFact(size_bytes=max(0, status.promisable_bytes - taken_bytes))
    if not status.has_no_sales:
        space = [
            Phrase("Available to sell: {size}", size=available),
            Phrase("Revenue to date: {sum}", sum=TotalsFact(totals=revenue)),
        ]
    elif status.has_shared_space:
        space = [Phrase("Available for files: {size}", size=available)]
    else:
        space = [Phrase("Available for quotas: {size}", size=available)]

    online = sum(node.status != "offline" for node in status.nodes)
    backup = Phrase("Latest backup on nodes: none")
    if made_at:
        backup = Phrase("Latest backup on nodes: {time}", time=format_minute(made_at))
    return [
        Phrase(
            "Accounts: {accounts}, files: {files} ({size})",
            accounts=CountFact(value=cluster_overview.users),
            files=CountFact(value=status.count.files),
            size=SizeFact(size_bytes=cluster_overview.used_bytes),
        ),
        Phrase("Nodes online: {online} of {total}", online=online, total=len(status.nodes)),
        Phrase(
            "Disks: {used} of {capacity} used",
            used=SizeFact(size_bytes=status.disk_used_bytes),
            capacity=SizeFact(size_bytes=cluster_overview.capacity_bytes),
        ),
        *space,
        backup,
        *([RISK_MESSAGES[status.accepted_risk]] if status.accepted_risk else []),
    ]
