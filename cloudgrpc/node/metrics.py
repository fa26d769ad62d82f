"""Export a node's metrics to Prometheus."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.common.servers.metrics import PATIENCE_S, MetricsCollector, build_scalar_gauge
from cloudgrpc.common.system.single_flight import SingleFlight
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from prometheus_client import Metric

    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.core.monitoring.readiness import ReadinessResult
    from cloudgrpc.node.stores.base import NodeStore


log = logging.getLogger(__name__)


class NodeMetrics(MetricsCollector):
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
            self._metrics = [build_scalar_gauge("disk_up", "Whether the disk is responding.", 0)]

    async def _read_disk_metrics(self) -> list[Metric]:
        usage = await self._store.usage()
        disk = await self._store.free_space()
        return [
            build_scalar_gauge("disk_up", "Whether the disk is responding.", 1),
            build_scalar_gauge("disk_used_bytes", "Total size of stored chunks, in bytes.", usage.used_bytes),
            build_scalar_gauge(
                "disk_capacity_bytes", "Maximum total size of stored chunks, in bytes.", self._store.capacity_bytes
            ),
            build_scalar_gauge("disk_free_bytes", "Free space on the underlying disk, in bytes.", disk.free_bytes),
            build_scalar_gauge("disk_chunks", "Number of stored chunks.", usage.chunk_count),
            build_scalar_gauge("disk_quarantined_chunks", "Number of damaged chunks in quarantine.", disk.quarantined),
            build_scalar_gauge("disk_read_only", "Whether the disk is rejecting new chunks.", usage.read_only),
        ]
