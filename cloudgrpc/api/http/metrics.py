"""Export a gateway's or node's metrics to Prometheus: live counters, and values read on each scrape."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from prometheus_client import CollectorRegistry, PlatformCollector, ProcessCollector
from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.registry import Collector

from cloudgrpc import __version__
from cloudgrpc.actions.single_flight import SingleFlight
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import CloudError
from cloudgrpc.system import clock

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping

    from prometheus_client import Metric

    from cloudgrpc.actions.monitoring.overview import ClusterStatus, NodeView, StatusCollector
    from cloudgrpc.actions.monitoring.readiness import ReadinessCheck
    from cloudgrpc.chunks.base import NodeStore
    from cloudgrpc.core.monitoring.readiness import ReadinessResult
    from cloudgrpc.meta.db import Database
    from cloudgrpc.system.fair_semaphore import FairSemaphore
    from cloudgrpc.system.meters import ProcessMetrics

log = logging.getLogger(__name__)

# Half of Prometheus' default scrape timeout.
PATIENCE_S = 5.0

NODE_STATES = ("online", "offline", "read-only", "draining", "drained")


class _MetricsCollector(Collector):
    """Collects the live counters, and the metrics read by the last `refresh`."""

    def __init__(self, metrics: ProcessMetrics) -> None:
        self.registry = CollectorRegistry()
        self._meters = metrics
        self._metrics: list[Metric] = []
        ProcessCollector(registry=self.registry)
        PlatformCollector(registry=self.registry)
        self.registry.register(self)

    def describe(self) -> Iterable[Metric]:
        """Return nothing, so that registries don't call `collect` just to discover the metric names."""
        return []

    def collect(self) -> Iterable[Metric]:
        yield _build_gauge("build_info", "Version currently running.", {__version__: 1}, "version")
        yield from self._meters.registry.collect()
        yield from self._metrics


class GatewayMetrics(_MetricsCollector):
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
            _build_scalar_gauge("database_up", "Whether the database is responding.", is_up),
            *lanes,
            *from_database,
        ]

    async def close(self) -> None:
        await self._shared_read.close()


class NodeMetrics(_MetricsCollector):
    """A node's metrics. `look` returns the node's readiness."""

    def __init__(
        self, metrics: ProcessMetrics, store: NodeStore, look: Callable[[], Awaitable[ReadinessResult]]
    ) -> None:
        super().__init__(metrics)
        self._store = store
        self._shared_read = SingleFlight(self._read_disk_metrics, PATIENCE_S)
        self.look = look

    async def refresh(self) -> None:
        try:
            self._metrics = await self._shared_read.get_result()
        except (CloudError, TimeoutError) as error:
            log.warning("couldn't collect disk metrics: %s", str(error) or "no response")
            self._metrics = [_build_scalar_gauge("disk_up", "Whether the disk is responding.", 0)]

    async def _read_disk_metrics(self) -> list[Metric]:
        usage = await self._store.usage()
        disk = await self._store.free_space()
        return [
            _build_scalar_gauge("disk_up", "Whether the disk is responding.", 1),
            _build_scalar_gauge("disk_used_bytes", "Total size of stored chunks, in bytes.", usage.used_bytes),
            _build_scalar_gauge(
                "disk_capacity_bytes", "Maximum total size of stored chunks, in bytes.", self._store.capacity_bytes
            ),
            _build_scalar_gauge("disk_free_bytes", "Free space on the underlying disk, in bytes.", disk.free_bytes),
            _build_scalar_gauge("disk_chunks", "Number of stored chunks.", usage.chunk_count),
            _build_scalar_gauge("disk_quarantined_chunks", "Number of damaged chunks in quarantine.", disk.quarantined),
            _build_scalar_gauge("disk_read_only", "Whether the disk is rejecting new chunks.", usage.read_only),
        ]


def _build_status_metrics(status: ClusterStatus) -> Iterator[Metric]:
    cluster_overview = status.figures
    totals = status.count
    states = {"whole": totals.whole, "missing": totals.missing, "lost": totals.lost}
    yield _build_gauge("chunks", "Number of chunks used by files, by state: whole, missing or lost.", states, "state")
    yield _build_scalar_gauge(
        "chunks_unreadable", "Number of missing chunks whose copies are all on offline nodes.", totals.unreachable
    )
    yield _build_scalar_gauge(
        "copies_missing", "Number of chunk copies that still need to be made.", totals.copies_missing
    )
    yield _build_scalar_gauge(
        "copies_missing_bytes",
        "Total size of the chunk copies that still need to be made, in bytes.",
        totals.bytes_missing,
    )
    yield _build_scalar_gauge("copies_wanted", "Current target number of copies per chunk.", totals.copies_wanted)
    yield _build_scalar_gauge(
        "copies_promised", "Number of copies per chunk when there are enough nodes.", status.copies_promised
    )
    disk = {part.removesuffix("_bytes"): size for part, size in status.disk.items()}
    yield _build_gauge("pool_bytes", "Disk space across all nodes, by type of use.", disk, "part")
    yield _build_scalar_gauge(
        "compression_saved_bytes", "Disk space saved by compression across all nodes.", totals.saved_bytes
    )
    yield _build_scalar_gauge("unsealed_chunks", "Number of unencrypted chunks.", totals.unsealed)
    yield _build_scalar_gauge("unsealed_bytes", "Total size of unencrypted chunks, in bytes.", totals.bytes_unsealed)
    yield _build_scalar_gauge(
        "counted_timestamp_seconds", "When chunks, files and payments were last counted.", totals.counted_at / 1e6
    )
    yield _build_scalar_gauge("can_write", "Whether the nodes and the database can store new files.", status.can_write)
    yield _build_scalar_gauge(
        "restored",
        "Whether the database was restored from a backup and hasn't been reconciled yet.",
        status.mode == "restored",
    )
    yield _build_scalar_gauge("health_ratio", "Cluster health, from 0 to 1.", status.health)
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
    yield _build_scalar_gauge("accounts", "Accounts.", cluster_overview.users)
    yield _build_scalar_gauge(
        "accounts_disabled", "Number of accounts disabled by an admin.", cluster_overview.disabled_users
    )
    yield _build_scalar_gauge("sessions", "Number of active sessions.", cluster_overview.sessions)
    yield _build_scalar_gauge(
        "clock_confirmed",
        "Whether the clock is confirmed. While this is 0, expired items aren't deleted.",
        int(cluster_overview.clock.is_confirmed),
    )
    yield _build_scalar_gauge(
        "backup_timestamp_seconds",
        "Time up to which all changes are backed up to the nodes.",
        cluster_overview.backups.made_at / 1e6,
    )
    yield _build_scalar_gauge(
        "backup_failed", "Whether the last backup to the nodes failed.", bool(cluster_overview.backups.failure)
    )
    yield _build_scalar_gauge("uploads", "Number of uploads in progress.", cluster_overview.uploads)
    yield _build_scalar_gauge("files", "Number of files, excluding the trash.", totals.files)
    yield _build_scalar_gauge(
        "used_bytes", "Storage that counts towards quotas, in bytes.", cluster_overview.used_bytes
    )
    yield _build_scalar_gauge("allocated_bytes", "Sum of all quotas.", cluster_overview.allocated_bytes)
    yield _build_scalar_gauge(
        "capacity_bytes", "Total capacity of all nodes, in bytes.", cluster_overview.capacity_bytes
    )
    yield _build_scalar_gauge(
        "promised_bytes", "Sum of all quotas, including storage from pending payments.", cluster_overview.promised_bytes
    )
    yield _build_scalar_gauge(
        "zone_safe_bytes", "File capacity with each copy in a different zone, in bytes.", status.zone_safe_bytes
    )
    yield _build_scalar_gauge(
        "promisable_bytes", "Maximum sum of quotas that the nodes can support.", status.promisable_bytes
    )
    payments = {str(state): totals.payments.get(state, 0) for state in PaymentState}
    yield _build_gauge("payments", "All-time number of payments, by status.", payments, "status")
    yield _build_scalar_gauge(
        "payments_attention", "Number of payments that need admin attention.", cluster_overview.payments_attention
    )
    revenue = {status.currency: 0} | totals.revenue
    yield _build_gauge("revenue", "Revenue from completed payments, by currency.", revenue, "currency")
    yield _build_scalar_gauge(
        "revenue_xaf", "Revenue in the server's currency, which isn't necessarily XAF.", revenue[status.currency]
    )


def _build_node_metrics(nodes: list[NodeView]) -> Iterator[Metric]:
    by_state = {state: sum(node.status == state for node in nodes) for state in NODE_STATES}
    yield _build_gauge("nodes", "Number of nodes, by state.", by_state, "state")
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
    yield _build_gauge("database_queue", "Number of database calls waiting for a thread.", queues, "lane")
    yield _build_gauge(
        "database_busy_threads", "Number of busy database threads.", {name: lane.busy for name, lane in lanes}, "lane"
    )
    yield _build_gauge(
        "database_threads", "Total number of database threads.", {name: lane.threads for name, lane in lanes}, "lane"
    )


def _build_pool_metrics(pools: Mapping[str, FairSemaphore]) -> Iterator[Metric]:
    used = {name: semaphore.taken / semaphore.capacity for name, semaphore in pools.items()}
    yield _build_gauge("turns_used_ratio", "Fraction of a memory or thread pool that is in use.", used, "resource")
    yield _build_gauge(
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
    return _build_gauge(
        name, help_text, {node_id: value for node_id, value in values.items() if value is not None}, "node"
    )


def _build_scalar_gauge(name: str, help_text: str, value: float) -> Metric:
    return GaugeMetricFamily(f"cloudgrpc_{name}", help_text, value=float(value))


def _build_gauge(name: str, help_text: str, values: Mapping[str, float], label: str) -> Metric:
    """Return a gauge with one sample per label value."""
    gauge = GaugeMetricFamily(f"cloudgrpc_{name}", help_text, labels=[label])
    for label_value, value in values.items():
        gauge.add_metric([label_value], float(value))
    return gauge
