"""Create the gateway's components and its gRPC servers."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.actions.accounts.access_keys import AccessKeys
from cloudgrpc.actions.accounts.accounts import Accounts
from cloudgrpc.actions.accounts.admin_keys import AdminKeys
from cloudgrpc.actions.accounts.device_sign_in import DeviceSignIn
from cloudgrpc.actions.accounts.notices import Notices
from cloudgrpc.actions.accounts.own_account import OwnAccount
from cloudgrpc.actions.accounts.rate_limiter import PeerLimiter
from cloudgrpc.actions.accounts.site import SiteAdmin
from cloudgrpc.actions.accounts.user_admin import UserAdmin
from cloudgrpc.actions.clock_watch import ClockWatch
from cloudgrpc.actions.database.backup_store import BackupStore
from cloudgrpc.actions.database.backups import Backups
from cloudgrpc.actions.database.node_backups import NodeBackups
from cloudgrpc.actions.database.restore_mode import RestoreMode
from cloudgrpc.actions.encryption.master_keys import MasterKeys
from cloudgrpc.actions.encryption.plain_data import Sealer
from cloudgrpc.actions.encryption.rewrapping import KeyRewrapping
from cloudgrpc.actions.events.audit import Audit
from cloudgrpc.actions.events.event_feed import EventFeed
from cloudgrpc.actions.events.history import History
from cloudgrpc.actions.events.trimming import Trimming
from cloudgrpc.actions.files.files import Files, limits_of
from cloudgrpc.actions.files.searching import Searching
from cloudgrpc.actions.files.sharing import Sharing
from cloudgrpc.actions.files.trash import Trash
from cloudgrpc.actions.files.versions import Versions
from cloudgrpc.actions.links.albums import Albums
from cloudgrpc.actions.links.clean_downloads import CleanDownloads
from cloudgrpc.actions.links.links import Links
from cloudgrpc.actions.links.passwords import Passwords
from cloudgrpc.actions.links.visits import Visits
from cloudgrpc.actions.monitoring.census import Census
from cloudgrpc.actions.monitoring.overview import Overviews
from cloudgrpc.actions.monitoring.readiness import Readiness
from cloudgrpc.actions.monitoring.speeds import Speeds
from cloudgrpc.actions.monitoring.traffic import Traffic
from cloudgrpc.actions.nodes.certificate_expiry import CertificateExpiry
from cloudgrpc.actions.nodes.direct_nodes import DirectNodes
from cloudgrpc.actions.nodes.gateway_list import GatewayList
from cloudgrpc.actions.nodes.node_admin import NodeAdmin
from cloudgrpc.actions.nodes.node_watch import NodeWatch
from cloudgrpc.actions.nodes.nodes import Nodes
from cloudgrpc.actions.nodes.ways import Ways
from cloudgrpc.actions.payments.payment_admin import PaymentAdmin
from cloudgrpc.actions.payments.payment_reconciliation import PaymentReconciler
from cloudgrpc.actions.payments.payments import Payments
from cloudgrpc.actions.payments.restored_payments import RestoredPayments
from cloudgrpc.actions.payments.shop import Shop
from cloudgrpc.actions.photos.making import Making
from cloudgrpc.actions.photos.previews import Previews
from cloudgrpc.actions.photos.scheduling import Scheduler
from cloudgrpc.actions.replication.audit import ChunkAudit
from cloudgrpc.actions.replication.chunk_copier import ChunkCopier, Throttle
from cloudgrpc.actions.replication.consistency import ConsistencyCheck
from cloudgrpc.actions.replication.garbage_collection import GarbageCollector
from cloudgrpc.actions.replication.manager import ReplicationManager
from cloudgrpc.actions.replication.rebalance import Rebalance
from cloudgrpc.actions.replication.reclaiming import Reclaiming
from cloudgrpc.actions.replication.repair import Repair
from cloudgrpc.actions.replication.scrub import Scrub
from cloudgrpc.actions.replication.surplus_copies import SurplusCopies
from cloudgrpc.actions.transfers.archiving import Archiving
from cloudgrpc.actions.transfers.budget import Budget
from cloudgrpc.actions.transfers.checksums import ContentChecksums
from cloudgrpc.actions.transfers.deduplication import Deduplication
from cloudgrpc.actions.transfers.direct_downloads import DirectDownloads
from cloudgrpc.actions.transfers.direct_uploads import DirectUploads
from cloudgrpc.actions.transfers.downloads import Downloads
from cloudgrpc.actions.transfers.intake import Parts
from cloudgrpc.actions.transfers.multipart import MultipartUploads
from cloudgrpc.actions.transfers.ordered_uploads import OrderedUploads
from cloudgrpc.actions.transfers.small_downloads import SmallDownloads
from cloudgrpc.actions.transfers.small_uploads import SmallUploads
from cloudgrpc.actions.transfers.storing import Storing
from cloudgrpc.actions.transfers.upload_groups import UploadGroups
from cloudgrpc.actions.transfers.upload_sessions import UploadSessions
from cloudgrpc.actions.transfers.uploads import Uploads
from cloudgrpc.actions.upkeep import Upkeep
from cloudgrpc.actions.webdav.part_uploads import PartUploads
from cloudgrpc.actions.webdav.path_uploads import PathUploads
from cloudgrpc.actions.webdav.resources import Resources
from cloudgrpc.api.calls import Calls
from cloudgrpc.api.grpc.admin.service import AdminService
from cloudgrpc.api.grpc.health import HealthReporter, services_of
from cloudgrpc.api.grpc.identities import AT_GATEWAYS, Identities
from cloudgrpc.api.grpc.interceptors import ClusterSecret, ErrorsToStatuses, RequestMeter, Visitors
from cloudgrpc.api.grpc.read_only import ReadOnly
from cloudgrpc.api.grpc.services.auth import AuthService
from cloudgrpc.api.grpc.services.direct import DirectService
from cloudgrpc.api.grpc.services.file import FileService, add_file_service
from cloudgrpc.api.grpc.services.history import HistoryService
from cloudgrpc.api.grpc.services.join import JoinService
from cloudgrpc.api.grpc.services.node import NodeService
from cloudgrpc.api.grpc.services.payment import PaymentService
from cloudgrpc.api.grpc.services.sharing import SharingService
from cloudgrpc.api.grpc.services.storage import StorageService
from cloudgrpc.api.grpc.services.upload import UploadService, add_upload_service
from cloudgrpc.chunks.remote import RemoteStore
from cloudgrpc.config import MIB
from cloudgrpc.core.accounts.device_links import DeviceLinks
from cloudgrpc.core.accounts.site import configured
from cloudgrpc.core.files.link_secrets import LinkKey
from cloudgrpc.core.nodes.node_registration import INBOUND
from cloudgrpc.meta.accounts.mail_budget import MailBudget
from cloudgrpc.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.network import rpc
from cloudgrpc.network.tunnels import Tunnels
from cloudgrpc.pb import cloud_storage_pb2_grpc as services
from cloudgrpc.servers.gateway import callback, self_backup
from cloudgrpc.servers.gateway.alerting import build_alerts
from cloudgrpc.servers.gateway.join_endpoint import address_for_nodes, build_joining
from cloudgrpc.servers.gateway.page_address import page_address
from cloudgrpc.system.machine_clocks import MachineClocks
from cloudgrpc.system.meters import Meters
from cloudgrpc.trust.identity import node_identity
from cloudgrpc.trust.secrets import ADMIN, DIGEST, shared_secret
from cloudgrpc.trust.secrets_backup import watch_unsaved

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from cloudgrpc.actions.nodes.joining import Joining
    from cloudgrpc.config import Config
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.meta.db import Database
    from cloudgrpc.servers.gateway.credentials import GatewayTrust
    from cloudgrpc.servers.gateway.external import ExternalServices


# This call can succeed although it refuses single files. The audit log gets those refusals under this name.
UPLOAD_FILES = "/cloudstorage.FileService/UploadFiles"


@dataclass(frozen=True)
class GatewayComponents:
    limiter: PeerLimiter  # of calls by address
    accounts: Accounts
    admins: AdminKeys
    care: OwnAccount
    audit: Audit
    files: Files
    trash: Trash
    versions: Versions
    history: History
    sharing: Sharing
    access_keys: AccessKeys
    device_sign_in: DeviceSignIn
    links: Links
    albums: Albums
    clean_downloads: CleanDownloads
    visits: Visits
    searching: Searching
    archiving: Archiving
    previews: Previews
    preview_scheduler: Scheduler
    uploads: Uploads
    small_uploads: SmallUploads
    small_downloads: SmallDownloads
    sessions: UploadSessions
    deduplication: Deduplication
    ordered_uploads: OrderedUploads
    downloads: Downloads
    checksums: ContentChecksums
    resources: Resources
    path_uploads: PathUploads
    part_uploads: PartUploads
    direct: DirectService  # only for gRPC, so that no script of a page gets a data key
    reconciler: PaymentReconciler
    payments: Payments
    shop: Shop
    payment_admin: PaymentAdmin
    feed: EventFeed
    nodes: Nodes
    tunnels: Tunnels
    gateways: GatewayList
    node_care: NodeAdmin
    upkeep: Upkeep
    meters: Meters
    readiness: Readiness
    health: HealthReporter
    speeds: Speeds
    overviews: Overviews
    people: UserAdmin
    site: SiteAdmin
    backups: Backups
    node_backups: NodeBackups
    checking: ConsistencyCheck
    restore_mode: RestoreMode
    master_keys: MasterKeys
    joining: Joining
    clock: ClockWatch
    reclaiming: Reclaiming

    async def close(self) -> None:
        await self.payments.close()
        await self.reconciler.close()
        await self.accounts.close()
        await self.site.close()
        await self.readiness.close()
        await self.checksums.close()
        await self.preview_scheduler.close()
        await self.audit.close()
        await self.nodes.close()
        await self.tunnels.close()


def build_components(
    config: Config,
    database: Database,
    secret: AnySecret,
    cluster_id: str,
    external: ExternalServices,
    *,
    trust: GatewayTrust | None = None,
    config_file: Path | None = None,
) -> GatewayComponents:
    """Create all components. `trust`: the gateway's certificates, or None for plaintext."""
    watch = NodeWatch()
    timeout_s, tls = config.cluster.node_timeout_s, trust.tls if trust else None
    tunnels = Tunnels()
    nodes = Nodes(
        database,
        config.cluster,
        cluster_id,
        watch,
        lambda node: RemoteStore(
            node.node_id,
            node.host,
            node.port,
            secret,
            timeout_s,
            current_tls=tls,
            expected=node_identity(node.node_id).host,
            watch=partial(watch.note, node.node_id),
            carriers=partial(tunnels.peers, (node.host, node.port)),
        ),
        ways=Ways(tunnels, partial(callback.answers, current_tls=tls)),
    )
    audit = Audit(database)
    overcommit = OvercommitPolicy(
        config.drive.new_account_mb * MIB,
        config.cluster.replication_factor,
        config.drive.overcommit,
        sells=external.campay is not None,
    )
    digest_key = shared_secret(config, DIGEST)
    mails = MailBudget(config.limits.codes_per_day, config.limits.code_reserve_percent) if config.mail.is_on else None
    site = configured(config)
    page = page_address(config, trust).rstrip("/") if config.web.port or config.web.public_url else ""
    accounts = Accounts(
        database, digest_key, external.deliver, overcommit, config.limits, site=site, budget=mails, page=page
    )
    own_account = OwnAccount(database, config.upkeep.closed_account_s)
    meters = Meters()
    budget, direct_nodes = Budget(), DirectNodes(nodes)
    replication = build_replication(config, database, nodes, budget, meters)
    scrub = Scrub(database, nodes, config.upkeep, lambda: budget.busy, meters)
    garbage_collector = GarbageCollector(database, nodes, config.upkeep)
    trash, versions = Trash(database, config.drive), Versions(database, config.drive)
    reclaiming = Reclaiming(database, nodes, garbage_collector, trash, config)
    storing = Storing(database, nodes, reclaiming)
    gateways = GatewayList(database, address_for_nodes(config, trust) if config.database.host else "")
    parts = Parts(
        database,
        nodes,
        storing,
        budget,
        config.drive.silence_s,
        meters,
        config.data_folder,
        may_compress=lambda: config.encryption.compress and gateways.all_read_zstd,
    )
    downloads = Downloads(parts)
    checksums = ContentChecksums(database, downloads, Throttle(config.upkeep.scrub_mib_s, lambda: budget.busy))
    sharing, uploads = Sharing(database), Uploads(parts, config.drive)
    groups = UploadGroups(SmallUploads(parts, config.drive, refused=lambda _: None))  # each request reports its own
    link_key, passwords = LinkKey(digest_key), Passwords(database, config.links.password_tries_per_hour)
    reconciler = PaymentReconciler(database, external.campay, config.payments.look_s)
    restored_payments = RestoredPayments(database, external.campay, reconciler)
    restore_mode = RestoreMode(database, sells=external.campay is not None)
    census = Census(database, config.cluster.replication_factor)
    feed = EventFeed(database, config.upkeep.event_days)
    joining = build_joining(config, database, secret)
    certificate_expiry = CertificateExpiry(database, trust.endings if trust else None)
    harmless = [garbage_collector.take_inventories, feed.tidy, joining.tidy, certificate_expiry.tell]
    making, pace = Making(parts, downloads, config.upkeep.grace_s), config.previews.background_mib_s
    preview_scheduler = Scheduler(database, making, restore_mode, Throttle(pace, lambda: budget.busy), config.previews)
    previews = Previews(database, downloads, preview_scheduler)
    chores = [
        garbage_collector.collect,
        reclaiming.relieve,
        scrub.round,
        checksums.round,
        previews.replace_lost,
        own_account.tidy,
        trash.end_old,
        trash.report_mass_deletions,
        versions.end_old,
        versions.drop_extra,
        trash.sweep,
        Trimming(database).round,
        sharing.end_expired,
        Notices(database, external.notify, mails, page, config.links.digest_s).round,
        KeyRewrapping(database).round,
        Sealer(database, nodes, config, lambda: budget.busy).round,
    ]
    is_key_unsaved = watch_unsaved(config, lambda: sealing.keyring().ids)
    readiness = Readiness(nodes)
    clock = ClockWatch(database, config, MachineClocks())
    backups = Backups(database, config.data_folder, nodes, restore_mode)
    node_backups = NodeBackups(
        database,
        backups,
        BackupStore(nodes, self_backup.sealing_keys(config)),
        nodes,
        config.upkeep,
        restore_mode=restore_mode,
        is_here=lambda node: (
            clock.shares_clock(node.node_id) or (nodes.way(node) == INBOUND and self_backup.is_own_address(node.host))
        ),
        trial=partial(self_backup.try_restore, config, config_file),
    )
    overviews = Overviews(
        database,
        nodes,
        census,
        overcommit,
        endings=certificate_expiry,
        is_key_unsaved=is_key_unsaved,
        settings=config.database,
        warners=[clock.warnings, accounts.warnings],
        watchers=[node_backups.concerns],
    )
    payments = Payments(database, external.campay, reconciler, config, overcommit, digest_key=digest_key)
    shop = Shop(database, payments, config, overcommit)
    sessions = UploadSessions(parts, downloads, config.drive)
    path_uploads = PathUploads(database, uploads, groups, config.drive, config.data_folder)
    return GatewayComponents(
        limiter=PeerLimiter(config.limits.peer_calls_per_second),
        accounts=accounts,
        admins=AdminKeys(database, shared_secret(config, ADMIN), config.limits.admin_tries_per_hour),
        care=own_account,
        audit=audit,
        files=Files(database, config.drive),
        trash=trash,
        versions=versions,
        history=History(database),
        sharing=sharing,
        device_sign_in=DeviceSignIn(database, DeviceLinks(digest_key), accounts.key_digest, limits_of(config.drive)),
        access_keys=AccessKeys(database, accounts.key_digest, limits_of(config.drive)),
        links=Links(database, config.links, link_key, passwords, page),
        albums=Albums(database),
        clean_downloads=CleanDownloads(parts),
        visits=Visits(database, link_key, passwords, uploads, is_enabled=config.links.enabled),
        searching=Searching(database),
        archiving=Archiving(database, round(config.web.utc_offset_h * 3600)),
        previews=previews,
        preview_scheduler=preview_scheduler,
        uploads=uploads,
        small_downloads=SmallDownloads(parts),
        small_uploads=SmallUploads(parts, config.drive, partial(audit.refused, UPLOAD_FILES)),
        sessions=sessions,
        deduplication=Deduplication(parts.db, config.drive),
        ordered_uploads=OrderedUploads(parts, sessions),
        downloads=downloads,
        checksums=checksums,
        resources=Resources(database, config.drive),
        path_uploads=path_uploads,
        part_uploads=PartUploads(MultipartUploads(parts, sessions, downloads, config.drive), path_uploads),
        direct=DirectService(
            accounts,
            downloads,
            direct_nodes,
            reading=DirectDownloads(parts, direct_nodes),
            writing=DirectUploads(parts, direct_nodes, config.drive),
            tls=tls,
        ),
        reconciler=reconciler,
        payments=payments,
        shop=shop,
        payment_admin=PaymentAdmin(database, external.campay, reconciler),
        feed=feed,
        nodes=nodes,
        tunnels=tunnels,
        gateways=gateways,
        node_care=NodeAdmin(database, nodes),
        upkeep=Upkeep(
            database,
            nodes,
            replication,
            config.upkeep,
            chores=[*chores, node_backups.round, shop.round],
            harmless=[*harmless, build_alerts(config, database, overviews, accounts, external).round],
            apart={reconciler.lease: reconciler.look_due, restored_payments.lease: restored_payments.catch_up},
            paused=restore_mode.is_paused,
        ),
        meters=meters,
        readiness=readiness,
        health=HealthReporter(readiness.look, _served(hears_nodes=trust is None)),
        speeds=Speeds(meters, Traffic(config.data_folder)),
        overviews=overviews,
        people=UserAdmin(database, overcommit),
        site=SiteAdmin(database, site),
        backups=backups,
        node_backups=node_backups,
        checking=ConsistencyCheck(database, nodes),
        restore_mode=restore_mode,
        joining=joining,
        clock=clock,
        reclaiming=reclaiming,
        master_keys=MasterKeys(database),
    )


def build_replication(
    config: Config, database: Database, nodes: Nodes, budget: Budget, meters: Meters
) -> ReplicationManager:
    def busy() -> float:
        return budget.busy

    settings, copier = config.upkeep, ChunkCopier(database, nodes)
    fast, slow = Throttle(settings.repair_mib_s, busy), Throttle(settings.rebalance_mib_s, busy)
    surplus = SurplusCopies(database, nodes, settings.repair_mib_s, busy, meters)
    return ReplicationManager(
        database,
        nodes,
        settings,
        audit=ChunkAudit(database, config.cluster.replication_factor),
        repair=Repair(database, nodes, copier, meters, fast=fast, slow=slow),
        extras=surplus,
        rebalance=Rebalance(database, copier, surplus, meters, throttle=slow, settings=settings),
    )


def build_services(components: GatewayComponents, config: Config) -> dict[str, Any]:
    """Build the servicers of people's services, by service. gRPC and the page share them."""
    accounts = components.accounts
    files = FileService(
        accounts,
        components.files,
        uploads=components.uploads,
        small_uploads=components.small_uploads,
        small_downloads=components.small_downloads,
        downloads=components.downloads,
        sharing=components.sharing,
        searching=components.searching,
        settings=config.drive,
    )
    return {
        "AuthService": AuthService(accounts, components.care, components.access_keys, components.device_sign_in),
        "FileService": files,
        "UploadService": UploadService(accounts, components.sessions, components.deduplication, config.drive),
        "HistoryService": HistoryService(accounts, components.trash, components.versions, components.history),
        "SharingService": SharingService(accounts, components.sharing, components.links, components.albums),
        "StorageService": StorageService(accounts, components.files),
        "PaymentService": PaymentService(accounts, components.payments, components.shop),
    }


def build_calls(components: GatewayComponents) -> Calls:
    """Build what runs calls by HTTP. Both protocols count calls in the same places."""
    return Calls(components.meters, components.limiter, components.restore_mode, components.audit.refused)


def build_server(
    components: GatewayComponents,
    config: Config,
    secret: AnySecret,
    people: Mapping[str, Any],
    *,
    hears_nodes: bool = True,
) -> grpc.aio.Server:
    """Build the gRPC server for clients.

    `people`: the servicers of `build_services`. `hears_nodes`: also serve nodes, because a plaintext cluster has no
    separate port for them.
    """
    interceptors = [
        # The first is the outermost. All run in the call's task, so errors are reported with the caller from Visitors.
        RequestMeter(components.meters),
        ErrorsToStatuses(components.audit.refused),
        Visitors(components.limiter, behind_proxy=config.gateway.behind_proxy),
        ClusterSecret(secret),
        ReadOnly(components.restore_mode),
    ]
    server = grpc.aio.server(interceptors=interceptors, options=rpc.SERVER_OPTIONS)
    services.add_AuthServiceServicer_to_server(people["AuthService"], server)
    add_file_service(people["FileService"], server)
    add_upload_service(people["UploadService"], server)
    services.add_DirectServiceServicer_to_server(components.direct, server)
    services.add_HistoryServiceServicer_to_server(people["HistoryService"], server)
    services.add_SharingServiceServicer_to_server(people["SharingService"], server)
    services.add_StorageServiceServicer_to_server(people["StorageService"], server)
    services.add_PaymentServiceServicer_to_server(people["PaymentService"], server)
    if hears_nodes:
        _add_node_service(components, server)
    services.add_JoinServiceServicer_to_server(JoinService(components.joining), server)
    services.add_AdminServiceServicer_to_server(build_admin_service(components), server)
    components.health.add_to(server)
    return server


def build_admin_service(components: GatewayComponents) -> AdminService:
    return AdminService(
        components.admins,
        components.payment_admin,
        components.payments.mode,
        overviews=components.overviews,
        people=components.people,
        site=components.site,
        speeds=components.speeds,
        feed=components.feed,
        node_care=components.node_care,
        shop=components.shop,
        backups=components.backups,
        node_backups=components.node_backups,
        checking=components.checking,
        restore_mode=components.restore_mode,
        joining=components.joining,
        clock=components.clock,
        reclaiming=components.reclaiming,
        links=components.links,
        access_keys=components.access_keys,
        master_keys=components.master_keys,
    )


def _served(*, hears_nodes: bool) -> list[str]:
    """Return the names of the gRPC services that the port for clients offers."""
    return [name for name in services_of() if hears_nodes or not name.endswith(".NodeService")]


def build_cluster_server(components: GatewayComponents, secret: AnySecret) -> grpc.aio.Server:
    """Build the gRPC server for nodes. Its port requires a certificate from every caller."""

    interceptors = [
        RequestMeter(components.meters),
        ErrorsToStatuses(components.audit.refused),
        # ClusterSecret comes first, because it refuses a call without reading the request. Identities must read the
        # node ID in the request.
        ClusterSecret(secret),
        Identities(AT_GATEWAYS, components.joining.refusal),
    ]
    server = grpc.aio.server(interceptors=interceptors, options=rpc.cluster_options())
    _add_node_service(components, server)
    return server


def _add_node_service(components: GatewayComponents, server: grpc.aio.Server) -> None:
    # The generated base class answers with UNIMPLEMENTED for methods that NodeService does not implement.
    service = NodeService(
        components.nodes,
        components.joining,
        components.audit,
        components.clock,
        tunnels=components.tunnels,
        gateways=components.gateways,
    )  # type: ignore[abstract]
    services.add_NodeServiceServicer_to_server(service, server)
