"""Measure size and start-up time for the single-file executable, the folder executable and the Python source.

The three variants take turns, in a different order each round, so a temporary slowdown of the machine doesn't skew the
comparison. The results are the median times and their ratios to the Python variant. The first round is discarded
because the caches are still cold.

  help        `cloudgrpc --help`
  ls          `cloudgrpc shell ls` in an empty drive, with a running gateway
  gateway     from launch until the gateway reports that it's listening, with an existing database
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING

import build
from environment import PYTHON, ROOT

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc.client.session import SessionStore, SignIn
from support.clusters.cluster import LocalCluster
from support.processes.environment import clean_environment
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable

VARIANTS = {
    "one file": [str(build.FILE)],
    "folder": [str(build.folder() / "cloudgrpc")],
    "Python": [str(PYTHON), "-m", "cloudgrpc"],
}

# The start of the line that the gateway prints when it's ready.
READY_PREFIX = "  listens on"

PATIENCE_S = 60


@dataclass(frozen=True)
class StartupTime:
    """The median time in seconds of each variant, for the command named by `what`."""

    what: str
    seconds: dict[str, float]

    def ratio(self, variant: str) -> float:
        return self.seconds[variant] / self.seconds["Python"]


def measure_sizes() -> dict[str, int]:
    """Return the size of each form in bytes, and the size of the folder's archive, which is what users download."""
    files = (path for path in build.folder().rglob("*") if path.is_file() and not path.is_symlink())
    return {
        "one file": build.FILE.stat().st_size,
        "folder": sum(path.stat().st_size for path in files),
        "folder as .tar.gz": build.archive().stat().st_size,
    }


def measure(rounds: int) -> list[StartupTime]:
    with tempfile.TemporaryDirectory(prefix="cloudgrpc-start-") as name:
        folder = Path(name)
        home = folder / "config" / "cloudgrpc"
        environment = {**clean_environment(), "XDG_CONFIG_HOME": str(home.parent)}
        cluster = LocalCluster(folder / "cluster", nodes=1, as_deployed=True)
        try:
            cluster.start()
            user = cluster.enroll("start@example.com")
            SessionStore(home).remember(cluster.address, SignIn(user.email, user.token))
            ls = ["shell", "--gateway", cluster.address, "ls"]
            return [
                StartupTime(
                    "help",
                    _measure_alternately(
                        rounds, lambda variant: _time_command(variant, ["--help"], folder, environment)
                    ),
                ),
                StartupTime(
                    "ls", _measure_alternately(rounds, lambda variant: _time_command(variant, ls, folder, environment))
                ),
                StartupTime(
                    "gateway",
                    _measure_alternately(rounds, lambda variant: _time_gateway_start(variant, folder, environment)),
                ),
            ]
        finally:
            cluster.close()


def _measure_alternately(rounds: int, measure_once: Callable[[str], float]) -> dict[str, float]:
    timings: dict[str, list[float]] = {variant: [] for variant in VARIANTS}
    order = list(VARIANTS)
    for _ in range(rounds + 1):
        for variant in order:
            timings[variant].append(measure_once(variant))
        order = [*order[1:], order[0]]
    return {variant: median(seconds[1:]) for variant, seconds in timings.items()}


def _time_command(variant: str, words: list[str], folder: Path, environment: dict[str, str]) -> float:
    started = time.perf_counter()
    subprocess.run(
        [*VARIANTS[variant], *words],
        cwd=folder,
        env=environment,
        stdout=subprocess.DEVNULL,
        check=True,
        timeout=PATIENCE_S,
    )
    return time.perf_counter() - started


def _time_gateway_start(variant: str, folder: Path, environment: dict[str, str]) -> float:
    args = ["gateway", "--port", str(free_port()), "--data-dir", str(folder / variant)]
    started = time.perf_counter()
    with subprocess.Popen(
        [*VARIANTS[variant], *args],
        cwd=folder,
        env={**environment, "PYTHONUNBUFFERED": "1"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as gateway:
        assert gateway.stdout  # noqa: S101 - the process was started with a pipe
        try:
            if not any(line.startswith(READY_PREFIX) for line in gateway.stdout):
                raise RuntimeError(f"the gateway of {variant} ended before it listened")
            return time.perf_counter() - started
        finally:
            os.kill(gateway.pid, signal.SIGTERM)


def show(starts: list[StartupTime], size_by_variant: dict[str, int]) -> None:
    from rich.console import Console
    from rich.table import Table

    table = Table(title="median time (in brackets: relative to running from source)")
    for heading in ("", *VARIANTS):
        table.add_column(heading, justify="right" if heading else "left")
    for start in starts:
        cells = [f"{start.seconds[variant] * 1000:,.0f} ms ({start.ratio(variant):.1f})" for variant in VARIANTS]
        table.add_row(start.what, *cells)
    console = Console(width=None if sys.stdout.isatty() else 100)
    console.print(table)
    console.print(
        "size: " + ", ".join(f"{name} {size / 1e6:.1f} MB" for name, size in size_by_variant.items()), markup=False
    )
