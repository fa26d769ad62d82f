"""Serve the gateway's half of NodeService: registration, heartbeats, tunnels and certificate renewal."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote

from cloudgrpc.common.network.tunnels import TunnelOrigin
from cloudgrpc.common.servers.identities import CALLER, get_claimed_node_id
from cloudgrpc.common.servers.rejected_requests import RejectedRequest
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.nodes.node_registration import (
    MAX_BYTES,
    format_process_id,
    has_valid_ids,
    sanitise_line,
    validate_registration,
)
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.nodes.upgrades import UpgradeReport
from cloudgrpc.errors import IdentityWrong, NodeUnknown
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import NodeServiceServicer

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import grpc

    from cloudgrpc.common.network.tunnels import Tunnels
    from cloudgrpc.gateway.actions.backups.cluster_choice import ClusterChoice
    from cloudgrpc.gateway.actions.backups.log_shipping import LogShipper
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.clock_monitor import ClockMonitor
    from cloudgrpc.gateway.actions.events.audit import RequestAudit
    from cloudgrpc.gateway.actions.nodes.gateway_list import GatewayList
    from cloudgrpc.gateway.actions.nodes.hostname_changes import HostnameChanges
    from cloudgrpc.gateway.actions.nodes.joining import NodeCertificates
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.actions.nodes.recovery_kit_delivery import RecoveryKitDelivery
    from cloudgrpc.gateway.actions.nodes.upgrades import NodeUpgrades

    Context = grpc.aio.ServicerContext[Any, Any]


class NodeService(NodeServiceServicer):
    def __init__(
        self,
        nodes: NodeRegistry,
        node_certificates: NodeCertificates,
        audit: RequestAudit,
        clock: ClockMonitor,
        *,
        tunnels: Tunnels,
        gateways: GatewayList,
        hostname_changes: HostnameChanges,
        restore_mode: RestoreMode,
        upgrades: NodeUpgrades,
        kit_delivery: RecoveryKitDelivery,
        cluster_choice: ClusterChoice,
        log_shipper: LogShipper,
    ) -> None:
        self._log_shipper = log_shipper
        self._cluster_choice = cluster_choice
        self._kit_delivery = kit_delivery
        self._hostname_changes = hostname_changes
        self._restore_mode = restore_mode
        self._tunnels = tunnels
        self._gateways = gateways
        self._upgrades = upgrades
        self._clock = clock
        self._nodes = nodes
        self._audit = audit
        self._node_certificates = node_certificates

    async def RegisterNode(self, request: pb.RegisterNodeRequest, _context: Context) -> pb.RegisterNodeResponse:
        """Register a node, and send it the cluster ID, the heartbeat interval and the revoked certificates.

        `way` says whether this gateway connects to the node's address or uses tunnels. `peer` is the node's IP address
        as seen by the gateway, which lets the node detect that its router's address has changed.
        """
        registration = validate_registration(
            node_id=request.node_id,
            instance_id=request.instance_id,
            host=request.host,
            port=request.port,
            capacity_bytes=request.storage_capacity,
            used_bytes=request.storage_used,
            chunk_count=request.chunk_count,
            cpu_cores=request.cpu_cores,
            is_read_only=request.read_only,
            read_only_reason=_read_only_reason(request),
            zone=request.zone,
            metrics_address=request.metrics_address,
            machine=request.clock_id,
            process_id=request.process_id,
            given_bytes=request.given_bytes,
        )
        await self._cluster_choice.consider_node(request.cluster_id, registration.instance_id)
        pool, way = await self._nodes.register(registration, request.cluster_id, opens_tunnels=request.opens_tunnels)
        await self._upgrades.handle_report(request.node_id, _parse_upgrade_report(request.program))
        return pb.RegisterNodeResponse(
            success=True,
            message=f"{request.node_id} was registered.",
            cluster_id=self._nodes.cluster_id,
            pool_capacity_bytes=pool,
            heartbeat_s=self._nodes.settings.heartbeat_s,
            way=way,
            peer=CURRENT_PEER.get().host,
            other_gateways=self._gateways.others,
            revoked_serials=await self._node_certificates.list_revoked_serials(),
        )

    async def Heartbeat(self, request: pb.HeartbeatRequest, _context: Context) -> pb.HeartbeatResponse:
        """Record a node's usage, clock, rejected calls and version, and respond with updates and instructions.

        `new_host` is set if the node is still using one of the cluster's previous hostnames. `is_stopped` means that
        the cluster is moving to another server. `authorities` is empty unless the node needs to trust different CAs.
        """
        await self._nodes.record_heartbeat(
            request.node_id,
            request.instance_id,
            min(max(0, request.storage_used), MAX_BYTES),
            max(0, request.chunk_count),
            is_read_only=request.read_only,
            read_only_reason=_read_only_reason(request),
            # Without a clock ID, the node's IP address identifies its machine.
            machine=sanitise_line(request.clock_id) or CURRENT_PEER.get().host,
            offered_bytes=min(max(0, request.storage_capacity), MAX_BYTES),
        )
        self._clock.record_node_time(request.node_id, request.clock_id, request.clock_us)
        self._nodes.stores_on_disk[request.node_id] = request.stores_on_disk
        self._audit.reported(
            request.node_id,
            [RejectedRequest(call.error_code, call.message, call.method, call.peer) for call in request.refused],
        )
        if request.is_stopping:
            await self._log_shipper.flush_before_node_stops()
            return pb.HeartbeatResponse(success=True)
        instruction = await self._upgrades.handle_report(request.node_id, _parse_upgrade_report(request.program))
        node = (await self._nodes.view()).get(request.node_id)
        if node:
            await self._nodes.record_process(node, format_process_id(request.process_id))
        kit = (
            await self._kit_delivery.get_update(request.node_id, request.kit.kit_id, request.kit.code_made_at)
            if request.HasField("kit")
            else b""
        )
        # The response has no message, because no one reads it and whoever hosts a remote node pays for every byte.
        return pb.HeartbeatResponse(
            success=True,
            sealed_kit=kit,
            new_host=self._hostname_changes.check_redirect(request.node_id, request.gateway_host),
            is_stopped=await self._restore_mode.is_stopped(),
            upgrade=pb.UpgradeOrder(**asdict(instruction)) if instruction else None,
            authorities=self._node_certificates.get_ca_update(request.node_id, request.authorities_digest),
            revoked_serials=await self._node_certificates.list_revoked_serials(),
            way=self._nodes.get_route(node) if node else "",
            peer=CURRENT_PEER.get().host,
            other_gateways=self._gateways.others,
        )

    async def Tunnel(self, requests: AsyncIterator[pb.TunnelRequest], context: Context) -> None:  # type: ignore[override]
        """Use a node's stream as a tunnel through which this gateway can call it. See `common/network/tunnels.py`.

        The first message identifies which instance of the node's store opened the tunnel. The call lasts until the
        tunnel closes.
        """
        node_id = get_claimed_node_id(requests, context)
        hello = await anext(requests, pb.TunnelRequest())
        if not has_valid_ids(node_id, hello.instance_id):
            raise NodeUnknown(node_id=node_id)

        async def receive() -> bytes | None:
            message = await anext(requests, None)
            return None if message is None else message.data

        host, _, port = unquote(context.peer()).partition(":")[2].rpartition(":")
        origin = TunnelOrigin((node_id, hello.instance_id), hello.dialed, hello.line_id, (host.strip("[]"), int(port)))
        await self._tunnels.serve(origin, receive, lambda data: context.write(pb.TunnelResponse(data=data)))

    async def RenewCertificate(
        self, request: pb.RenewCertificateRequest, _context: Context
    ) -> pb.RenewCertificateResponse:
        certificate = CALLER.get()
        # The caller isn't identified on a port that doesn't require certificates.
        if certificate is None:
            raise IdentityWrong(method="RenewCertificate", needed=f"node {request.node_id!r}", shown="none")
        issued = await self._node_certificates.renew(request.node_id, certificate.serial, request.csr)
        return pb.RenewCertificateResponse(
            success=True,
            message=f"A new certificate was issued to {request.node_id}.",
            certificate=issued.certificate,
            authorities=issued.authorities,
        )


def _parse_upgrade_report(program: pb.NodeProgram) -> UpgradeReport:
    return UpgradeReport(sanitise_line(program.version[:40]), program.stage, sanitise_line(program.reason))


def _read_only_reason(request: pb.RegisterNodeRequest | pb.HeartbeatRequest) -> str:
    coded = request.problem
    return problems.dump(coded.code, coded.facts, request.read_only_reason) if request.read_only else ""
