"""Choose which background tasks this gateway process runs. Each task is registered in `components/`."""

from __future__ import annotations

import socket
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.actions.leases import MAINTENANCE_LEASE, Leases
from cloudgrpc.gateway.actions.maintenance import MaintenanceScheduler, make_periodic_task
from cloudgrpc.gateway.actions.monitoring.task_errors import TaskErrorRecorder
from cloudgrpc.gateway.actions.nodes.failure_detector import FailureDetector
from cloudgrpc.gateway.process.data_folder import UPGRADE_TEST_MARKER

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.actions.monitoring.alerts import AlertSender
    from cloudgrpc.gateway.process.components import GatewayComponents


def build_maintenance(components: GatewayComponents) -> MaintenanceScheduler:
    """Create the scheduler with this process's tasks.

    If a machine runs several processes, only the first receives heartbeats and runs maintenance. While an upgrade is
    still being tested, the database may be rolled back. During that time, maintenance only marks unresponsive nodes as
    offline, which changes nothing outside the database.
    """
    config = components.dependencies.config
    database = components.dependencies.database
    registry = components.registry
    round_s = config.upkeep.round_s
    error_recorder = TaskErrorRecorder(database, _get_process_name(config))

    def on_lease_gained() -> None:
        """Take over the tasks that another gateway may have been running."""
        components.activity.wake()
        error_recorder.reload()

    # Every gateway takes the leases in the same order, so that two of them can't deadlock.
    lease_names = dict.fromkeys([MAINTENANCE_LEASE, *(task.lease for task in registry.tasks.values() if task.lease)])
    leases = Leases(database, list(lease_names), round_s, on_acquired=on_lease_gained)
    failure_detector = make_periodic_task(FailureDetector(database, components.cluster.nodes, leases, round_s).run_once)

    tasks = dict(registry.process_tasks)
    is_first_process = config.gateway.number == 1
    if is_first_process and (config.data_folder / UPGRADE_TEST_MARKER).exists():
        tasks["node watch"] = failure_detector
    elif is_first_process:
        # These two tasks never go idle, so they also keep the leases renewed.
        tasks["node watch"] = replace(failure_detector, lease=MAINTENANCE_LEASE)
        tasks["alerts"] = make_periodic_task(partial(_run_alerts, components.monitoring.alerts, leases))
        tasks |= registry.tasks
    return MaintenanceScheduler(
        tasks, components.activity, leases, error_recorder, round_s=round_s, paused=components.database.is_paused
    )


def _get_process_name(config: Config) -> str:
    """Return a name that tells the admin which gateway's log to read, and that stays the same after a restart."""
    address = f"{socket.gethostname()}:{config.gateway.port}"
    return address if config.gateway.number == 1 else f"{address} (process {config.gateway.number})"


async def _run_alerts(alerts: AlertSender, leases: Leases) -> None:
    """Send due alerts from the gateway that holds the lease, so that admins don't get duplicates."""
    try:
        if await leases.holds(MAINTENANCE_LEASE):
            await alerts.run_once(failure=None)
    except DatabaseUnavailable as error:
        # No gateway can hold the lease now, so they all report the failure.
        await alerts.run_once(error)
