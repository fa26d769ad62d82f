"""Test uploads when the storage nodes are full or there aren't enough of them."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any

import pytest

from support.clients.grpc_user import refused
from support.faults.backdating import wait_collected, wait_offline
from support.faults.failing_nodes import CHUNK, NOTHING_MOVES, SMALL, cut, failures_of, told

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.cluster import Cluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tiny(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    """Start two 20 MiB nodes, both of which must store every chunk."""
    settings: dict[str, Any] = {
        **NOTHING_MOVES,
        "drive_new_account_mb": 64,
        "drive_overcommit": 100,
    }
    return make_shared_cluster(nodes=2, capacity_gb=0.02, **settings)


def test_an_upload_that_loses_a_needed_node_fails_clearly_and_nothing_of_it_is_kept(tiny: Cluster) -> None:
    bob, data = tiny.enroll("bob@example.com"), os.urandom(2 * CHUNK)

    def pieces() -> Iterator[bytes]:
        yield from cut(data[:CHUNK])
        tiny.wait(lambda: tiny.chunk_files("node2"), what="the first chunk on node2")
        tiny.kill("node2")
        yield from cut(data[CHUNK:])

    with refused("UNAVAILABLE", "quorum_missed"):
        bob.upload("broken.bin", pieces(), size=len(data))
    assert bob.names() == []
    assert tiny.used_bytes("bob@example.com") == (0, 0)
    assert tiny.chunk_files("node2")
    tiny.start_node("node2")
    wait_collected(tiny, lambda: not tiny.chunk_files("node1"), "the chunks collected on node1")
    wait_collected(tiny, lambda: not tiny.chunk_files("node2"), "the chunks collected on node2, too")


def test_with_too_few_nodes_nothing_is_written_but_reading_and_deleting_work_and_a_late_node_deletes_when_it_is_back(
    tiny: Cluster,
) -> None:
    carol, data = tiny.enroll("carol@example.com"), os.urandom(SMALL)
    kept, unwanted, spare = (carol.upload(f"{name}.bin", data).file_id for name in ("kept", "unwanted", "spare"))
    (doomed,) = tiny.chunks_of(unwanted)
    tiny.kill("node2")
    carol.delete(unwanted, permanent=True)
    assert tiny.used_bytes("carol@example.com") == (2 * SMALL, 0)
    wait_offline(tiny, "node2")
    with refused("UNAVAILABLE", "nodes_too_few") as found:
        carol.upload("more.bin", data)
    assert "1 of the 2" in str(found[0])
    assert carol.download(kept) == data
    wait_collected(tiny, lambda: tiny.holders(doomed) == ["node2"], "the chunk deleted from node1")

    tiny.kill("node1")
    wait_offline(tiny, "node1")
    with refused("UNAVAILABLE", "nodes_too_few") as found:
        carol.upload("more.bin", data)
    assert "0 of the 2" in str(found[0])
    with refused("UNAVAILABLE", "copies_unreachable"):
        carol.download(kept)
    carol.delete(spare, permanent=True)
    assert carol.names() == ["kept.bin"]

    tiny.start_nodes("node1", "node2")
    tiny.wait(lambda: not tiny.holders(doomed), what="the missed delete being made up for")
    assert tiny.holders(*tiny.chunks_of(kept)) == ["node1", "node2"]
    tiny.wait(lambda: told(lambda: carol.download(kept)) == data, what="the file being readable")
    carol.delete(kept, permanent=True)


def test_full_nodes_refuse_and_deleting_makes_room_and_others_take_their_place(tiny: Cluster) -> None:
    dora, data = tiny.enroll("dora@example.com"), os.urandom(2 * CHUNK)
    first, _ = (dora.upload(f"{number}.bin", data).file_id for number in range(2))
    with refused("RESOURCE_EXHAUSTED", "pool_full"):
        dora.upload("too-much.bin", data)
    assert dora.names() == ["0.bin", "1.bin"]
    assert tiny.used_bytes("dora@example.com") == (2 * len(data), 0)

    dora.delete(first, permanent=True)
    wait_collected(tiny, lambda: succeeds(lambda: dora.upload("fits.bin", data)), "room after the grace time")
    wait_collected(tiny, lambda: succeeds(lambda: dora.upload("brim.bin", data[:CHUNK])), "the last room")
    assert dora.names() == ["1.bin", "brim.bin", "fits.bin"]
    with refused("RESOURCE_EXHAUSTED", "pool_full"):
        dora.upload("too-much.bin", data)
    for node in ("node3", "node4"):
        tiny.start_node(node, capacity_gb=0.2)
    elsewhere = dora.upload("elsewhere.bin", data).file_id
    assert [tiny.holders(chunk_id) for chunk_id in tiny.chunks_of(elsewhere)] == [["node3", "node4"]] * 2
    assert dora.download(elsewhere) == data


def test_nodes_that_find_out_only_now_that_their_disks_are_full_are_told_of_as_full(
    make_cluster: Callable[..., Cluster],
) -> None:
    """The next heartbeat is a minute away, and the restarted gateway doesn't know what it has already sent."""
    slow = {"cluster_heartbeat_s": 60, "cluster_offline_after_s": 120}
    small = {"capacity_gb": 6 / 1024, "drive_new_account_mb": 20, "drive_overcommit": 100}
    cluster = make_cluster(nodes=2, **{**small, **slow})
    alice = cluster.enroll("alice@example.com")
    alice.upload("fits.bin", os.urandom(CHUNK))
    cluster.kill_gateway()
    cluster.start_gateway()
    used = cluster.used_bytes(alice.email)
    with refused("RESOURCE_EXHAUSTED", "pool_full"):
        alice.upload("too-much.bin", os.urandom(CHUNK))
    assert failures_of(cluster, "node1") == failures_of(cluster, "node2") == 1
    assert alice.names() == ["fits.bin"]
    assert cluster.used_bytes(alice.email) == used


def succeeds(call: Callable[[], object]) -> bool:
    return not isinstance(told(call), str)
