"""Serve the node's half of NodeService: the chunks on its disk."""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any, NoReturn

import grpc

from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.common.network.rpc import NODE_KEY
from cloudgrpc.common.network.wire import pack_retrieve_response, split_data
from cloudgrpc.common.servers import rpc_outcomes
from cloudgrpc.common.system import clock
from cloudgrpc.core.monitoring.readiness import ReadinessResult
from cloudgrpc.errors import NodeUnavailable
from cloudgrpc.node.node_disk import MAX_PUT, MAX_VERIFY
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceServicer, add_NodeServiceServicer_to_server

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.common.network.shared_memory import SharedMemoryServer
    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.core.transfers.tickets import DirectAccess
    from cloudgrpc.errors import CloudError
    from cloudgrpc.node.node_disk import NodeDisk

    Direct = Callable[[], DirectAccess]

SERVICE = "cloudstorage.NodeService"

Context = grpc.aio.ServicerContext[Any, Any]

# An alias for grpc.RpcMethodHandler, whose attributes are untyped.
Handler = Any


class NodeDiskService(NodeServiceServicer):
    """Stores and serves chunks for the gateway and other nodes.

    `metrics` counts the bytes they write to and read from this disk.
    """

    def __init__(
        self, disk: NodeDisk, metrics: ProcessMetrics, direct: Direct | None, shared_memory: SharedMemoryServer | None
    ) -> None:
        self._disk = disk
        self._metrics = metrics
        self._shared_memory = shared_memory
        self._direct = direct
        self._count_in = metrics.transferred_bytes.labels("in").inc
        self._count_out = metrics.transferred_bytes.labels("out").inc
        self._count_scrubbed = metrics.scrubbed_bytes.inc

    async def RegisterNode(self, request: pb.RegisterNodeRequest, context: Context) -> NoReturn:
        # Only the gateway serves this method.
        raise NotImplementedError

    async def Heartbeat(self, request: pb.HeartbeatRequest, context: Context) -> NoReturn:
        # Only the gateway serves this method.
        raise NotImplementedError

    async def RenewCertificate(self, request: pb.RenewCertificateRequest, context: Context) -> NoReturn:
        # Only the gateway serves this method.
        raise NotImplementedError

    def Tunnel(self, _requests: object, context: Context) -> NoReturn:
        # Only the gateway serves this method.
        raise NotImplementedError

    async def StoreChunk(self, request: Any, context: Context) -> pb.StoreChunkResponse:
        """Store a chunk. `request` is a Chunk, which `add_node_disk` extracts from the message without copying."""
        await self._disk.store.put(request)
        self._count_in(len(request.data))
        return pb.StoreChunkResponse(success=True)

    async def StoreChunks(self, request: pb.StoreChunksRequest, context: Context) -> pb.StoreChunksResponse:
        """Store several chunks.

        At most one chunk over the limit is unpacked. That's enough to reject the call, and unpacking them all would
        block the event loop.
        """
        chunks = [
            ChunkData(chunk.chunk_id, chunk.chunk_data, chunk.checksum) for chunk in request.chunks[: MAX_PUT + 1]
        ]
        failures = await self._disk.put_each(chunks)
        self._count_in(sum(len(chunk.data) for chunk, failure in zip(chunks, failures, strict=True) if not failure))
        return pb.StoreChunksResponse(success=True, outcomes=map(_serialize_outcome, failures))

    async def VerifyChunks(self, request: pb.VerifyChunksRequest, context: Context) -> pb.VerifyChunksResponse:
        verified = await self._disk.verify(
            [(item.chunk_id, item.checksum) for item in request.chunks[: MAX_VERIFY + 1]]
        )
        self._count_scrubbed(verified.bytes_read)
        return pb.VerifyChunksResponse(
            success=True, outcomes=map(_serialize_outcome, verified.outcomes), bytes_read=verified.bytes_read
        )

    async def RetrieveChunk(self, request: pb.RetrieveChunkRequest, context: Context) -> Any:
        """Return the serialized response, copying the data read from disk only once."""
        packed, length = await self._disk.store.get_as(request.chunk_id, _pack_chunk)
        self._count_out(length)
        return packed

    async def RetrieveChunks(self, request: pb.RetrieveChunksRequest, context: Context) -> pb.RetrieveChunksResponse:
        results = await self._disk.get_each(request.chunk_ids)
        self._count_out(sum(len(result.data) for result in results if isinstance(result, ChunkData)))
        return pb.RetrieveChunksResponse(success=True, chunks=map(_serialize_retrieved_chunk, results))

    async def GetDirectAccess(self, request: pb.GetDirectAccessRequest, context: Context) -> pb.GetDirectAccessResponse:
        if self._direct is None:
            return pb.GetDirectAccessResponse(success=True)
        access = self._direct()
        return pb.GetDirectAccessResponse(
            success=True, host=access.host, port=access.port, keys=access.keys, clock_ms=access.clock_ms
        )

    async def GetUpkeepLimits(self, request: pb.GetUpkeepLimitsRequest, context: Context) -> pb.GetUpkeepLimitsResponse:
        limits = self._disk.upkeep_limits()
        return pb.GetUpkeepLimitsResponse(
            success=True, paused=limits.is_paused, repair_mib_s=limits.repair_mib_s, scrub_mib_s=limits.scrub_mib_s
        )

    async def ShareMemory(self, request: pb.ShareMemoryRequest, context: Context) -> pb.ShareMemoryResponse:
        handle = partial(self._handle_shared_memory_request, context)
        is_connected = self._shared_memory is not None and await self._shared_memory.connect(request, handle)
        return pb.ShareMemoryResponse(success=True, connected=is_connected)

    async def DeleteChunk(self, request: pb.DeleteChunkRequest, context: Context) -> pb.DeleteChunkResponse:
        await self._disk.delete_one(request.chunk_id)
        return pb.DeleteChunkResponse(success=True)

    async def ListChunks(self, request: pb.ListChunksRequest, context: Context) -> pb.ListChunksResponse:
        page = await self._disk.list_ids(request.node_id, request.page_size, request.page_token)
        return pb.ListChunksResponse(chunk_ids=page.chunk_ids, total_chunks=page.total, next_page_token=page.next_token)

    async def DeleteChunks(self, request: pb.DeleteChunksRequest, context: Context) -> pb.DeleteChunksResponse:
        failed_ids = await self._disk.delete_many(request.chunk_ids)
        return pb.DeleteChunksResponse(success=True, failed_chunk_ids=failed_ids)

    async def CopyChunk(self, request: pb.CopyChunkRequest, context: Context) -> pb.CopyChunkResponse:
        chunk = ChunkData(request.chunk_id, b"", request.checksum)
        source = request.source_node_id, request.source_host, request.source_port
        self._count_in(await self._disk.copy_from_node(chunk, *source))
        return pb.CopyChunkResponse(success=True)

    async def _handle_shared_memory_request(self, context: Context, method: str, message: memoryview) -> bytes:
        """Handle a request as the gRPC server would, with the context of the call that opened its connection."""
        full_name = f"/{SERVICE}/{method}"
        started_at = clock.monotonic()
        try:
            response = await getattr(self, method)(_TRANSFER_PARSERS[method](message), context)
        except Exception as error:
            failure = rpc_outcomes.report_error(full_name, error, lambda *_: None)
            rpc_outcomes.count(self._metrics, full_name, started_at, failure.status)
            raise failure from error
        rpc_outcomes.count(self._metrics, full_name, started_at, "OK")
        packed: bytes = response if isinstance(response, bytes) else response.SerializeToString()
        return packed


class NodeReadyInterceptor(grpc.aio.ServerInterceptor):
    """Rejects calls meant for another node, and calls made before this node has joined its cluster.

    The gateway may send a chunk before its response to our registration arrives, so an early call waits for up to
    `patience_s`.
    """

    def __init__(self, node_id: str, patience_s: float = 2.0) -> None:
        self._node_id = node_id
        self._patience_s = patience_s
        self._opened = asyncio.Event()

    def open(self) -> None:
        self._opened.set()

    async def check_readiness(self) -> ReadinessResult:
        is_open = self._opened.is_set()
        return ReadinessResult(is_open, is_open, [] if is_open else ["This node hasn't joined its cluster yet."])

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        handler = await continuation(details)
        target_node = next((value for key, value in details.invocation_metadata or () if key == NODE_KEY), "")
        if handler is not None and target_node not in {"", self._node_id}:
            return _make_rejecting_handler(
                NodeUnavailable(node_id=str(target_node), reason=f"its address is in use by node {self._node_id}")
            )
        if handler is None or not str(details.method).startswith(f"/{SERVICE}/"):
            return handler
        if not await self._wait_until_open():
            return _make_rejecting_handler(
                NodeUnavailable(node_id=self._node_id, reason="it hasn't joined its cluster yet")
            )
        return handler

    async def _wait_until_open(self) -> bool:
        if not self._opened.is_set():
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._opened.wait(), self._patience_s)
        return self._opened.is_set()


def add_node_disk(
    disk: NodeDisk,
    server: grpc.aio.Server,
    metrics: ProcessMetrics,
    direct: Direct | None = None,
    shared_memory: SharedMemoryServer | None = None,
) -> None:
    """Serve a node's chunks on this server. `direct` returns what gateways need to issue tickets to clients.

    StoreChunk and RetrieveChunk get custom handlers so that protobuf doesn't copy the chunk data.
    """
    service = NodeDiskService(disk, metrics, direct, shared_memory)
    handlers: dict[str, Any] = {
        "RetrieveChunk": grpc.unary_unary_rpc_method_handler(service.RetrieveChunk, pb.RetrieveChunkRequest.FromString),
        "StoreChunk": grpc.unary_unary_rpc_method_handler(
            service.StoreChunk, _unpack_chunk, pb.StoreChunkResponse.SerializeToString
        ),
    }
    add_NodeServiceServicer_to_server(service, server)
    # If a method has two handlers, gRPC uses the one that was registered last.
    server.add_registered_method_handlers(SERVICE, handlers)


def _serialize_outcome(failure: CloudError | None) -> pb.StoreOutcome:
    return pb.StoreOutcome(error_code=failure.code, message=str(failure)) if failure else pb.StoreOutcome()


def _serialize_retrieved_chunk(result: ChunkData | CloudError) -> pb.RetrievedChunk:
    if isinstance(result, ChunkData):
        return pb.RetrievedChunk(chunk_data=bytes(result.data), checksum=result.checksum)
    return pb.RetrievedChunk(outcome=_serialize_outcome(result))


def _pack_chunk(chunk: ChunkData) -> tuple[bytes, int]:
    """Return the serialized response and the length of the chunk data in it."""
    return pack_retrieve_response(chunk.data, chunk.checksum), len(chunk.data)


def _unpack_chunk(message: bytes | memoryview) -> ChunkData:
    data, rest = split_data(message)
    request = pb.StoreChunkRequest.FromString(rest)
    return ChunkData(request.chunk_id, request.chunk_data or data, request.checksum)


_TRANSFER_PARSERS: dict[str, Callable[[Any], object]] = {
    "StoreChunk": _unpack_chunk,
    "StoreChunks": pb.StoreChunksRequest.FromString,
    "RetrieveChunk": pb.RetrieveChunkRequest.FromString,
    "RetrieveChunks": pb.RetrieveChunksRequest.FromString,
}


def _make_rejecting_handler(error: NodeUnavailable) -> Handler:
    async def reject(_request: object, _context: Context) -> NoReturn:
        raise error

    # A unary handler can reject streaming calls too.
    return grpc.unary_unary_rpc_method_handler(reject)
