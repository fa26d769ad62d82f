"""Test that a node's capacity is capped by its disk and the admin's limit, and that only real storage is sold."""

from __future__ import annotations

import shutil
from contextlib import closing
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.replication.scrub import ProofResult
from cloudgrpc.errors import NodeUnknown
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import scrubs
from support.clients.admin_cli import admin, admin_json
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.metadata.meta_database import node_registration

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

GB = 1 << 30
HOUR = 3_600_000_000
TWO_COPIES = overcommit.OvercommitPolicy(0, 2, 1)


@pytest.mark.slow
def test_claimed_capacity_is_capped_by_disk_and_by_persistent_admin_limit(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, capacity_gb=0.25, **IDLE)
    cluster.start_node("box", capacity_gb=1_000_000, node_disk_grows=False)

    def box() -> dict[str, Any]:
        info: dict[str, Any] = admin_json(cluster, "--nodes")[0]
        return info

    assert GB // 2 < box()["capacity_bytes"] <= shutil.disk_usage(cluster.data).total
    assert admin_json(cluster, "--status")["pool"]["promisable_bytes"] == GB // 2 * 4
    assert admin_json(cluster, "--status")["pool"]["zone_safe_bytes"] == 0  # all nodes share one machine
    assert "of 100.0 MB" in admin(cluster, "node", "limit", "box", "100MB", "--yes")
    cluster.stop("box")
    cluster.start_node("box", capacity_gb=1000)
    assert (box()["capacity_bytes"], box()["offered_bytes"]) == (100 << 20, 1000 * GB)
    admin(cluster, "node", "limit", "box", "0GB", "--yes")
    assert (box()["capacity_bytes"], box()["limit_bytes"]) == (1000 * GB, None)
    admin(cluster, "node", "limit", "nobody", "1GB", "--yes", exit_code=NodeUnknown.exit_code)


@pytest.mark.slow
def test_node_keeps_capacity_when_disk_cannot_be_measured(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, capacity_gb=0.01, node_disk_grows=False)
    (cluster.node_folder("node1") / "quarantine").rmdir()
    before, beats = cluster.rows("SELECT capacity_bytes FROM node"), set()

    def has_reported() -> bool:
        beats.update(cluster.heartbeats().values())
        return len(beats) > 2

    cluster.wait(has_reported, what="two more heartbeats")
    assert cluster.rows("SELECT capacity_bytes FROM node") == before
    assert before[0][0] > 1 << 20


@pytest.mark.slow
def test_invitation_capacity_limits_joining_node(tmp_path: Path) -> None:
    with closing(TlsCluster(tmp_path, nodes=0, **IDLE)) as cluster:
        cluster.start()
        code = tmp_path / "code"
        options = ["--data-dir", str(cluster.data), "--gateway", cluster.address, "--address", cluster.address]
        invited = cluster.run("certs", "invite", "box", "--capacity", "3GB", "--to", str(code), *options)
        assert invited.returncode == 0, invited.stderr
        cluster.start_node("box", capacity_gb=1_000_000, data=cluster.data, more_words=["--join", str(code)])
        assert cluster.rows("SELECT capacity_bytes FROM node") == [(3 * GB,)]


def sellable_bytes(database: Any) -> int:
    return int(database.read(overcommit.compute_limit_bytes, TWO_COPIES))


def send_heartbeat(database: Any, node: str, machine: str, offered_bytes: int = 0) -> None:
    facts = {"is_read_only": False, "machine": machine, "offered_bytes": offered_bytes}
    database.run(nodes.record_heartbeat, node, f"folder of {node}", 0, 0, **facts)


@pytest.mark.parametrize("is_one_away", [False, True])
def test_small_remote_node_in_second_zone_does_not_reduce_sellable_storage(database: Any, is_one_away: bool) -> None:
    for node in "ab":
        database.add_node(node, capacity=30 * GB)
        send_heartbeat(database, node, "server")
    if is_one_away:
        database.set_offline("b")
    before = sellable_bytes(database)
    database.add_node("box", capacity=GB)
    send_heartbeat(database, "box", "home")
    assert sellable_bytes(database) == before + GB // 2


def test_small_remote_node_does_not_reduce_sellable_storage_of_single_node(database: Any) -> None:
    database.add_node("server", capacity=120 * GB)
    before = sellable_bytes(database)
    database.add_node("box", capacity=GB)
    assert sellable_bytes(database) == before


def test_sellable_storage_follows_heartbeats_and_does_not_grow_when_node_is_offline(database: Any) -> None:
    database.add_node("small", capacity=40 * GB)
    database.add_node("large", capacity=2000 * GB)
    assert sellable_bytes(database) == 40 * GB
    send_heartbeat(database, "small", "home", 30 * GB)
    send_heartbeat(database, "small", "home")
    assert sellable_bytes(database) == 30 * GB
    database.set_offline("small")
    assert sellable_bytes(database) == 30 * GB


def test_zone_safe_storage_depends_on_machines_and_zones(database: Any) -> None:
    def safe_bytes() -> int:
        return int(database.read(overcommit.get_zone_safe_bytes, TWO_COPIES))

    for node, capacity in (("a", 2000 * GB), ("b", 2000 * GB), ("c", 40 * GB)):
        database.add_node(node, capacity=capacity)
        send_heartbeat(database, node, "box")
    assert safe_bytes() == 0
    database.sql("UPDATE node SET machine = 'other' WHERE node_id = 'c'")
    assert safe_bytes() == 40 * GB
    database.sql("UPDATE node SET zone = 'home' WHERE node_id = 'a'")
    assert safe_bytes() == 40 * GB
    database.sql("UPDATE node SET zone = 'garden' WHERE node_id = 'b'")
    assert safe_bytes() == 2020 * GB


# True: like earlier releases, only report the machine in heartbeats
@pytest.mark.parametrize("is_released", [False, True])
def test_offline_disk_keeps_zone_after_host_reboot_but_moved_disk_changes_zone(
    database: Any, is_released: bool
) -> None:
    def start(node: str, machine: str) -> list[str]:
        database.run(nodes.register, replace(node_registration(node), machine="" if is_released else machine), HOUR)
        facts = {"is_read_only": False, "machine": machine, "silence_us": HOUR}
        database.run(nodes.record_heartbeat, node, f"folder of {node}", 0, 0, **facts)
        return [row.machine for row in database.read(nodes.list_nodes)]

    for node in "abc":
        start(node, "first boot")
    database.age("node", "last_heartbeat_at", 2 * HOUR)
    assert start("a", "second boot") == start("b", "second boot") == ["second boot"] * 3
    database.sql("DELETE FROM node WHERE node_id = 'c'")
    assert start("b", "other box") == ["second boot", "other box"]


def test_copy_marked_for_deletion_during_read_back_is_not_a_failed_proof(database: Any) -> None:
    database.add_node("pool")
    database.put(database.enroll(1000), "a", 10, 10)
    first, second = (chunk for (chunk,) in database.rows("SELECT chunk_id FROM copy"))
    database.sql(f"UPDATE copy SET state = 'doomed' WHERE chunk_id = '{first}'")
    assert not database.run(scrubs.record_proof, "pool", first, ProofResult.LOST)
    assert database.run(scrubs.record_proof, "pool", second, ProofResult.LOST)
    assert not database.events("node.distrusted")


def test_a_distrusted_node_without_chunks_is_put_on_probation_after_a_day(database: Any) -> None:
    database.add_node("box")
    for _ in range(2):
        database.run(scrubs.record_loss, "box")
    database.run(scrubs.record_nothing_to_prove, "box")
    assert not database.events("node.trusted")

    database.age("node", "distrusted_at", 24 * HOUR)
    database.run(scrubs.record_nothing_to_prove, "box")
    assert database.events("node.trusted") == 1

    database.run(scrubs.record_loss, "box")
    assert database.events("node.distrusted") == 2


@pytest.mark.parametrize("is_disk_empty", [False, True])
def test_distrusted_node_with_new_folder_is_trusted_only_once_old_copies_are_gone(
    database: Any, is_disk_empty: bool
) -> None:
    database.add_node("pool")
    database.put(database.enroll(100_000), "a", *[1] * (nodes.COPIES_AT_ONCE + 1))
    for _ in range(2):
        database.run(scrubs.record_loss, "pool")
    database.set_offline("pool")

    database.run(nodes.register, node_registration("pool", "another folder"))
    assert not database.events("node.trusted")

    # An inventory marks the copies that the node doesn't list as bad. A dishonest node lists them all.
    if is_disk_empty:
        database.sql("UPDATE copy SET state = 'bad'")
    database.run(nodes.record_inventory, "pool", is_collecting=True, files=0, unknown=0)
    assert database.read(nodes.list_nodes)[0].trust.is_distrusted is not is_disk_empty
