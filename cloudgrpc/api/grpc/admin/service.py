"""Assemble AdminService from its modules."""

from __future__ import annotations

from dataclasses import dataclass

from cloudgrpc.api.grpc.admin.access_keys import AdminAccessKeys
from cloudgrpc.api.grpc.admin.certificates import AdminCertificates
from cloudgrpc.api.grpc.admin.claims import AdminClaims
from cloudgrpc.api.grpc.admin.database import AdminCare
from cloudgrpc.api.grpc.admin.events import AdminEvents
from cloudgrpc.api.grpc.admin.exports import AdminExports
from cloudgrpc.api.grpc.admin.incoming import AdminIncoming
from cloudgrpc.api.grpc.admin.links import AdminLinks
from cloudgrpc.api.grpc.admin.nodes import AdminNodes
from cloudgrpc.api.grpc.admin.payments import AdminPayments
from cloudgrpc.api.grpc.admin.secrets import AdminSecrets
from cloudgrpc.api.grpc.admin.shop import AdminShop
from cloudgrpc.api.grpc.admin.site import AdminSite
from cloudgrpc.api.grpc.admin.status import AdminViews
from cloudgrpc.api.grpc.admin.upkeep import AdminUpkeep
from cloudgrpc.api.grpc.admin.users import AdminUsers


@dataclass(kw_only=True)
class AdminService(
    AdminPayments,
    AdminClaims,
    AdminIncoming,
    AdminShop,
    AdminViews,
    AdminUsers,
    AdminSite,
    AdminNodes,
    AdminEvents,
    AdminCare,
    AdminExports,
    AdminSecrets,
    AdminCertificates,
    AdminUpkeep,
    AdminLinks,
    AdminAccessKeys,
):
    """Serve all admin RPCs."""
