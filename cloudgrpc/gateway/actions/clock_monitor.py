"""Compare the database clock with every other clock this gateway can read. This runs on every gateway."""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.system.machine_clocks import MachineClocks, read_clock_id
from cloudgrpc.core.accounts.sessions import PERSISTENT_SESSION_US, SESSION_US
from cloudgrpc.core.clock import DAY_US, TOLERANCE_US, ClockReading
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, ClockUnconfirmed, GatewayClockOff
from cloudgrpc.core.payments.payment_states import SECOND_US, SLOW_POLL_US
from cloudgrpc.gateway.actions.leases import lease_us
from cloudgrpc.gateway.actions.nodes.joining import CODE_LIFETIME_S
from cloudgrpc.gateway.actions.payments.providers.campay import TIMEOUTS_PER_COLLECTION
from cloudgrpc.gateway.meta.clock import checks, confirmed_time
from cloudgrpc.gateway.meta.clock.timestamp_repair import MaxDurations, TimestampRepair

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# The maximum interval between checks. It's far shorter than `core.clock.MAX_PAUSE_US`, the downtime after which the
# cluster's time needs to be confirmed.
MAX_CHECK_INTERVAL_S = 3600.0


class ClockMonitor:
    def __init__(self, database: Database, config: Config, clocks: MachineClocks) -> None:
        self._db = database
        self._clocks = clocks
        self._config = config
        self._durations = _compute_max_deadline_spans(config)
        self._repair = TimestampRepair(self._durations)
        self._lock = asyncio.Lock()
        # The monotonic time at which the last check started.
        self._checked_us: int | None = None
        self._off_us = 0
        # Whether this gateway's clock is known to be separate from the database's. Different hostnames don't prove
        # that, so it's only set once the two times have differed.
        self._has_own_clock = False
        # Clock IDs, keyed by node ID.
        self._clock_ids: dict[str, str] = {}
        # For each node: its clock ID, the time it reported, and our monotonic time when the report arrived.
        self._heard: dict[str, tuple[str, int, int]] = {}
        # The last time reported by a device, and our monotonic time when the report arrived.
        self._heard_device: tuple[int, int] | None = None

    def shares_clock(self, node_id: str) -> bool:
        """Return whether the node's reports show that it runs on this machine, possibly in another container."""
        return self._clock_ids.get(node_id) == read_clock_id()

    def record_node_time(self, node_id: str, node_clock_id: str, at: int) -> None:
        """Record the time reported by a node, unless the node shares this machine's clock.

        Only another machine's clock can independently confirm the database's time. The clock ID identifies the node's
        clock, and is "" if the node doesn't report one.
        """
        self._clock_ids[node_id] = node_clock_id
        if node_clock_id not in ("", read_clock_id()):
            self._heard[node_id] = node_clock_id, at, self._clocks.monotonic()

    def record_device_time(self, at: int) -> None:
        """Record the time on a trusted user's device. It's only used when there's no other independent clock."""
        self._heard_device = at, self._clocks.monotonic()

    async def check(self) -> None:
        """Check the clock and correct stored timestamps that are too far ahead. Raises: DatabaseUnavailable."""
        async with self._lock:
            began_us = self._clocks.monotonic()
            read = partial(self._read_clocks, self._clocks.wall())
            reading, verdict = await self._db.run(checks.check, read, self._get_repair())
            self._checked_us = began_us
            self._off_us = reading.gateway_off_us
            self._has_own_clock |= bool(self._off_us)
        if verdict.finding:
            warning = ClockUnconfirmed(finding=verdict.state.finding)
            log.warning("%s", verdict.finding if verdict.state.is_confirmed else warning.message)
        if verdict.confirmed_by:
            log.info("time confirmed by %s", verdict.confirmed_by)

    async def confirm(self, admin: AdminIdentity, shown_at: int) -> None:
        """Accept an admin's confirmation that the time `shown_at` is correct. Raises: ClockDiffers."""
        await self.check()
        await self._db.run(checks.confirm, shown_at, admin.name, self._get_repair())

    async def get_warnings(self) -> list[AdminWarning]:
        state = await self._db.read(confirmed_time.get_state)
        warnings: list[AdminWarning] = [] if state.is_confirmed else [ClockUnconfirmed(finding=state.finding)]
        if off_s := round(self._off_us / SECOND_US):
            warnings.append(GatewayClockOff(ahead_s=max(0, off_s), behind_s=max(0, -off_s)))
        return warnings

    def _get_repair(self) -> TimestampRepair:
        """Return the repair for the settings in effect. It's only rebuilt if they change, as it prepares a query."""
        durations = _compute_max_deadline_spans(self._config)
        if durations != self._durations:
            self._durations, self._repair = durations, TimestampRepair(durations)
        return self._repair

    def _read_clocks(self, wall_before: int, now: int) -> ClockReading:
        """Compare the database time `now` with this gateway's clock, and collect the independent clocks' times.

        `wall_before` is this gateway's time just before the transaction began.
        """
        wall = self._clocks.wall()
        monotonic = self._clocks.monotonic()
        # The database read its clock between our two readings, no matter how long the process was delayed.
        agrees = min(wall_before, wall) - TOLERANCE_US <= now <= max(wall_before, wall) + TOLERANCE_US
        witnesses = self._get_node_times(monotonic)
        if (synchronized := self._clocks.synchronized()) is not None:
            witnesses["a time server"] = synchronized
        elif self._has_own_clock or not agrees:
            witnesses["a gateway's clock"] = wall
        if not witnesses and self._heard_device:
            at, received_us = self._heard_device
            witnesses["a signed-in device"] = at + monotonic - received_us
        elapsed_us = None if self._checked_us is None else monotonic - self._checked_us
        return ClockReading(now, elapsed_us, 0 if agrees else wall - now, bool(self._off_us), witnesses)

    def _get_node_times(self, monotonic: int) -> dict[str, int]:
        """Return the current time on each of the other machines that reported recently."""
        by_clock = {
            node_clock_id: (f"the clock on {node_id}", at + monotonic - received_us)
            for node_id, (node_clock_id, at, received_us) in self._heard.copy().items()
            if monotonic - received_us <= TOLERANCE_US
        }
        return dict(by_clock.values())


def _compute_max_deadline_spans(config: Config) -> MaxDurations:
    """Return how far in the future each kind of stored deadline can be, so that later ones can be corrected."""
    poll_s = max(config.payments.look_s, config.campay.timeout_s * TIMEOUTS_PER_COLLECTION)
    return MaxDurations(
        lease_us=lease_us(config.upkeep.round_s),
        poll_us=max(SLOW_POLL_US, int(poll_s * SECOND_US)),
        invite_us=CODE_LIFETIME_S * SECOND_US,
        grace_us=int(config.upkeep.grace_s * SECOND_US),
        session_us=SESSION_US,
        lasting_session_us=PERSISTENT_SESSION_US,
        upload_us=int(config.drive.upload_lease_s * SECOND_US),
        resumable_upload_us=int(config.drive.upload_days * DAY_US),
        closed_account_us=int(config.upkeep.closed_account_s * SECOND_US),
    )
