"""Serve AdminService's RPCs for nodes: drain, change, remove, repair, scrub."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.gateway.api.grpc.admin import admin_serializers as views
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.monitoring.overview import StatusCollector
    from cloudgrpc.gateway.actions.nodes.node_admin import NodeAdmin
    from cloudgrpc.gateway.meta.nodes.node_admin import DrainResult, NodeRemovalLoss


@dataclass(kw_only=True)
class AdminNodes:
    node_admin: NodeAdmin
    collector: StatusCollector

    async def DrainNode(self, request: pb.DrainNodeRequest, admin: AdminIdentity) -> pb.DrainNodeResponse:
        draining = await self.node_admin.drain(admin, request.node_id, should_undrain=request.undrain)
        node = await self.collector.node(request.node_id)
        return pb.DrainNodeResponse(
            success=True,
            message=_drain_message(request.node_id, draining, should_undrain=request.undrain),
            node=views.serialize_node_info(node) if node else None,
            copies_wanted=draining.copies_wanted,
            copies_before=draining.copies_before,
        )

    async def ChangeNode(self, request: pb.ChangeNodeRequest, admin: AdminIdentity) -> pb.ChangeNodeResponse:
        if request.readmit:
            await self.node_admin.readmit(admin, request.node_id)
            return pb.ChangeNodeResponse(success=True, message=f"{request.node_id} was readmitted.")
        limit_bytes = request.limit_bytes if request.HasField("limit_bytes") else None
        upgrade = request.upgrade if request.HasField("upgrade") else None
        await self.node_admin.change(admin, request.node_id, limit_bytes, trusts=request.trust, upgrade=upgrade)
        node = await self.collector.node(request.node_id)
        return pb.ChangeNodeResponse(
            success=True,
            message=f"{request.node_id} was updated.",
            node=views.serialize_node_info(node) if node else None,
        )

    async def RemoveNode(self, request: pb.RemoveNodeRequest, admin: AdminIdentity) -> pb.RemoveNodeResponse:
        """Remove a node, or with `dry_run` only report what would be lost. `lost` allows a non-empty node."""
        if request.dry_run:
            loss = await self.node_admin.calculate_loss(request.node_id, is_lost=request.lost)
        else:
            loss = await self.node_admin.remove(admin, request.node_id, is_lost=request.lost)
        return pb.RemoveNodeResponse(
            success=True,
            message=_format_loss_message(request.node_id, loss, is_dry=request.dry_run),
            copies=loss.copies,
            chunks_lost=loss.chunks,
            files_lost=loss.files,
            files=loss.names,
            files_at_risk=loss.risk.files,
            files_by_offline_node=loss.risk.files_by_node,
            nodes_unchecked=loss.risk.unchecked_ids,
        )

    async def StartRepair(self, request: pb.StartRepairRequest, admin: AdminIdentity) -> pb.StartRepairResponse:
        start = await self.node_admin.repair(admin, is_immediate=request.now)
        totals = start.totals
        return pb.StartRepairResponse(
            success=True,
            message=(
                f"Chunks with too few copies: {totals.missing}. Chunks only on offline nodes: {totals.unreachable}. "
                f"Chunks with no intact copy: {totals.lost}."
            ),
            chunks_missing=totals.missing,
            chunks_lost=totals.lost,
            chunks_unreachable=totals.unreachable,
            nodes_unchecked=start.unchecked_ids,
        )

    async def StartScrub(self, request: pb.StartScrubRequest, admin: AdminIdentity) -> pb.StartScrubResponse:
        node_ids = await self.node_admin.scrub(admin, request.node_id)
        return pb.StartScrubResponse(
            success=True, message=f"Scrub requested for {', '.join(node_ids) or 'no nodes'}.", node_ids=node_ids
        )


def _drain_message(node_id: str, draining: DrainResult, *, should_undrain: bool) -> str:
    if should_undrain:
        return f"{node_id} will receive new chunks again." if draining.is_new else f"{node_id} wasn't being drained."
    message = (
        f"{node_id} won't receive new chunks. {draining.copies_left} copies still need to be moved to other nodes."
    )
    if draining.copies_wanted < draining.copies_before:
        fewer = f"{draining.copies_wanted} instead of {draining.copies_before}"
        message += f" There aren't enough nodes left, so each chunk will have {fewer} copies until another node joins."
    return message


def _format_loss_message(node_id: str, loss: NodeRemovalLoss, *, is_dry: bool) -> str:
    outcome = f"{node_id} would be removed" if is_dry else f"{node_id} was removed"
    if not loss.copies:
        return f"{outcome}. It contains no data."
    risk = loss.risk
    offline_note = ""
    if risk.files:
        offline_note = f" {risk.files} files depend on offline nodes: {', '.join(sorted(risk.files_by_node))}."
    if loss.chunks:
        return (
            f"{outcome}, along with the last copies of {loss.chunks} chunks. {loss.files} files will be lost "
            f"unless you readmit the node with its old data folder.{offline_note}"
        )
    unchecked_note = "".join(f" {other_id} is still being checked." for other_id in risk.unchecked_ids)
    details = offline_note + unchecked_note or " Each chunk has an intact copy on another node."
    return f"{outcome}, along with {loss.copies} chunk copies.{details}"
