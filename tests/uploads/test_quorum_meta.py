"""Test that direct and multipart uploads only rely on chunks that have reached the write quorum."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.common.chunks.base import compute_checksum
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.core.transfers.tickets import DirectAccess, sign_acknowledgement
from cloudgrpc.errors import NodeUnavailable, UploadBusy
from cloudgrpc.gateway.actions.nodes.direct_nodes import DirectNodes
from cloudgrpc.gateway.actions.transfers.direct_downloads import encrypted_chunk_bytes
from cloudgrpc.gateway.actions.transfers.direct_uploads import DeliveredChunk, DirectUploads
from cloudgrpc.gateway.actions.transfers.multipart import MultipartUploads
from cloudgrpc.gateway.meta.transfers.models import Receipt
from support.metadata.meta_database import upload_request
from support.metadata.transfers import (
    FILM,
    FakeNode,
    Gateway,
    begin,
    downloaded,
    reader,
    split_into_pieces,
    three_nodes,
)

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick


class IsolatedNode(FakeNode):
    """A node that serves clients directly, but can't reach other nodes. Its ticket key is its name."""

    async def direct_access(self) -> DirectAccess:
        return DirectAccess("", 1, [self.name.encode()], 0)

    async def copy_from(self, chunk_id: str, checksum: str, host: str, port: int, source_id: str = "") -> None:
        raise NodeUnavailable(node_id=source_id, reason="away")


def test_direct_chunk_is_reported_missing_until_it_reaches_quorum(database: Meta, alice: Caller) -> None:
    async def work() -> None:
        gateway = Gateway(database, {name: IsolatedNode(name) for name in three_nodes(database)})
        uploads = DirectUploads(gateway.context, DirectNodes(gateway.nodes), config.Drive())
        upload_id = (await begin(gateway, alice)).upload_id
        (chunk,) = (await uploads.issue_tickets(alice, upload_id, range(1), ())).chunks
        checksum = compute_checksum(b"chunk")
        length = encrypted_chunk_bytes(len(FILM), 0)

        async def report(*node_ids: str) -> list[str]:
            receipts = {
                name: sign_acknowledgement(name.encode(), chunk.chunk_id, length, checksum) for name in node_ids
            }
            return await uploads.record(alice, upload_id, [DeliveredChunk(chunk.chunk_id, checksum, receipts)], ())

        assert await report() == [chunk.chunk_id]
        assert await report("node1") == [chunk.chunk_id]
        assert await report("node1") == [chunk.chunk_id], "a retry after a lost response"
        assert await report("node1", "node2") == []
        assert database.run(Receipt.select().count) == 2

    asyncio.run(work())


def test_multipart_upload_stores_chunk_again_if_it_fell_below_quorum(database: Meta, alice: Caller) -> None:
    async def work() -> None:
        gateway = Gateway(database, three_nodes(database))
        uploads = MultipartUploads(gateway.context, gateway.sessions, gateway.downloads, config.Drive())
        data = FILM[:CHUNK_BYTES]
        request = upload_request(alice, "film", len(data))
        await uploads.begin("upload", request)
        upload = await uploads.find(alice, "upload")
        await uploads.put(alice, upload, 1, "1", len(data), read=reader(split_into_pieces(data)), checksums=None)
        upload = await uploads.find(alice, "upload")
        content = await uploads.assemble(upload, upload.parts, request, checksums=None)

        database.run(lambda: Receipt.get().delete_instance())
        with pytest.raises(UploadBusy):
            await uploads.finish(upload, upload.parts, content, lambda commit: commit(request))

        content = await uploads.assemble(upload, upload.parts, request, checksums=None)
        result = await uploads.finish(upload, upload.parts, content, lambda commit: commit(request))
        assert await downloaded(gateway, alice, result.file_id) == data

    asyncio.run(work())
