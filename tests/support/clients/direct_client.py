"""Perform direct transfers step by step with a plain HTTP client, and intervene in the middle of a transfer."""

from __future__ import annotations

import os
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from io import BytesIO
from typing import TYPE_CHECKING, Any

from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.transfers.file_download import Extent
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.common.chunks.base import compute_checksum
from cloudgrpc.core.encryption.sealing import TAG_BYTES, ContentCipher
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.core.transfers.content import hash_chunk_ids
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import DirectServiceStub
from support.clients.grpc_user import CALL_S
from support.servers.fake_gateway import RecordingProgressMeter
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.common.network.rpc import Tls
    from support.clients.grpc_user import GrpcUser

DATA = os.urandom(2 * CHUNK_BYTES + 5)
MAX_OVERHEAD_BYTES = 100_000  # upper bound on a transfer's RPC traffic, excluding file content


class MidTransferHook(RecordingProgressMeter):
    """A progress meter that calls `action` once, when more than `after` bytes have been transferred."""

    def __init__(self, action: Callable[[], object], after: int = CHUNK_BYTES) -> None:
        super().__init__()
        self._actions, self._after = [action], after

    def moved(self, count: int) -> None:
        super().moved(count)
        if self._actions and self.total > self._after:
            self._actions.pop()()


@contextmanager
def connect_client(user: GrpcUser, tls: Tls | None = None, **options: Any) -> Iterator[tuple[Transfers, TcpProxy]]:
    """Yield a new client, and the proxy that counts its traffic to and from the gateway."""
    with TcpProxy(user.cluster.port) as proxy, Gateway(proxy.address, tls) as gateway:
        yield Transfers(Session(gateway, user.token), owns_process=False, **options), proxy


def read(transfers: Transfers, file_id: str, *extent: int, meter: RecordingProgressMeter | None = None) -> bytes:
    out = BytesIO()
    transfers.copy_out(transfers.reader(file_id), out, Extent(*extent), meter or RecordingProgressMeter())
    return out.getvalue()


def call(user: GrpcUser, method: str, **fields: Any) -> Any:
    request = getattr(pb, f"{method}Request")(session_token=user.token, **fields)
    return getattr(DirectServiceStub(user.cluster.channel), method)(request, timeout=CALL_S)


def wait_for_direct_nodes(user: GrpcUser) -> None:
    """Wait until the gateway offers every online node for direct transfers.

    The gateway only waits one second for a node's first response.
    """
    cluster = user.cluster
    cluster.wait(lambda: len(call(user, "ListDirectNodes").nodes) >= len(cluster.online()), what="the direct nodes")


def request_chunk(ticket: pb.NodeTicket, chunk_id: str, data: bytes | None = None) -> tuple[int, bytes]:
    """Read a chunk, or write it if `data` is given. Return the status and the chunk or acknowledgement."""
    headers = {"Ticket": ticket.ticket, "Checksum": compute_checksum(data or b"")}
    with closing(HTTPConnection(ticket.node.host, ticket.node.port, timeout=CALL_S)) as connection:
        connection.request("GET" if data is None else "PUT", f"/chunks/{chunk_id}", data, headers)
        with connection.getresponse() as response:
            return response.status, response.read() or response.getheader("Receipt", "").encode()


def write(ticket: pb.NodeTicket, chunk_id: str, data: bytes) -> dict[str, str]:
    """Write a chunk and have the node forward it. Return the acknowledgements by node ID."""
    headers = {"Ticket": ticket.ticket, "Checksum": compute_checksum(data), "Onward": ticket.onward}
    with closing(HTTPConnection(ticket.node.host, ticket.node.port, timeout=CALL_S)) as connection:
        connection.request("PUT", f"/chunks/{chunk_id}", data, headers)
        with connection.getresponse() as response:
            forwarded = dict(word.split("=") for word in response.getheader("Onward-Receipts", "").split())
            return {ticket.node.node_id: response.getheader("Receipt", ""), **forwarded}


def send_to_one_node(chunk: pb.ChunkTickets, data: bytes) -> pb.ChunkReceipts:
    """Send a chunk to one node."""
    status, receipt = request_chunk(chunk.tickets[0], chunk.chunk_id, data)
    assert status == 200
    receipts = [pb.NodeReceipt(node_id=chunk.tickets[0].node.node_id, receipt=receipt.decode())]
    return pb.ChunkReceipts(chunk_id=chunk.chunk_id, checksum=compute_checksum(data), receipts=receipts)


def upload_with_checksum(user: GrpcUser, name: str, data: bytes, checksum: str, folder: str = "") -> str:
    """Upload a large file directly to the nodes, claim that it has this checksum, and return its ID."""
    wait_for_direct_nodes(user)
    upload_id = user.begin(name, len(data), folder)
    tickets = call(user, "GetUploadTickets", upload_id=upload_id, count=count_chunks(len(data)))
    receipts = []
    for chunk in tickets.chunks:
        part = data[chunk.position * CHUNK_BYTES :][:CHUNK_BYTES]
        sealed = bytearray(len(part) + TAG_BYTES)
        ContentCipher(tickets.data_key).close(chunk.chunk_id, chunk.position, [part], memoryview(sealed))
        receipts.append(send_to_one_node(chunk, bytes(sealed)))
    call(user, "RecordReceipts", upload_id=upload_id, chunks=receipts)
    covered = hash_chunk_ids(chunk.chunk_id for chunk in tickets.chunks)
    finish = pb.FinishUploadRequest(
        session_token=user.token, upload_id=upload_id, checksum=checksum, chunk_ids_digest=covered
    )
    return user.cluster.uploads.FinishUpload(finish, timeout=CALL_S).file_id
