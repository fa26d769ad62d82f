"""Measure the database cost of a customer's typical requests as the data grows tenfold, on both engines.

The data grows in two steps: first with another customer's files, then with the customer's own. The files exist only as
generated rows. Each timing covers just the request's transaction, because gRPC would add a constant overhead that hides
any growth.
"""

from __future__ import annotations

import statistics
import sys
import time
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING

from environment import ROOT, say

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc import config
from cloudgrpc.gateway.meta import db, schema
from support.metadata import common_requests
from support.metadata.meta_database import MASTER_KEYS, Meta, sealing_with
from support.runs.reaper import Reaper
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

# Milliseconds per request, keyed by request name.
Figures = dict[str, float]

PAGE = 50


def measure(disk: Path, files: int, repeats: int) -> dict[str, list[Figures]]:
    """Return each engine's timings at three sizes.

    The customer starts with a tenth of `files`. Another customer then adds `files` files, and finally the first
    customer's own files grow to `files`.
    """
    with ExitStack() as cleanup:
        server = Postgres(cleanup.enter_context(closing(Reaper())))
        cleanup.callback(server.stop)
        cleanup.enter_context(sealing_with(MASTER_KEYS))
        database = server.fresh_database()
        postgres = config.Database(host=database.host, port=database.port, name=database.name, user=database.user)
        engines = {"SQLite": config.Database(), "PostgreSQL": postgres}
        return {name: _measure_growth(settings, disk, files, repeats) for name, settings in engines.items()}


def table(engines: dict[str, list[Figures]], files: int) -> str:
    sizes = f"{files // 10:,} own files, ms | plus another user's {files:,} | {files:,} files each"
    lines = [f"| request | database | {sizes} |", "|---" * 5 + "|"]
    for engine, (small, *larger) in engines.items():
        for name, small_ms in small.items():
            cells = " | ".join(f"{figures[name]:.2f} ({figures[name] / small_ms:.1f} \u00d7)" for figures in larger)
            lines.append(f"| {name} | {engine} | {small_ms:.2f} | {cells} |")
    return "\n".join(lines)


def _measure_growth(settings: config.Database, disk: Path, files: int, repeats: int) -> list[Figures]:
    with closing(Meta(db.open_database(settings, disk))) as database:
        database.run(schema.migrate)
        database.run(schema.cluster_id)
        customer = common_requests.create_customer(database)
        other = common_requests.create_customer(database)
        initial_files = files // 10
        timings = []
        for owner, first, end in (
            (customer, 0, initial_files),
            (other, files, 2 * files),
            (customer, initial_files, files),
        ):
            say(f"generating metadata for {end - first:,} files …")
            common_requests.grow(database, owner, first, end)
            timings.append(_time_calls(database, customer, repeats))
        return timings


def _time_calls(database: Meta, person: Caller, repeats: int) -> Figures:
    return {
        name: statistics.median(database.run(_time_ms, call) for _ in range(repeats))
        for name, call in common_requests.calls(person, PAGE).items()
    }


def _time_ms(call: Callable[[], object]) -> float:
    began = time.perf_counter()
    call()
    return (time.perf_counter() - began) * 1000
