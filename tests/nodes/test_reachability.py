"""Test that a copy only counts while the cluster can read it, regardless of the node's heartbeats."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.config import Cluster as Settings
from cloudgrpc.config import Upkeep
from cloudgrpc.errors import NodeIdTaken
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats
from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
from cloudgrpc.gateway.actions.replication.scrub import MAX_STALLS, ChunkScrubber
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.process.data_folder import UPGRADE_TEST_MARKER
from support.faults.backdating import execute
from support.metadata.meta_database import GB, node_registration
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster
    from support.metadata.meta_database import Meta

HOUR = 3_600_000_000

ONE_COPY = overcommit.OvercommitPolicy(0, 1, 1)


def is_online(database: Meta) -> bool:
    return database.read(nodes.list_nodes)[0].is_online


def test_unreachable_node_comes_back_only_after_responding(database: Meta) -> None:
    database.add_node("node1")
    assert database.run(nodes.mark_unreachable, "node1", HOUR, HOUR)
    since = database.read(nodes.list_nodes)[0].offline_since_at
    assert not database.run(nodes.record_heartbeat, "node1", "folder of node1", 0, 0, is_read_only=False)
    database.add_node("node1")
    assert not database.run(nodes.record_probe_response, "node1", "another folder")
    with pytest.raises(NodeIdTaken):
        database.run(nodes.register, node_registration("node1", "another folder"), HOUR)
    assert (is_online(database), database.read(nodes.list_nodes)[0].offline_since_at) == (False, since)
    assert database.read(overcommit.compute_limit_bytes, ONE_COPY) == 0

    assert database.run(nodes.record_probe_response, "node1", "folder of node1")
    assert not database.run(nodes.mark_unreachable, "node1", HOUR, HOUR)
    assert database.read(overcommit.compute_limit_bytes, ONE_COPY) == GB
    assert (database.events("node.unreachable"), database.events("node.returned")) == (1, 1)


def test_node_without_heartbeats_is_not_marked_unreachable(database: Meta) -> None:
    database.add_node("node1")
    database.age("node", "last_heartbeat_at", 2 * HOUR)
    assert not database.run(nodes.mark_unreachable, "node1", HOUR, HOUR)


@pytest.mark.parametrize("way", ["heartbeat", "restart", "new disk"])
def test_returning_node_is_not_marked_unreachable_for_time_offline(database: Meta, way: str) -> None:
    database.add_node("node1")
    database.set_offline("node1")
    again = node_registration("node1", "another folder" if way == "new disk" else "")
    if way == "heartbeat":
        database.run(nodes.record_heartbeat, "node1", again.instance_id, 0, 0, is_read_only=False, silence_us=HOUR)
    else:
        database.run(nodes.register, again, HOUR)
    assert not database.run(nodes.mark_unreachable, "node1", HOUR, 2 * HOUR)

    database.age("node", "answered_at", HOUR + 1)
    database.run(nodes.register, again, HOUR)
    assert database.run(nodes.mark_unreachable, "node1", HOUR, 2 * HOUR), "registering again gains it no time"


def test_single_partitioned_gateway_does_not_take_node_offline(database: Meta) -> None:
    database.add_node("node1")
    now = [0.0]

    async def run() -> None:
        closed = RemoteStore("node1", HOST, free_port(), FakeSecret(), 5)
        cut_off = NodeRegistry(database.database, Settings(), "", NodeStats(lambda: now[0]), lambda _: closed)
        await database.database.run(nodes.record_probe_response, "node1", "folder of node1")  # answered another gateway
        while not cut_off.health((await cut_off.view())["node1"]).is_unreachable:
            now[0] += 20
            await cut_off.probe()
        assert await cut_off.find_reachable_elsewhere() == {"node1"}

        await asyncio.to_thread(database.age, "node", "answered_at", HOUR)
        cut_off.invalidate_view()
        await cut_off.probe()
        assert not (await cut_off.view())["node1"].is_online
        await cut_off.close()

    asyncio.run(run())


def test_partitioned_gateway_does_not_fail_node_proofs(database: Meta) -> None:
    database.add_node("pool")
    database.put(database.enroll(1000), "a", 10, 10)
    database.sql("UPDATE node SET inventory_at = 1, proved_at = 1")
    now = [0.0]

    async def run() -> None:
        closed = RemoteStore("pool", HOST, free_port(), FakeSecret(), 5)
        settings = Settings(proof_s=1e-9, offline_after_s=3600)
        cut_off = NodeRegistry(database.database, settings, "", NodeStats(lambda: now[0]), lambda _: closed)
        await database.database.run(nodes.record_probe_response, "pool", "folder of pool")  # answered another gateway
        while not await cut_off.find_reachable_elsewhere():
            now[0] += 1000
            await cut_off.probe()
        scrub = ChunkScrubber(database.database, cut_off, Upkeep(), lambda: 0, ProcessMetrics())
        for _ in range(2 * MAX_STALLS):
            await scrub.run_proofs()
        await cut_off.close()

    asyncio.run(run())
    assert database.rows("SELECT DISTINCT state FROM copy") == [("good",)]


@pytest.mark.parametrize(("attempts", "state"), [(2 * MAX_STALLS, "good"), (288, "bad")])
def test_node_that_never_responds_fails_proof_only_after_a_day_online(
    database: Meta, attempts: int, state: str
) -> None:
    database.add_node("pool")
    database.put(database.enroll(1000), "a", 10)
    database.sql("UPDATE node SET inventory_at = 1, proved_at = 1")

    async def run() -> None:
        closed = RemoteStore("pool", HOST, free_port(), FakeSecret(), 5)
        known = NodeRegistry(database.database, Settings(proof_s=1e-9), "", NodeStats(), lambda _: closed)
        scrub = ChunkScrubber(database.database, known, Upkeep(), lambda: 0, ProcessMetrics())
        for _ in range(attempts):
            await scrub.run_proofs()
        await known.close()

    asyncio.run(run())
    assert database.rows("SELECT DISTINCT state FROM copy") == [(state,)]
    assert not database.events("node.distrusted")


class FakeSecret:
    current, accepted = "secret", ("secret",)


@pytest.mark.slow
def test_unreadable_node_with_heartbeats_is_reported_and_repaired(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=3, upkeep_repair_delay_s=600)
    user = cluster.enroll("anna@example.org")
    while not cluster.chunk_files("node1"):
        user.upload(os.urandom(4).hex(), os.urandom(1000))
    held = set(cluster.chunk_files("node1"))

    def admin(*words: str) -> tuple[int, dict]:
        done = cluster.run("admin", "--gateway", cluster.address, "--data-dir", str(cluster.data), *words, "--json")
        return done.returncode, json.loads(done.stdout)

    for_sale = admin("--status")[1]["pool"]["promisable_bytes"]
    probed = cluster.node_folder("node1") / "ff"
    probed.rename(probed.with_name("away"))
    probed.symlink_to(probed)  # reads now fail, as they would on a failing disk
    cluster.wait(lambda: cluster.online() == ["node2", "node3"], what="node1 counting as offline")
    cluster.wait(lambda: admin("--status")[0] == 3, what="the exit code for missing copies")
    status = admin("--status")[1]
    assert status["chunks"]["missing"] == admin("check")[1]["summary"]["missing"] == len(held)
    assert status["pool"]["promisable_bytes"] == for_sale * 2 // 3
    assert any("node1 is sending heartbeats, but no gateway can read" in line for line in status["warnings"])

    execute(cluster, f"UPDATE node SET offline_since_at = offline_since_at - {HOUR} WHERE node_id = 'node1'")
    cluster.wait(lambda: all({"node2", "node3"} <= set(cluster.holders(chunk)) for chunk in held), what="repair")
    kept = {path.name for path in probed.with_name("away").iterdir()}  # a chunk ID may start with ff
    assert all(chunk in kept or "node1" in cluster.holders(chunk) for chunk in held), "repair deletes nothing"
    probed.unlink()
    probed.with_name("away").rename(probed)
    cluster.wait(lambda: len(cluster.online()) == 3, what="node1 counting again")


def test_node_with_new_disk_joins_while_upgrade_can_still_roll_back(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1)
    cluster.stop_gateway()
    cluster.kill("node1")
    (cluster.data / UPGRADE_TEST_MARKER).touch()
    cluster.start_gateway()
    shutil.rmtree(cluster.node_folder("node1"))
    cluster.start_node("node1")
    cluster.wait(lambda: cluster.online() == ["node1"])
