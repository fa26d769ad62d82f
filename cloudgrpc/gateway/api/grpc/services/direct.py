"""Serve DirectService: tickets and acknowledgements for chunk transfers between clients and nodes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import check_id
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.core.transfers.tickets import PAGE_CHUNKS
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.actions.transfers.direct_uploads import DeliveredChunk
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.gateway.api.grpc.services.upload import parse_upload_id
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.common.network.rpc import Tls
    from cloudgrpc.core.transfers.tickets import DirectAccess
    from cloudgrpc.gateway.actions.nodes.direct_nodes import DirectNodes
    from cloudgrpc.gateway.actions.transfers.direct_downloads import DirectDownloads, TicketPage
    from cloudgrpc.gateway.actions.transfers.direct_uploads import DirectUploads
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

# The maximum length of a node list in a request. Extra entries are ignored.
MAX_NODES = 1000


class DirectService:
    """Implements DirectService. `tls` returns the gateway's cluster credentials, or is None for plaintext."""

    def __init__(
        self,
        downloads: Downloads,
        nodes: DirectNodes,
        *,
        reading: DirectDownloads,
        uploads: DirectUploads,
        tls: Callable[[], Tls] | None,
    ) -> None:
        self._downloads = downloads
        self._nodes = nodes
        self._reading = reading
        self._uploads = uploads
        self._tls = tls

    async def ListDirectNodes(self, _request: pb.ListDirectNodesRequest, _caller: Caller) -> pb.ListDirectNodesResponse:
        return pb.ListDirectNodesResponse(
            success=True,
            nodes=[_serialize_direct_node(*item) for item in (await self._nodes.current()).items()],
            authorities=self._tls().roots if self._tls else b"",
            online_nodes=len(await self._nodes.online()),
        )

    async def GetDownloadTickets(
        self, request: pb.GetDownloadTicketsRequest, caller: Caller
    ) -> pb.GetDownloadTicketsResponse:
        """Return tickets for reading part of a file directly from the nodes, and the key to decrypt it.

        If `doubted_node_id` is set, no tickets are returned. Instead, that node is asked to verify its copy of the
        chunk at `offset`.
        """
        file_id = serializers.parse_file_id(request.file_id)
        opened = await self._downloads.open(caller, file_id, request.version, request.offset, request.length)
        if request.doubted_node_id:
            await self._reading.verify_copy(opened, request.doubted_node_id)
            return pb.GetDownloadTicketsResponse(success=True)
        return _build_tickets_response(pb.GetDownloadTicketsResponse, await self._reading.issue_tickets(opened))

    async def GetUploadTickets(
        self, request: pb.GetUploadTicketsRequest, caller: Caller
    ) -> pb.GetUploadTicketsResponse:
        positions = range(request.first, request.first + request.count)
        avoided = set(request.avoided_node_ids[:MAX_NODES])
        return _build_tickets_response(
            pb.GetUploadTicketsResponse,
            await self._uploads.issue_tickets(caller, parse_upload_id(request.upload_id), positions, avoided),
        )

    async def RecordReceipts(self, request: pb.RecordReceiptsRequest, caller: Caller) -> pb.RecordReceiptsResponse:
        """Record the chunks a client has sent to nodes, and return the IDs of any that didn't reach quorum."""
        if len(request.chunks) > PAGE_CHUNKS:
            raise InvalidField(field="chunks", reason=f"must contain at most {PAGE_CHUNKS} items per request")
        upload_id = parse_upload_id(request.upload_id)
        deliveries = [_parse_delivery(chunk) for chunk in request.chunks]
        failed = await self._uploads.record(caller, upload_id, deliveries, request.avoided_node_ids[:MAX_NODES])
        return pb.RecordReceiptsResponse(success=True, failed_chunk_ids=failed)


def _parse_delivery(chunk: pb.ChunkReceipts) -> DeliveredChunk:
    receipts = {ack.node_id: ack.receipt for ack in chunk.receipts[:MAX_NODES]}
    return DeliveredChunk(check_id(chunk.chunk_id), check_id(chunk.checksum, "checksum"), receipts)


def _serialize_direct_node(node_id: str, access: DirectAccess) -> pb.DirectNode:
    name = node_identity(node_id).host
    return pb.DirectNode(node_id=node_id, host=access.host, port=access.port, certificate_name=name)


def _build_tickets_response[Tickets: (pb.GetDownloadTicketsResponse, pb.GetUploadTicketsResponse)](
    kind: type[Tickets], page: TicketPage
) -> Tickets:
    response = kind(success=True, data_key=page.data_key)
    for chunk in page.chunks:
        tickets = response.chunks.add(position=chunk.position, chunk_id=chunk.chunk_id).tickets
        for ticket in chunk.tickets:
            node = _serialize_direct_node(ticket.node_id, ticket.access)
            tickets.add(node=node, ticket=ticket.ticket, is_spare=ticket.is_spare, onward=ticket.onward)
    return response
