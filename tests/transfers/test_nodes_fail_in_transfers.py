"""Kill, pause and restart storage nodes during uploads and downloads."""

from __future__ import annotations

import os
import threading
import time
from typing import TYPE_CHECKING, Any

import pytest

from support.faults.backdating import wait_offline
from support.faults.failing_nodes import CHUNK, NOTHING_MOVES, copies_made_at, cut, failures_of
from support.settings import UNHURRIED

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

NODE_TIMEOUT_S = 4.0
BIG = "node3"  # has so much more free space that it's the first choice for almost every chunk
CAPACITY_GB = {"node1": 0.2, "node2": 0.2, BIG: 200}


@pytest.fixture(scope="module")
def lopsided(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    """Start three nodes, one of which gets a copy of almost every chunk. Repairs are disabled."""
    settings: dict[str, Any] = {**UNHURRIED, **NOTHING_MOVES, "cluster_node_timeout_s": NODE_TIMEOUT_S}
    settings["drive_silence_s"] = 300  # a reader waits until the others have finished
    cluster = make_shared_cluster(nodes=0, drive_overcommit=1000, **settings)
    for node, capacity_gb in CAPACITY_GB.items():
        cluster.start_node(node, capacity_gb=capacity_gb)
    return cluster


def test_a_node_that_comes_back_with_its_folder_keeps_its_chunks_and_nothing_is_copied(lopsided: Cluster) -> None:
    alice, data = lopsided.enroll("back@example.com"), os.urandom(2 * CHUNK)
    file_id = alice.upload("back.bin", data).file_id
    before = {node: set(lopsided.chunk_files(node)) for node in ("node1", "node2", BIG)}
    assert set(lopsided.chunks_of(file_id)) <= before[BIG]
    lopsided.kill(BIG)
    wait_offline(lopsided, BIG)
    lopsided.start_node(BIG, capacity_gb=CAPACITY_GB[BIG])

    back_at = time.time_ns() // 1000
    lopsided.wait(lambda: all(at > back_at for at in inventories(lopsided)), what="an inventory of every node")
    assert copies_made_at(lopsided) == []
    assert {node: set(lopsided.chunk_files(node)) for node in before} == before
    assert lopsided.rows("SELECT count(*) FROM copy WHERE state <> 'good'") == [(0,)]
    assert alice.download(file_id) == data


def test_an_upload_goes_on_with_the_other_nodes_when_one_is_killed(lopsided: Cluster) -> None:
    alice, data = lopsided.enroll("upload@example.com"), os.urandom(3 * CHUNK)
    before, failures = set(lopsided.chunk_files(BIG)), failures_of(lopsided, BIG)

    def pieces() -> Iterator[bytes]:
        yield from cut(data[:CHUNK])
        lopsided.wait(lambda: set(lopsided.chunk_files(BIG)) - before, what=f"the first chunk on {BIG}")
        lopsided.kill(BIG)
        yield from cut(data[CHUNK:])

    file_id = alice.upload("survivor.bin", pieces(), size=len(data)).file_id
    assert failures_of(lopsided, BIG) > failures
    assert alice.download(file_id) == data
    for chunk_id in lopsided.chunks_of(file_id)[1:]:
        assert lopsided.holders(chunk_id) == ["node1", "node2"]
    lopsided.start_node(BIG, capacity_gb=CAPACITY_GB[BIG])


def test_downloads_go_on_from_the_other_copies_when_a_node_is_killed(lopsided: Cluster) -> None:
    alice, data = lopsided.enroll("download@example.com"), os.urandom(6 * CHUNK)
    file_id = alice.upload("popular.bin", data).file_id

    def is_missed(node: str) -> bool:
        failures = failures_of(lopsided, node)
        # The gateway will have read ahead about half of the chunks when the node is killed.
        readers = [alice.pieces(file_id) for _ in range(6)]
        started = [next(reader).chunk_data + next(reader).chunk_data for reader in readers]
        lopsided.kill(node)
        for begun, reader in zip(started, readers, strict=True):
            assert begun + b"".join(piece.chunk_data for piece in reader) == data
        was_needed = failures_of(lopsided, node) > failures
        lopsided.start_node(node, capacity_gb=CAPACITY_GB[node])
        return was_needed

    # The gateway avoids nodes that were recently slow, so kill each node in turn until the readers need the killed one.
    assert any(map(is_missed, [BIG, "node1", "node2"] * 2))


def test_a_node_that_hangs_costs_a_deadline_and_not_the_transfer_and_is_used_again_once_it_answers(
    lopsided: Cluster,
) -> None:
    alice, data = lopsided.enroll("hang@example.com"), os.urandom(2 * CHUNK)
    file_id = alice.upload("read.bin", data).file_id
    failures = failures_of(lopsided, BIG)
    lopsided.pause(BIG)
    took = together(
        lambda: alice.upload("written.bin", data),
        # The gateway reads a random copy, so at least one of ten readers almost always hits the paused node.
        *[lambda: check_equal(alice.download(file_id), data)] * 10,
    )
    assert took[0] >= NODE_TIMEOUT_S
    assert failures_of(lopsided, BIG) > failures
    written = next(entry.file_id for entry in alice.ls().files if entry.filename == "written.bin")
    assert {tuple(lopsided.holders(chunk_id)) for chunk_id in lopsided.chunks_of(written)} == {("node1", "node2")}
    assert alice.download(written) == data

    wait_offline(lopsided, BIG)
    lopsided.resume(BIG)

    def is_used_again() -> bool:
        again = alice.upload("again.bin", data).file_id
        return all(BIG in lopsided.holders(chunk_id) for chunk_id in lopsided.chunks_of(again))

    lopsided.wait(is_used_again, what=f"{BIG} getting chunks again")


def inventories(cluster: Cluster) -> list[int]:
    return [at or 0 for (at,) in cluster.rows("SELECT inventory_at FROM node")]


def check_equal(got: bytes, wanted: bytes) -> None:
    assert got == wanted


def together(*work: Callable[[], object]) -> list[float]:
    """Run the functions concurrently, and return how many seconds each one took.

    Raises: the first exception raised by any of the functions.
    """
    took = [0.0] * len(work)
    failures: list[BaseException] = []

    def run(number: int) -> None:
        start = time.monotonic()
        try:
            work[number]()
        except BaseException as error:  # noqa: BLE001 - a thread's failure belongs to the test
            failures.append(error)
        took[number] = time.monotonic() - start

    threads = [threading.Thread(target=run, args=(number,)) for number in range(len(work))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if failures:
        raise failures[0]
    return took
