"""Collect the benchmark results for a deployment, and format them as the table in the manual."""

from __future__ import annotations

from collections import defaultdict
from contextlib import contextmanager
from dataclasses import dataclass
from statistics import median
from typing import TYPE_CHECKING

import environment

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

OURS = "CloudGrpc"
SERVE = "default `serve`"
BEFORE = "before"
SEAWEEDFS = "SeaweedFS"
MINIO = "MinIO"
CURL = "curl"
ONE_BY_ONE = "`download -r`"
COLUMNS = (OURS, SEAWEEDFS, MINIO)


@dataclass(frozen=True)
class DeploymentResultRow:
    """A row of the results table.

    `aim` is the target ratio of our result to the best other result. `is_cost` means that lower is better.
    """

    title: str
    digits: int
    aim: float
    is_cost: bool = False


ROWS = {
    "up": DeploymentResultRow("{size} upload, MiB/s", 0, 1),
    "down": DeploymentResultRow("{size} download, MiB/s", 0, 1),
    "small_up": DeploymentResultRow("uploading {files:,} 4 KiB files, files/s", 0, 1),
    "small_down": DeploymentResultRow("downloading them, files/s", 0, 1),
    "up_cpu": DeploymentResultRow("server CPU for uploads, s/GiB", 1, 1, is_cost=True),
    "down_cpu": DeploymentResultRow("server CPU for downloads, s/GiB", 1, 1, is_cost=True),
    "zip": DeploymentResultRow("server CPU to zip {zipped:,} small files, s", 2, 2, is_cost=True),
    "shell_up": DeploymentResultRow("high latency: {far_size} shell upload, Mbit/s", 1, 0.9),
    "shell_down": DeploymentResultRow("high latency: shell download, Mbit/s", 1, 0.9),
    "page_up": DeploymentResultRow("high latency: web app upload, Mbit/s", 1, 0.9),
    "page_down": DeploymentResultRow("high latency: web app download, Mbit/s", 1, 0.9),
}


class DeploymentResults:
    def __init__(self) -> None:
        self.failures: list[str] = []
        self._rounds = defaultdict[tuple[str, str], list[float]](list)

    def record(self, row: str, system: str, value: float) -> None:
        self._rounds[row, system].append(value)
        environment.say(f"  {row}, {system}: {value:,.2f}")

    @contextmanager
    def attempt(self, what: str) -> Iterator[None]:
        """Record an exception from the block instead of raising it, so that the other measurements still run."""
        try:
            yield
        except Exception as error:  # noqa: BLE001 - whatever a peer or a browser does
            self.failures.append(f"{what}: {error}")
            environment.say(f"  failed: {self.failures[-1]}")

    def figures(self, rows: Collection[str] = ROWS) -> dict[str, dict[str, float]]:
        """Return the median of the rounds, keyed by row and then by system."""
        figures: dict[str, dict[str, float]] = {row: {} for row in rows}
        for (row, system), values in self._rounds.items():
            if row in rows:
                figures[row][system] = median(values)
        return figures

    def table(self, baseline: str = "", **facts: object) -> str:
        baseline_headings = [baseline, f"ratio to {baseline}"] if baseline else []
        headings = ["as deployed", *COLUMNS, *baseline_headings, "compared with", "ratio", "target ratio"]
        lines = [headings, ["---"] * len(headings)]
        serve_lines = []
        for key, figures in self.figures().items():
            title = ROWS[key].title.format(**facts)
            if SERVE in figures:
                peers = {system: value for system, value in figures.items() if system in COLUMNS}
                serve_figures = peers | {OURS: figures.pop(SERVE)}
                serve_lines.append([f"{SERVE}: {title}", *_format_cells(ROWS[key], serve_figures, baseline)])
            lines.append([title, *_format_cells(ROWS[key], figures, baseline)])
        return "\n".join(f"| {' | '.join(cells)} |" for cells in lines + serve_lines)


def _format_cells(row: DeploymentResultRow, figures: dict[str, float], baseline: str) -> list[str]:
    formatted = {system: f"{value:,.{row.digits}f}" for system, value in figures.items()}
    cells = [formatted.get(system, "") for system in COLUMNS]
    if baseline:
        before = figures.get(BEFORE)
        cells += [formatted[BEFORE], f"{figures[OURS] / before:.2f}"] if before and OURS in figures else ["", ""]
    target = f"{'≤' if row.is_cost else '≥'} {row.aim:g}"
    others = {system: value for system, value in figures.items() if system not in {OURS, BEFORE} and value}
    if OURS not in figures or not others:
        return [*cells, "", "", target]
    best = (min if row.is_cost else max)(others, key=others.__getitem__)
    ratio = round(figures[OURS] / others[best], 2)
    is_met = ratio <= row.aim if row.is_cost else ratio >= row.aim
    compared = best if best in COLUMNS else f"{best}: {formatted[best]}"
    return [*cells, compared, f"{ratio:.2f}", target if is_met else f"{target}, **missed**"]
