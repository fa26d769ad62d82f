"""Serve AdminService's RPCs for certificates: invite a node, revoke a node, list certificates."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.network import rpc
from cloudgrpc.core.units import format_minute, format_rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.common.trust.certificate_authority import TrustedCa
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.nodes.joining import NodeCertificates
    from cloudgrpc.gateway.actions.nodes.upgrades import NodeUpgrades
    from cloudgrpc.gateway.meta.nodes.models import Certificate, Invite

MICROS_PER_SECOND = 1_000_000


@dataclass(kw_only=True)
class AdminCertificates:
    joining: NodeCertificates
    upgrades: NodeUpgrades

    async def InviteNode(self, request: pb.InviteNodeRequest, admin: AdminIdentity) -> pb.InviteNodeResponse:
        invitation = await self.joining.invite(admin.name, request.node_id, request.address, request.limit_bytes)
        return pb.InviteNodeResponse(
            success=True,
            message=(
                f"One machine can join as {request.node_id}. The invitation expires at "
                f"{format_minute(invitation.expires_at)}."
            ),
            code=invitation.code,
            line=(await self.upgrades.offer()).install_command(invitation.code),
            address=rpc.address(invitation.host, invitation.port),
            expires_at=format_rfc3339(invitation.expires_at),
        )

    async def RevokeNode(self, request: pb.RevokeNodeRequest, admin: AdminIdentity) -> pb.RevokeNodeResponse:
        serials, invites = await self.joining.revoke(admin.name, request.node_id)
        return pb.RevokeNodeResponse(
            success=True,
            message=f"{request.node_id} can't connect until you invite it again.",
            serials=serials,
            invites=invites,
        )

    async def ListCertificates(
        self, _request: pb.ListCertificatesRequest, _admin: AdminIdentity
    ) -> pb.ListCertificatesResponse:
        overview = await self.joining.get_overview()
        listing = overview.found
        return pb.ListCertificatesResponse(
            success=True,
            certificates=[
                _serialize_certificate_info(item, is_good=listing.is_valid(item)) for item in listing.certificates
            ],
            invites=[_invite_info(item) for item in listing.invites],
            authorities=[_serialize_authority_info(item) for item in overview.authorities],
            nodes_behind=overview.behind,
        )


def _serialize_certificate_info(certificate: Certificate, *, is_good: bool) -> pb.CertificateInfo:
    return pb.CertificateInfo(
        serial=certificate.serial,
        node_id=certificate.node_id,
        authority_id=certificate.authority,
        issued_at=format_rfc3339(certificate.issued_at),
        expires_at=format_rfc3339(certificate.expires_at),
        revoked_at=format_rfc3339(certificate.revoked_at),
        is_good=is_good,
    )


def _invite_info(invite: Invite) -> pb.InviteInfo:
    return pb.InviteInfo(
        node_id=invite.node_id,
        created_at=format_rfc3339(invite.created_at),
        created_by=invite.created_by,
        expires_at=format_rfc3339(invite.expires_at),
    )


def _serialize_authority_info(ca: TrustedCa) -> pb.AuthorityInfo:
    return pb.AuthorityInfo(
        authority_id=ca.authority_id,
        expires_at=format_rfc3339(ca.expires_at * MICROS_PER_SECOND),
        signs=ca.signs,
    )
