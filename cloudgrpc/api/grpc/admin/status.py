"""Serve AdminService's RPCs for the cluster's status and the list of nodes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.api.grpc.admin import admin_serializers as views
from cloudgrpc.core.accounts.operators import Role
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AdminServiceServicer

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.actions.monitoring.overview import Overviews
    from cloudgrpc.actions.monitoring.speeds import Speeds

    Context = grpc.aio.ServicerContext[Any, Any]


class AdminViews(AdminServiceServicer):
    _admins: AdminKeys
    _overviews: Overviews
    _speeds: Speeds

    async def GetSystemStatus(self, request: pb.SystemStatusRequest, _context: Context) -> pb.SystemStatusResponse:
        await self._admins.check(request.admin_key, Role.VIEW)
        return views.status(await self._overviews.status(), self._speeds, self._overviews.started_at)

    async def ListAllNodes(self, request: pb.ListNodesRequest, _context: Context) -> pb.ListNodesResponse:
        await self._admins.check(request.admin_key, Role.VIEW)
        return pb.ListNodesResponse(success=True, nodes=map(views.node_info, await self._overviews.nodes()))
