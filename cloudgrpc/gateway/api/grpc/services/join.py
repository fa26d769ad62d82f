"""Serve JoinService: issue a node certificate to a machine with a join code or an expired certificate's key."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.nodes.joining import NodeCertificates


class JoinService:
    def __init__(self, node_certificates: NodeCertificates) -> None:
        self._node_certificates = node_certificates

    async def Join(self, request: pb.JoinRequest, _caller: None) -> pb.JoinResponse:
        issued, (host, port), secrets = await self._node_certificates.join(request.secret, request.node_id, request.csr)
        return pb.JoinResponse(
            success=True,
            message=f"{request.node_id} can now join the cluster.",
            certificate=issued.certificate,
            authorities=issued.authorities,
            cluster_host=host,
            cluster_port=port,
            cluster_secrets=secrets,
        )

    async def Rejoin(self, request: pb.RejoinRequest, _caller: None) -> pb.RejoinResponse:
        issued = await self._node_certificates.rejoin(request.certificate, request.csr, request.signature)
        return pb.RejoinResponse(
            success=True, message="A new certificate was issued to the node.", certificate=issued.certificate
        )
