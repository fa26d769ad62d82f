"""Serve AdminService's RPCs for `cloudgrpc export`."""

from __future__ import annotations

from contextlib import aclosing
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.export.exports import Exports


@dataclass(kw_only=True)
class AdminExports:
    exports: Exports

    async def AnnounceExport(
        self, request: pb.AnnounceExportRequest, admin: AdminIdentity
    ) -> pb.AnnounceExportResponse:
        await self.exports.announce(admin, request.proof, request.user_ids)
        return pb.AnnounceExportResponse(success=True)

    async def ExportChunks(
        self, request: pb.ExportChunksRequest, _admin: AdminIdentity, _context: object
    ) -> AsyncIterator[pb.ExportChunksResponse]:
        read = self.exports.search if request.search_nodes else self.exports.read
        async with aclosing(read(request.proof, request.chunk_ids)) as parts:
            async for part in parts:
                yield pb.ExportChunksResponse(data=part.data, is_last=part.is_last, error_code=part.error_code)
