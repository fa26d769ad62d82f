"""Test storage proofs with real nodes: the gateway reads copies back and distrusts nodes that don't have them, but
never honest nodes.
"""

from __future__ import annotations

import re
import shutil
from datetime import datetime
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.gateway.actions.replication.scrub import MAX_STALLS
from support.clients.admin_cli import admin, admin_json, confirm_lower_settings
from support.clients.grpc_user import rejected
from support.clusters.acknowledged_files import AcknowledgedFiles, read_good_copies, seeded_rng
from support.clusters.settings import IDLE
from support.faults.lying_nodes import distrusted_nodes, plant_empty_chunks

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

FAST_PROOFS: dict[str, Any] = {"cluster_proof_s": 0.01, "upkeep_round_s": 0.05}


def upload_files(cluster: LocalCluster, files: int) -> AcknowledgedFiles:
    truth = AcknowledgedFiles(cluster.enroll("alice@example.org"))
    truth.fill(seeded_rng(), files, 1000)
    return truth


def proof_count(cluster: LocalCluster, node: str) -> int:
    return int(cluster.rows(f"SELECT proofs FROM node WHERE node_id = '{node}'")[0][0])


def failed_reads(cluster: LocalCluster, node: str) -> int:
    return len(re.findall(rf"read back chunk \S+ from {node}", cluster.gateway.err.read_text()))


def nodes_with_event(cluster: LocalCluster, kind: str) -> list[str]:
    return [node for (node,) in cluster.rows(f"SELECT node_id FROM event WHERE kind = '{kind}'")]


@pytest.mark.sample
def test_distrusted_node_keeps_last_copies_and_regains_trust_by_passing_proofs(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1, cluster_replication_factor=1, cluster_write_quorum=1, **FAST_PROOFS)
    truth = upload_files(cluster, 6)
    for path in sorted(truth.files)[:4]:
        plant_empty_chunks(cluster, "node1", cluster.chunks_of(truth.files.pop(path)[0]))
    cluster.wait(lambda: nodes_with_event(cluster, "node.distrusted"), 120, "node1 distrusted")
    cluster.start_node("node2")
    real = {chunk for file_id, _ in truth.files.values() for chunk in cluster.chunks_of(file_id)}
    cluster.wait(lambda: nodes_with_event(cluster, "node.trusted") == ["node1"], 120, "node1 trusted again")
    assert real <= cluster.chunk_files("node1").keys() | cluster.chunk_files("node2").keys()
    for path in truth.files:
        truth.read(path)


def test_new_node_claiming_huge_capacity_gets_few_chunks_beside_proven_node(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1, cluster_replication_factor=1, cluster_write_quorum=1, cluster_proof_s=3600, **IDLE)
    cluster.change("UPDATE node SET proofs = 288")
    cluster.start_node("new", capacity_gb=1_000_000)
    upload_files(cluster, 40)
    # The new node should get about two of the 40 chunks. If its claimed capacity were believed, it would get them all.
    assert len(cluster.chunk_files("new")) < 20


def test_paused_node_or_concurrent_file_deletion_does_not_fail_proofs(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, **FAST_PROOFS)
    truth = upload_files(cluster, 8)
    cluster.stop_gateway()  # on a busy machine, uploads would exceed the timeouts set below
    before = proof_count(cluster, "node1")
    cluster.start_gateway(cluster_node_timeout_s=2, drive_upload_lease_s=1, upkeep_grace_s=1.5)
    confirm_lower_settings(cluster)
    cluster.wait(lambda: proof_count(cluster, "node1") >= min(before + 3, 288), 120, "some proofs")
    cluster.pause("node1")
    cluster.wait(lambda: failed_reads(cluster, "node1"), what="a proof without an answer")
    cluster.resume("node1")
    for path in sorted(truth.files)[1:]:
        truth.delete(path)
    cluster.wait(lambda: len(cluster.chunk_files("node1")) == len(read_good_copies(cluster)), what="the chunks deleted")
    before = proof_count(cluster, "node1")
    cluster.wait(lambda: proof_count(cluster, "node1") >= min(before + 3, 288), what="more proofs")
    assert not nodes_with_event(cluster, "copy.bad")
    assert not distrusted_nodes(cluster)


def test_online_node_that_never_serves_chunks_is_distrusted_and_uploads_continue(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, **FAST_PROOFS)
    truth = upload_files(cluster, 4)
    cluster.stop_gateway()
    for path in cluster.chunk_files_and_pieces("node1").values():
        path.unlink()
        path.mkdir()  # makes reads fail without the node reporting the chunk as missing
    cluster.start_gateway(upkeep_inventory_s=3600)
    cluster.wait(lambda: distrusted_nodes(cluster), 120, "node1 distrusted")
    assert failed_reads(cluster, "node1") >= 2 * MAX_STALLS

    cluster.stop_gateway()
    cluster.stop("node1")  # the node went read-only because repair couldn't overwrite those folders
    cluster.start_gateway(cluster_proof_s=3600)  # few proofs, or the new chunk would soon make node1 trusted again
    cluster.start_node("node1")
    assert distrusted_nodes(cluster) == ["node1"]
    truth.upload("later.bin", b"later")
    (chunk_id,) = cluster.chunks_of(truth.files["later.bin"][0])
    assert cluster.holders(chunk_id) == ["node1", "node2"]
    assert admin_json(cluster, "--status", exit_code=3)["can_write"]


def test_distrusted_node_is_reported_in_upload_error_and_reset_by_new_disk(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, **FAST_PROOFS)
    truth = upload_files(cluster, 3)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NULL"), what="first inventories")
    cluster.stop_gateway()
    for path in cluster.chunk_files_and_pieces("node1").values():
        path.write_bytes(b"damaged")
    cluster.change("UPDATE node SET proofs = 0 WHERE node_id = 'node1'")
    cluster.start_gateway(upkeep_inventory_s=3600, upkeep_repair_mib_s=1e-6)
    cluster.wait(lambda: distrusted_nodes(cluster), 120, "node1 distrusted")
    cluster.stop_gateway()
    cluster.start_gateway(cluster_proof_s=3600)
    with rejected("UNAVAILABLE", "nodes_distrusted"):
        truth.upload("refused.bin", b"refused")

    cluster.take_offline("node1")
    shutil.rmtree(cluster.node_folder("node1"))
    cluster.start_node("node1")
    assert not distrusted_nodes(cluster)
    truth.upload("later.bin", b"later")


def test_proofs_respect_node_hours_and_rate_limit_and_long_gap_is_reported(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster, hour = make_cluster(nodes=1, cluster_replication_factor=3, **FAST_PROOFS), datetime.now().astimezone().hour
    cluster.start_node("asleep", node_upkeep_hours=f"{(hour + 6) % 24}-{(hour + 7) % 24}")
    cluster.start_node("metered", node_repair_mib_s=1e-6)
    upload_files(cluster, 1)
    cluster.wait(lambda: proof_count(cluster, "node1") >= 20 and proof_count(cluster, "metered"), 120, "some proofs")
    assert (proof_count(cluster, "asleep"), proof_count(cluster, "metered")) == (0, 1)
    cluster.change("UPDATE node SET proved_at = 1 WHERE node_id = 'asleep'")
    assert "No chunks have been successfully read from asleep" in str(admin_json(cluster, "--status"))
    assert "asleep" in admin(cluster, "--nodes")


def test_node_missing_tenth_of_inventory_loses_share_then_is_distrusted_on_repeat(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, cluster_proof_s=3600)
    truth = upload_files(cluster, 10)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM node WHERE inventory_at IS NULL"), what="first inventories")
    cluster.change("UPDATE node SET proofs = 288 WHERE node_id = 'node1'")
    first, second, *_ = cluster.chunk_files("node1").values()
    first.unlink()
    cluster.wait(lambda: not proof_count(cluster, "node1") and first.exists(), what="the share lost, and the copy made")
    assert not distrusted_nodes(cluster)
    second.unlink()
    cluster.wait(lambda: distrusted_nodes(cluster) == ["node1"], 120, "node1 distrusted")
    truth.check()


def test_node_back_from_night_offline_passes_proofs_and_extra_copies_are_kept(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=2, **FAST_PROOFS)
    truth = upload_files(cluster, 4)
    cluster.start_node("node3")
    cluster.take_offline("node1")
    cluster.change("UPDATE node SET offline_since_at = offline_since_at - 28800000000 WHERE node_id = 'node1'")
    cluster.wait(lambda: cluster.chunk_files("node3").keys() == cluster.chunk_files("node1").keys(), what="repair")

    cluster.start_node("node1")
    cluster.run_round("replication", "proofs", "garbage collection")
    assert not nodes_with_event(cluster, "copies.given_up")
    assert not nodes_with_event(cluster, "copy.bad")
    truth.check()
