"""Count PostgreSQL statements and query plans per idle second and per common request, with the default settings.

Unlike CPU times, these counts are the same on every machine.
"""

from __future__ import annotations

import time
from contextlib import ExitStack, closing
from functools import partial
from typing import TYPE_CHECKING

from bench.web import WebBenchResult

# isort: split
from support.clusters.cluster import LocalCluster
from support.metadata.statement_counts import (
    IDLE,
    POLL,
    SAVE,
    SCREEN,
    TARGET_COUNTS,
    CountingPostgres,
    StatementCounts,
    prepare_typical_requests,
)
from support.runs.reaper import Reaper

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable
    from pathlib import Path

# The pause between requests, to stay within one customer's rate limits.
PAUSE_S = 0.05


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    with ExitStack() as cleanup:
        postgres = CountingPostgres(cleanup.enter_context(closing(Reaper())))
        cleanup.callback(postgres.stop)
        cluster = LocalCluster(disk, database=postgres.fresh_database(), production=True, as_deployed=True)
        cleanup.callback(cluster.close)
        requests = prepare_typical_requests(cluster.start())

        # A key's first use counts as a change, so do it now or the server wouldn't be idle during the measurement.
        requests[POLL]()
        time.sleep(options.rest_s)
        counts = {IDLE: _count_per_second(postgres, options.rest_s)}
        for name in (POLL, SCREEN):
            counts[name] = _count_per_request(postgres, requests[name], options.repeats, counts[IDLE])

        # After any change, maintenance runs at every interval for a while, no matter how many saves follow. Measure
        # that busier background rate, so that it can be subtracted from the cost of a save.
        requests[SAVE]()
        time.sleep(options.active_s / 4)
        active = _count_per_second(postgres, options.active_s)
        counts[SAVE] = _count_per_request(postgres, requests[SAVE], options.repeats, active)

    figures = []
    for name, (statements, planned) in counts.items():
        figures.append(WebBenchResult(f"{name}: statements", statements, maximum=TARGET_COUNTS[name].statements))
        figures.append(WebBenchResult("  statements planned", planned, maximum=TARGET_COUNTS[name].planned))
    figures.append(WebBenchResult("maintenance after a change, per second: statements", active.statements))
    figures.append(WebBenchResult("  statements planned", active.planned))
    return figures


def _count_per_second(postgres: CountingPostgres, seconds: float) -> StatementCounts:
    total = postgres.count_statements(partial(time.sleep, seconds))
    return StatementCounts(*(count / seconds for count in total))


def _count_per_request(
    postgres: CountingPostgres, request: Callable[[], object], repeats: int, maintenance: StatementCounts
) -> StatementCounts:
    """Return the mean statement counts per request, including those for its change log.

    `maintenance` is the background counts per second, which are subtracted.
    """

    def repeat() -> None:
        for _ in range(repeats):
            request()
            time.sleep(PAUSE_S)

    # Warm up, so that the connections prepare their statements.
    repeat()
    started_s = time.monotonic()
    total = postgres.count_statements(repeat)
    seconds = time.monotonic() - started_s
    net_counts = (count - per_second * seconds for count, per_second in zip(total, maintenance, strict=True))
    return StatementCounts(*(max(0, count) / repeats for count in net_counts))
