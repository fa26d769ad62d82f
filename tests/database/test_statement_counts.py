"""Tests that common requests need few PostgreSQL statements, and that hardly any of them have to be replanned."""

from __future__ import annotations

import time
from contextlib import closing

import pytest

from support.cluster import Cluster
from support.statement_counts import AIMS, IDLE, CountingPostgres, usual_requests

pytestmark = pytest.mark.slow

ROUND_S = 5


@pytest.fixture
def counting(postgres):
    server = CountingPostgres(postgres.reaper)
    yield server
    server.stop()


def test_a_poll_a_screen_of_photos_a_save_and_an_idle_second_keep_to_their_counts(counting, tmp_path):
    with closing(Cluster(tmp_path, 2, database=counting.fresh_database(), production=True)) as cluster:
        for name, request in usual_requests(cluster.start()).items():

            def is_within_aim(request=request, aim=AIMS[name]):
                counts = counting.counts_of(request)
                return 0 < counts.statements <= aim.statements and counts.planned <= aim.planned

            # Maintenance and the first use of a connection can only increase a count, so the lowest count is the true
            # cost of the request.
            cluster.wait(is_within_aim, what=f"{name} within {AIMS[name]}")

        def is_resting():
            counts = counting.counts_of(lambda: time.sleep(2 * ROUND_S))
            return all(count <= aim * 2 * ROUND_S for count, aim in zip(counts, AIMS[IDLE], strict=True))

        cluster.wait(is_resting, 300, f"{IDLE} within {AIMS[IDLE]}")
