"""Test that requests stay open when the server sends nothing for a long time."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.client.admin.client import AdminClient, EventSelection, EventStreamStart
from cloudgrpc.client.session import Gateway
from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clusters.settings import IDLE
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


def test_server_accepts_keepalive_pings_during_idle_request() -> None:
    ping_s = 0.3

    def slow(request: bytes, _context: object) -> bytes:
        time.sleep(5.5)  # gRPC pings at most once a second, and by default disconnects at the fifth ping
        return request

    handler = grpc.method_handlers_generic_handler("Quiet", {"Slow": grpc.unary_unary_rpc_method_handler(slow)})
    with ThreadPoolExecutor(1) as threads:
        server = grpc.server(threads, [handler], options=rpc.build_server_keepalive(ping_s))
        port = server.add_insecure_port(f"{HOST}:0")
        server.start()
        options = [*rpc.CHANNEL_OPTIONS, *rpc.build_client_keepalive(ping_s)]
        try:
            with grpc.insecure_channel(f"{HOST}:{port}", options) as channel:
                assert channel.unary_unary("/Quiet/Slow")(b"answer") == b"answer"
        finally:
            server.stop(None).wait()


@pytest.mark.soak
def test_event_stream_and_paused_download_survive_330_idle_seconds(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=2, drive_silence_s=600, **IDLE)
    alice, data = cluster.enroll("alice@example.org"), bytes(40 << 20)
    request = pb.DownloadFileRequest(session_token=alice.token, file_id=alice.upload("large", data).file_id)
    with ThreadPoolExecutor(1) as threads, Gateway(cluster.address) as gateway:
        events = AdminClient(gateway, admin_key(cluster)).events(
            EventSelection(["folder.made"]), EventStreamStart(after_id=0)
        )
        event = threads.submit(next, events)
        download = gateway.stream(gateway.files.DownloadFile, request)
        next(download)
        time.sleep(330)
        alice.mkdir("late")
        assert "late" in event.result(60).message
        assert b"".join(piece.chunk_data for piece in download) == data
