"""Tests that a save needs few round trips, which decide its speed when PostgreSQL is on another machine."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace

from support.clients.dav_client import DavClient
from support.clusters.cluster import LocalCluster
from support.metadata.database_trips import MAX_TRIPS, count_save_trips
from support.servers.tcp_proxy import TcpProxy


def test_saves_stay_within_round_trip_budgets(postgres_database, tmp_path):
    with TcpProxy(postgres_database.port) as proxy:
        database = replace(postgres_database, port=proxy.port)
        with closing(LocalCluster(tmp_path, 2, database=database, production=True)) as cluster:
            app = DavClient(cluster.start().enroll("anna@example.org"), "/remote.php/webdav", for_device=True)
            for name, limit in MAX_TRIPS.items():
                cluster.wait(
                    lambda name=name, limit=limit: 0 < count_save_trips(app, proxy)[name] <= limit,
                    what=f"{name} within {limit} round trips",
                )
