"""Test that the crowd benchmark's tables only make claims that the simulated evening supports."""

from __future__ import annotations

import pytest

from bench.crowd_table import BEFORE, ROWS, tables
from bench.results import OURS, Results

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
SERVERS = "| customers | cores | memory |"


def printed(ours: dict[str, float], baseline_failures: int = 0, gateways: int = 1) -> str:
    """Return the tables for an evening with 1,000 accounts, where the baseline gateway used half a core."""
    results = Results()
    for row, value in (EVENING | ours).items():
        results.note(row, OURS, value)
    results.note("gateway_cores", BEFORE, 0.5)
    results.note("mbit_s", BEFORE, 160)
    results.note("failures", BEFORE, baseline_failures)
    return tables(results.figures(ROWS), accounts=1000, baseline="old", gateways=gateways)


def test_the_cpu_aim_is_no_more_than_the_baseline() -> None:
    assert "| ≤ 1 of old: 0.40 |" in printed({})
    assert "| ≤ 1 of old: 1.20, **missed** |" in printed({"gateway_cores": 0.6})


def test_an_evening_with_failed_requests_meets_no_aim_and_sizes_no_server() -> None:
    text = printed({"failures": 1})
    assert "**not shown**, because requests to CloudGrpc failed" in text
    assert "| ≤ 0, **missed** |" in text
    assert SERVERS not in text


def test_a_baseline_with_failed_requests_is_not_compared_but_our_servers_are_sized() -> None:
    text = printed({}, baseline_failures=1)
    assert "**not shown**, because requests to old failed" in text
    assert SERVERS in text


def test_servers_from_a_saturated_machine_carry_a_warning() -> None:
    assert "saturated" not in printed({})
    assert "saturated" in printed({"busy_percent": 99})


def test_a_saturated_gateway_is_reported_even_if_other_cores_are_idle() -> None:
    assert "A gateway was saturated" in printed({"gateway_cores": 0.98, "whole_cores": 1.3, "busy_percent": 20})

    two_gateways = {"gateway_cores": 1.2, "whole_cores": 1.5, "busy_percent": 20}
    assert "A gateway was saturated" in printed(two_gateways | {"busiest_cores": 0.95}, gateways=2)
    assert "saturated" not in printed(two_gateways | {"busiest_cores": 0.6}, gateways=2)


def test_a_saturated_evening_does_not_meet_the_cpu_aim() -> None:
    assert "**not shown**, because the machine was saturated" in printed({"busy_percent": 99})


def test_an_evening_that_moved_less_data_than_the_baseline_does_not_meet_the_cpu_aim() -> None:
    assert "**not shown**, because CloudGrpc moved less data" in printed({"mbit_s": 80})
    assert "| ≤ 1 of old: 0.40 |" in printed({"mbit_s": 155})


def test_servers_include_the_share_of_postgresql() -> None:
    text = printed({"whole_cores": 0.8, "database_cores": 0.3, "database_mb": 1600}, gateways=2)
    assert "| 10,000 | 12, with PostgreSQL and 4 gateways | 5 GB | 5.0 cores, 3,200 MB |" in text


def test_the_work_of_an_empty_evening_is_not_multiplied() -> None:
    text = printed({"empty_cores": 0.2, "empty_gateway_cores": 0.1})
    assert "| 10,000 | 4, with PostgreSQL and 2 gateways |" in text
