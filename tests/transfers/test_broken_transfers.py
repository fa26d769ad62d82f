"""Test that interrupted, stalled and very slow transfers leave nothing behind and don't affect other transfers."""

from __future__ import annotations

import itertools
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.common.network import rpc
from support.clients.file_transfers import (
    CHUNK,
    PartialUpload,
    PausedUpload,
    arrived,
    content,
    data,
    digest,
    gateway_proxy,
    metadata,
    new_user,
    send,
)
from support.clients.grpc_user import CALL_S, GrpcUser, rejected, upload_messages

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.pb import cloud_storage_pb2 as pb
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


SILENCE_S = 1.0
MAX_RETRIES = 5
TWO_CHUNKS = CHUNK + 1


@pytest.fixture(scope="module")
def lenient_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start a cluster that tolerates silent clients for the full request timeout."""
    settings = {"upkeep_inventory_s": 0.3}
    return make_shared_cluster(nodes=2, capacity_gb=200, drive_silence_s=CALL_S, **settings)


@pytest.fixture(scope="module")
def strict_cluster(lenient_cluster: LocalCluster) -> LocalCluster:
    """Restart the gateway with a short `silence_s`, so that it aborts stalled transfers.

    This also affects all later tests.
    """
    lenient_cluster.stop_gateway()
    lenient_cluster.start_gateway(drive_silence_s=SILENCE_S)
    return lenient_cluster


@pytest.fixture(scope="module")
def crowd(lenient_cluster: LocalCluster) -> list[GrpcUser]:
    """Create seven users for concurrent uploads."""
    return [new_user(lenient_cluster) for _ in range(7)]


def retry_if_silent[T](action: Callable[[], T]) -> T:
    """Return the result of `action`, retrying if the gateway drops the client for being silent.

    This can happen on a busy machine.
    """
    for _ in range(MAX_RETRIES):
        try:
            return action()
        except grpc.RpcError as failure:
            if rpc.error_of(failure, "the gateway").code != "peer_silent":  # type: ignore[arg-type]
                raise
    return action()


def upload_in_parallel(users: list[GrpcUser]) -> None:
    """Upload a two-chunk file for each user concurrently.

    This only succeeds if earlier transfers have released their share of the memory budget.
    """
    with ThreadPoolExecutor(len(users)) as pool:
        uploads = pool.map(lambda user: retry_if_silent(lambda: user.upload("together", content(TWO_CHUNKS))), users)
        results = list(uploads)
    assert [result.checksum for result in results] == [digest(content(TWO_CHUNKS))] * len(users)


# Interrupted transfers


def test_upload_interrupted_at_any_message_leaves_nothing_behind(
    lenient_cluster: LocalCluster, crowd: list[GrpcUser]
) -> None:
    """Interrupt one upload by cancelling it, and another by cutting its connection."""
    alice, bob, *_ = crowd
    message_count = len(list(upload_messages("", "film.mp4", content(TWO_CHUNKS))))
    for count in range(message_count + 1):
        with gateway_proxy(lenient_cluster) as proxy:
            uploads = [
                PausedUpload(alice, film_messages(alice, count)),
                PausedUpload(bob, film_messages(bob, count), proxy.address),
            ]
            whole_chunks = 2 if count == message_count else max(0, count - 1) // 4
            for user, upload in zip((alice, bob), uploads, strict=True):
                assert upload.halted.wait(CALL_S)
                expected = (TWO_CHUNKS if count else 0, 2 * whole_chunks)
                lenient_cluster.wait(lambda: arrived(user) == expected, what=f"{expected} to be there")  # noqa: B023
            uploads[0].call.cancel()
            proxy.cut()
            for user, upload in zip((alice, bob), uploads, strict=True):
                lenient_cluster.wait(lambda: lenient_cluster.used_bytes(user.email) == (0, 0), what="quota as before")  # noqa: B023
                upload.end()
                assert user.names() == [], f"broken off after {count} messages"
    upload_in_parallel(crowd)  # fails if an interrupted upload hasn't released its memory
    lenient_cluster.wait(lambda: not expire_unused_chunks(lenient_cluster), what="needless chunks to be collected")
    assert not lenient_cluster.rows("SELECT 1 FROM node WHERE NOT is_collecting")


def film_messages(user: GrpcUser, count: int) -> Iterator[pb.UploadFileRequest]:
    """Yield the first `count` messages of a two-chunk upload."""
    return itertools.islice(upload_messages(user.token, "film.mp4", content(TWO_CHUNKS)), count)


def expire_unused_chunks(cluster: LocalCluster) -> set[str]:
    """Expire the grace period of all unused chunks, and return those still on the nodes' disks."""
    with closing(sqlite3.connect(cluster.data / "metadata.sqlite3", timeout=10)) as connection, connection:
        connection.execute("UPDATE chunk SET unreferenced_at = 1 WHERE unreferenced_at IS NOT NULL")
        connection.execute("UPDATE stray SET first_seen_at = 1")
    needed = {chunk_id for (chunk_id,) in cluster.rows("SELECT chunk_id FROM extent")}
    return {chunk_id for node in cluster.online() for chunk_id in cluster.chunk_files(node)} - needed


# Slow transfers


def test_slow_uploads_do_not_block_other_uploads(lenient_cluster: LocalCluster) -> None:
    """The per-account limit is tested in test_transfers.py."""
    mallory, moe, bob = (new_user(lenient_cluster) for _ in range(3))
    stop = threading.Event()
    with ExitStack() as stack:
        stack.callback(stop.set)
        slow = [
            lenient_cluster.files.UploadFile.future(trickle(user, f"film{number}", stop), timeout=2 * CALL_S)
            for user in (mallory, moe)
            for number in range(4)
        ]
        for call in slow:
            stack.callback(call.cancel)
        lenient_cluster.wait(lambda: lenient_cluster.used_bytes(moe.email)[1] == 4 * CHUNK, what="all to begin")
        bob.upload("file", content(TWO_CHUNKS))
        assert not any(call.done() for call in slow), "they made way, and go on"
    for user in (mallory, moe):
        lenient_cluster.wait(lambda: lenient_cluster.used_bytes(user.email) == (0, 0), what="their quota as before")  # noqa: B023


def trickle(user: GrpcUser, name: str, stop: threading.Event) -> Iterator[pb.UploadFileRequest]:
    """Upload a chunk very slowly, until `stop` is set."""
    yield metadata(user, name, CHUNK)
    while not stop.wait(0.2):
        yield data(b"x" * 1000)


# Silent clients


def test_stalled_upload_is_dropped_and_releases_its_resources(
    strict_cluster: LocalCluster, crowd: list[GrpcUser]
) -> None:
    """Start many stalled uploads, so that some are still stalled when the other uploads start."""
    alice = new_user(strict_cluster)
    messages = list(upload_messages(alice.token, "film.mp4", content(TWO_CHUNKS)))
    counts = [0, 1, 2, len(messages) - 1, len(messages), *[1] * 7]
    silent = [PausedUpload(alice, messages[:count]) for count in counts]
    upload_in_parallel(crowd)
    for upload in silent:
        with rejected("DEADLINE_EXCEEDED", "peer_silent"):
            upload.call.result(timeout=CALL_S)
        upload.end()
    assert alice.names() == []
    assert strict_cluster.used_bytes(alice.email) == (0, 0)


def test_stalled_resumable_upload_keeps_complete_chunks(strict_cluster: LocalCluster) -> None:
    alice = new_user(strict_cluster)
    upload = PartialUpload(alice, "film.mp4", content(TWO_CHUNKS))
    for _ in range(MAX_RETRIES):
        silent = PausedUpload(alice, itertools.islice(upload.messages(0, 2), 5), resumable=True)
        with rejected("DEADLINE_EXCEEDED", "peer_silent"):
            silent.call.result(timeout=CALL_S)
        silent.end()
        if upload.stored():  # retry if the machine stalled before the first chunk was complete
            break
    assert upload.stored() == [(0, 1)]
    upload.cancel()


def test_empty_messages_do_not_keep_upload_alive(strict_cluster: LocalCluster) -> None:
    alice = new_user(strict_cluster)
    stop = threading.Event()

    def empty_messages() -> Iterator[pb.UploadFileRequest]:
        yield metadata(alice, size=10)
        while not stop.wait(0.01):
            yield data(b"")

    with rejected("DEADLINE_EXCEEDED", "peer_silent"):
        send(alice, empty_messages())
    stop.set()


def test_stalled_downloads_are_dropped_and_others_are_served(
    strict_cluster: LocalCluster, crowd: list[GrpcUser]
) -> None:
    alice = new_user(strict_cluster)
    film_id = retry_if_silent(lambda: alice.upload("film.mp4", content(3 * CHUNK))).file_id
    log_offset = strict_cluster.gateway.err.stat().st_size
    stalled = [alice.pieces(film_id) for _ in range(9)]  # more than the budget allows
    for reader in stalled:
        assert next(reader).file_info.file_size == 3 * CHUNK
    attempts: list[str] = []

    def download() -> bytes:
        attempts.append(film_id)
        return alice.download(film_id)

    def count_dropped() -> int:
        return strict_cluster.gateway.err.read_bytes()[log_offset:].count(b"DownloadFile: peer_silent")

    assert retry_if_silent(download) == content(3 * CHUNK)
    strict_cluster.wait(lambda: count_dropped() == len(stalled) + len(attempts) - 1, what="all readers dropped")
    for reader in stalled:
        with rejected("DEADLINE_EXCEEDED", "peer_silent"):
            for _ in reader:
                pass
    upload_in_parallel(crowd)


def test_slow_download_is_not_dropped_as_stalled(strict_cluster: LocalCluster) -> None:
    alice = new_user(strict_cluster)
    film_id = retry_if_silent(lambda: alice.upload("film.mp4", content(CHUNK))).file_id

    def read_slowly() -> Iterator[bytes]:
        for piece in alice.pieces(film_id):
            time.sleep(1.2 * SILENCE_S * len(piece.chunk_data) / CHUNK)  # adds up to more than SILENCE_S
            yield piece.chunk_data

    assert retry_if_silent(lambda: b"".join(read_slowly())) == content(CHUNK)
