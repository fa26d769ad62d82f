"""Test that other users are still served while one user overloads the gateway."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AuthServiceStub, FileServiceStub
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.soak

CHUNK = 4 << 20
ROUNDS = 20
IDLE_STREAMS = 1000
GUESSES = 10_000


def use_drive(user: GrpcUser) -> None:
    """Upload, download and list small files."""
    for number in range(ROUNDS):
        name = f"note{number}"
        data = name.encode()
        assert user.download(user.upload(name, data).file_id) == data
        assert name in user.names()


@pytest.fixture
def cluster(make_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start a cluster with default limits, except the per-peer call limit: all users share one IP address."""
    settings = {"limits_tries_per_hour": 30, "limits_codes_per_hour": 10, "limits_peer_calls_per_second": 1_000_000}
    # Idle streams never time out during a test, so a request that was blocked by one would fail.
    return make_cluster(nodes=2, capacity_gb=200, drive_silence_s=600, **IDLE, **settings)


@pytest.fixture
def mallory(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll("mallory@example.org")


@pytest.fixture
def bob(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll("bob@example.org")


def open_channel(cluster: LocalCluster) -> grpc.Channel:
    options = [*rpc.CHANNEL_OPTIONS, ("grpc.use_local_subchannel_pool", 1), ("grpc.max_send_message_length", -1)]
    return grpc.insecure_channel(f"127.0.0.1:{cluster.port}", options=options)


def stalled_upload(user: GrpcUser, stop: threading.Event, first: bytes = b"") -> Iterator[pb.UploadFileRequest]:
    yield pb.UploadFileRequest(metadata=pb.FileMetadata(session_token=user.token, filename="film", file_size=CHUNK))
    if first:
        yield pb.UploadFileRequest(chunk_data=first)
    stop.wait()


def wait_for_uploads(user: GrpcUser) -> None:
    user.cluster.wait(lambda: user.cluster.used_bytes(user.email)[1], what="storage that is reserved for uploads")


def test_thousand_idle_streams_do_not_delay_other_users(
    cluster: LocalCluster, mallory: GrpcUser, bob: GrpcUser
) -> None:
    """Half of the streams start an upload and then stall. The other half send nothing."""
    stop = threading.Event()
    channels = [open_channel(cluster) for _ in range(10)]
    try:
        calls = []
        for number in range(IDLE_STREAMS):
            stub = FileServiceStub(channels[number % len(channels)])
            messages = stalled_upload(mallory, stop, b"x") if number % 2 else iter(stop.wait, True)
            calls.append(stub.UploadFile.future(messages))
        wait_for_uploads(mallory)
        use_drive(bob)
        assert sum(not call.done() for call in calls) > IDLE_STREAMS // 4, "the streams have ended too early"
    finally:
        stop.set()
        for channel in channels:
            channel.close()


def test_ten_thousand_code_guesses_are_rejected_without_flooding_events(
    cluster: LocalCluster, mallory: GrpcUser, bob: GrpcUser
) -> None:
    cluster.send_code("victim@example.org")
    codes: list[str] = []

    def guess(numbers: range) -> None:
        with open_channel(cluster) as channel:
            stub = AuthServiceStub(channel)
            for number in numbers:
                try:
                    stub.VerifyOTP(pb.VerifyOTPRequest(email="victim@example.org", otp=f"{number:06}"), timeout=CALL_S)
                except grpc.RpcError as failure:
                    codes.append(rpc.error_of(failure, "").code)  # type: ignore[arg-type]

    with ThreadPoolExecutor(8) as pool:
        guessers = [pool.submit(guess, range(first, GUESSES, 8)) for first in range(8)]
        cluster.wait(lambda: codes, what="the first guess")
        use_drive(bob)
        assert len(codes) < GUESSES, "the other user has waited for all guesses"
    for guesser in guessers:
        guesser.result()
    assert codes.count("code_wrong") == 5
    assert set(codes) == {"code_wrong", "code_spent", "too_many_tries"}
    assert len(codes) == GUESSES
    assert cluster.rows("SELECT count(*) FROM event WHERE kind LIKE 'refused%'")[0][0] < 20, "the trail is no flood"


def test_slow_senders_and_oversized_messages_do_not_block_other_users(
    cluster: LocalCluster, mallory: GrpcUser, bob: GrpcUser
) -> None:
    stop = threading.Event()
    channel = open_channel(cluster)
    stub = FileServiceStub(channel)

    def trickle() -> Iterator[pb.UploadFileRequest]:
        yield next(stalled_upload(mallory, stop))
        while not stop.wait(0.3):
            yield pb.UploadFileRequest(chunk_data=b"x" * 100)

    def too_large() -> Iterator[pb.UploadFileRequest]:
        yield next(stalled_upload(mallory, stop))
        yield pb.UploadFileRequest(chunk_data=bytes(8 << 20))

    try:
        slow = [stub.UploadFile.future(trickle()) for _ in range(100)]
        wait_for_uploads(mallory)
        with ThreadPoolExecutor(1) as pool:
            bystander = pool.submit(use_drive, bob)
            refusals = 0
            while refusals < ROUNDS or not bystander.done():
                with rejected("RESOURCE_EXHAUSTED"):
                    stub.UploadFile(too_large(), timeout=CALL_S)
                refusals += 1
        bystander.result()
        assert not all(call.done() for call in slow), "the slow senders have ended too early"
    finally:
        stop.set()
        with suppress(ValueError):
            channel.close()
