"""Test corrupted, deleted and swapped chunk files. Downloads must return the correct bytes or an error, and copies must
be repaired.
"""

from __future__ import annotations

import os
from contextlib import contextmanager, suppress
from itertools import combinations
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.common.chunks.base import compute_checksum
from cloudgrpc.common.chunks.lanes import LAGGED_S
from cloudgrpc.common.network import rpc
from cloudgrpc.node.stores.disk import HEADER
from support.faults.backdating import wait_offline
from support.processes.program import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from cloudgrpc.errors import CloudError
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

CHUNK = 4 << 20
SMALL = 50_000  # bytes; a file of this size has one chunk
DETECTION_TIMEOUT_S = LAGGED_S + PATIENCE_S  # after one slow read, the gateway avoids a node for a while


def flip_bit(path: Path) -> None:
    _change_byte(path, HEADER.size + SMALL // 2)


def damage_header(path: Path) -> None:
    _change_byte(path, HEADER.size - 1)  # the last byte of the header is part of the checksum


def truncate_byte(path: Path) -> None:
    os.truncate(path, path.stat().st_size - 1)


def empty_file(path: Path) -> None:
    os.truncate(path, 0)


def remove(path: Path) -> None:
    path.unlink()


CORRUPTIONS = [flip_bit, damage_header, truncate_byte, empty_file, remove]


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster()


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll("alice@example.com")


@pytest.mark.sample
@pytest.mark.parametrize("harm", CORRUPTIONS)
def test_single_bad_copy_is_never_served_and_is_repaired(
    cluster: LocalCluster, alice: GrpcUser, harm: Callable[[Path], None]
) -> None:
    data = os.urandom(SMALL)
    file_id, chunk_id = upload_small_file(alice, f"one-{harm.__name__}", data)
    victim = cluster.holders(chunk_id)[0]
    path = cluster.chunk_files(victim)[chunk_id]
    with repair_paused(cluster):
        harm(path)
        assert intact_copies(cluster, chunk_id) == 1
        damaged = path.read_bytes() if path.exists() else None

    def noticed() -> bool:
        assert alice.download(file_id) == data
        return is_reported_bad(cluster, chunk_id)

    cluster.wait(noticed, DETECTION_TIMEOUT_S, "the bad copy being noticed")
    cluster.wait(lambda: intact_copies(cluster, chunk_id) == 2, what="two whole copies again")
    assert [bad.read_bytes() for bad in quarantined_files(cluster, victim, chunk_id)] == (
        [] if damaged is None else [damaged]
    )
    assert alice.download(file_id) == data


@pytest.mark.parametrize("harm", CORRUPTIONS)
def test_download_fails_without_wrong_bytes_when_all_copies_are_bad(
    cluster: LocalCluster, alice: GrpcUser, harm: Callable[[Path], None]
) -> None:
    data, other = os.urandom(2 * CHUNK + SMALL), os.urandom(SMALL)
    file_id = alice.upload(f"all-{harm.__name__}", data).file_id
    other_id = alice.upload(f"other-{harm.__name__}", other).file_id
    lost = cluster.chunks_of(file_id)[1]
    with repair_paused(cluster):
        for holder in cluster.holders(lost):
            harm(cluster.chunk_files(holder)[lost])
        assert intact_copies(cluster, lost) == 0

    received, error = read_until_error(alice, file_id)
    assert (error.code, error.status) == ("data_lost", "DATA_LOSS")
    assert f"all-{harm.__name__}" in str(error)
    assert data.startswith(received)
    assert len(received) <= CHUNK
    assert alice.download(other_id) == other


def test_chunk_files_swapped_on_one_node_are_detected_and_repaired(cluster: LocalCluster, alice: GrpcUser) -> None:
    """Both files have valid headers, so only the gateway can detect that it received the wrong chunk."""
    (first, second), nodes, data = upload_pair_to_same_nodes(cluster, alice, "swapped-once")
    with repair_paused(cluster):
        swap_chunk_files(cluster, nodes[0], first[1], second[1])

    def noticed() -> bool:
        assert [alice.download(file_id) for file_id, _ in (first, second)] == data
        return all(is_reported_bad(cluster, chunk_id) for _, chunk_id in (first, second))

    cluster.wait(noticed, DETECTION_TIMEOUT_S, "both swapped copies being noticed")
    chunks = [chunk_id for _, chunk_id in (first, second)]
    cluster.wait(lambda: [good_copies(cluster, chunk) for chunk in chunks] == [2, 2], what="two good copies again")
    assert [alice.download(file_id) for file_id, _ in (first, second)] == data


def test_chunk_files_swapped_on_all_nodes_are_reported_lost(cluster: LocalCluster, alice: GrpcUser) -> None:
    (first, second), nodes, _ = upload_pair_to_same_nodes(cluster, alice, "swapped-everywhere")
    with repair_paused(cluster):
        for node in nodes:
            swap_chunk_files(cluster, node, first[1], second[1])
    for file_id, _ in (first, second):
        received, error = read_until_error(alice, file_id)
        assert (received, error.code) == (b"", "data_lost")


def test_missing_chunk_file_is_detected_and_repaired_without_being_read(cluster: LocalCluster, alice: GrpcUser) -> None:
    _, chunk_id = upload_small_file(alice, "unread", os.urandom(SMALL))
    with repair_paused(cluster):
        cluster.chunk_files(cluster.holders(chunk_id)[0])[chunk_id].unlink()
        assert intact_copies(cluster, chunk_id) == 1
    cluster.wait(lambda: intact_copies(cluster, chunk_id) == 2, what="the missing copy made again")


def test_inventory_failure_on_one_node_does_not_block_other_nodes(cluster: LocalCluster, alice: GrpcUser) -> None:
    # The gateway asks nodes for their inventory in the order in which they registered.
    first_asked, *_ = [row[0] for row in cluster.rows("SELECT node_id FROM node ORDER BY rowid")]
    chunk_id = next(
        chunk_id
        for _, chunk_id in (upload_small_file(alice, f"unlisted{number}", os.urandom(SMALL)) for number in range(60))
        if first_asked not in cluster.holders(chunk_id)
    )
    folders = cluster.node_folder(first_asked).glob("[0-9a-f][0-9a-f]")
    missing = next(folder for folder in folders if not any(folder.iterdir()))
    missing.rmdir()
    try:
        cluster.wait(lambda: f"disk on node {first_asked} failed" in cluster.gateway.err.read_text())
        cluster.chunk_files(cluster.holders(chunk_id)[0])[chunk_id].unlink()
        cluster.wait(lambda: intact_copies(cluster, chunk_id) == 2, what="the missing copy made again")
    finally:
        missing.mkdir()


def test_lost_file_is_readable_again_when_node_folders_are_restored(
    cluster: LocalCluster, alice: GrpcUser, tmp_path: Path
) -> None:
    data = os.urandom(SMALL)
    file_id, chunk_id = upload_small_file(alice, "lost-and-found", data)
    holders = cluster.holders(chunk_id)
    cluster.kill(*holders)
    wait_offline(cluster, *holders)
    for node in holders:
        cluster.node_folder(node).rename(tmp_path / node)
    cluster.start_nodes(*holders)
    cluster.wait(lambda: try_download(alice, file_id) == "data_lost", what="the loss being told")

    cluster.kill(*holders)
    wait_offline(cluster, *holders)
    for node in holders:
        cluster.node_folder(node).rename(tmp_path / f"{node}-new")
        (tmp_path / node).rename(cluster.node_folder(node))
    cluster.start_nodes(*holders)
    cluster.wait(lambda: try_download(alice, file_id) == data, what="the file being readable again")


def upload_small_file(user: GrpcUser, name: str, data: bytes) -> tuple[str, str]:
    """Upload a single-chunk file and return its file ID and chunk ID."""
    file_id = user.upload(name, data).file_id
    (chunk_id,) = user.cluster.chunks_of(file_id)
    return file_id, chunk_id


def upload_pair_to_same_nodes(
    cluster: LocalCluster, user: GrpcUser, name: str
) -> tuple[tuple[tuple[str, str], tuple[str, str]], list[str], list[bytes]]:
    """Upload two files to the same nodes. Return their file and chunk IDs, the nodes and the contents.

    Three nodes form only three pairs, so at least two out of four files always end up on the same pair.
    """
    contents = [os.urandom(SMALL) for _ in range(4)]
    files = [upload_small_file(user, f"{name}-{number}", data) for number, data in enumerate(contents)]
    for (chunk, first), (j, second) in combinations(enumerate(files), 2):
        if cluster.holders(first[1]) == cluster.holders(second[1]):
            return (first, second), cluster.holders(first[1]), [contents[chunk], contents[j]]
    raise AssertionError("four chunks on four different pairs of three nodes")


def swap_chunk_files(cluster: LocalCluster, node: str, first: str, second: str) -> None:
    files = cluster.chunk_files(node)
    chunk, second_data = files[first].read_bytes(), files[second].read_bytes()
    assert chunk != second_data
    files[first].write_bytes(second_data)
    files[second].write_bytes(chunk)


@contextmanager
def repair_paused(cluster: LocalCluster) -> Iterator[None]:
    """Pause the gateway so that it can't repair the damage before the test has checked it."""
    cluster.pause("gateway")
    try:
        yield
    finally:
        cluster.resume("gateway")


def read_until_error(user: GrpcUser, file_id: str) -> tuple[bytes, CloudError]:
    """Start a download that is expected to fail. Return the bytes received so far and the error."""
    received = b""
    try:
        for piece in user.pieces(file_id):
            received += piece.chunk_data
    except grpc.RpcError as failure:
        return received, rpc.error_of(failure, "the gateway")  # type: ignore[arg-type]
    raise AssertionError("the download succeeded")


def try_download(user: GrpcUser, file_id: str) -> bytes | str:
    """Return the file's content or the error code.

    A node that has just joined may not be reachable yet.
    """
    try:
        return user.download(file_id)
    except grpc.RpcError as failure:
        return rpc.error_of(failure, "the gateway").code  # type: ignore[arg-type]


def intact_copies(cluster: LocalCluster, chunk_id: str) -> int:
    """Count the nodes whose file for this chunk is intact, according to the checksum in the database."""
    ((checksum,),) = cluster.rows(f"SELECT checksum FROM chunk WHERE chunk_id = '{chunk_id}'")
    count = 0
    for node in ("node1", "node2", "node3"):
        with suppress(FileNotFoundError):  # the node may quarantine the file at any time
            stored = (cluster.node_folder(node) / chunk_id[:2] / chunk_id).read_bytes()
            data = stored[HEADER.size :]
            header = HEADER.pack(b"CGCHNK", 1, 0, len(data), bytes.fromhex(checksum))
            count += compute_checksum(data) == checksum and stored.startswith(header)
    return count


def good_copies(cluster: LocalCluster, chunk_id: str) -> int:
    query = f"SELECT count(*) FROM copy WHERE chunk_id = '{chunk_id}' AND state = 'good'"
    return int(cluster.rows(query)[0][0])


def is_reported_bad(cluster: LocalCluster, chunk_id: str) -> bool:
    return bool(cluster.rows(f"SELECT 1 FROM event WHERE kind = 'copy.bad' AND details LIKE '%{chunk_id}%'"))


def quarantined_files(cluster: LocalCluster, node: str, chunk_id: str) -> list[Path]:
    return list((cluster.node_folder(node) / "quarantine").glob(f"{chunk_id}.*"))


def _change_byte(path: Path, position: int) -> None:
    with path.open("r+b") as file:
        file.seek(position)
        (byte,) = file.read(1)
        file.seek(position)
        file.write(bytes([byte ^ 1]))
