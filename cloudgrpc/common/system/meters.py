"""Count this process's requests, transfers and repairs for Prometheus and the dashboard."""

from __future__ import annotations

from functools import cache

from prometheus_client import CollectorRegistry, Counter, Histogram, disable_created_metrics

PREFIX = "cloudgrpc"
# Upper bounds of the histogram buckets. Most requests take milliseconds, but transfers can take minutes.
DURATION_BUCKETS_S = (0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 60, 600)


class ProcessMetrics:
    """All of this process's counters. Updates are thread-safe."""

    def __init__(self) -> None:
        disable_created_metrics()  # type: ignore[no-untyped-call]  # they would double the series of each counter
        self.registry = CollectorRegistry()
        counter = self._create_counter
        self.requests = counter("requests", "Completed requests, by method and gRPC status.", "method", "code")
        self.request_seconds = Histogram(
            "request_seconds",
            "Request duration, by method.",
            ["method"],
            PREFIX,
            registry=self.registry,
            buckets=DURATION_BUCKETS_S,
        )
        self._requests_of = cache(self.requests.labels)
        self._seconds_of = cache(self.request_seconds.labels)
        # On a gateway, "in" is from clients, and "out" to clients. On a node, "in" is to its disk, and "out" from its
        # disk.
        self.transferred_bytes = counter("transferred_bytes", "File bytes transferred, by direction.", "direction")
        self.repaired_copies = counter(
            "repaired_copies", "Copies created by repair, including for drained nodes and zones."
        )
        self.repaired_bytes = counter("repaired_bytes", "Bytes copied by repair.")
        self.rebalanced_copies = counter("rebalanced_copies", "Copies created to balance storage usage across nodes.")
        self.dropped_copies = counter("dropped_copies", "Excess copies removed.")
        self.scrubbed_bytes = counter("scrubbed_bytes", "Bytes read on nodes to check for corruption.")
        self.scrub_bad_copies = counter("scrub_bad_copies", "Missing or damaged copies found by scrubbing.")

    def count_request(self, method: str, status: str, seconds: float) -> None:
        self._seconds_of(method).observe(seconds)
        self._requests_of(method, status).inc()

    def transferred(self) -> tuple[float, float]:
        """Return how many bytes of file data were received and sent."""
        (metric,) = self.transferred_bytes.collect()
        counts = {sample.labels["direction"]: sample.value for sample in metric.samples}
        return counts.get("in", 0.0), counts.get("out", 0.0)

    def _create_counter(self, name: str, words: str, *labels: str) -> Counter:
        return Counter(name, words, labels, PREFIX, registry=self.registry)
