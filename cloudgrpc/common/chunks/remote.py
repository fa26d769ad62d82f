"""A node's chunk store, accessed from another process through NodeService."""

from __future__ import annotations

import asyncio
import math
from functools import partial
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.chunks.base import LAST_ID, ChunkData, check_chunk, check_id, check_page_token, compute_checksum
from cloudgrpc.common.chunks.connection_monitor import ConnectionMonitor, PayloadRoute
from cloudgrpc.common.chunks.put_batches import PutBatcher
from cloudgrpc.common.network import rpc, shared_memory
from cloudgrpc.common.network.cluster_channel import ClusterChannel
from cloudgrpc.common.network.wire import pack_store_request, pack_store_requests, split_data
from cloudgrpc.common.system import clock, memory_files
from cloudgrpc.core.nodes.maintenance_limits import MaintenanceLimits
from cloudgrpc.core.replication.scrub import VerificationResult
from cloudgrpc.core.transfers.tickets import DirectAccess
from cloudgrpc.errors import CATALOGUE, ChunkCorrupt, CloudError, Internal, NodeUnavailable
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceStub

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import TypeVar

    from cloudgrpc.common.system.tcp_counters import Peers
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.core.replication.scrub import ExpectedChunk

    Answer = TypeVar("Answer")
    Metadata = tuple[tuple[str, str], ...]
    HealthCallback = Callable[[CloudError | None], object]

IDS_PER_DELETE = 10_000
IDS_PER_PAGE = 50_000

# Maximum size of a put that is batched with others for the same node. Enough for a small file plus its header.
MAX_BATCHED_BYTES = 257 << 10

# Minimum disk read speed in bytes per second. A slower node is treated as failing.
MIN_READ_BYTES_S = 4 << 20

# gRPC error messages for a request that failed because the node closed the connection at its maximum age. The first
# means that the request arrived just as the connection closed. The second means that chunk traffic delayed the reply to
# the node's last ping by 20 s. All node requests are safe to retry.
MAX_AGE_ERROR = "max_age"
PING_TIMEOUT_ERROR = "ping timeout"

# Attempts after these errors are limited, because the node controls the error message.
MAX_ATTEMPTS = 5

# The part of the request timeout after which a local node's writes count as stalled.
STALL_FRACTION = 0.2


# The methods that transfer chunks, and their responses' parsers. Requests are already serialised, so the same message
# can be sent for every replica of a chunk.
TRANSFER_METHODS: dict[str, Callable[[bytes], Any]] = {
    "StoreChunk": pb.StoreChunkResponse.FromString,
    "StoreChunks": pb.StoreChunksResponse.FromString,
    "RetrieveChunk": bytes,
    "RetrieveChunks": pb.RetrieveChunksResponse.FromString,
}


class _NodeRpcs:
    """A node's RPC methods, bound to one connection."""

    def __init__(self, channel: grpc.aio.Channel) -> None:
        self.stub = NodeServiceStub(channel)
        self.transfers: dict[str, grpc.aio.UnaryUnaryMultiCallable[bytes, Any]] = {
            method: channel.unary_unary(f"/cloudstorage.NodeService/{method}", response_deserializer=parse)
            for method, parse in TRANSFER_METHODS.items()
        }


class RemoteStore:
    """The chunk store of the node at `host:port`. Must be created inside a running event loop.

    `node_id`: the expected node, or "" to accept any node at this address.

    `timeout_s`: how long a request may go without progress. Verification may take several times as long.

    `current_tls`: returns our key, our certificate and the trusted CAs. None means plaintext.

    `expected`: the name expected in the node's certificate.

    `watch`: called after each request, with the node's error or None.

    `carriers`: if the address is reached through tunnels, returns the tunnels' peers. Progress is then measured on
    those connections.

    `may_be_local`: whether the node may be on this machine, where chunks are sent through shared memory.
    """

    def __init__(
        self,
        node_id: str,
        host: str,
        port: int,
        secret: AnySecret,
        timeout_s: float,
        *,
        current_tls: Callable[[], rpc.Tls] | None = None,
        expected: str = "",
        watch: HealthCallback = lambda _: None,
        carriers: Peers = tuple,
        may_be_local: bool = False,
    ) -> None:
        self.name = node_id or rpc.address(host, port)
        self._timeout_s = timeout_s
        self._report_health = watch
        self._secret = secret
        self._node_id = node_id
        # On a slow connection, small chunks would wait for seconds behind the buffers filled by a large chunk. They get
        # a separate connection, which is only opened in that case.
        self._channel, self._small_chunk_channel = (
            ClusterChannel(host, port, _NodeRpcs, current_tls=current_tls, expected=expected) for _ in range(2)
        )
        # Monitors traffic to and from the node, to tell a slow request from a stalled one.
        self.line = ConnectionMonitor(host, port, self._ping, carriers)
        self._carriers = carriers
        self._shared_memory = (
            shared_memory.SharedMemoryClient(port, self._invite_to_share_memory)
            if may_be_local and memory_files.IS_SUPPORTED
            else None
        )
        self._closed = False
        self._batcher = PutBatcher(self._put_batch)
        self._may_be_local = may_be_local
        self._running_write_count = 0
        # When a write last finished, or started while no other was running.
        self._write_progress_at = 0.0

    @property
    def has_stalled_writes(self) -> bool:
        """Whether this node is on this machine, and has finished none of its writes for a while.

        A remote node never counts, because that's normal on a slow connection.
        """
        is_local = self._may_be_local and not self._carriers()
        silence_s = clock.monotonic() - self._write_progress_at
        return is_local and self._running_write_count > 0 and silence_s > STALL_FRACTION * self._timeout_s

    async def put(self, chunk: ChunkData) -> tuple[str, ...]:
        """Store a chunk and return this node's name. The request is cached in `chunk.wire` for other replicas."""
        check_chunk(chunk)
        if chunk.wire is None:
            # Keep a single copy of the data, as a view into the message. With two copies, the gateway's memory use grew
            # by 215 MiB instead of 175 MiB.
            chunk.wire, chunk.data = pack_store_request(chunk.chunk_id, [chunk.data], chunk.checksum)
        if len(chunk.wire) > MAX_BATCHED_BYTES:
            await self._send_chunks("StoreChunk", chunk.wire)
        else:
            await self._batcher.put(chunk.wire)
        return (self.name,)

    async def get(self, chunk_id: str) -> ChunkData:
        chunk = await self.fetch(chunk_id)
        if compute_checksum(chunk.data) != chunk.checksum:
            raise ChunkCorrupt(chunk_id=chunk_id)
        return chunk

    async def fetch(self, chunk_id: str) -> ChunkData:
        """Return a chunk like `get`, but unverified. The caller must check the data against the checksum."""
        request = pb.RetrieveChunkRequest(chunk_id=check_id(chunk_id)).SerializeToString()
        packed = await self._call(lambda _: partial(self._transfer, "RetrieveChunk"), request)
        data, rest = split_data(packed)
        return ChunkData(chunk_id, data, pb.RetrieveChunkResponse.FromString(rest).checksum)

    async def fetch_each(self, chunk_ids: Sequence[str]) -> list[ChunkData | CloudError]:
        """Fetch up to 64 small chunks, returning for each what `fetch` would return or raise.

        Raises: NodeUnavailable.
        """
        request = pb.RetrieveChunksRequest(chunk_ids=map(check_id, chunk_ids)).SerializeToString()
        retrieve = partial(self._transfer, "RetrieveChunks")
        try:
            # The node's health is reported below instead, once it's known what failed.
            response = await self._call(lambda _: retrieve, request, report_health=lambda _: None)
        except CloudError as error:
            cause = error.__cause__
            if isinstance(cause, grpc.aio.AioRpcError) and cause.code() is grpc.StatusCode.UNIMPLEMENTED:
                # An outdated node must stay readable (see `core.version_check`), and RetrieveChunk is in the contract.
                return await asyncio.gather(*map(self._fetch_or_error, chunk_ids))
            if not self._closed:
                self._report_health(error)
            raise
        if len(response.chunks) != len(chunk_ids):
            raise self._build_unavailable_error("it didn't return a result for every chunk")
        outcomes: list[ChunkData | CloudError] = []
        for chunk_id, result in zip(chunk_ids, response.chunks, strict=True):
            failure = _error_from_outcome(result.outcome)
            self._report_health(failure)
            outcomes.append(failure or ChunkData(chunk_id, result.chunk_data, result.checksum))
        return outcomes

    async def _fetch_or_error(self, chunk_id: str) -> ChunkData | CloudError:
        try:
            return await self.fetch(chunk_id)
        except CloudError as error:
            return error

    async def delete(self, chunk_ids: Sequence[str]) -> list[str]:
        """Delete chunks, and return the IDs of those that couldn't be deleted."""
        for chunk_id in chunk_ids:
            check_id(chunk_id)
        failed_ids: list[str] = []
        for start in range(0, len(chunk_ids), IDS_PER_DELETE):
            batch = pb.DeleteChunksRequest(chunk_ids=chunk_ids[start : start + IDS_PER_DELETE])
            failed_ids += (
                await self._call(lambda rpcs: rpcs.stub.DeleteChunks, batch, route=PayloadRoute.OUTWARD)
            ).failed_chunk_ids
        return failed_ids

    async def page(self, after: str, limit: int) -> list[str]:
        """Return up to `limit` stored chunk IDs after the ID `after`, in order. Pass "" for the first page."""
        check_page_token(after)
        ids: list[str] = []
        while len(ids) < limit:
            request = pb.ListChunksRequest(page_size=min(limit - len(ids), IDS_PER_PAGE), page_token=after)
            response = await self._call(lambda rpcs: rpcs.stub.ListChunks, request)
            ids += response.chunk_ids
            after = response.next_page_token
            if not after:
                break
        return ids

    async def copy_from(self, chunk_id: str, checksum: str, host: str, port: int, source_id: str = "") -> None:
        """Ask this node to fetch a chunk from the node at `host:port` and store it.

        `source_id`: the node expected at that address, or "" to accept any.

        Raises: the errors of `get` on the source and of `put` on this node; ChunkCorrupt if the source has different
        data under this ID.
        """
        # This only validates the format of the ID and checksum, so it needs no data.
        check_chunk(ChunkData(chunk_id, b"", checksum))
        request = pb.CopyChunkRequest(
            chunk_id=chunk_id, checksum=checksum, source_host=host, source_port=port, source_node_id=source_id
        )
        # An error that this node sent back (`is_told`) may be the source's fault, so don't count it against this node.
        await self._call(
            lambda rpcs: rpcs.stub.CopyChunk,
            request,
            # The chunk travels between the two nodes, not over our connection.
            route=PayloadRoute.ELSEWHERE,
            report_health=lambda failure: self._report_health(None if failure and failure.is_told else failure),
        )

    async def verify(self, expected_chunks: Sequence[ExpectedChunk]) -> VerificationResult:
        """Ask this node to read up to 1000 chunks and verify their checksums.

        Raises: NodeUnavailable if no results were received.
        """
        request = pb.VerifyChunksRequest(
            chunks=[
                pb.ChunkClaim(chunk_id=check_id(expected_chunk.chunk_id), checksum=expected_chunk.checksum)
                for expected_chunk in expected_chunks
            ]
        )
        # The node sends nothing until it has read every chunk, so extend the timeout by the slowest allowed read.
        read_s = sum(expected_chunk.length for expected_chunk in expected_chunks) / MIN_READ_BYTES_S
        timeout_multiplier = 1 + math.ceil(read_s / self._timeout_s)
        response = await self._call(lambda rpcs: rpcs.stub.VerifyChunks, request, timeout_multiplier=timeout_multiplier)
        outcomes = [_error_from_outcome(outcome) for outcome in response.outcomes]
        if len(outcomes) != len(expected_chunks):
            raise self._build_unavailable_error("it didn't return a result for every chunk")
        return VerificationResult(outcomes, response.bytes_read)

    async def direct_access(self) -> DirectAccess | None:
        """Return how clients can access this node directly, or None if they can't.

        Raises: NodeUnavailable, NotOffered.
        """
        request = pb.GetDirectAccessRequest()
        # Don't report failures: a node whose chunks can still be read through the gateway isn't unhealthy.
        response = await self._call(lambda rpcs: rpcs.stub.GetDirectAccess, request, report_health=lambda _: None)
        # The port is 0 if the node doesn't serve clients. The keys sign clients' access tickets, and come newest first.
        is_offered = 0 < response.port <= 65535 and response.keys
        newest_keys = response.keys[:2]
        return DirectAccess(response.host, response.port, newest_keys, response.clock_ms) if is_offered else None

    async def upkeep_limits(self) -> MaintenanceLimits:
        """Return this node's current limits for repair and scrubbing. Raises: same as `direct_access`."""
        request = pb.GetUpkeepLimitsRequest()
        response = await self._call(lambda rpcs: rpcs.stub.GetUpkeepLimits, request, report_health=lambda _: None)
        return MaintenanceLimits(response.paused, max(0.0, response.repair_mib_s), max(0.0, response.scrub_mib_s))

    async def _put_batch(self, packed: Sequence[bytes]) -> list[CloudError | None]:
        """Store several small chunks and return one result per chunk: None or an error.

        `packed` contains one serialised store request per chunk.

        Raises: NodeUnavailable if no results were received.
        """
        # A successful request isn't reported as a whole, because each chunk's result is reported below.
        response = await self._send_chunks(
            "StoreChunks",
            pack_store_requests(packed),
            report_health=lambda failure: failure and self._report_health(failure),
        )
        outcomes = [_error_from_outcome(outcome) for outcome in response.outcomes]
        for outcome in outcomes:
            self._report_health(outcome)
        return outcomes

    async def close(self) -> None:
        """Close the connection. Requests in progress fail as if the node were unavailable."""
        self._closed = True
        if self._shared_memory:
            self._shared_memory.close()
        await asyncio.gather(self._channel.close(), self._small_chunk_channel.close())
        await self.line.close()

    async def _ping(self) -> bool:
        """Return whether the node responds. Listing chunks after the last possible ID is a cheap way to check."""
        try:
            await self.page(LAST_ID, 1)
        except CloudError:
            return False
        return True

    async def _send_chunks(self, method: str, message: bytes, report_health: HealthCallback | None = None) -> Any:
        """Send a message containing chunks when its turn comes in the node's upload queue."""
        store = partial(self._transfer, method)
        if not self._running_write_count:
            self._write_progress_at = clock.monotonic()
        self._running_write_count += 1
        try:
            response = await self.line.outbound.run(
                len(message),
                lambda: self._call(lambda _: store, message, report_health=report_health, route=PayloadRoute.OUTWARD),
            )
        finally:
            self._running_write_count -= 1
        self._write_progress_at = clock.monotonic()
        return response

    async def _transfer(self, method: str, request: bytes, metadata: Metadata) -> Any:
        """Call one of `TRANSFER_METHODS`, through shared memory if possible."""
        if self._shared_memory and (response := await self._shared_memory.call(method, request)) is not None:
            return TRANSFER_METHODS[method](response)
        if self._closed:
            raise self._build_unavailable_error("the connection was closed")
        # On a slow connection, use a separate channel so that small chunks don't wait behind large ones.
        must_overtake = method == "RetrieveChunks" and self.line.inward.is_slow
        channel = self._small_chunk_channel if must_overtake else self._channel
        return await channel.calls.transfers[method](request, metadata=metadata)

    async def _invite_to_share_memory(self, invitation: pb.ShareMemoryRequest) -> bool | None:
        """Return whether the node has connected, or None if it's unavailable."""
        # A tunnel's address is on this machine, but its node isn't.
        if self._carriers():
            return False
        try:
            response = await self._channel.calls.stub.ShareMemory(invitation, metadata=self._get_metadata())
        except grpc.aio.AioRpcError as failure:
            return None if failure.code() is grpc.StatusCode.UNAVAILABLE else False
        return bool(response.connected)

    def _get_metadata(self) -> Metadata:
        return (rpc.SECRET_KEY, self._secret.current), (rpc.NODE_KEY, self._node_id)

    async def _call(
        self,
        select_rpc: Callable[[_NodeRpcs], Any],
        request: object,
        timeout_multiplier: int = 1,
        report_health: HealthCallback | None = None,
        *,
        route: PayloadRoute = PayloadRoute.INWARD,
    ) -> Any:
        """Send a request to the node and return the response.

        `select_rpc` selects the RPC. It's loosely typed because the generated stubs have synchronous types.
        `report_health` overrides the store's own callback, which receives the error or None. `route` is the direction
        of the traffic that counts as progress for the inactivity timeout.

        Raises: the node's error; NodeUnavailable.
        """
        if self._closed:
            raise self._build_unavailable_error("the connection was closed")
        report_health = report_health or self._report_health
        try:
            # The connection monitor raises TimeoutError if the request makes no progress for this long.
            async with self.line.limit(route, self._timeout_s * timeout_multiplier):
                response = await self._call_with_retries(select_rpc, request)
        except (grpc.aio.AioRpcError, TimeoutError) as failure:
            error = await self._convert_error(failure, self._timeout_s * timeout_multiplier)
            if not self._closed:
                report_health(error)
            raise error from failure
        except CloudError as error:
            if not self._closed:
                report_health(error)
            raise
        except asyncio.CancelledError as error:
            # Closing a channel cancels its requests. The caller mustn't mistake that for being cancelled itself.
            task = asyncio.current_task()
            if self._closed and not (task and task.cancelling()):
                raise self._build_unavailable_error("the connection was closed") from error
            raise
        report_health(None)
        return response

    async def _call_with_retries(self, select_rpc: Callable[[_NodeRpcs], Any], request: object) -> Any:
        """Send a request, retrying if the connection reached its maximum age or broke during a long transfer.

        All node requests are safe to retry. After `MAX_ATTEMPTS` attempts, the last error is raised.
        """
        metadata = self._get_metadata()
        for attempts_left in reversed(range(MAX_ATTEMPTS)):
            started_at = clock.monotonic()
            try:
                return await select_rpc(self._channel.calls)(request, metadata=metadata)
            except grpc.aio.AioRpcError as failure:
                reached_max_age = any(text in (failure.details() or "") for text in (MAX_AGE_ERROR, PING_TIMEOUT_ERROR))
                # A request only outlasts `_timeout_s` if the connection is slow but working. If it then fails without
                # an error from the node, a tunnel on the way may have reached its own maximum age, so retry.
                was_slow = clock.monotonic() - started_at > self._timeout_s and not _is_from_node(failure)
                if self._closed or not attempts_left or not (reached_max_age or was_slow):
                    raise
        raise AssertionError("the last attempt always returns or raises")

    async def _convert_error(self, failure: grpc.aio.AioRpcError | TimeoutError, timeout_s: float) -> CloudError:
        """Convert a failed request to a CloudError.

        A failure without a CloudGrpc error code didn't come from the node itself.
        """
        if isinstance(failure, TimeoutError):
            return self._build_unavailable_error(f"no response within {timeout_s:g} s")
        if _is_from_node(failure):
            return rpc.error_of(failure, self.name)
        if reason := await self._channel.diagnose_failure(failure):
            return self._build_unavailable_error(str(reason))
        return self._build_unavailable_error(f"{failure.code().name}: {failure.details() or 'no reason given'}")

    def _build_unavailable_error(self, reason: str) -> NodeUnavailable:
        return NodeUnavailable(node_id=self.name, reason=reason.rstrip("."))


def _is_from_node(failure: grpc.aio.AioRpcError) -> bool:
    return any(key == rpc.ERROR_KEY for key, _ in failure.trailing_metadata() or ())


def _error_from_outcome(outcome: pb.StoreOutcome) -> CloudError | None:
    return CATALOGUE.get(outcome.error_code, Internal).with_message(outcome.message) if outcome.error_code else None
