"""Serve AdminService's RPCs for the cluster's status and the list of nodes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.gateway.api.grpc.admin import admin_serializers as views
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.monitoring.overview import StatusCollector
    from cloudgrpc.gateway.actions.monitoring.speeds import SpeedMonitor
    from cloudgrpc.gateway.actions.nodes.upgrades import NodeUpgrades


@dataclass(kw_only=True)
class AdminStatus:
    collector: StatusCollector
    speeds: SpeedMonitor
    upgrades: NodeUpgrades

    async def GetSystemStatus(self, _request: pb.SystemStatusRequest, _admin: AdminIdentity) -> pb.SystemStatusResponse:
        return views.serialize_status(await self.collector.status(), self.speeds, self.collector.started_at)

    async def ListAllNodes(self, request: pb.ListNodesRequest, _admin: AdminIdentity) -> pb.ListNodesResponse:
        if request.probe:
            self.collector.probe_nodes_soon()
        nodes = map(views.serialize_node_info, await self.collector.nodes(request.preview_drain))
        offer = await self.upgrades.offer()
        return pb.ListNodesResponse(
            success=True,
            nodes=nodes,
            offered_version=offer.version,
            upgrade_line=offer.install_command(),
            removed_node_ids=await self.collector.list_removed_nodes(),
        )
