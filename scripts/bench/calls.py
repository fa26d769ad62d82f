"""Measure what a customer's usual calls cost the database in a drive ten times as large, on both engines.

The drive grows twice: by the files of another customer, and then by the customer's own. They exist only as generated
rows. A time is that of the call's transaction, without gRPC, which would add the same to each and hide a growth.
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
from cloudgrpc.meta import db, schema
from support.metadata import usual_calls
from support.metadata.meta_database import MASTER_KEYS, Meta, sealing_with
from support.reaper import Reaper
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from cloudgrpc.meta.accounts.accounts import Caller

# The values are the milliseconds of each call.
Figures = dict[str, float]

PAGE = 50


def measure(disk: Path, files: int, repeats: int) -> dict[str, list[Figures]]:
    """Return each engine's times with a tenth of `files`, with `files` of another customer, and with as many own."""
    with ExitStack() as cleanup:
        server = Postgres(cleanup.enter_context(closing(Reaper())))
        cleanup.callback(server.stop)
        cleanup.enter_context(sealing_with(MASTER_KEYS))
        place = server.fresh_database()
        postgres = config.Database(host=place.host, port=place.port, name=place.name, user=place.user)
        engines = {"SQLite": config.Database(), "PostgreSQL": postgres}
        return {name: _grown(settings, disk, files, repeats) for name, settings in engines.items()}


def table(engines: dict[str, list[Figures]], files: int) -> str:
    sizes = f"{files // 10:,} own files, ms | with {files:,} of others | with {files:,} own, too"
    lines = [f"| call | engine | {sizes} |", "|---" * 5 + "|"]
    for engine, (small, *larger) in engines.items():
        for name, small_ms in small.items():
            cells = " | ".join(f"{each[name]:.2f} ({each[name] / small_ms:.1f} \u00d7)" for each in larger)
            lines.append(f"| {name} | {engine} | {small_ms:.2f} | {cells} |")
    return "\n".join(lines)


def _grown(settings: config.Database, disk: Path, files: int, repeats: int) -> list[Figures]:
    with closing(Meta(db.open_database(settings, disk))) as database:
        database.run(schema.migrate)
        database.run(schema.cluster_id)
        person = usual_calls.customer(database)
        other = usual_calls.customer(database)
        few = files // 10
        found = []
        for owner, first, end in ((person, 0, few), (other, files, 2 * files), (person, few, files)):
            say(f"generating the rows of {end - first:,} files …")
            usual_calls.grow(database, owner, first, end)
            found.append(_times(database, person, repeats))
        return found


def _times(database: Meta, person: Caller, repeats: int) -> Figures:
    return {
        name: statistics.median(database.run(_time_ms, call) for _ in range(repeats))
        for name, call in usual_calls.calls(person, PAGE).items()
    }


def _time_ms(call: Callable[[], object]) -> float:
    began = time.perf_counter()
    call()
    return (time.perf_counter() - began) * 1000
