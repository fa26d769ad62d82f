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

from cloudgrpc.chunks.base import checksum_of
from cloudgrpc.chunks.disk import DiskStore
from cloudgrpc.client.transfers.direct import connections
from cloudgrpc.config import Node
from cloudgrpc.core.transfers.tickets import KEY_MS, READ, WRITE, DirectAccess, Hop, keys_at
from cloudgrpc.network.chunk_http import tune
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.servers.node.direct_requests import DirectLimits
from cloudgrpc.servers.node.direct_server import DirectServer
from cloudgrpc.servers.node.onward import Onward
from cloudgrpc.system.meters import Meters
from support.clients.direct_client import ask, write
from support.program import HOST, PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

pytestmark = pytest.mark.slow

ID = "a" * 32
PATIENT = DirectLimits(head_s=300, silence_s=300, onward_s=300)
CHUNK = os.urandom(300_000)


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DiskStore]:
    with closing(DiskStore.open(tmp_path_factory.mktemp("node"), "node1", capacity_bytes=1 << 20)) as opened:
        yield opened


def serve(store: DiskStore, client: Callable[[DirectAccess], None], **limits: Any) -> None:
    async def run() -> None:
        server = DirectServer(store, Node(), Meters(), None, replace(PATIENT, **limits))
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
        stores = [stack.enter_context(closing(one)) for one in opened]
        start([])
        return [one.chunk_count for one in stores]


def hop_to(access: DirectAccess, node_id: str, onward: str = "") -> Hop:
    return Hop(node_id, HOST, access.port, access.ticket(WRITE, ID, len(CHUNK), "ann"), onward)


def confirmed(accesses: list[DirectAccess], onward: str) -> str:
    """Send a chunk to node "a", and return the nodes that sent back a valid acknowledgement."""
    node = pb.DirectNode(node_id="a", host=HOST, port=accesses[0].port)
    receipts = write(pb.NodeTicket(node=node, ticket=hop_to(accesses[0], "a").ticket, onward=onward), ID, CHUNK)
    terms = ID, len(CHUNK), checksum_of(CHUNK)
    return "".join(n for n, one in zip("abc", accesses, strict=True) if one.has_confirmed(receipts.get(n, ""), *terms))


def connect(access: DirectAccess, sent: str = "") -> socket.socket:
    connection = socket.create_connection((HOST, access.port), PATIENCE_S)
    connection.sendall(sent.encode())
    return connection


def is_closed(connection: socket.socket) -> bool:
    with suppress(ConnectionError):
        return not connection.recv(1)
    return True


def write_head(access: DirectAccess) -> str:
    return f"PUT /chunks/{ID} HTTP/1.1\r\nContent-Length: 999\r\nTicket: {access.ticket(WRITE, ID, 999, 'ann')}\r\n\r\n"


def read_status(access: DirectAccess, account: str = "ann") -> int:
    node = pb.DirectNode(host=HOST, port=access.port)
    return ask(pb.NodeTicket(node=node, ticket=access.ticket(READ, ID, 1, account)), ID)[0]


def test_a_ticket_lasts_two_minutes_even_across_a_change_of_keys() -> None:
    def at(clock_ms: int) -> DirectAccess:
        return DirectAccess("", 1, keys_at(b"secret", clock_ms), clock_ms)

    ticket = at(KEY_MS - 1).ticket(READ, ID, 1, "ann")
    assert at(KEY_MS + 119_998).admit(ticket, READ, ID)
    assert not at(KEY_MS + 119_999).admit(ticket, READ, ID)
    assert not at(KEY_MS).admit(ticket.replace(".", ".9", 1), READ, ID)


@pytest.mark.parametrize("limit", ["connections", "connections_of_peer"])
def test_connections_are_limited(store: DiskStore, limit: str) -> None:
    def client(access: DirectAccess) -> None:
        with connect(access) as first, connect(access) as second:
            assert is_closed(second)
            first.shutdown(socket.SHUT_WR)
            assert is_closed(first)
        assert read_status(access) == 404

    serve(store, client, **{limit: 1})


def test_one_account_cannot_occupy_a_node(store: DiskStore) -> None:
    def client(access: DirectAccess) -> None:
        with connect(access, write_head(access)) as first, connect(access, write_head(access)) as second:
            (refused,), _, _ = select.select([first, second], [], [], PATIENCE_S)
            assert b" 429 " in refused.recv(100)
            assert read_status(access, "bob") == 404

    serve(store, client, requests_of_account=1)


@pytest.mark.parametrize("sent", ["GET / HTTP/1.1\r\nLong: " + "x" * 3000, "hello\r\n\r\n"], ids=["long", "other"])
def test_wrong_headers_end_the_connection(store: DiskStore, sent: str) -> None:
    def client(access: DirectAccess) -> None:
        with connect(access, sent) as connection:
            assert is_closed(connection)

    serve(store, client)


@pytest.mark.parametrize("limit", ["head_s", "request_s"])
def test_a_trickling_client_runs_out_of_time(store: DiskStore, limit: str) -> None:
    def trickle(connection: socket.socket) -> None:
        for _ in range(200):
            connection.sendall(b"x")
            time.sleep(0.03)

    def client(access: DirectAccess) -> None:
        with connect(access, "" if limit == "head_s" else write_head(access)) as slow, pytest.raises(ConnectionError):
            trickle(slow)

    serve(store, client, **{limit: 0.2})
    assert store.chunk_count == 0


def test_a_chunk_that_is_sent_once_reaches_every_node_of_its_chain(tmp_path: Path) -> None:
    def client(accesses: list[DirectAccess]) -> None:
        first, second, third = accesses
        last = hop_to(third, "c").signed(second.keys[0], ID)
        assert confirmed(accesses, hop_to(second, "b", last).signed(first.keys[0], ID)) == "abc"

    assert serve_three(tmp_path, client) == [1, 1, 1]


def test_a_node_passes_a_chunk_on_only_where_the_gateway_said(tmp_path: Path) -> None:
    def client(accesses: list[DirectAccess]) -> None:
        first, second, third = accesses
        signature, _, _ = hop_to(second, "b").signed(first.keys[0], ID).partition(" ")
        for onward in (
            f"{signature} c {HOST} {third.port} {hop_to(third, 'c').ticket}",
            hop_to(third, "c").signed(first.keys[0], "b" * 32),
            hop_to(third, "c").signed(second.keys[0], ID),
            "é",
        ):
            assert confirmed(accesses, onward) == "a"

    assert serve_three(tmp_path, client) == [1, 0, 0]


def test_a_silent_next_node_costs_the_client_no_receipt_and_is_not_tried_again(tmp_path: Path) -> None:
    def client(accesses: list[DirectAccess]) -> None:
        with socket.create_server((HOST, 0)) as silent:
            onward = replace(hop_to(accesses[1], "b"), port=silent.getsockname()[1]).signed(accesses[0].keys[0], ID)
            assert [confirmed(accesses, onward) for _ in range(2)] == ["a", "a"]
            silent.accept()[0].close()
            assert not select.select([silent], [], [], 0)[0]

    assert serve_three(tmp_path, client, onward_s=0.2) == [1, 0, 0]


def send(port: int, ticket: str, **options: Any) -> list[str]:
    """Send a chunk as a client would, and return the nodes that acknowledge it."""
    sender = connections.NodeConnections(Onward(None, PATIENCE_S))
    named = pb.NodeTicket(node=pb.DirectNode(node_id="a", host=HOST, port=port), ticket=ticket)
    try:
        return list(sender.send(named, ID, memoryview(CHUNK), checksum_of(CHUNK), **options))
    finally:
        sender.cancel()


def test_a_slow_line_has_ten_minutes_for_a_chunk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def send_in(seconds: float, access: DirectAccess) -> list[str]:
        def let_time_pass(sent_bytes: int) -> None:
            clock.monotonic = lambda: seconds * sent_bytes / len(CHUNK)

        let_time_pass(0)
        return send(access.port, hop_to(access, "a").ticket, on_sent=let_time_pass)

    def client(access: DirectAccess) -> None:
        assert send_in(500, access) == ["a"]
        with pytest.raises(TimeoutError):
            send_in(601, access)
        assert read_status(access) == 404  # ensures the node accepts all connections before it stops

    monkeypatch.setattr(connections, "time", clock := SimpleNamespace())
    with closing(DiskStore.open(tmp_path, "a", capacity_bytes=1 << 20)) as own:
        serve(own, client)


def test_a_client_gives_up_on_a_silent_node_long_before_that(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "SEND_SILENCE_S", 0.1)
    monkeypatch.setattr(connections, "ONWARD_S", 0)
    with ThreadPoolExecutor(1) as threads, socket.create_server((HOST, 0)) as silent:
        sending = threads.submit(send, silent.getsockname()[1], "ticket")
        assert isinstance(sending.exception(PATIENCE_S), TimeoutError)


def test_only_a_disk_is_offered_and_only_if_the_operator_wants(store: DiskStore) -> None:
    for kept_in, settings in ((object(), Node()), (store, Node(direct=False))):
        server = DirectServer(kept_in, settings, Meters(), None)
        server.listen(HOST)
        assert server.access().port == 0


@pytest.mark.skipif(not hasattr(socket, "TCP_CONGESTION"), reason="needs Linux")
def test_only_a_connection_within_this_machine_gives_up_the_system_s_congestion_control() -> None:
    def control(*, is_loopback: bool) -> bytes:
        with socket.socket() as connection:
            tune(connection, is_loopback=is_loopback)
            return connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16).rstrip(b"\0")

    assert control(is_loopback=True) == b"reno"
    assert control(is_loopback=False) == Path("/proc/sys/net/ipv4/tcp_congestion_control").read_bytes().strip()
