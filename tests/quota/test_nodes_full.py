"""Test uploads when the storage nodes are full or there aren't enough of them."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any

import pytest

from support.clients.grpc_user import rejected
from support.faults.backdating import wait_collected, wait_offline
from support.faults.failing_nodes import (
    CHUNK,
    NO_REPAIR_OR_REBALANCE,
    SMALL,
    count_node_failures,
    result_or_error_code,
    split_into_pieces,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tiny_pool(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start two 20 MiB nodes, both of which must store every chunk."""
    settings: dict[str, Any] = {
        **NO_REPAIR_OR_REBALANCE,
        "drive_new_account_mb": 64,
        "drive_overcommit": 100,
    }
    return make_shared_cluster(nodes=2, capacity_gb=0.02, **settings)


def test_upload_that_loses_required_node_fails_and_is_cleaned_up(tiny_pool: LocalCluster) -> None:
    bob, data = tiny_pool.enroll("bob@example.com"), os.urandom(2 * CHUNK)

    def pieces() -> Iterator[bytes]:
        yield from split_into_pieces(data[:CHUNK])
        tiny_pool.wait(lambda: tiny_pool.chunk_files("node2"), what="the first chunk on node2")
        tiny_pool.kill("node2")
        yield from split_into_pieces(data[CHUNK:])

    with rejected("UNAVAILABLE", "quorum_missed"):
        bob.upload("broken.bin", pieces(), size=len(data))
    assert bob.names() == []
    assert tiny_pool.used_bytes("bob@example.com") == (0, 0)
    assert tiny_pool.chunk_files("node2")
    tiny_pool.start_node("node2")
    wait_collected(tiny_pool, lambda: not tiny_pool.chunk_files("node1"), "the chunks collected on node1")
    wait_collected(tiny_pool, lambda: not tiny_pool.chunk_files("node2"), "the chunks collected on node2, too")


def test_too_few_nodes_block_writes_but_not_reads_and_missed_deletes_catch_up(
    tiny_pool: LocalCluster,
) -> None:
    carol, data = tiny_pool.enroll("carol@example.com"), os.urandom(SMALL)
    kept, unwanted, spare = (carol.upload(f"{name}.bin", data).file_id for name in ("kept", "unwanted", "spare"))
    (deleted_chunk,) = tiny_pool.chunks_of(unwanted)
    tiny_pool.kill("node2")
    carol.delete(unwanted, permanent=True)
    assert tiny_pool.used_bytes("carol@example.com") == (2 * SMALL, 0)
    wait_offline(tiny_pool, "node2")
    with rejected("UNAVAILABLE", "nodes_too_few") as errors:
        carol.upload("more.bin", data)
    assert "1 of the 2" in str(errors[0])
    assert carol.download(kept) == data
    wait_collected(tiny_pool, lambda: tiny_pool.holders(deleted_chunk) == ["node2"], "the chunk deleted from node1")

    tiny_pool.kill("node1")
    wait_offline(tiny_pool, "node1")
    with rejected("UNAVAILABLE", "nodes_too_few") as errors:
        carol.upload("more.bin", data)
    assert "0 of the 2" in str(errors[0])
    with rejected("UNAVAILABLE", "copies_unreachable"):
        carol.download(kept)
    carol.delete(spare, permanent=True)
    assert carol.names() == ["kept.bin"]

    tiny_pool.start_nodes("node1", "node2")
    tiny_pool.wait(lambda: not tiny_pool.holders(deleted_chunk), what="the missed delete being made up for")
    assert tiny_pool.holders(*tiny_pool.chunks_of(kept)) == ["node1", "node2"]
    tiny_pool.wait(lambda: result_or_error_code(lambda: carol.download(kept)) == data, what="the file being readable")
    carol.delete(kept, permanent=True)


def test_full_nodes_reject_uploads_until_files_are_deleted_or_nodes_are_added(tiny_pool: LocalCluster) -> None:
    dora, data = tiny_pool.enroll("dora@example.com"), os.urandom(2 * CHUNK)
    first, _ = (dora.upload(f"{number}.bin", data).file_id for number in range(2))
    with rejected("RESOURCE_EXHAUSTED", "pool_full"):
        dora.upload("too-much.bin", data)
    assert dora.names() == ["0.bin", "1.bin"]
    assert tiny_pool.used_bytes("dora@example.com") == (2 * len(data), 0)

    dora.delete(first, permanent=True)
    wait_collected(tiny_pool, lambda: succeeds(lambda: dora.upload("fits.bin", data)), "room after the grace time")
    wait_collected(tiny_pool, lambda: succeeds(lambda: dora.upload("brim.bin", data[:CHUNK])), "the last room")
    assert dora.names() == ["1.bin", "brim.bin", "fits.bin"]
    with rejected("RESOURCE_EXHAUSTED", "pool_full"):
        dora.upload("too-much.bin", data)
    for node in ("node3", "node4"):
        tiny_pool.start_node(node, capacity_gb=0.2)
    elsewhere = dora.upload("elsewhere.bin", data).file_id
    assert [tiny_pool.holders(chunk_id) for chunk_id in tiny_pool.chunks_of(elsewhere)] == [["node3", "node4"]] * 2
    assert dora.download(elsewhere) == data


def test_nodes_found_full_during_upload_are_reported_as_pool_full(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    """The gateway believes that the nodes have space until it tries to store a chunk.

    Their next heartbeat is a minute away, and after its restart the gateway doesn't know how much it has already sent
    them.
    """
    slow = {"cluster_heartbeat_s": 60, "cluster_offline_after_s": 120}
    small = {"capacity_gb": 6 / 1024, "drive_new_account_mb": 20, "drive_overcommit": 100}
    cluster = make_cluster(nodes=2, **{**small, **slow})
    alice = cluster.enroll("alice@example.com")
    alice.upload("fits.bin", os.urandom(CHUNK))
    cluster.kill_gateway()
    cluster.start_gateway()
    used = cluster.used_bytes(alice.email)
    with rejected("RESOURCE_EXHAUSTED", "pool_full"):
        alice.upload("too-much.bin", os.urandom(CHUNK))
    assert count_node_failures(cluster, "node1") == count_node_failures(cluster, "node2") == 1
    assert alice.names() == ["fits.bin"]
    assert cluster.used_bytes(alice.email) == used


def succeeds(call: Callable[[], object]) -> bool:
    return not isinstance(result_or_error_code(call), str)
