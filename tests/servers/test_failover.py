"""Kill gateways, nodes and the primary database under load. Every acknowledged write must be stored exactly once."""

from __future__ import annotations

import itertools
import random
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import pytest

from support.clients.busy_user import BusyUser
from support.clusters.acknowledged_files import RECOUNT_SQL, seeded_rng
from support.faults.backdating import execute
from support.processes.program import FAULTS, HOST, free_port
from support.servers.campay_sandbox import SandboxServer
from support.servers.pgbouncer import pooled
from support.servers.postgres import Postgres

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster
    from support.servers.s3 import S3Server

pytestmark = pytest.mark.slow

LAUNCHER = FAULTS / "failover_launcher.py"
NODES = ("node1", "node2", "node3", "node4")
STARTER_BYTES = 250 << 20
START_TIMEOUT_S = 90  # allows for a busy machine
FAULT_INTERVAL_S = 5


class FailoverCluster:
    """Two gateways with default intervals, four nodes, and a primary and standby database.

    The second gateway connects through connection poolers.
    """

    def __init__(
        self, make_cluster: Callable[..., LocalCluster], primary: Postgres, folder: Path, stack: ExitStack
    ) -> None:
        self.primary = primary
        self._stack = stack
        stack.callback(primary.stop)
        self.database = primary.fresh_database()
        self.standby = primary.standby()
        stack.callback(self.standby.stop)
        self.campay = stack.enter_context(SandboxServer())
        direct = [self.database, replace(self.database, port=self.standby.port)]
        self.gateways = [
            make_cluster(
                start=False,
                quick=False,
                capacity_gb=500,
                database=self.database,
                database_host=",".join(f"{HOST}:{server.port}" for server in servers),
                web_port=free_port(),
                payments_look_s=1,
                **self.campay.variables(),
            )
            for servers in (direct, [stack.enter_context(pooled(server, folder)) for server in direct])
        ]
        self.first, second = self.gateways
        self.addresses = [gateway.address for gateway in self.gateways]
        self._start_gateway(self.first)
        shutil.copytree(self.first.data / "secrets", second.data / "secrets")
        self._start_gateway(second)

    def start_nodes(self, s3: S3Server) -> None:
        """Start the nodes. The last node uses the object store."""
        for node_id in NODES:
            options = s3.node_arguments(s3.new_url()) if node_id == NODES[-1] else {"more_words": []}
            options["more_words"] += ["--gateway", ",".join(self.addresses)]
            self.first.start_node(node_id, **options)

    def faults(self, rng: random.Random) -> Iterator[Callable[[Callable[[], None]], None]]:
        """Yield functions that kill a component, call the given callback, and then restore the component.

        Each group of four includes every kind of fault.
        """
        for node_id in itertools.cycle(reversed(NODES)):
            gateways = [partial(self._kill_gateway, gateway) for gateway in self.gateways]
            yield from rng.sample([self._kill_primary, partial(self._kill_node, node_id), *gateways], 4)

    def _start_gateway(self, cluster: LocalCluster) -> None:
        cluster.wait_ready(cluster.start_gateway(LAUNCHER, ready=False), cluster.port, START_TIMEOUT_S)

    def _kill_gateway(self, cluster: LocalCluster, meanwhile: Callable[[], None]) -> None:
        cluster.kill_gateway()
        meanwhile()
        self._start_gateway(cluster)

    def _kill_node(self, node_id: str, meanwhile: Callable[[], None]) -> None:
        self.first.kill(node_id)
        meanwhile()
        self.first.node(node_id).start()
        self.first.wait(lambda: "joined" in self.first.node(node_id).output, START_TIMEOUT_S, f"{node_id} back")

    def _kill_primary(self, meanwhile: Callable[[], None]) -> None:
        self.primary.kill()
        self.standby.promote()
        old_primary, self.primary = self.primary, self.standby
        old_primary.stop()
        self.first.database = replace(self.database, port=self.primary.port)
        meanwhile()
        self.standby = self.primary.standby(old_primary.port)
        self._stack.callback(self.standby.stop)


@pytest.mark.parametrize(
    ("seconds", "people", "pause_s"),
    [
        pytest.param(60, 2, 1.0, id="one minute", marks=pytest.mark.timeout(500)),
        pytest.param(600, 6, 0.5, id="ten minutes", marks=[pytest.mark.soak, pytest.mark.timeout(1800)]),
    ],
)
@pytest.mark.release
def test_acknowledged_writes_survive_failure_of_any_component(
    *,
    make_cluster: Callable[..., LocalCluster],
    postgres: Postgres,
    s3: S3Server,
    tmp_path: Path,
    seconds: int,
    people: int,
    pause_s: float,
) -> None:
    rng = seeded_rng()
    with ExitStack() as stack:
        site = FailoverCluster(make_cluster, Postgres(postgres.reaper), tmp_path, stack)
        site.start_nodes(s3)
        friend = site.first.enroll("friend@example.org").email
        users = []
        for number in range(people):
            addresses = ",".join(site.addresses[:: -1 if number % 2 else 1])
            user = BusyUser(
                site.first.enroll(f"user{number}@example.org"), addresses, friend, random.Random(rng.random())
            )
            users.append(stack.enter_context(closing(user)))
        run_with_faults(site, users, rng, seconds, pause_s)
        check_payments(site, users)
        for user in users:
            user.check()
        check_totals(site.first, START_TIMEOUT_S + seconds)
        assert site.first.rows(f"SELECT 1 FROM copy WHERE node_id = '{NODES[-1]}'"), "the object store got nothing"
    for kind in ("files", "shares", "links", "payments"):
        print(kind, count := sum(len(getattr(user, kind)) for user in users))
        assert count, f"no {kind} were acknowledged"
    for gateway in site.gateways:
        assert "Traceback" not in gateway.gateway.err.read_text()


def run_with_faults(
    site: FailoverCluster, users: list[BusyUser], rng: random.Random, seconds: int, pause_s: float
) -> None:
    stop, ends_s = threading.Event(), time.monotonic() + seconds

    def has_everybody_written(since_s: float) -> bool:
        for future in futures:
            if future.done():
                future.result()
        return all(user.wrote_s > since_s for user in users)

    def wait_for_writes() -> None:
        began_s = time.monotonic()
        site.first.wait(partial(has_everybody_written, began_s), START_TIMEOUT_S, "an upload by every user")
        print(f"{getattr(fault, 'func', fault).__name__}: writes went on after {time.monotonic() - began_s:.1f} s")

    with ThreadPoolExecutor(len(users)) as threads:
        futures = [threads.submit(user.work, stop, pause_s) for user in users]
        try:
            for number, fault in enumerate(site.faults(rng), 1):
                next_s = time.monotonic() + FAULT_INTERVAL_S
                fault(wait_for_writes)
                time.sleep(max(next_s - time.monotonic(), 0))
                if number >= 4 and time.monotonic() > ends_s:
                    break
        finally:
            stop.set()
    for future in futures:
        future.result()


def check_totals(cluster: LocalCluster, seconds: float) -> None:
    """Check that one audit pass makes the incrementally updated totals match a full scan."""
    stored_totals = "SELECT holders, chunks, size_bytes FROM total_tally WHERE chunks <> 0"
    scanned = """SELECT holders, COUNT(*), SUM(length) FROM (
        SELECT length, (SELECT COALESCE(STRING_AGG(node_id, ',' ORDER BY node_id), '') FROM copy
            WHERE copy.chunk_id = chunk.chunk_id AND state = 'good') AS holders
        FROM chunk WHERE unreferenced_at IS NULL) held GROUP BY holders"""

    def agree() -> bool:
        asked = "(SELECT repair_asked_at FROM cluster)"
        if cluster.rows(f"SELECT 1 FROM audit_range WHERE counted_at < {asked}"):
            return False
        if cluster.rows(f"({stored_totals} EXCEPT {scanned}) UNION ALL ({scanned} EXCEPT {stored_totals})"):
            execute(cluster, f"UPDATE cluster SET repair_asked_at = {time.time_ns() // 1000}")  # starts a fast pass
            return False
        return True

    cluster.wait(agree, seconds, "totals that equal a full scan")
    assert cluster.rows(stored_totals)


def check_payments(site: FailoverCluster, users: list[BusyUser]) -> None:
    """Check that each payment Campay collected added storage exactly once, and that the accounting is correct."""
    cluster = site.first
    execute(cluster, "UPDATE payment SET look_at = 1 WHERE state = 'processing'")
    completed = "SELECT account_id FROM payment WHERE state = 'completed'"
    collected = site.campay.sandbox.transactions
    cluster.wait(
        lambda: len(cluster.rows(completed)) == len(collected), START_TIMEOUT_S, "storage for all that was paid"
    )
    for busy in users:
        is_own = f"account_id = '{busy.user.user_id}'"
        stored = [
            payment_id
            for (payment_id,) in cluster.rows(f"SELECT payment_id FROM payment WHERE {is_own} ORDER BY created_at")
        ]
        assert busy.payments in (stored, stored[:-1])  # the last response may have been lost
        bought = len(cluster.rows(f"{completed} AND {is_own}")) * STARTER_BYTES
        assert cluster.rows(f"SELECT quota_bytes FROM account WHERE {is_own}") == [(busy.first_quota + bought,)]
    for email, used, reserved, *recounted in cluster.rows(RECOUNT_SQL):
        assert [used, reserved] == recounted, email
