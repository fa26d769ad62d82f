"""Measure the CPU time of a restore on both database engines.

If there's a baseline, it writes the backup, because it couldn't read a newer one. Each restore has its own process.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from bench import releases
from bench.web import WebBenchResult
from environment import ROOT, say

# isort: split
from bench.crowd_database import DeployedPostgres

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

    from support.servers.postgres import Database

WORKER = Path(__file__).with_name("restore_worker.py")
MB = 1_000_000


class RestoreRun(NamedTuple):
    cpu_s: float
    peak_bytes: int
    rows: dict[str, int]


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    checkouts = [ROOT]
    if options.baseline:
        releases.unpack(options.baseline, disk / "baseline")
        checkouts.append(disk / "baseline")
    backup = options.backup or disk / "backup"
    if not backup.exists():
        say(f"backing up {options.rows:,} generated files …")
        _run_worker(checkouts[-1], "write", disk / "unfinished", disk, str(options.rows))
        shutil.move(disk / "unfinished", backup)

    figures = [WebBenchResult("backup: MB", backup.stat().st_size / MB)]
    if "sqlite" in options.parts:
        runs = [_restore(checkout, backup, disk, database=None) for checkout in checkouts]
        figures += _compare("SQLite", runs, options.baseline)
    if "postgres" in options.parts:
        runs = [_restore_on_new_postgres(checkout, backup, disk) for checkout in checkouts]
        figures += _compare("PostgreSQL", runs, options.baseline)
    return figures


def _compare(engine: str, runs: list[RestoreRun], baseline: str) -> Iterator[WebBenchResult]:
    ours = runs[0]
    yield WebBenchResult(f"{engine}, {ours.rows['version']:,} files: CPU s", ours.cpu_s)
    yield WebBenchResult("  peak memory of the restore process: MB", ours.peak_bytes / MB)
    if baseline:
        before = runs[1]
        if ours.rows != before.rows:
            raise RuntimeError(f"this checkout restored {ours.rows} rows, but {baseline} restored {before.rows}")
        yield WebBenchResult(f"  {baseline}: CPU s", before.cpu_s)
        yield WebBenchResult(f"  {baseline}: peak memory: MB", before.peak_bytes / MB)
        yield WebBenchResult(f"  CPU time relative to {baseline}", ours.cpu_s / before.cpu_s)


def _restore_on_new_postgres(checkout: Path, backup: Path, disk: Path) -> RestoreRun:
    """Restore on a fresh server, so that vacuuming after an earlier restore isn't counted."""
    with ExitStack() as cleanup:
        return _restore(checkout, backup, disk, DeployedPostgres.started(cleanup).fresh_database())


def _restore(checkout: Path, backup: Path, disk: Path, database: Database | None) -> RestoreRun:
    say(f"restoring on {'PostgreSQL' if database else 'SQLite'} with {checkout} …")
    settings = {name: getattr(database, name) for name in ("host", "port", "name", "user")} if database else {}
    return RestoreRun(**json.loads(_run_worker(checkout, "restore", backup, disk, json.dumps(settings))))


def _run_worker(checkout: Path, action: str, backup: Path, disk: Path, argument: str) -> str:
    folder = disk / "data"
    folder.mkdir()
    # Without -P, the modules next to the worker would shadow others with the same name.
    command = [sys.executable, "-P", str(WORKER), action, str(backup), str(folder), argument]
    env = {"PYTHONPATH": f"{checkout}:{checkout / 'tests'}", "SQLITE_TMPDIR": str(folder)}
    output = subprocess.check_output(command, env=env, text=True)
    shutil.rmtree(folder)
    return output
