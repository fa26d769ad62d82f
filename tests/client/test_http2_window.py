"""Test the client's HTTP/2 window: how much a gateway may send ahead, which limits download speed at high latency."""

from __future__ import annotations

import socket

import pytest

from cloudgrpc.client.session import Gateway
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
SETTINGS, INITIAL_WINDOW_SIZE = 4, 4  # RFC 9113, 6.5


def test_initial_window_size_is_four_mib() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(20)
        with Gateway(f"127.0.0.1:{server.getsockname()[1]}") as gateway:
            call = gateway.files.ListFiles.future(pb.ListFilesRequest())
            accepted, _ = server.accept()
            with accepted, accepted.makefile("rb") as stream:
                assert stream.read(len(PREFACE)) == PREFACE
                head = stream.read(9)
                settings = stream.read(int.from_bytes(head[:3], "big"))
            call.cancel()
    assert head[3] == SETTINGS
    values = {
        int.from_bytes(settings[offset : offset + 2], "big"): int.from_bytes(settings[offset + 2 : offset + 6], "big")
        for offset in range(0, len(settings), 6)
    }
    assert values[INITIAL_WINDOW_SIZE] == 4 << 20
