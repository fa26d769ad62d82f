"""Collect a gateway's or node's metrics for Prometheus: live counters, and values read on each scrape."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client import CollectorRegistry, PlatformCollector, ProcessCollector
from prometheus_client.metrics_core import GaugeMetricFamily
from prometheus_client.registry import Collector

from cloudgrpc import __version__

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from prometheus_client import Metric

    from cloudgrpc.common.system.meters import ProcessMetrics


# Half of Prometheus' default scrape timeout.
PATIENCE_S = 5.0


class MetricsCollector(Collector):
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
        yield build_gauge("build_info", "Version currently running.", {__version__: 1}, "version")
        yield from self._meters.registry.collect()
        yield from self._metrics


def build_scalar_gauge(name: str, help_text: str, value: float) -> Metric:
    return GaugeMetricFamily(f"cloudgrpc_{name}", help_text, value=float(value))


def build_gauge(name: str, help_text: str, values: Mapping[str, float], label: str) -> Metric:
    """Return a gauge with one sample per label value."""
    gauge = GaugeMetricFamily(f"cloudgrpc_{name}", help_text, labels=[label])
    for label_value, value in values.items():
        gauge.add_metric([label_value], float(value))
    return gauge
