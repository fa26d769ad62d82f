"""Assemble AdminService from its modules."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.grpc.admin.access_keys import AdminAccessKeys
from cloudgrpc.api.grpc.admin.certificates import AdminCertificates
from cloudgrpc.api.grpc.admin.database import AdminCare
from cloudgrpc.api.grpc.admin.events import AdminEvents
from cloudgrpc.api.grpc.admin.links import AdminLinks
from cloudgrpc.api.grpc.admin.nodes import AdminNodes
from cloudgrpc.api.grpc.admin.payments import AdminPayments
from cloudgrpc.api.grpc.admin.secrets import AdminSecrets
from cloudgrpc.api.grpc.admin.shop import AdminShop
from cloudgrpc.api.grpc.admin.site import AdminSite
from cloudgrpc.api.grpc.admin.status import AdminViews
from cloudgrpc.api.grpc.admin.upkeep import AdminUpkeep
from cloudgrpc.api.grpc.admin.users import AdminUsers

if TYPE_CHECKING:
    from cloudgrpc.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.actions.accounts.site import SiteAdmin
    from cloudgrpc.actions.accounts.user_admin import UserAdmin
    from cloudgrpc.actions.clock_watch import ClockWatch
    from cloudgrpc.actions.database.backups import Backups
    from cloudgrpc.actions.database.node_backups import NodeBackups
    from cloudgrpc.actions.database.restore_mode import RestoreMode
    from cloudgrpc.actions.encryption.master_keys import MasterKeys
    from cloudgrpc.actions.events.event_feed import EventFeed
    from cloudgrpc.actions.links.links import Links
    from cloudgrpc.actions.monitoring.overview import Overviews
    from cloudgrpc.actions.monitoring.speeds import Speeds
    from cloudgrpc.actions.nodes.joining import Joining
    from cloudgrpc.actions.nodes.node_admin import NodeAdmin
    from cloudgrpc.actions.payments.payment_admin import PaymentAdmin
    from cloudgrpc.actions.payments.shop import Shop
    from cloudgrpc.actions.replication.consistency import ConsistencyCheck
    from cloudgrpc.actions.replication.reclaiming import Reclaiming


class AdminService(
    AdminPayments,
    AdminShop,
    AdminViews,
    AdminUsers,
    AdminSite,
    AdminNodes,
    AdminEvents,
    AdminCare,
    AdminSecrets,
    AdminCertificates,
    AdminUpkeep,
    AdminLinks,
    AdminAccessKeys,
):
    """Serve all RPCs for operators. `mode`: of the Campay account, as in config.Campay.mode."""

    def __init__(
        self,
        admins: AdminKeys,
        payment_admin: PaymentAdmin,
        mode: str,
        *,
        overviews: Overviews,
        people: UserAdmin,
        site: SiteAdmin,
        speeds: Speeds,
        feed: EventFeed,
        node_care: NodeAdmin,
        shop: Shop,
        backups: Backups,
        node_backups: NodeBackups,
        checking: ConsistencyCheck,
        restore_mode: RestoreMode,
        master_keys: MasterKeys,
        joining: Joining,
        clock: ClockWatch,
        reclaiming: Reclaiming,
        links: Links,
        access_keys: AccessKeys,
    ) -> None:
        self._admins = admins
        self._payment_admin = payment_admin
        self._mode = mode
        self._overviews = overviews
        self._people = people
        self._site = site
        self._speeds = speeds
        self._feed = feed
        self._node_care = node_care
        self._shop = shop
        self._backups = backups
        self._node_backups = node_backups
        self._checking = checking
        self._restore_mode = restore_mode
        self._joining = joining
        self._clock = clock
        self._reclaiming = reclaiming
        self._master_keys = master_keys
        self._links = links
        self._access_keys = access_keys
