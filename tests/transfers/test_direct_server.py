"""Test the limits that a node imposes on clients, and how it forwards their chunks."""

from __future__ import annotations

import asyncio
import os
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.common.chunks.base import compute_checksum
from cloudgrpc.common.network import node_connections as connections
from cloudgrpc.common.network.chunk_http import tune
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.config import Node
from cloudgrpc.core.transfers.tickets import (
    KEY_ROTATION_MS,
    READ,
    WRITE,
    DirectAccess,
    ForwardingHop,
    derive_current_keys,
)
from cloudgrpc.node.chunk_forwarding import ChunkForwarder
from cloudgrpc.node.direct_requests import DirectLimits
from cloudgrpc.node.direct_server import DirectServer
from cloudgrpc.node.stores.disk import DiskStore
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.direct_client import request_chunk, write
from support.processes.program import HOST, PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

pytestmark = pytest.mark.slow

CHUNK_ID = "a" * 32
LENIENT_LIMITS = DirectLimits(head_s=300, silence_s=300, onward_s=300)
CHUNK = os.urandom(300_000)


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DiskStore]:
    with closing(DiskStore.open(tmp_path_factory.mktemp("node"), "node1", capacity_bytes=1 << 20)) as opened:
        yield opened


def serve(store: DiskStore, client: Callable[[DirectAccess], None], **limits: Any) -> None:
    async def run() -> None:
        server = DirectServer(store, Node(), ProcessMetrics(), None, replace(LENIENT_LIMITS, **limits))
        server.listen(HOST)
        serving = asyncio.create_task(server.run())
        await asyncio.to_thread(client, server.access())
        serving.cancel()

    asyncio.run(run())


def serve_three(folder: Path, client: Callable[[list[DirectAccess]], None], **limits: Any) -> list[int]:
    """Run `client` against three nodes, and return how many chunks each node ends up with."""

    def start(accesses: list[DirectAccess]) -> None:
        if len(accesses) == len(stores):
            client(accesses)
        else:
            serve(stores[len(accesses)], lambda access: start([*accesses, access]), **limits)

    with ExitStack() as stack:
        opened = (DiskStore.open(folder / name, name, capacity_bytes=1 << 20) for name in "abc")
        stores = [stack.enter_context(closing(store)) for store in opened]
        start([])
        return [store.chunk_count for store in stores]


def hop_to(access: DirectAccess, node_id: str, onward: str = "") -> ForwardingHop:
    return ForwardingHop(node_id, HOST, access.port, access.issue_ticket(WRITE, CHUNK_ID, len(CHUNK), "ann"), onward)


def send_and_get_acks(accesses: list[DirectAccess], onward: str) -> str:
    """Send a chunk to node "a", and return the nodes that sent back a valid acknowledgement."""
    node = pb.DirectNode(node_id="a", host=HOST, port=accesses[0].port)
    receipts = write(pb.NodeTicket(node=node, ticket=hop_to(accesses[0], "a").ticket, onward=onward), CHUNK_ID, CHUNK)
    chunk_info = CHUNK_ID, len(CHUNK), compute_checksum(CHUNK)
    return "".join(
        n
        for n, access in zip("abc", accesses, strict=True)
        if access.has_acknowledged(receipts.get(n, ""), *chunk_info)
    )


def connect(access: DirectAccess, sent: str = "") -> socket.socket:
    connection = socket.create_connection((HOST, access.port), PATIENCE_S)
    connection.sendall(sent.encode())
    return connection


def is_closed(connection: socket.socket) -> bool:
    with suppress(ConnectionError):
        return not connection.recv(1)
    return True


def put_headers(access: DirectAccess) -> str:
    return (
        f"PUT /chunks/{CHUNK_ID} HTTP/1.1\r\n"
        "Content-Length: 999\r\n"
        f"Ticket: {access.issue_ticket(WRITE, CHUNK_ID, 999, 'ann')}\r\n"
        "\r\n"
    )


def read_status(access: DirectAccess, account: str = "ann") -> int:
    node = pb.DirectNode(host=HOST, port=access.port)
    return request_chunk(pb.NodeTicket(node=node, ticket=access.issue_ticket(READ, CHUNK_ID, 1, account)), CHUNK_ID)[0]


def test_ticket_is_valid_for_two_minutes_across_key_rotation() -> None:
    def at(clock_ms: int) -> DirectAccess:
        return DirectAccess("", 1, derive_current_keys(b"secret", clock_ms), clock_ms)

    ticket = at(KEY_ROTATION_MS - 1).issue_ticket(READ, CHUNK_ID, 1, "ann")
    assert at(KEY_ROTATION_MS + 119_998).verify_ticket(ticket, READ, CHUNK_ID)
    assert not at(KEY_ROTATION_MS + 119_999).verify_ticket(ticket, READ, CHUNK_ID)
    assert not at(KEY_ROTATION_MS).verify_ticket(ticket.replace(".", ".9", 1), READ, CHUNK_ID)


@pytest.mark.parametrize("limit", ["connections", "connections_per_peer"])
def test_connections_are_limited(store: DiskStore, limit: str) -> None:
    def client(access: DirectAccess) -> None:
        with connect(access) as first, connect(access) as second:
            assert is_closed(second)
            first.shutdown(socket.SHUT_WR)
            assert is_closed(first)
        assert read_status(access) == 404

    serve(store, client, **{limit: 1})


def test_requests_are_limited_per_account(store: DiskStore) -> None:
    def client(access: DirectAccess) -> None:
        with connect(access, put_headers(access)) as first, connect(access, put_headers(access)) as second:
            (refused,), _, _ = select.select([first, second], [], [], PATIENCE_S)
            assert b" 429 " in refused.recv(100)
            assert read_status(access, "bob") == 404

    serve(store, client, requests_of_account=1)


@pytest.mark.parametrize("sent", ["GET / HTTP/1.1\r\nLong: " + "x" * 3000, "hello\r\n\r\n"], ids=["long", "other"])
def test_invalid_headers_close_connection(store: DiskStore, sent: str) -> None:
    def client(access: DirectAccess) -> None:
        with connect(access, sent) as connection:
            assert is_closed(connection)

    serve(store, client)


@pytest.mark.parametrize("limit", ["head_s", "request_s"])
def test_trickling_client_times_out(store: DiskStore, limit: str) -> None:
    def trickle(connection: socket.socket) -> None:
        for _ in range(200):
            connection.sendall(b"x")
            time.sleep(0.03)

    def client(access: DirectAccess) -> None:
        with connect(access, "" if limit == "head_s" else put_headers(access)) as slow, pytest.raises(ConnectionError):
            trickle(slow)

    serve(store, client, **{limit: 0.2})
    assert store.chunk_count == 0


def test_chunk_is_forwarded_to_every_node_in_chain(tmp_path: Path) -> None:
    def client(accesses: list[DirectAccess]) -> None:
        first, second, third = accesses
        last = hop_to(third, "c").sign(second.keys[0], CHUNK_ID)
        assert send_and_get_acks(accesses, hop_to(second, "b", last).sign(first.keys[0], CHUNK_ID)) == "abc"

    assert serve_three(tmp_path, client) == [1, 1, 1]


def test_chunk_is_forwarded_only_to_nodes_authorised_by_gateway(tmp_path: Path) -> None:
    def client(accesses: list[DirectAccess]) -> None:
        first, second, third = accesses
        signature, _, _ = hop_to(second, "b").sign(first.keys[0], CHUNK_ID).partition(" ")
        for onward in (
            f"{signature} c {HOST} {third.port} {hop_to(third, 'c').ticket}",
            hop_to(third, "c").sign(first.keys[0], "b" * 32),
            hop_to(third, "c").sign(second.keys[0], CHUNK_ID),
            "é",
        ):
            assert send_and_get_acks(accesses, onward) == "a"

    assert serve_three(tmp_path, client) == [1, 0, 0]


def test_unresponsive_next_node_does_not_block_ack_and_is_not_retried(tmp_path: Path) -> None:
    def client(accesses: list[DirectAccess]) -> None:
        with socket.create_server((HOST, 0)) as silent:
            onward = replace(hop_to(accesses[1], "b"), port=silent.getsockname()[1]).sign(accesses[0].keys[0], CHUNK_ID)
            assert [send_and_get_acks(accesses, onward) for _ in range(2)] == ["a", "a"]
            silent.accept()[0].close()
            assert not select.select([silent], [], [], 0)[0]

    assert serve_three(tmp_path, client, onward_s=0.2) == [1, 0, 0]


def send(port: int, ticket: str, **options: Any) -> list[str]:
    """Send a chunk as a client would, and return the nodes that acknowledge it."""
    sender = connections.NodeConnections(ChunkForwarder(None, PATIENCE_S))
    node_ticket = pb.NodeTicket(node=pb.DirectNode(node_id="a", host=HOST, port=port), ticket=ticket)
    try:
        return list(sender.send(node_ticket, CHUNK_ID, memoryview(CHUNK), compute_checksum(CHUNK), **options))
    finally:
        sender.cancel()


def test_slow_connection_gets_ten_minutes_per_chunk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def send_in(seconds: float, access: DirectAccess) -> list[str]:
        def advance_clock(sent_bytes: int) -> None:
            clock.monotonic = lambda: seconds * sent_bytes / len(CHUNK)

        advance_clock(0)
        return send(access.port, hop_to(access, "a").ticket, on_sent=advance_clock)

    def client(access: DirectAccess) -> None:
        assert send_in(500, access) == ["a"]
        with pytest.raises(TimeoutError):
            send_in(601, access)
        assert read_status(access) == 404  # ensures the node accepts all connections before it stops

    monkeypatch.setattr(connections, "time", clock := SimpleNamespace())
    with closing(DiskStore.open(tmp_path, "a", capacity_bytes=1 << 20)) as node_store:
        serve(node_store, client)


def test_client_times_out_early_on_unresponsive_node(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "SEND_SILENCE_S", 0.1)
    monkeypatch.setattr(connections, "ONWARD_S", 0)
    with ThreadPoolExecutor(1) as threads, socket.create_server((HOST, 0)) as silent:
        sending = threads.submit(send, silent.getsockname()[1], "ticket")
        assert isinstance(sending.exception(PATIENCE_S), TimeoutError)


def test_direct_server_listens_only_for_disk_store_and_when_enabled(store: DiskStore) -> None:
    for backend, settings in ((object(), Node()), (store, Node(direct=False))):
        server = DirectServer(backend, settings, ProcessMetrics(), None)
        server.listen(HOST)
        assert server.access().port == 0


@pytest.mark.skipif(not hasattr(socket, "TCP_CONGESTION"), reason="needs Linux")
def test_congestion_control_is_overridden_only_for_loopback() -> None:
    def congestion_control(*, is_loopback: bool) -> bytes:
        with socket.socket() as connection:
            tune(connection, is_loopback=is_loopback)
            return connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16).rstrip(b"\0")

    assert congestion_control(is_loopback=True) == b"reno"
    assert (
        congestion_control(is_loopback=False) == Path("/proc/sys/net/ipv4/tcp_congestion_control").read_bytes().strip()
    )
