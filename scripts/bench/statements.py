"""Count PostgreSQL statements and query plans per idle second and per common request, with the default settings.

Unlike CPU times, these counts are the same on every machine.
"""

from __future__ import annotations

import time
from contextlib import ExitStack, closing
from functools import partial
from typing import TYPE_CHECKING

from bench.web import Figure

# isort: split
from support.cluster import Cluster
from support.reaper import Reaper
from support.statement_counts import AIMS, IDLE, POLL, SAVE, SCREEN, CountingPostgres, Counts, usual_requests

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable
    from pathlib import Path

# The pause between requests, to stay within one customer's rate limits.
PAUSE_S = 0.05


def measure(disk: Path, options: argparse.Namespace) -> list[Figure]:
    with ExitStack() as closing_all:
        postgres = CountingPostgres(closing_all.enter_context(closing(Reaper())))
        closing_all.callback(postgres.stop)
        cluster = Cluster(disk, database=postgres.fresh_database(), production=True, as_deployed=True)
        closing_all.callback(cluster.close)
        requests = usual_requests(cluster.start())

        # A key's first use counts as a change, so do it now or the server wouldn't be idle during the measurement.
        requests[POLL]()
        time.sleep(options.rest_s)
        counts = {IDLE: _of_a_second(postgres, options.rest_s)}
        for name in (POLL, SCREEN):
            counts[name] = _of_one(postgres, requests[name], options.repeats, counts[IDLE])

        # After any change, maintenance runs at every interval for a while, no matter how many saves follow.
        requests[SAVE]()
        time.sleep(options.active_s / 4)
        active = _of_a_second(postgres, options.active_s)
        counts[SAVE] = _of_one(postgres, requests[SAVE], options.repeats, active)

    figures = []
    for name, (statements, planned) in counts.items():
        figures.append(Figure(f"{name}: statements", statements, maximum=AIMS[name].statements))
        figures.append(Figure("  of them planned", planned, maximum=AIMS[name].planned))
    figures.append(Figure("a second of maintenance after a change: statements", active.statements))
    figures.append(Figure("  of them planned", active.planned))
    return figures


def _of_a_second(postgres: CountingPostgres, seconds: float) -> Counts:
    total = postgres.counts_of(partial(time.sleep, seconds))
    return Counts(*(count / seconds for count in total))


def _of_one(postgres: CountingPostgres, request: Callable[[], object], repeats: int, upkeep: Counts) -> Counts:
    """Return the mean counts per request, including its change log but minus the per-second `upkeep`."""

    def repeat() -> None:
        for _ in range(repeats):
            request()
            time.sleep(PAUSE_S)

    # Warm up, so that the connections prepare their statements.
    repeat()
    began_s = time.monotonic()
    total = postgres.counts_of(repeat)
    seconds = time.monotonic() - began_s
    own = (count - each_s * seconds for count, each_s in zip(total, upkeep, strict=True))
    return Counts(*(max(0, count) / repeats for count in own))
