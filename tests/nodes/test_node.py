"""Test a node over gRPC and as a process: authentication, list limits and copying between nodes."""

from __future__ import annotations

import asyncio
import contextlib
import signal
import socket
import subprocess
import sys
import threading
from concurrent import futures
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.common.chunks.base import ChunkData, compute_checksum
from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust.secrets import SharedSecret
from cloudgrpc.core.replication.scrub import ExpectedChunk
from cloudgrpc.errors import (
    ChunkCorrupt,
    ChunkMissing,
    CloudError,
    ClusterSecretWrong,
    InvalidField,
    NodeForeign,
    NodeIdTaken,
    NodeRemoved,
    NodeUnavailable,
    NodeUnknown,
    NotOffered,
)
from cloudgrpc.node import node_disk
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import (
    NodeServiceServicer,
    NodeServiceStub,
    add_NodeServiceServicer_to_server,
)
from support.processes.environment import clean_environment
from support.processes.program import PATIENCE_S, ROOT, free_port
from support.servers.chunk_stores import (
    CLUSTER_SECRET,
    SECRET,
    BlockingWrapper,
    driving,
    make_chunk,
    open_disk,
    random_chunk,
    serving,
    tree,
)
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from pathlib import Path

pytestmark = pytest.mark.slow

REQUESTS = {
    "RegisterNode": pb.RegisterNodeRequest(node_id="node1"),
    "Heartbeat": pb.HeartbeatRequest(node_id="node1"),
    "StoreChunk": pb.StoreChunkRequest(chunk_id="a" * 32, chunk_data=b"x", checksum=compute_checksum(b"x")),
    "RetrieveChunk": pb.RetrieveChunkRequest(chunk_id="a" * 32),
    "DeleteChunk": pb.DeleteChunkRequest(chunk_id="a" * 32),
    "ListChunks": pb.ListChunksRequest(),
    "DeleteChunks": pb.DeleteChunksRequest(chunk_ids=["a" * 32]),
    "RetrieveChunks": pb.RetrieveChunksRequest(chunk_ids=["a" * 32]),
    "ShareMemory": pb.ShareMemoryRequest(),
    "GetUpkeepLimits": pb.GetUpkeepLimitsRequest(),
    "GetDirectAccess": pb.GetDirectAccessRequest(),
    "VerifyChunks": pb.VerifyChunksRequest(chunks=[pb.ChunkClaim(chunk_id="a" * 32)]),
    "CopyChunk": pb.CopyChunkRequest(chunk_id="a" * 32, checksum="0" * 32, source_host="127.0.0.1", source_port=1),
}


class InProcessNodes:
    """Real nodes running in this process, each with its own folder and port."""

    def __init__(self, runner: asyncio.Runner, stack: contextlib.AsyncExitStack, folder: Path) -> None:
        self.runner, self.stack, self.folder = runner, stack, folder

    def start(self, node_id: str, *, joined: bool = True, **settings: Any) -> Any:
        return self.runner.run(self._start(node_id, joined, settings))

    def remote(self, node_id: str, port: int, secret: str = SECRET) -> Any:
        return BlockingWrapper(self.runner, self.runner.run(self._remote(node_id, port, secret)))

    def call(self, node: Any, method: str, request: Any = None, *metadata: tuple[str, str]) -> Any:
        """Call an RPC on a node. Raises: the CloudError that the node returned."""
        return self.runner.run(_call_rpc(node.port, method, request or REQUESTS[method], metadata))

    def collect_errors(self, node: Any, methods: Iterable[str], *metadata: tuple[str, str]) -> list[CloudError]:
        """Call the given methods concurrently and return their errors. Fail the test if any call succeeds."""

        async def call() -> list[CloudError]:
            calls = [_call_rpc(node.port, method, REQUESTS[method], metadata) for method in methods]
            results = await asyncio.gather(*calls, return_exceptions=True)
            assert all(isinstance(response, CloudError) for response in results), results
            return results

        return self.runner.run(call())

    async def _start(self, node_id: str, joined: bool, settings: dict[str, Any]) -> Any:
        disk = open_disk(self.folder / node_id, node_id, **settings)
        self.stack.callback(disk.close)
        port = await self.stack.enter_async_context(serving(disk, joined=joined))
        remote = await self._remote(node_id, port, SECRET)
        return SimpleNamespace(
            port=port, disk=BlockingWrapper(self.runner, disk), remote=BlockingWrapper(self.runner, remote)
        )

    async def _remote(self, node_id: str, port: int, secret: str) -> RemoteStore:
        store = RemoteStore(node_id, "127.0.0.1", port, SharedSecret.from_values(secret), PATIENCE_S)
        self.stack.push_async_callback(store.close)
        return store


async def _call_rpc(port: int, method: str, request: Any, metadata: Sequence[tuple[str, str]]) -> Any:
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}", options=rpc.CHANNEL_OPTIONS) as channel:
        stub: Any = getattr(NodeServiceStub(channel), method)
        try:
            return await stub(request, metadata=metadata, timeout=PATIENCE_S)
        except grpc.aio.AioRpcError as failure:
            raise rpc.error_of(failure, "node") from failure


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[InProcessNodes]:
    with driving() as (runner, stack):
        yield InProcessNodes(runner, stack, tmp_path)


def with_secret(secret: str = SECRET) -> tuple[str, str]:
    return (rpc.SECRET_KEY, secret)


@pytest.mark.parametrize("method", REQUESTS)
def test_every_rpc_requires_cluster_secret(nodes: InProcessNodes, method: str) -> None:
    node = nodes.start("node1")
    before = tree(nodes.folder)
    for metadata in ([], [with_secret("")], [with_secret(SECRET + "x")], [with_secret(SECRET[:-1])]):
        with pytest.raises(ClusterSecretWrong):
            nodes.call(node, method, None, *metadata)
    assert tree(nodes.folder) == before


@pytest.mark.parametrize("method", ["RegisterNode", "Heartbeat"])
def test_node_does_not_offer_gateway_rpcs(nodes: InProcessNodes, method: str) -> None:
    with pytest.raises(NotOffered, match=method):
        nodes.call(nodes.start("node1"), method, None, with_secret())


def test_node_rejects_chunk_requests_before_joining(nodes: InProcessNodes) -> None:
    """The node holds each call for a while in case it's about to join, so make the calls concurrently."""
    node = nodes.start("node1", joined=False)
    methods = REQUESTS.keys() - {"RegisterNode", "Heartbeat"}
    for refusal in nodes.collect_errors(node, methods, with_secret()):
        assert isinstance(refusal, NodeUnavailable)
        assert "hasn't joined" in str(refusal)


def test_request_for_another_node_is_rejected(nodes: InProcessNodes) -> None:
    """Otherwise a node that took over another node's port could end up with both copies of a chunk."""
    node = nodes.start("node1")
    mistaken = nodes.remote("node2", node.port)
    with pytest.raises(NodeUnavailable, match="its address is in use by node node1"):
        mistaken.put(random_chunk())
    assert node.disk.chunk_count == 0


@pytest.mark.parametrize("chunk_id", ["", "../../x", "a" * 31, "A" * 32, "a" * 32 + "\n"])
def test_chunk_rpcs_reject_invalid_chunk_id(nodes: InProcessNodes, chunk_id: str) -> None:
    node = nodes.start("node1")
    before = tree(nodes.folder)
    for method, request in {
        "StoreChunk": pb.StoreChunkRequest(chunk_id=chunk_id, chunk_data=b"x", checksum=compute_checksum(b"x")),
        "RetrieveChunk": pb.RetrieveChunkRequest(chunk_id=chunk_id),
        "DeleteChunk": pb.DeleteChunkRequest(chunk_id=chunk_id),
        "DeleteChunks": pb.DeleteChunksRequest(chunk_ids=["a" * 32, chunk_id]),
        "RetrieveChunks": pb.RetrieveChunksRequest(chunk_ids=["a" * 32, chunk_id]),
        "VerifyChunks": pb.VerifyChunksRequest(chunks=[pb.ChunkClaim(chunk_id=id_) for id_ in ("a" * 32, chunk_id)]),
        "CopyChunk": pb.CopyChunkRequest(
            chunk_id=chunk_id, checksum="0" * 32, source_host="127.0.0.1", source_port=node.port
        ),
    }.items():
        with pytest.raises(InvalidField, match="chunk_id"):
            nodes.call(node, method, request, with_secret())
    assert tree(nodes.folder) == before


def test_plain_grpc_client_can_store_retrieve_and_delete_chunk(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    chunk = random_chunk(4 << 20)
    request = pb.StoreChunkRequest(chunk_id=chunk.chunk_id, chunk_data=chunk.data, checksum=chunk.checksum)
    assert nodes.call(node, "StoreChunk", request, with_secret()).success
    response = nodes.call(node, "RetrieveChunk", pb.RetrieveChunkRequest(chunk_id=chunk.chunk_id), with_secret())
    assert response == pb.RetrieveChunkResponse(success=True, chunk_data=chunk.data, checksum=chunk.checksum)
    assert nodes.call(node, "DeleteChunk", pb.DeleteChunkRequest(chunk_id=chunk.chunk_id), with_secret()).success
    with pytest.raises(ChunkMissing):
        nodes.call(node, "RetrieveChunk", pb.RetrieveChunkRequest(chunk_id=chunk.chunk_id), with_secret())


@pytest.mark.parametrize(
    ("request_", "field"),
    [
        (pb.ListChunksRequest(page_size=-1), "page_size"),
        (pb.ListChunksRequest(page_size=50_001), "page_size"),
        (pb.ListChunksRequest(node_id="node2"), "node_id"),
        (pb.ListChunksRequest(page_token="../x"), "page_token"),
    ],
)
def test_list_chunks_rejects_invalid_request(nodes: InProcessNodes, request_: pb.ListChunksRequest, field: str) -> None:
    with pytest.raises(InvalidField, match=field):
        nodes.call(nodes.start("node1"), "ListChunks", request_, with_secret())


def test_list_chunks_returns_full_list_or_pages(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    ids = sorted(chunk.chunk_id for chunk in [random_chunk(1) for _ in range(7)])
    for chunk_id in ids:
        node.remote.put(make_chunk(b"x", chunk_id))
    whole = nodes.call(node, "ListChunks", pb.ListChunksRequest(node_id="node1"), with_secret())
    assert (list(whole.chunk_ids), whole.total_chunks, whole.next_page_token) == (ids, 7, "")
    seen: list[str] = []
    token = ""
    while True:
        request = pb.ListChunksRequest(page_size=3, page_token=token)
        page = nodes.call(node, "ListChunks", request, with_secret())
        seen += page.chunk_ids
        token = page.next_page_token
        if not token:
            break
    assert seen == ids
    exact = nodes.call(node, "ListChunks", pb.ListChunksRequest(page_size=7), with_secret())
    assert exact.next_page_token == ""


def test_largest_unpaged_list_fits_in_message_and_larger_is_rejected() -> None:
    class ManyIds:
        name = "node1"
        chunk_count = 0

        async def page(self, _after: str, limit: int) -> list[str]:
            return ["a" * 32] * min(limit, self.chunk_count)

    store: Any = ManyIds()
    disk = node_disk.NodeDisk(store, lambda _host, _port: pytest.fail("no copy was asked for"))
    store.chunk_count = node_disk.MAX_UNPAGED_IDS
    page = asyncio.run(disk.list_ids("", 0, ""))
    reply = pb.ListChunksResponse(chunk_ids=page.chunk_ids, total_chunks=page.total, next_page_token=page.next_token)
    assert 0 <= rpc.MESSAGE_BYTES - reply.ByteSize() < 200
    store.chunk_count += 1
    with pytest.raises(CloudError, match="4 MiB"):
        asyncio.run(disk.list_ids("", 0, ""))


def test_delete_chunks_deletes_batch_and_rejects_oversized_batch(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    chunks = [random_chunk() for _ in range(5)]
    for chunk in chunks:
        node.remote.put(chunk)
    ids = [chunk.chunk_id for chunk in chunks]
    response = nodes.call(node, "DeleteChunks", pb.DeleteChunksRequest(chunk_ids=[*ids, "0" * 32]), with_secret())
    assert response.success
    assert list(response.failed_chunk_ids) == []
    assert node.disk.chunk_count == 0
    with pytest.raises(InvalidField, match="chunk_ids"):
        nodes.call(node, "DeleteChunks", pb.DeleteChunksRequest(chunk_ids=["0" * 32] * 10_001), with_secret())


def test_store_chunks_rejects_oversized_batch_and_stores_nothing(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    chunk = random_chunk(1)
    many = [pb.StoreChunkRequest(chunk_id=chunk.chunk_id, chunk_data=chunk.data, checksum=chunk.checksum)] * 1001
    with pytest.raises(InvalidField, match="chunks"):
        nodes.call(node, "StoreChunks", pb.StoreChunksRequest(chunks=many), with_secret())
    assert node.disk.chunk_count == 0
    kept = nodes.call(node, "StoreChunks", pb.StoreChunksRequest(chunks=many[:1000]), with_secret())
    assert len(kept.outcomes) == 1000
    assert node.disk.chunk_count == 1


def test_verify_chunks_reports_intact_corrupt_and_missing_chunks(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    intact, damaged, mistaken = random_chunk(5000), random_chunk(6000), random_chunk(7000)
    for chunk in (intact, damaged, mistaken):
        node.remote.put(chunk)
    chunk_path = node.disk.path / damaged.chunk_id[:2] / damaged.chunk_id
    chunk_path.write_bytes(chunk_path.read_bytes()[:-8] + b"damaged!")
    claims = [
        *(ExpectedChunk(chunk.chunk_id, chunk.checksum, len(chunk.data)) for chunk in (intact, damaged)),
        ExpectedChunk(mistaken.chunk_id, intact.checksum, 7000),
        ExpectedChunk("0" * 32, intact.checksum, 1),
        ExpectedChunk(intact.chunk_id, "", 5000),
    ]
    verified = node.remote.verify(claims)
    kinds = [type(outcome) for outcome in verified.outcomes]
    assert kinds == [type(None), ChunkCorrupt, ChunkCorrupt, ChunkMissing, type(None)]
    assert verified.bytes_read == 5000 + 7000 + 5000
    # A chunk that matches its own checksum is kept even if the claimed checksum differs, since the claim may be wrong.
    assert [path.name[:32] for path in (node.disk.path / "quarantine").iterdir()] == [damaged.chunk_id]
    assert bytes(node.remote.get(mistaken.chunk_id).data) == mistaken.data


def test_verify_chunks_rejects_oversized_batch(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    claims = [pb.ChunkClaim(chunk_id="0" * 32)] * 1001
    with pytest.raises(InvalidField, match="chunks"):
        nodes.call(node, "VerifyChunks", pb.VerifyChunksRequest(chunks=claims), with_secret())
    response = nodes.call(node, "VerifyChunks", pb.VerifyChunksRequest(chunks=claims[:1000]), with_secret())
    assert {outcome.error_code for outcome in response.outcomes} == {"chunk_missing"}
    assert len(response.outcomes) == 1000


def test_remote_store_deletes_more_chunks_than_request_limit(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    chunk = random_chunk()
    node.remote.put(chunk)
    assert node.remote.delete([f"{number:032x}" for number in range(10_001)] + [chunk.chunk_id]) == []
    assert node.disk.chunk_count == 0


def test_copy_chunk_copies_from_another_node(nodes: InProcessNodes) -> None:
    source, target = nodes.start("node1"), nodes.start("node2")
    chunk = random_chunk(4 << 20)
    source.remote.put(chunk)
    target.remote.copy_from(chunk.chunk_id, chunk.checksum, "127.0.0.1", source.port)
    target.remote.copy_from(chunk.chunk_id, chunk.checksum, "127.0.0.1", source.port)
    assert target.disk.get(chunk.chunk_id) == chunk
    assert source.disk.get(chunk.chunk_id) == chunk
    assert target.disk.chunk_count == 1


def test_copy_chunk_reuses_connection_and_reconnects_after_outage(nodes: InProcessNodes) -> None:
    source, target = nodes.start("node1"), nodes.start("node2")
    *chunks, last = (random_chunk() for _ in range(4))
    for chunk in (*chunks, last):
        source.remote.put(chunk)
    with TcpProxy(source.port) as line:
        port = int(line.address.rpartition(":")[2])
        for chunk in chunks:
            target.remote.copy_from(chunk.chunk_id, chunk.checksum, "127.0.0.1", port)
        assert line.connections < len(chunks)
    for _ in range(2):  # the second attempt finds the port closed
        with pytest.raises(NodeUnavailable):
            target.remote.copy_from(last.chunk_id, last.checksum, "127.0.0.1", port)
    with TcpProxy(source.port, port):
        target.remote.copy_from(last.chunk_id, last.checksum, "127.0.0.1", port)
    assert target.disk.chunk_count == 4


def test_copy_chunk_discards_data_with_unexpected_checksum(nodes: InProcessNodes) -> None:
    source, target = nodes.start("node1"), nodes.start("node2")
    chunk = random_chunk()
    source.remote.put(chunk)
    with pytest.raises(ChunkCorrupt):
        target.remote.copy_from(chunk.chunk_id, compute_checksum(b"what was asked for"), "127.0.0.1", source.port)
    assert target.disk.chunk_count == 0


def test_copy_chunk_discards_corrupt_source_chunk(nodes: InProcessNodes) -> None:
    source, target = nodes.start("node1"), nodes.start("node2")
    chunk = random_chunk()
    source.remote.put(chunk)
    path = source.disk.path / chunk.chunk_id[:2] / chunk.chunk_id
    path.write_bytes(path.read_bytes()[:-1] + bytes([path.read_bytes()[-1] ^ 1]))
    with pytest.raises(ChunkCorrupt):
        target.remote.copy_from(chunk.chunk_id, chunk.checksum, "127.0.0.1", source.port)
    assert target.disk.chunk_count == 0


def test_copy_chunk_reports_dead_source_missing_chunk_and_invalid_source(nodes: InProcessNodes) -> None:
    target = nodes.start("node1")
    with pytest.raises(NodeUnavailable):
        target.remote.copy_from("a" * 32, "0" * 32, "127.0.0.1", free_port())
    with pytest.raises(ChunkMissing):
        target.remote.copy_from("a" * 32, "0" * 32, "127.0.0.1", nodes.start("node2").port)
    with pytest.raises(InvalidField, match="source"):
        target.remote.copy_from("a" * 32, "0" * 32, "", 0)


def test_copy_failure_at_source_is_not_blamed_on_target(nodes: InProcessNodes) -> None:
    async def blamed(port: int) -> list[type]:
        seen: list[type] = []
        store = RemoteStore(
            "node1", "127.0.0.1", port, CLUSTER_SECRET, PATIENCE_S, watch=lambda one: seen.append(type(one))
        )
        nodes.stack.push_async_callback(store.close)
        with pytest.raises(NodeUnavailable):
            await store.copy_from("a" * 32, "0" * 32, "127.0.0.1", free_port())
        return seen

    assert nodes.runner.run(blamed(nodes.start("node1").port)) == [type(None)]
    assert nodes.runner.run(blamed(free_port())) == [NodeUnavailable]


def test_dead_node_raises_unavailable_with_node_id(nodes: InProcessNodes) -> None:
    remote = nodes.remote("node7", free_port())
    for call in (
        lambda: remote.put(random_chunk()),
        lambda: remote.get("a" * 32),
        lambda: remote.delete(["a" * 32]),
        lambda: remote.page("", 1),
    ):
        with pytest.raises(NodeUnavailable, match="node7"):
            call()


def test_server_without_node_service_is_unavailable(nodes: InProcessNodes) -> None:
    async def start() -> tuple[grpc.aio.Server, int]:
        server = grpc.aio.server()
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        return server, port

    server, port = nodes.runner.run(start())
    with pytest.raises(NodeUnavailable, match="UNIMPLEMENTED"):
        nodes.remote("node1", port).get("a" * 32)
    nodes.runner.run(server.stop(None))


def test_wrong_secret_raises_cluster_secret_wrong(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")
    with pytest.raises(ClusterSecretWrong):
        nodes.remote("node1", node.port, "another secret").put(random_chunk())


def test_closing_store_fails_pending_calls_without_cancelling_callers() -> None:
    async def main(port: int) -> None:
        store = RemoteStore("node1", "127.0.0.1", port, CLUSTER_SECRET, 30)
        pending = asyncio.create_task(store.get("a" * 32))
        await asyncio.sleep(0.05)
        await store.close()
        with pytest.raises(NodeUnavailable, match="closed"):
            await pending
        with pytest.raises(NodeUnavailable, match="closed"):
            await store.get("a" * 32)

    with socket.create_server(("127.0.0.1", 0)) as silent:
        asyncio.run(main(silent.getsockname()[1]))


def test_remote_store_rejects_corrupt_data_from_node(nodes: InProcessNodes) -> None:
    node = nodes.start("node1")

    async def lie(chunk_id: str, make: Callable[[ChunkData], bytes]) -> bytes:
        return make(ChunkData(chunk_id, b"not what the checksum says", compute_checksum(b"what it says")))

    node.disk.inner.get_as = lie
    with pytest.raises(ChunkCorrupt):
        node.remote.get("a" * 32)


class Gateway(NodeServiceServicer):
    """A fake of the gateway's side of NodeService. It records every request and returns scripted responses."""

    def __init__(self) -> None:
        self.registered: list[pb.RegisterNodeRequest] = []
        self.heard: list[pb.HeartbeatRequest] = []
        self.refusals: list[CloudError | None] = []  # one per registration, in order; None accepts the node
        self.heartbeat_refusals: list[CloudError] = []
        self.forgets = 0
        self.changed = threading.Condition()

    def RegisterNode(self, request: pb.RegisterNodeRequest, context: Any) -> pb.RegisterNodeResponse:  # noqa: N802
        with self.changed:
            self.registered.append(request)
            self.changed.notify_all()
        if self.refusals and (refusal := self.refusals.pop(0)):
            self._reject(context, refusal)
        return pb.RegisterNodeResponse(success=True, cluster_id="c1", pool_capacity_bytes=5 << 30, heartbeat_s=0.05)

    def Heartbeat(self, request: pb.HeartbeatRequest, context: Any) -> pb.HeartbeatResponse:  # noqa: N802
        with self.changed:
            self.heard.append(request)
            self.changed.notify_all()
        if self.heartbeat_refusals:
            self._reject(context, self.heartbeat_refusals.pop(0))
        if self.forgets:
            self.forgets -= 1
            self._reject(context, NodeUnknown(node_id=request.node_id))
        return pb.HeartbeatResponse(success=True)

    def wait_for(self, what: Any) -> None:
        with self.changed:
            assert self.changed.wait_for(what, PATIENCE_S)

    def _reject(self, context: Any, error: CloudError) -> None:
        context.set_trailing_metadata(rpc.trailers_of(error))
        context.abort(rpc.status_of(error), str(error))


@contextlib.contextmanager
def running_gateway(gateway: Gateway, port: int = 0) -> Iterator[int]:
    server = grpc.server(futures.ThreadPoolExecutor(4))
    add_NodeServiceServicer_to_server(gateway, server)
    bound = server.add_insecure_port(f"127.0.0.1:{port}")
    server.start()
    try:
        yield bound
    finally:
        server.stop(None).wait()


@contextlib.contextmanager
def node_process(
    folder: Path,
    gateway_port: int,
    *,
    node_id: str = "node1",
    port: int = 0,
    host: str = "127.0.0.1",
    more: Sequence[str] = (),
    zone: str = "",
    capacity_gb: str = "0.5",
) -> Iterator[subprocess.Popen[str]]:
    environment = clean_environment() | {
        "PYTHONPATH": str(ROOT),
        "CLOUDGRPC_DATA_FOLDER": str(folder),
        "CLOUDGRPC_GATEWAY_PORT": str(gateway_port),
        "CLOUDGRPC_CLUSTER_SECRET": SECRET,
        "CLOUDGRPC_NODE_ZONE": zone,
    }
    args = ["node", "--host", host, "--cpus", "3", *more, "--", node_id, str(port), capacity_gb]
    command = [sys.executable, "-m", "cloudgrpc", *args]
    process = subprocess.Popen(
        command, env=environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE
    )
    try:
        yield process
    finally:
        if process.poll() is None:
            process.kill()
        process.communicate()


def test_node_registers_sends_heartbeats_and_stops_on_sigterm(tmp_path: Path) -> None:
    gateway = Gateway()
    with running_gateway(gateway) as gateway_port, node_process(tmp_path, gateway_port) as process:
        gateway.wait_for(lambda: len(gateway.heard) >= 2)
        process.send_signal(signal.SIGTERM)
        out, err = process.communicate(timeout=PATIENCE_S)
    request = gateway.registered[0]
    assert process.returncode == 0
    assert f"node1 listens on 127.0.0.1:{request.port}, stores up to 512.0 MB in {tmp_path}/node_storage_node1" in out
    assert "5.0 GB" in out.partition("joining")[2]
    assert (request.node_id, request.host, request.cpu_cores, request.storage_capacity) == (
        "node1",
        "127.0.0.1",
        3,
        1 << 29,
    )
    assert request.cluster_id == ""
    assert gateway.heard[0].instance_id == request.instance_id
    assert "Traceback" not in err


def test_node_reports_zone_and_read_only_reason(tmp_path: Path) -> None:
    disk = open_disk(tmp_path / "node_storage_node1")
    asyncio.run(disk.put(random_chunk(1 << 20)))
    disk.close()
    for zone in ("room-1", "room-2"):
        gateway = Gateway()
        # The flag must override the setting.
        settings: Any = {"more": ["--zone", zone] if zone == "room-2" else [], "zone": "room-1"}
        with (
            running_gateway(gateway) as gateway_port,
            node_process(tmp_path, gateway_port, capacity_gb="0.0005", **settings) as process,
        ):
            gateway.wait_for(lambda gateway=gateway: gateway.heard)
            process.terminate()
            out, _ = process.communicate(timeout=PATIENCE_S)
        request = gateway.registered[-1]
        assert (request.zone, request.read_only, request.read_only_reason) == (
            zone,
            True,
            "full: 1.0 MB of 524.3 KB used",
        )
        assert gateway.heard[-1].read_only_reason == "full: 1.0 MB of 524.3 KB used"
        assert "not accepting new chunks: full: 1.0 MB of 524.3 KB used" in out


def test_node_waits_for_gateway_and_logs_it_once(tmp_path: Path) -> None:
    gateway, port = Gateway(), free_port()
    with node_process(tmp_path, port) as process:
        assert process.stderr is not None
        assert "waiting for the gateway" in process.stderr.readline()
        with running_gateway(gateway, port):
            gateway.wait_for(lambda: gateway.heard)
            process.send_signal(signal.SIGINT)
            _, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == 0
    assert "waiting" not in err


def test_forgotten_node_registers_again_with_cluster_id(tmp_path: Path) -> None:
    gateway = Gateway()
    gateway.forgets = 1
    with running_gateway(gateway) as gateway_port, node_process(tmp_path, gateway_port):
        gateway.wait_for(lambda: len(gateway.registered) >= 2)
    assert [request.cluster_id for request in gateway.registered[:2]] == ["", "c1"]
    assert len({request.instance_id for request in gateway.registered}) == 1


def test_joined_node_survives_premature_secret_change(tmp_path: Path) -> None:
    """The node rereads its secret file and keeps retrying, so an admin can fix steps done in the wrong order."""
    gateway = Gateway()
    gateway.heartbeat_refusals = [ClusterSecretWrong(), ClusterSecretWrong(), NodeUnknown(node_id="node1")]
    gateway.refusals = [None, ClusterSecretWrong()]
    with running_gateway(gateway) as gateway_port, node_process(tmp_path, gateway_port) as process:
        gateway.wait_for(lambda: len(gateway.registered) >= 3 and len(gateway.heard) >= 4)
        process.terminate()
        _, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == 0
    assert "waiting for the gateway" in err


def test_node_retries_registration_when_id_is_taken(tmp_path: Path) -> None:
    gateway = Gateway()
    gateway.refusals = [NodeIdTaken(node_id="node1"), NodeIdTaken(node_id="node1")]
    with running_gateway(gateway) as gateway_port, node_process(tmp_path, gateway_port) as process:
        gateway.wait_for(lambda: gateway.heard)
        process.terminate()
        _, err = process.communicate(timeout=PATIENCE_S)
    assert err.count("online node with a different data folder") == 1


@pytest.mark.parametrize(
    "refusal",
    [
        ClusterSecretWrong(),
        NodeForeign(node_id="node1", theirs="c2", ours="c1"),
        NodeRemoved(node_id="node1"),
        InvalidField(field="f", reason="r"),
    ],
)
def test_node_exits_on_permanent_registration_error(tmp_path: Path, refusal: CloudError) -> None:
    gateway = Gateway()
    gateway.refusals = [refusal]
    with running_gateway(gateway) as gateway_port, node_process(tmp_path, gateway_port) as process:
        _, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == refusal.exit_code
    assert f"{refusal}\n{refusal.advice}" in err


def test_node_of_other_cluster_exits_and_keeps_its_cluster_id(tmp_path: Path) -> None:
    disk = open_disk(tmp_path / "node_storage_node1")
    asyncio.run(disk.adopt("c2"))
    disk.close()
    with running_gateway(Gateway()) as gateway_port, node_process(tmp_path, gateway_port) as process:
        _, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == NodeForeign.exit_code
    assert "belongs to cluster c2, but this is cluster c1" in err
    disk = open_disk(tmp_path / "node_storage_node1")
    assert disk.identity.cluster_id == "c2"
    disk.close()


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"node_id": "../evil"}, "node ID '../evil' must be"),
        ({"node_id": "-x"}, "node ID '-x' must be"),
        ({"host": "0.0.0.0"}, "Listening on 0.0.0.0 without TLS"),
        ({"port": 70_000}, "port 70000 must be"),
        ({"more": ["--zone", "room 1"]}, "zone 'room 1' must be 1 to 63 letters, digits,"),
    ],
)
def test_node_rejects_invalid_arguments_without_creating_files(tmp_path: Path, settings: Any, words: str) -> None:
    with node_process(tmp_path / "data", 1, **settings) as process:
        _, err = process.communicate(timeout=PATIENCE_S)
    assert err.startswith(words)
    assert process.returncode != 0
    assert list(tmp_path.iterdir()) == []


def test_node_reports_port_in_use(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with node_process(tmp_path, 1, port=port) as process:
            _, err = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == 15
    assert f"Port {port} on 127.0.0.1 is in use by another program." in err


def test_exit_with_parent_stops_node_when_stdin_closes(tmp_path: Path) -> None:
    with node_process(tmp_path, free_port(), more=["--exit-with-parent"]) as process:
        assert process.stdout is not None
        assert "listens" in process.stdout.readline()
        process.communicate(timeout=PATIENCE_S)  # closes the process's standard input
    assert process.returncode == 0
