"""Test that a slow request body rarely wakes the gateway, and that none of its bytes are held back."""

from __future__ import annotations

import asyncio
import socket
import struct
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.servers.client_socket import MAX_GATHER_BYTES
from cloudgrpc.common.servers.http_listener import HttpListener
from support.processes.program import HOST
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from starlette.types import Receive, Scope, Send

pytestmark = [pytest.mark.quick, pytest.mark.linux]
PACKET = bytes(4096)
# The position of the unacknowledged packet count in Linux's `tcp_info`.
UNACKED = struct.Struct("24xI")


async def send_slow_body(announced: int, packets: int) -> list[int]:
    """Send packets one at a time and return the sizes of the pieces that the app received."""
    pieces: list[int] = []

    async def app(_scope: Scope, receive: Receive, _send: Send) -> None:
        while (message := await receive()).get("more_body"):
            pieces.append(len(message["body"]))

    listener = HttpListener(app, HOST, 0, "--port")
    _, writer = await asyncio.open_connection(HOST, await listener.start())
    writer.write(b"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\nx" % (announced + 1))
    await async_wait_until(lambda: pieces)
    for _ in range(packets):
        writer.write(PACKET)
        for _ in range(5):  # enough event loop iterations for the server to read the packet
            await asyncio.sleep(0)
    await async_wait_until(lambda: sum(pieces) == 1 + packets * len(PACKET))
    writer.close()
    await listener.stop()
    return pieces


def test_a_body_of_many_packets_reaches_the_app_in_few_pieces() -> None:
    packets = 4 * MAX_GATHER_BYTES // len(PACKET)
    assert len(asyncio.run(send_slow_body(packets * len(PACKET), packets))) < packets / 8


def test_partial_body_reaches_app_even_if_rest_never_arrives() -> None:
    assert sum(asyncio.run(send_slow_body(MAX_GATHER_BYTES, 2))) == 1 + 2 * len(PACKET)


def test_request_head_is_acknowledged_before_its_body_arrives() -> None:
    """Nextcloud's desktop app holds a small body back until then. Linux only delays this on a connection in use."""

    async def list_unacknowledged() -> list[int]:
        counts = []

        async def app(_scope: Scope, receive: Receive, send: Send) -> None:
            info = writer.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, UNACKED.size)
            counts.extend(UNACKED.unpack(info))
            writer.write(b"x")
            await receive()
            await send({"type": "http.response.start", "status": 204, "headers": []})
            await send({"type": "http.response.body"})

        listener = HttpListener(app, HOST, 0, "--port")
        reader, writer = await asyncio.open_connection(HOST, await listener.start())
        for _ in range(40):
            writer.write(b"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n")
            await reader.readuntil(b"\r\n\r\n")
        writer.close()
        await listener.stop()
        return counts

    assert 0 in asyncio.run(list_unacknowledged())[20:]
