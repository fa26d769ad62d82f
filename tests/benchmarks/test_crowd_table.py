"""Test that the crowd benchmark's tables only make claims that the simulated evening supports."""

from __future__ import annotations

import pytest

from bench.crowd_table import ROWS, format_tables
from bench.results import BEFORE, OURS, DeploymentResults

pytestmark = pytest.mark.quick

EVENING = {
    "gateway_cores": 0.2,
    "whole_cores": 0.5,
    "nodes_cores": 0.1,
    "empty_cores": 0,
    "empty_gateway_cores": 0,
    "empty_database_cores": 0,
    "busy_percent": 40,
    "failures": 0,
    "mbit_s": 160,
    "gateway_mb": 400,
    "others_mb": 200,
}
SERVERS_HEADER = "| customers | cores | memory |"


def render_tables(ours: dict[str, float], baseline_failures: int = 0, gateways: int = 1) -> str:
    """Return the tables for an evening with 1,000 accounts, where the baseline gateway used half a core."""
    results = DeploymentResults()
    for row, value in (EVENING | ours).items():
        results.record(row, OURS, value)
    results.record("gateway_cores", BEFORE, 0.5)
    results.record("mbit_s", BEFORE, 160)
    results.record("failures", BEFORE, baseline_failures)
    return format_tables(results.figures(ROWS), accounts=1000, baseline="old", gateways=gateways)


def test_cpu_target_is_not_to_exceed_baseline() -> None:
    assert "| ≤ 1 of old: 0.40 |" in render_tables({})
    assert "| ≤ 1 of old: 1.20, **missed** |" in render_tables({"gateway_cores": 0.6})


def test_failed_requests_miss_targets_and_omit_server_sizing() -> None:
    text = render_tables({"failures": 1})
    assert "**not shown**, because requests to CloudGrpc failed" in text
    assert "| ≤ 0, **missed** |" in text
    assert SERVERS_HEADER not in text


def test_failed_baseline_requests_omit_comparison_but_keep_server_sizing() -> None:
    text = render_tables({}, baseline_failures=1)
    assert "**not shown**, because requests to old failed" in text
    assert SERVERS_HEADER in text


def test_server_sizing_warns_if_machine_was_saturated() -> None:
    assert "saturated" not in render_tables({})
    assert "saturated" in render_tables({"busy_percent": 99})


def test_saturated_gateway_is_reported_even_if_other_cores_are_idle() -> None:
    assert "A gateway was saturated" in render_tables({"gateway_cores": 0.98, "whole_cores": 1.3, "busy_percent": 20})

    two_gateways = {"gateway_cores": 1.2, "whole_cores": 1.5, "busy_percent": 20}
    assert "A gateway was saturated" in render_tables(two_gateways | {"busiest_cores": 0.95}, gateways=2)
    assert "saturated" not in render_tables(two_gateways | {"busiest_cores": 0.6}, gateways=2)


def test_cpu_target_is_not_met_on_saturated_machine() -> None:
    assert "**not shown**, because the machine was saturated" in render_tables({"busy_percent": 99})


def test_cpu_target_is_not_met_with_less_throughput_than_baseline() -> None:
    assert "**not shown**, because CloudGrpc moved less data" in render_tables({"mbit_s": 80})
    assert "| ≤ 1 of old: 0.40 |" in render_tables({"mbit_s": 155})


def test_server_sizing_includes_postgresql() -> None:
    text = render_tables({"whole_cores": 0.8, "database_cores": 0.3, "database_mb": 1600}, gateways=2)
    assert "| 10,000 | 12, with PostgreSQL and 4 gateways | 5 GB | 5.0 cores, 3,200 MB |" in text


def test_server_sizing_does_not_scale_idle_load() -> None:
    text = render_tables({"empty_cores": 0.2, "empty_gateway_cores": 0.1})
    assert "| 10,000 | 4, with PostgreSQL and 2 gateways |" in text
