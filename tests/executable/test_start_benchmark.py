"""Run the start-up time benchmark at its tiny size."""

from __future__ import annotations

import pytest

from support.runs.benchmarks import run_tiny

pytestmark = pytest.mark.executable


def test_start_benchmark_times_each_form_of_the_program() -> None:
    table = run_tiny("--only", "start")
    for command in ("help", "ls", "gateway"):
        (row,) = (line for line in table.splitlines() if f" {command} " in line)
        assert row.count(" ms ") == 3
