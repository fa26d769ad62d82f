"""Export a gateway's metrics to Prometheus."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily

from cloudgrpc.common.servers.metrics import PATIENCE_S, MetricsCollector, build_gauge, build_scalar_gauge
from cloudgrpc.common.system import clock
from cloudgrpc.common.system.single_flight import SingleFlight
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from prometheus_client import Metric

    from cloudgrpc.common.system.fair_semaphore import FairSemaphore
    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.gateway.actions.monitoring.overview import ClusterStatus, NodeView, StatusCollector
    from cloudgrpc.gateway.actions.monitoring.readiness import ReadinessCheck
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)


NODE_STATES = ("online", "offline", "read-only", "draining", "drained")


class GatewayMetrics(MetricsCollector):
    """A gateway's metrics.

    All gateways that share a database report the same cluster-wide values, so queries must take the maximum, not the
    sum.
    """

    def __init__(
        self,
        metrics: ProcessMetrics,
        database: Database,
        collector: StatusCollector,
        readiness: ReadinessCheck,
        turns: Mapping[str, FairSemaphore],
    ) -> None:
        super().__init__(metrics)
        self._turns = turns
        self._db = database
        self._shared_read = SingleFlight(collector.status, PATIENCE_S)
        self.look = readiness.check

    async def refresh(self) -> None:
        lanes = [*_build_database_metrics(self._db), *_build_pool_metrics(self._turns)]
        try:
            status = await self._shared_read.get_result()
        except (CloudError, TimeoutError) as error:
            log.warning("couldn't collect database metrics: %s", str(error) or "timed out")
            # A timeout may just mean that the first count of a large database is still running, so use the readiness
            # check to decide whether the database is up.
            is_up = isinstance(error, TimeoutError) and (await self.look()).can_answer
            from_database = []
        else:
            is_up = True
            from_database = [*_build_status_metrics(status), *_build_node_metrics(status.nodes)]
        self._metrics = [
            build_scalar_gauge("database_up", "Whether the database is responding.", is_up),
            *lanes,
            *from_database,
        ]

    async def close(self) -> None:
        await self._shared_read.close()


def _build_status_metrics(status: ClusterStatus) -> Iterator[Metric]:
    cluster_overview = status.figures
    totals = status.count
    states = {"whole": totals.whole, "missing": totals.missing, "lost": totals.lost}
    yield build_gauge("chunks", "Number of chunks used by files, by state: whole, missing or lost.", states, "state")
    yield build_scalar_gauge(
        "chunks_unreadable", "Number of missing chunks whose copies are all on offline nodes.", totals.unreachable
    )
    yield build_scalar_gauge(
        "copies_missing", "Number of chunk copies that still need to be made.", totals.copies_missing
    )
    yield build_scalar_gauge(
        "copies_missing_bytes",
        "Total size of the chunk copies that still need to be made, in bytes.",
        totals.bytes_missing,
    )
    yield build_scalar_gauge("copies_wanted", "Current target number of copies per chunk.", totals.copies_wanted)
    yield build_scalar_gauge(
        "copies_promised", "Number of copies per chunk when there are enough nodes.", status.copies_promised
    )
    disk = {part.removesuffix("_bytes"): size for part, size in status.disk.items()}
    yield build_gauge("pool_bytes", "Disk space across all nodes, by type of use.", disk, "part")
    yield build_scalar_gauge(
        "compression_saved_bytes", "Disk space saved by compression across all nodes.", totals.saved_bytes
    )
    yield build_scalar_gauge("unsealed_chunks", "Number of unencrypted chunks.", totals.unsealed)
    yield build_scalar_gauge("unsealed_bytes", "Total size of unencrypted chunks, in bytes.", totals.bytes_unsealed)
    yield build_scalar_gauge(
        "counted_timestamp_seconds", "When chunks, files and payments were last counted.", totals.counted_at / 1e6
    )
    yield build_scalar_gauge("can_write", "Whether the nodes and the database can store new files.", status.can_write)
    yield build_scalar_gauge(
        "restored",
        "Whether the database was restored from a backup and hasn't been reconciled yet.",
        status.mode == "restored",
    )
    yield build_scalar_gauge("health_ratio", "Cluster health, from 0 to 1.", status.health)
    warnings = GaugeMetricFamily("cloudgrpc_warnings", "Number of admin warnings.", labels=["code", "gravity"])
    for code, kind in AdminWarning.entries().items():
        warnings.add_metric(
            [code, kind.gravity],
            sum(
                code in {warning.code, warning.symptom.code}
                for shown in status.warnings
                for warning in (shown, *shown.covered)
            ),
        )
    yield warnings
    yield build_scalar_gauge("accounts", "Accounts.", cluster_overview.users)
    yield build_scalar_gauge(
        "accounts_disabled", "Number of accounts disabled by an admin.", cluster_overview.disabled_users
    )
    yield build_scalar_gauge("sessions", "Number of active sessions.", cluster_overview.sessions)
    yield build_scalar_gauge(
        "clock_confirmed",
        "Whether the clock is confirmed. While this is 0, expired items aren't deleted.",
        int(cluster_overview.clock.is_confirmed),
    )
    yield build_scalar_gauge(
        "backup_timestamp_seconds",
        "Time up to which all changes are backed up to the nodes.",
        cluster_overview.backups.made_at / 1e6,
    )
    yield build_scalar_gauge(
        "backup_failed", "Whether the last backup to the nodes failed.", bool(cluster_overview.backups.failure)
    )
    yield build_scalar_gauge("uploads", "Number of uploads in progress.", cluster_overview.uploads)
    yield build_scalar_gauge("files", "Number of files, excluding the trash.", totals.files)
    yield build_scalar_gauge("used_bytes", "Storage that counts towards quotas, in bytes.", cluster_overview.used_bytes)
    yield build_scalar_gauge("allocated_bytes", "Sum of all quotas.", cluster_overview.allocated_bytes)
    yield build_scalar_gauge(
        "capacity_bytes", "Total capacity of all nodes, in bytes.", cluster_overview.capacity_bytes
    )
    yield build_scalar_gauge(
        "promised_bytes", "Sum of all quotas, including storage from pending payments.", cluster_overview.promised_bytes
    )
    yield build_scalar_gauge(
        "zone_safe_bytes", "File capacity with each copy in a different zone, in bytes.", status.zone_safe_bytes
    )
    yield build_scalar_gauge(
        "promisable_bytes", "Maximum sum of quotas that the nodes can support.", status.promisable_bytes
    )
    payments = {str(state): totals.payments.get(state, 0) for state in PaymentState}
    yield build_gauge("payments", "All-time number of payments, by status.", payments, "status")
    yield build_scalar_gauge(
        "payments_attention", "Number of payments that need admin attention.", cluster_overview.payments_attention
    )
    revenue = {status.currency: 0} | totals.revenue
    yield build_gauge("revenue", "Revenue from completed payments, by currency.", revenue, "currency")
    yield build_scalar_gauge(
        "revenue_xaf", "Revenue in the server's currency, which isn't necessarily XAF.", revenue[status.currency]
    )


def _build_node_metrics(nodes: list[NodeView]) -> Iterator[Metric]:
    by_state = {state: sum(node.status == state for node in nodes) for state in NODE_STATES}
    yield build_gauge("nodes", "Number of nodes, by state.", by_state, "state")
    yield _build_node_gauge("node_health_score", "Node health, from 0 to 1.", nodes, lambda node: node.health.score)
    yield _build_node_gauge(
        "node_unreachable",
        "Whether the node is running but can't be read from.",
        nodes,
        lambda node: node.health.is_unreachable,
    )
    yield _build_node_gauge(
        "node_used_bytes", "Storage used on the node, in bytes.", nodes, lambda node: node.record.row.used_bytes
    )
    yield _build_node_gauge(
        "node_capacity_bytes", "Capacity of the node, in bytes.", nodes, lambda node: node.record.row.capacity_bytes
    )
    yield _build_node_gauge(
        "node_chunks", "Number of chunks on the node.", nodes, lambda node: node.record.row.chunk_count
    )
    yield _build_node_gauge(
        "node_latency_seconds", "Latency of a small request to the node.", nodes, lambda node: node.health.latency_s
    )
    yield _build_node_gauge(
        "node_error_ratio",
        "Fraction of recent requests to the node that failed.",
        nodes,
        lambda node: node.health.error_rate,
    )
    yield _build_node_gauge(
        "node_heartbeat_age_seconds",
        "Time since the node's last heartbeat.",
        nodes,
        lambda node: node.health.heartbeat_age_s,
    )
    yield _build_node_gauge("node_scrub_age_seconds", "Time since the node's last complete scrub.", nodes, _scrub_age_s)
    yield _build_node_gauge(
        "node_copies_left", "Number of chunk copies left on a draining node.", nodes, lambda node: node.copies_left
    )


def _scrub_age_s(node: NodeView) -> float | None:
    """Return the seconds since the last complete scrub, or None if there hasn't been one."""
    scrubbed_at = node.record.row.scrubbed_at
    return None if scrubbed_at is None else max(0.0, clock.wall_s() - scrubbed_at / 1e6)


def _build_database_metrics(database: Database) -> Iterator[Metric]:
    lanes = database.lanes.items()
    queues = {name: lane.waiting + (0 if name == "write" else database.reads.waiting) for name, lane in lanes}
    yield build_gauge("database_queue", "Number of database calls waiting for a thread.", queues, "lane")
    yield build_gauge(
        "database_busy_threads", "Number of busy database threads.", {name: lane.busy for name, lane in lanes}, "lane"
    )
    yield build_gauge(
        "database_threads", "Total number of database threads.", {name: lane.threads for name, lane in lanes}, "lane"
    )


def _build_pool_metrics(pools: Mapping[str, FairSemaphore]) -> Iterator[Metric]:
    used = {name: semaphore.taken / semaphore.capacity for name, semaphore in pools.items()}
    yield build_gauge("turns_used_ratio", "Fraction of a memory or thread pool that is in use.", used, "resource")
    yield build_gauge(
        "turns_waiting",
        "Number of requests waiting for a memory or thread pool.",
        {name: pool.waiting for name, pool in pools.items()},
        "resource",
    )
    waits = CounterMetricFamily(
        "cloudgrpc_turn_waits",
        "Number of times a request had to wait for a memory or thread pool.",
        labels=["resource"],
    )
    seconds = CounterMetricFamily(
        "cloudgrpc_turn_wait_seconds", "Time spent waiting for a memory or thread pool.", labels=["resource"]
    )
    for name, semaphore in pools.items():
        waits.add_metric([name], semaphore.waits)
        seconds.add_metric([name], semaphore.waited_s)
    yield from (waits, seconds)


def _build_node_gauge(
    name: str, help_text: str, nodes: list[NodeView], get_value: Callable[[NodeView], float | None]
) -> Metric:
    """Return a metric with a value for each node, except nodes for which `get_value` returns None."""
    values = {node.record.row.node_id: get_value(node) for node in nodes}
    return build_gauge(
        name, help_text, {node_id: value for node_id, value in values.items() if value is not None}, "node"
    )
