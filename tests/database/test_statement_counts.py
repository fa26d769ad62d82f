"""Tests that common requests need few PostgreSQL statements, and that hardly any of them have to be replanned."""

from __future__ import annotations

import time
from contextlib import closing

import pytest

from support.clusters.cluster import LocalCluster
from support.metadata.statement_counts import IDLE, TARGET_COUNTS, CountingPostgres, prepare_typical_requests

pytestmark = pytest.mark.slow

MAINTENANCE_INTERVAL_S = 5


@pytest.fixture
def counting_postgres(postgres):
    server = CountingPostgres(postgres.reaper)
    yield server
    server.stop()


def test_common_requests_and_idle_gateway_stay_within_statement_budgets(counting_postgres, tmp_path):
    with closing(LocalCluster(tmp_path, 2, database=counting_postgres.fresh_database(), production=True)) as cluster:
        for name, request in prepare_typical_requests(cluster.start()).items():

            def is_within_budget(request=request, budget=TARGET_COUNTS[name]):
                counts = counting_postgres.count_statements(request)
                return 0 < counts.statements <= budget.statements and counts.planned <= budget.planned

            # Maintenance and the first use of a connection can only increase a count, so the lowest count is the true
            # cost of the request.
            cluster.wait(is_within_budget, what=f"{name} within {TARGET_COUNTS[name]}")

        def is_idle_within_budget():
            counts = counting_postgres.count_statements(lambda: time.sleep(2 * MAINTENANCE_INTERVAL_S))
            return all(
                count <= budget * 2 * MAINTENANCE_INTERVAL_S
                for count, budget in zip(counts, TARGET_COUNTS[IDLE], strict=True)
            )

        cluster.wait(is_idle_within_budget, 300, f"{IDLE} within {TARGET_COUNTS[IDLE]}")
