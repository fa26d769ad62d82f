"""Create the gateway's components, grouped by feature area.

A component that has background tasks, admin warnings or a shutdown step is added to the registry where it's created.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.actions import clock_monitor
from cloudgrpc.actions.accounts.access_keys import AccessKeys
from cloudgrpc.actions.accounts.accounts import Accounts
from cloudgrpc.actions.accounts.admin_keys import AdminKeys
from cloudgrpc.actions.accounts.device_sign_in import DeviceSignIn
from cloudgrpc.actions.accounts.household import Household
from cloudgrpc.actions.accounts.imports import ImportSessions
from cloudgrpc.actions.accounts.notification_lists import NotificationLists
from cloudgrpc.actions.accounts.notifications import NotificationSender
from cloudgrpc.actions.accounts.oidc import OidcSignIn
from cloudgrpc.actions.accounts.passkeys import Passkeys
from cloudgrpc.actions.accounts.rate_limiter import PeerLimiter
from cloudgrpc.actions.accounts.self_service import AccountSelfService
from cloudgrpc.actions.accounts.sign_in_links import SignInLinks
from cloudgrpc.actions.accounts.site import SiteAdmin
from cloudgrpc.actions.accounts.user_admin import UserAdmin
from cloudgrpc.actions.activity import ActivityMonitor
from cloudgrpc.actions.backups.backup_scrub import BackupScrubber
from cloudgrpc.actions.backups.backup_store import BackupStore
from cloudgrpc.actions.backups.backups import Backups
from cloudgrpc.actions.backups.cluster_choice import ClusterChoice
from cloudgrpc.actions.backups.corruption_monitor import CorruptionMonitor
from cloudgrpc.actions.backups.key_repair import LiveKeyRepair
from cloudgrpc.actions.backups.listing_guard import ListingGuard
from cloudgrpc.actions.backups.log_maintenance import LogMaintenance
from cloudgrpc.actions.backups.log_shipping import LogShipper
from cloudgrpc.actions.backups.node_backups import NodeBackups
from cloudgrpc.actions.backups.other_timelines import OtherTimelines
from cloudgrpc.actions.backups.recovery import ClusterRecovery
from cloudgrpc.actions.backups.restore_mode import RestoreMode
from cloudgrpc.actions.backups.server_move import ServerMove
from cloudgrpc.actions.backups.timelines import Timelines
from cloudgrpc.actions.clock_monitor import ClockMonitor
from cloudgrpc.actions.encryption.master_keys import MasterKeys
from cloudgrpc.actions.encryption.plain_data import BackgroundEncryptor
from cloudgrpc.actions.encryption.rewrapping import KeyRewrapper
from cloudgrpc.actions.events.audit import RequestAudit
from cloudgrpc.actions.events.event_feed import EventFeed
from cloudgrpc.actions.events.history import AccountHistory
from cloudgrpc.actions.events.trimming import RecordTrimmer
from cloudgrpc.actions.export import schedule
from cloudgrpc.actions.export.exports import Exports
from cloudgrpc.actions.export.file_recovery import FileRecovery
from cloudgrpc.actions.files.cleanup import StorageCleanup
from cloudgrpc.actions.files.file_search import FileSearch
from cloudgrpc.actions.files.files import Files, limits_from_settings
from cloudgrpc.actions.files.rewinds import Rewinds
from cloudgrpc.actions.files.trash import Trash
from cloudgrpc.actions.files.versions import FileVersions
from cloudgrpc.actions.jobs import Jobs
from cloudgrpc.actions.large_operations import LargeOperations
from cloudgrpc.actions.leases import lease_us
from cloudgrpc.actions.links.albums import Albums
from cloudgrpc.actions.links.links import PublicLinks
from cloudgrpc.actions.links.location_stripping import LocationStrippedDownloads
from cloudgrpc.actions.links.passwords import LinkPasswords
from cloudgrpc.actions.links.sharing_previews import SharingPreviews
from cloudgrpc.actions.links.visits import LinkVisits
from cloudgrpc.actions.maintenance import MaintenanceTask, periodic, workers
from cloudgrpc.actions.monitoring import speeds
from cloudgrpc.actions.monitoring.cluster_totals import ClusterTotalsReader
from cloudgrpc.actions.monitoring.overload import AdmissionControl
from cloudgrpc.actions.monitoring.overview import StatusCollector
from cloudgrpc.actions.monitoring.readiness import ReadinessCheck
from cloudgrpc.actions.monitoring.speeds import SpeedMonitor
from cloudgrpc.actions.monitoring.traffic import TrafficLog
from cloudgrpc.actions.nodes.certificate_expiry import CertificateExpiry
from cloudgrpc.actions.nodes.direct_nodes import DirectNodes
from cloudgrpc.actions.nodes.gateway_list import GatewayList
from cloudgrpc.actions.nodes.hostname_changes import HostnameChanges
from cloudgrpc.actions.nodes.local_disks import LocalDisks
from cloudgrpc.actions.nodes.node_admin import NodeAdmin
from cloudgrpc.actions.nodes.node_routing import NodeRouter
from cloudgrpc.actions.nodes.node_stats import NodeStats
from cloudgrpc.actions.nodes.nodes import NodeRegistry
from cloudgrpc.actions.nodes.recovery_kit_delivery import RecoveryKitDelivery
from cloudgrpc.actions.nodes.upgrades import NodeUpgrades
from cloudgrpc.actions.payments.claims import PaymentClaims
from cloudgrpc.actions.payments.gifts import Gifts
from cloudgrpc.actions.payments.incoming_transactions import IncomingTransactions
from cloudgrpc.actions.payments.payment_admin import PaymentAdmin
from cloudgrpc.actions.payments.payment_reconciliation import PaymentReconciler
from cloudgrpc.actions.payments.payments import CustomerPayments
from cloudgrpc.actions.payments.restored_payments import RestoredPayments
from cloudgrpc.actions.payments.shop import Shop
from cloudgrpc.actions.photos import scheduling, video_copies
from cloudgrpc.actions.photos.conversions import FileConverter
from cloudgrpc.actions.photos.hidden_photos import HiddenPhotos
from cloudgrpc.actions.photos.on_this_day import OnThisDayPhotos
from cloudgrpc.actions.photos.preview_generation import PreviewGenerator
from cloudgrpc.actions.photos.previews import PreviewProvider
from cloudgrpc.actions.photos.scheduling import PreviewScheduler
from cloudgrpc.actions.photos.sidecar_files import SidecarFiles
from cloudgrpc.actions.photos.video_copies import VideoCopies
from cloudgrpc.actions.replication.audit import ChunkAudit
from cloudgrpc.actions.replication.chunk_copier import ChunkCopier, Throttle
from cloudgrpc.actions.replication.consistency import ConsistencyCheck
from cloudgrpc.actions.replication.garbage_collection import GarbageCollector
from cloudgrpc.actions.replication.manager import ReplicationManager
from cloudgrpc.actions.replication.rebalance import Rebalancer
from cloudgrpc.actions.replication.reclaiming import SpaceReclaimer
from cloudgrpc.actions.replication.repair import ChunkRepair
from cloudgrpc.actions.replication.scrub import ChunkScrubber
from cloudgrpc.actions.replication.surplus_copies import SurplusCopies
from cloudgrpc.actions.search import document_reading, indexing, scan_reading
from cloudgrpc.actions.search.document_reading import DocumentReader
from cloudgrpc.actions.search.fetching import IndexFetcher
from cloudgrpc.actions.search.indexing import SearchIndexer
from cloudgrpc.actions.search.scan_reading import ScanReader
from cloudgrpc.actions.sharing.folder_transfers import FolderTransfers
from cloudgrpc.actions.sharing.sharing import ShareManager
from cloudgrpc.actions.transfers import cache_maintenance
from cloudgrpc.actions.transfers.archiving import ArchiveSource
from cloudgrpc.actions.transfers.budget import MemoryBudget
from cloudgrpc.actions.transfers.cache_maintenance import CacheMaintenance
from cloudgrpc.actions.transfers.checksums import ContentChecksums
from cloudgrpc.actions.transfers.chunk_writer import ChunkWriter
from cloudgrpc.actions.transfers.deduplication import Deduplication
from cloudgrpc.actions.transfers.direct_downloads import DirectDownloads
from cloudgrpc.actions.transfers.direct_uploads import DirectUploads
from cloudgrpc.actions.transfers.downloads import Downloads
from cloudgrpc.actions.transfers.multipart import MultipartUploads
from cloudgrpc.actions.transfers.ordered_uploads import OrderedUploads
from cloudgrpc.actions.transfers.small_downloads import SmallDownloads
from cloudgrpc.actions.transfers.small_uploads import SmallUploads
from cloudgrpc.actions.transfers.upload_expiry import UploadExpiry
from cloudgrpc.actions.transfers.upload_groups import UploadGroups
from cloudgrpc.actions.transfers.upload_receiver import TransferContext
from cloudgrpc.actions.transfers.upload_sessions import UploadSessions
from cloudgrpc.actions.transfers.uploads import Uploads
from cloudgrpc.actions.visitors import meter
from cloudgrpc.actions.visitors.access_check import DownloadAccessCheck
from cloudgrpc.actions.visitors.meter import PublicDownloadMeter
from cloudgrpc.actions.webdav.part_uploads import PartUploads
from cloudgrpc.actions.webdav.path_uploads import PathUploads
from cloudgrpc.actions.webdav.resources import DavResources
from cloudgrpc.actions.webdav.stream_links import StreamLinks
from cloudgrpc.api.grpc import health
from cloudgrpc.api.grpc.health import HealthReporter, full_service_names
from cloudgrpc.chunks.remote import RemoteStore
from cloudgrpc.config import MIB
from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.device_links import DeviceLinks
from cloudgrpc.core.accounts.email_priority import EmailBudget
from cloudgrpc.core.accounts.shared_quotas import has_shared_quotas, is_legacy_shared_space
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.files.link_secrets import LinkKey
from cloudgrpc.core.nodes.node_registration import INBOUND
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.integrations.sms import SmsSender
from cloudgrpc.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.meta.clock import liveness
from cloudgrpc.meta.encryption import sealing
from cloudgrpc.network.local_addresses import is_own_address
from cloudgrpc.network.tunnels import Tunnels
from cloudgrpc.servers.data_folder import UPGRADE_TEST_MARKER
from cloudgrpc.servers.gateway import node_probe, offered_release, self_backup, upgrade_backups
from cloudgrpc.servers.gateway.alerting import AlertProbes, build_alerts
from cloudgrpc.servers.gateway.join_endpoint import address_for_nodes, build_joining
from cloudgrpc.servers.gateway.placeholder_secrets import PlaceholderSecretMonitor
from cloudgrpc.servers.gateway.registry import ComponentRegistry
from cloudgrpc.servers.gateway.web_url import web_app_url
from cloudgrpc.system import clock
from cloudgrpc.system.memory import usable_bytes
from cloudgrpc.system.meters import ProcessMetrics
from cloudgrpc.trust.identity import node_identity
from cloudgrpc.trust.secrets import ADMIN, DIGEST, shared_secret
from cloudgrpc.trust.secrets_backup import watch_unsaved

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.nodes.nodes import NodeState
    from cloudgrpc.servers.gateway.credentials import GatewayCertificates
    from cloudgrpc.servers.gateway.external_services import ExternalServices
    from cloudgrpc.system.fair_semaphore import FairSemaphore


# This RPC can succeed even if it rejects individual files. Those rejections are recorded in the audit log under this
# name.
UPLOAD_FILES = "/cloudstorage.FileService/UploadFiles"


@dataclass(frozen=True)
class GatewayDependencies:
    """The dependencies that components are built from.

    `trust` contains the gateway's certificates, or is None for plaintext.
    """

    config: Config
    database: Database
    secret: AnySecret
    cluster_id: str
    external: ExternalServices
    trust: GatewayCertificates | None = None
    config_file: Path | None = None


class GatewayComponents:
    """The shared components, followed by one group per feature area. A group only uses earlier groups."""

    def __init__(self, dependencies: GatewayDependencies) -> None:
        config = dependencies.config
        database = dependencies.database
        has_campay = dependencies.external.campay is not None
        round_s = config.upkeep.round_s
        self.dependencies = dependencies
        self.registry = registry = ComponentRegistry()
        save_liveness = periodic(self._save_liveness, liveness.SAVE_INTERVAL_S, begins_with_pause=True)
        registry.add(process_tasks={"liveness": save_liveness}, close=self._save_liveness)
        self.metrics = ProcessMetrics()
        self.memory_budget = MemoryBudget(usable_bytes() // config.gateway.processes)
        self.audit = RequestAudit(database)
        registry.add(close=self.audit.close)
        self.activity = ActivityMonitor(database, config.upkeep.round_s)
        self.jobs = Jobs(database)
        registry.add({"jobs that were given up": MaintenanceTask(self.jobs.clean_up)}, warnings=self.jobs.get_warnings)
        self.rate_limiter = PeerLimiter(config.limits.peer_calls_per_second)
        self.admission = AdmissionControl(database)
        renew_overload = periodic(
            partial(self.admission.renew_warning, lease_us(round_s)), get_renewal_interval_s(config)
        )
        registry.add(process_tasks={"overload": renew_overload}, warnings=self.admission.get_warnings)
        self.restore_mode = RestoreMode(database, sells=has_campay, grace_us=int(config.upkeep.grace_s * SECOND_US))
        self.overcommit = OvercommitPolicy(
            config.drive.new_account_mb * MIB,
            config.cluster.replication_factor,
            config.drive.overcommit,
            sells=has_campay,
            accepted_copies=config.cluster.accepted_copies,
            has_shared_quotas=has_shared_quotas(config),
            is_unnamed=is_legacy_shared_space(config),
        )
        self.link_meter = PublicDownloadMeter(database, config.links)
        store_traffic = periodic(self.link_meter.store, meter.FLUSH_INTERVAL_S)
        registry.add(process_tasks={"link traffic": store_traffic}, close=self.link_meter.store)
        self.access_check = DownloadAccessCheck(database, self.link_meter)
        self.digest_key = shared_secret(config, DIGEST)
        self.is_key_unsaved = watch_unsaved(config, lambda: sealing.keyring().ids)
        self.recovery_kits = RecoveryKitDelivery(config, dependencies.config_file, self.restore_mode.is_paused)
        self.web_url = (
            web_app_url(config, dependencies.trust).rstrip("/") if config.web.port or config.web.public_url else ""
        )

        self.cluster = ClusterComponents(dependencies, registry)
        self.users = AccountComponents(dependencies, self)
        self.drive = FileComponents(dependencies, self)
        self.database = DatabaseComponents(dependencies, self)
        self.replication = ReplicationComponents(dependencies, self)
        self.transfers = TransferComponents(dependencies, self)
        self.public_links = LinkComponents(dependencies, self)
        self.photos = PhotoComponents(dependencies, self)
        self.search = SearchComponents(dependencies, self)
        self.sales = PaymentComponents(dependencies, self)
        self.monitoring = MonitoringComponents(dependencies, self)

    @property
    def semaphores(self) -> dict[str, FairSemaphore]:
        """Return every fair semaphore that accounts share, keyed by its name in the metrics."""
        return {
            **self.memory_budget.pools,
            "calls": self.admission.turns,
            "database_readers": self.dependencies.database.reads,
            "decoders": self.photos.scheduler.turns,
        }

    def get_transfer_load(self) -> float:
        """Return the gateway's load from user transfers, which take priority over background work."""
        return self.memory_budget.busy

    async def _save_liveness(self) -> None:
        """Save the heartbeat and clock check timestamps that are kept in memory to reduce disk writes."""
        if liveness.is_deferring():
            # The database logs its own failure, and the alerts report it.
            with suppress(DatabaseUnavailable):
                await self.dependencies.database.run(liveness.save)


class ClusterComponents:
    """Node connections, joining, upgrades, certificates and clock checks."""

    def __init__(self, dependencies: GatewayDependencies, registry: ComponentRegistry) -> None:
        config = dependencies.config
        database = dependencies.database
        trust = dependencies.trust
        round_s = config.upkeep.round_s
        stats = NodeStats()
        tls = trust.tls if trust else None
        self.tunnels = Tunnels()
        registry.add(close=self.tunnels.close)
        self.nodes = NodeRegistry(
            database,
            config.cluster,
            dependencies.cluster_id,
            stats,
            lambda node: RemoteStore(
                node.node_id,
                node.host,
                node.port,
                dependencies.secret,
                config.cluster.node_timeout_s,
                current_tls=tls,
                expected=node_identity(node.node_id).host,
                watch=partial(stats.record_request, node.node_id),
                # For a tunnelled node, only the tunnels' own connections show whether a call is making progress.
                carriers=partial(self.tunnels.peers, (node.host, node.port)),
            ),
            # Decides whether the gateway reaches a node directly at its address or through the node's tunnels.
            router=NodeRouter(self.tunnels, partial(node_probe.is_reachable, current_tls=tls)),
        )
        registry.add(
            process_tasks={
                "probes": periodic(partial(self.nodes.run_probes, round_s)),
                "node routes": periodic(self.nodes.review_routes, config.cluster.heartbeat_s, begins_with_pause=True),
            },
            close=self.nodes.close,
        )
        self.node_admin = NodeAdmin(database, self.nodes)
        self.upgrades = NodeUpgrades(database, self.nodes, stats, partial(offered_release.build_offer, config, trust))
        self.gateways = GatewayList(database, address_for_nodes(config, trust) if config.database.host else "")
        renew_address = periodic(partial(self.gateways.renew, lease_us(round_s)), get_renewal_interval_s(config))
        registry.add(process_tasks={"gateway list": renew_address})
        self.hostname_changes = HostnameChanges(config.web, self.nodes)
        registry.add(warnings=self.hostname_changes.get_warnings)
        self.joining = build_joining(config, database, dependencies.secret)
        registry.add({"join codes": MaintenanceTask(self.joining.delete_expired, is_pausable=False)})
        self.certificate_expiry = CertificateExpiry(database, trust.list_expiring if trust else None)
        record_expiry = MaintenanceTask(self.certificate_expiry.record_warnings, is_pausable=False)
        registry.add({"certificate expiry": record_expiry})
        self.clock = ClockMonitor(database, config, clock.get_source())
        check_clock = periodic(
            self.clock.check, min(round_s, clock_monitor.MAX_CHECK_INTERVAL_S), begins_with_pause=True
        )
        registry.add(process_tasks={"clock check": check_clock}, warnings=self.clock.get_warnings)

    def is_local(self, node: NodeState) -> bool:
        """Return whether a node runs on the same machine as the gateway."""
        return self.clock.shares_clock(node.node_id) or (
            self.nodes.get_route(node) == INBOUND and is_own_address(node.host)
        )


class AccountComponents:
    """Accounts, sign-in methods, notifications and site settings."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        database = dependencies.database
        limits = dependencies.config.limits
        email_budget = (
            EmailBudget(limits.codes_per_day, limits.code_reserve_percent) if config.mail.is_enabled else None
        )
        site = from_config(config)
        key = gateway.digest_key
        tree_limits = limits_from_settings(config.drive)
        self.accounts = Accounts(
            database,
            key,
            dependencies.external.deliver,
            gateway.overcommit,
            limits,
            site=site,
            budget=email_budget,
            page=gateway.web_url,
            gives_codes=config.mail.can_send_codes,
        )
        registry.add(warnings=self.accounts.get_warnings, close=self.accounts.close)
        web_urls = [gateway.web_url, *config.web.other_urls] if gateway.web_url else []
        self.sign_in_links = SignInLinks(database, self.accounts.sign_in_link_digest, gateway.overcommit, web_urls)
        self.imports = ImportSessions(database, self.accounts, gateway.digest_key)
        self.self_service = AccountSelfService(database, config.upkeep.closed_account_s)
        registry.add({"closed accounts": MaintenanceTask(self.self_service.clean_up)})
        self.access_keys = AccessKeys(
            database, self.accounts.key_digest, tree_limits, is_at_home=config.web.has_home_http_url
        )
        registry.add({"device backups": MaintenanceTask(self.access_keys.watch_backups)})
        self.device_sign_in = DeviceSignIn(database, DeviceLinks(key), self.accounts.key_digest, tree_limits)
        self.passkeys = Passkeys(database, DeviceLinks(key), self.accounts, config.web.public_url)
        self.oidc = OidcSignIn(
            database,
            DeviceLinks(key),
            self.accounts,
            config.oidc,
            public_url=config.web.public_url,
            policy=gateway.overcommit,
            site=site,
            gives_codes=config.mail.can_send_codes,
        )
        self.stream_links = StreamLinks(database, DeviceLinks(key))
        self.notification_lists = NotificationLists(database, config, key, gateway.web_url)
        self.notifications = NotificationSender(
            database,
            config,
            self.notification_lists,
            gateway.jobs,
            notify=dependencies.external.notify,
            text=SmsSender(config.sms).send,
            budget=email_budget,
        )
        senders = {"notices": MaintenanceTask(self.notifications.send_emails, jobs=(jobs.EMAIL,))}
        if config.sms.url:
            senders["sms"] = MaintenanceTask(self.notifications.send_sms, jobs=(jobs.SMS,))
        registry.add(senders, warnings=self.notifications.get_warnings)
        self.admin_keys = AdminKeys(database, shared_secret(config, ADMIN), limits.admin_tries_per_hour)
        self.user_admin = UserAdmin(database, gateway.overcommit)
        registry.add({"shared quotas": MaintenanceTask(self.user_admin.update_shared_quotas)})
        self.site = SiteAdmin(database, config)
        registry.add(close=self.site.close)
        self.household = Household(database, self.site, gateway.cluster.clock, config.web.public_url)


class FileComponents:
    """The file tree, with its trash, previous versions and shares."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        database = dependencies.database
        self.large_operations = LargeOperations(database, limits_from_settings(config.drive), gateway.jobs)
        run_large_operations = MaintenanceTask(self.large_operations.round, jobs=(jobs.COPY, jobs.CONTINUATION))
        registry.add({"large operations": run_large_operations})
        self.files = Files(database, config.drive, gateway.access_check, self.large_operations)
        self.trash = Trash(database, config.drive)
        registry.add(
            {
                "old trash": MaintenanceTask(self.trash.delete_expired),
                "purged trash": MaintenanceTask(self.trash.sweep, jobs=(jobs.DELETION,)),
            }
        )
        self.rewinds = Rewinds(database, config.drive, gateway.jobs)
        registry.add({"rewinds": MaintenanceTask(self.rewinds.run_maintenance, jobs=(jobs.REWIND, jobs.MASS_CHANGE))})
        self.versions = FileVersions(database, config.drive)
        registry.add(
            {
                "old versions": MaintenanceTask(self.versions.prune_excess),
                "extra versions": MaintenanceTask(self.versions.drop_extra),
            }
        )
        self.history = AccountHistory(database)
        # Sharing by username reveals whether an account exists, so only allow it if the server can't email sign-in
        # codes. Outsiders then can't get an account and use it to guess children's usernames.
        self.sharing = ShareManager(database, takes_user_names=not config.mail.can_send_codes)
        registry.add({"expired shares": MaintenanceTask(self.sharing.delete_expired)})
        self.folder_transfers = FolderTransfers(
            database, limits_from_settings(config.drive), self.large_operations, self.sharing
        )
        end_old_offers = MaintenanceTask(self.folder_transfers.end_old_offers)
        registry.add({"folder offers": end_old_offers}, close=self.folder_transfers.close)
        self.search = FileSearch(database)
        self.cleanup = StorageCleanup(database)
        self.on_this_day = OnThisDayPhotos(database)
        self.hidden_photos = HiddenPhotos(database)
        self.dav_resources = DavResources(database, config.drive, gateway.access_check, self.large_operations)


class ReplicationComponents:
    """Chunk repair, rebalancing, scrubbing and garbage collection."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        database = dependencies.database
        nodes = gateway.cluster.nodes
        metrics = gateway.metrics
        settings = config.upkeep
        copier = ChunkCopier(database, nodes)
        # Background work slows down as the load from user transfers rises.
        repair_throttle = Throttle(settings.repair_mib_s, gateway.get_transfer_load)
        rebalance_throttle = Throttle(settings.rebalance_mib_s, gateway.get_transfer_load)
        surplus = SurplusCopies(database, nodes, settings.repair_mib_s, gateway.get_transfer_load, metrics)
        self.manager = ReplicationManager(
            database,
            nodes,
            settings,
            audit=ChunkAudit(database, config.cluster.replication_factor, gateway.activity.idle_since),
            repair=ChunkRepair(database, nodes, copier, metrics, fast=repair_throttle, slow=rebalance_throttle),
            extras=surplus,
            rebalance=Rebalancer(database, copier, surplus, metrics, throttle=rebalance_throttle, settings=settings),
        )
        audit = self.manager.audit
        registry.add(
            {
                "audit": MaintenanceTask(audit.run_once, is_pausable=False, has_work=lambda: audit.is_behind),
                # An offline node's replicas are repaired after a delay. Nothing changes in the database when that delay
                # ends, so `has_work` keeps this task running while a node is absent.
                "replication": MaintenanceTask(
                    self.manager.run_once, has_work=nodes.has_absent_nodes, wanted=nodes.repair_wanted
                ),
                "drained nodes": MaintenanceTask(self.manager.record_drained),
            }
        )
        self.scrub = ChunkScrubber(
            database, nodes, settings, gateway.get_transfer_load, metrics, pieces=gateway.database.backup_scrubber
        )
        registry.add(
            {
                "scrub": MaintenanceTask(self.scrub.run_once, has_work=self.scrub.is_behind),
                "proofs": MaintenanceTask(self.scrub.run_proofs),
            }
        )
        self.garbage_collector = collector = GarbageCollector(database, nodes, settings)
        registry.add(
            {
                "inventories": MaintenanceTask(
                    collector.take_inventories, is_pausable=False, has_work=lambda: collector.is_behind
                ),
                "garbage collection": MaintenanceTask(collector.collect),
            }
        )
        # The garbage collector keeps unused chunks for a grace period. `SpaceReclaimer` deletes them sooner if space is
        # low.
        self.space_reclaimer = SpaceReclaimer(database, nodes, self.garbage_collector, gateway.drive.trash, config)
        registry.add({"reclaiming": MaintenanceTask(self.space_reclaimer.trim_full_nodes)})
        self.consistency_check = ConsistencyCheck(database, nodes)


class TransferComponents:
    """Uploads, downloads and exports, for every protocol."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        database = dependencies.database
        drive = dependencies.config.drive
        nodes = gateway.cluster.nodes
        self.cache_maintenance = CacheMaintenance(database, config)
        sweep_s = min(config.upkeep.round_s, cache_maintenance.SWEEP_INTERVAL_S)
        sweep = MaintenanceTask(self.cache_maintenance.sweep, lease=None, is_pausable=False, interval_s=sweep_s)
        registry.add(process_tasks={"cache": periodic(self.cache_maintenance.trim, sweep_s), "cache sweep": sweep})
        context = TransferContext(
            database,
            nodes,
            ChunkWriter(database, nodes, gateway.replication.space_reclaimer),
            gateway.memory_budget,
            self.cache_maintenance.cache,
            drive.silence_s,
            gateway.metrics,
            config.data_folder,
            may_compress=lambda: config.encryption.compress and gateway.cluster.gateways.all_read_zstd,
            access_check=gateway.access_check,
        )
        self.context = context
        self.downloads = Downloads(context)
        self.small_downloads = SmallDownloads(context)
        self.exports = Exports(
            database,
            self.downloads.fetches,
            self.small_downloads,
            gateway.digest_key,
            nodes=nodes,
            others=gateway.database.other_timelines,
        )
        self.archives = ArchiveSource(database)
        self.checksums = ContentChecksums(
            context, self.downloads, gateway.jobs, Throttle(config.upkeep.scrub_mib_s, gateway.get_transfer_load)
        )
        registry.add(
            {"checksums": MaintenanceTask(self.checksums.verify_claims, jobs=(jobs.DIGEST,))},
            close=self.checksums.close,
        )
        self.uploads = Uploads(context, drive)
        self.file_recovery = FileRecovery(
            database,
            nodes,
            self.uploads,
            gateway.restore_mode,
            timelines=gateway.database.timelines,
            others=gateway.database.other_timelines,
        )
        expiry = UploadExpiry(database, config.upkeep.upload_record_s)
        registry.add(
            {
                "expired uploads": MaintenanceTask(expiry.abort_expired),
                "lapsed uploads": MaintenanceTask(expiry.clean_up_lapsed),
            }
        )
        self.small_uploads = SmallUploads(context, drive, partial(gateway.audit.record_rejection, UPLOAD_FILES))
        self.sessions = UploadSessions(context, self.downloads, drive)
        self.deduplication = Deduplication(
            database,
            drive,
            nodes,
            is_local=gateway.cluster.is_local,
            is_key_unsaved=gateway.is_key_unsaved,
            makes_backups=bool(config.upkeep.backup_s),
        )
        self.ordered_uploads = OrderedUploads(context, self.sessions)
        # Each request reports its own rejection.
        groups = UploadGroups(SmallUploads(context, drive, refused=lambda _: None))
        self.path_uploads = PathUploads(database, self.uploads, groups, drive, config.data_folder)
        self.part_uploads = PartUploads(
            MultipartUploads(context, self.sessions, self.downloads, drive), self.path_uploads
        )
        self.direct_nodes = DirectNodes(nodes)
        self.direct_downloads = DirectDownloads(context, self.direct_nodes)
        self.direct_uploads = DirectUploads(context, self.direct_nodes, drive)


class LinkComponents:
    """Public links and albums."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        database = dependencies.database
        settings = dependencies.config.links
        key = LinkKey(gateway.digest_key)
        passwords = LinkPasswords(database, settings.password_tries_per_hour)
        self.links = PublicLinks(database, settings, key, passwords, gateway.web_url)
        registry.add(warnings=self.links.get_warnings)
        self.visits = LinkVisits(database, key, passwords, gateway.transfers.uploads, is_enabled=settings.enabled)
        self.albums = Albums(database)
        self.stripped_downloads = LocationStrippedDownloads(
            gateway.transfers.context, gateway.transfers.downloads.fetches
        )
        self.sharing_previews = SharingPreviews(database, self.stripped_downloads)


class PhotoComponents:
    """Previews, file conversions and video copies."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        downloads = gateway.transfers.downloads
        generator = PreviewGenerator(gateway.transfers.context, downloads, gateway.jobs, config.upkeep.grace_s)
        self.throttle = throttle = Throttle(config.previews.background_mib_s, gateway.get_transfer_load)
        sidecar_files = SidecarFiles(gateway.transfers.context, downloads, gateway.jobs, gateway.restore_mode)
        self.scheduler = PreviewScheduler(
            dependencies.database,
            generator,
            sidecar_files,
            restore_mode=gateway.restore_mode,
            throttle=throttle,
            settings=config.previews,
        )
        registry.add(
            process_tasks={
                "decoders": periodic(self.scheduler.resume_supported, scheduling.DECODER_CHECK_INTERVAL_S),
                **workers("previews", self.scheduler.workers(), scheduling.POLL_INTERVAL_S, jobs.PREVIEW, jobs.SIDECAR),
            },
            close=self.scheduler.close,
        )
        self.previews = PreviewProvider(dependencies.database, downloads, self.scheduler)
        registry.add({"lost previews": MaintenanceTask(self.previews.regenerate_lost)})
        self.converter = FileConverter(downloads, self.scheduler, gateway.transfers.context.spool_folder)
        self.videos = VideoCopies(
            gateway.transfers.context,
            generator,
            gateway.jobs,
            restore_mode=gateway.restore_mode,
            throttle=throttle,
            settings=config.previews,
        )
        registry.add(
            {
                **workers("video copies", self.videos.workers(), video_copies.POLL_INTERVAL_S, jobs.VIDEO_COPY),
                "impossible video copies": MaintenanceTask(self.videos.drop_impossible_jobs),
            },
            close=self.videos.close,
        )


class SearchComponents:
    """Indexing of documents and scans for content search."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        self.indexer = SearchIndexer(
            dependencies.database,
            gateway.cluster.nodes,
            is_on=dependencies.config.search.contents,
            is_local=gateway.cluster.is_local,
            is_paused=gateway.database.is_paused,
        )
        sweep = MaintenanceTask(
            self.indexer.run_once,
            is_pausable=False,
            interval_s=indexing.SWEEP_INTERVAL_S,
            has_work=self.indexer.has_backlog,
        )
        gateway.registry.add({"content indexing": sweep})
        if not dependencies.config.search.contents:
            return
        database = dependencies.database
        fetcher = IndexFetcher(gateway.transfers.context, gateway.transfers.downloads, gateway.photos.throttle)
        reader = DocumentReader(database, fetcher, gateway.jobs, should_wait=gateway.photos.scheduler.is_busy)
        # This runs on the same gateway as the sweep, because other gateways may have to download from its disks.
        read = MaintenanceTask(
            reader.take_turn,
            interval_s=document_reading.POLL_INTERVAL_S,
            jobs=(jobs.INDEXING,),
            wanted=self.indexer.has_queued,
        )
        gateway.registry.add({"document reading": read}, close=reader.close)
        scans = ScanReader(database, fetcher, gateway.jobs, should_wait=reader.is_busy)
        # It lists no `jobs`, because scans that are waiting for tesseract stay due, and would keep it awake.
        ocr = MaintenanceTask(scans.read_page, interval_s=scan_reading.POLL_INTERVAL_S, wanted=reader.has_found_scan)
        gateway.registry.add({"scan reading": ocr}, close=scans.close)


class PaymentComponents:
    """Storage sales and payment reconciliation."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        database = dependencies.database
        campay = dependencies.external.campay
        self.reconciler = PaymentReconciler(database, campay, config.payments.look_s, from_config(config))
        # This task and the next have their own leases, because the leader may not have a Campay account.
        poll = MaintenanceTask(
            self.reconciler.poll_due, lease=self.reconciler.lease, is_pausable=False, may_sleep=campay is None
        )
        registry.add({self.reconciler.lease: poll}, close=self.reconciler.close)
        self.restored_payments = RestoredPayments(database, campay, self.reconciler, gateway.database.recovery.replay)
        catch_up = MaintenanceTask(
            self.restored_payments.catch_up, lease=self.restored_payments.lease, is_pausable=False
        )
        registry.add({self.restored_payments.lease: catch_up})
        self.payments = CustomerPayments(
            database, campay, self.reconciler, config, gateway.overcommit, digest_key=gateway.digest_key
        )
        registry.add(close=self.payments.close)
        self.shop = Shop(database, self.payments, config, gateway.overcommit, gateway.database.log_shipper.flush)
        registry.add({"shop": MaintenanceTask(self.shop.run_maintenance)})
        console_url = f"{gateway.web_url}/admin" if gateway.web_url and config.web.admin else ""
        self.claims = PaymentClaims(
            database, gateway.database.log_shipper.flush, from_config(config), gateway.digest_key, console_url
        )
        registry.add(
            {"unclaimed orders": MaintenanceTask(self.claims.expire_orders)}, warnings=self.claims.get_warnings
        )
        self.incoming_transactions = IncomingTransactions(
            database, gateway.database.log_shipper.flush, from_config(config), gateway.web_url
        )
        self.gifts = Gifts(database, gateway.digest_key, gateway.web_url, gateway.database.log_shipper.flush)
        self.payment_admin = PaymentAdmin(database, campay, self.reconciler)


class DatabaseComponents:
    """Database backups, recovery and encryption keys."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        database = dependencies.database
        nodes = gateway.cluster.nodes
        self.master_keys = MasterKeys(database)
        rewrapper = KeyRewrapper(database)
        registry.add({"key rewrapping": MaintenanceTask(rewrapper.round, get_error=rewrapper.get_error)})
        encryptor = BackgroundEncryptor(database, nodes, config, gateway.get_transfer_load)
        registry.add({"sealing": MaintenanceTask(encryptor.round, get_error=encryptor.get_error)})
        registry.add({"upgrade backups": MaintenanceTask(partial(upgrade_backups.delete_expired, database, config))})
        self.backups = Backups(database, config.data_folder, nodes, gateway.restore_mode)
        keys = self_backup.sealing_keys(config)
        self.cluster_choice = ClusterChoice(database, nodes, keys)
        store = BackupStore(nodes, keys, gateway.cluster.is_local, config.data_folder)
        get_earliest_rollback_time = partial(upgrade_backups.earliest_rollback_time, config)
        is_testing_upgrade = (config.data_folder / UPGRADE_TEST_MARKER).exists()
        self.timelines = Timelines(database, store, nodes, gateway.restore_mode, config.upkeep, keys=keys)
        check_timelines = MaintenanceTask(
            self.timelines.run_once, lease=None, is_pausable=False, wanted=self.timelines.replay_wanted
        )
        registry.add({"timelines": check_timelines}, warnings=self.timelines.get_warnings, close=self.timelines.close)
        self.listing_guard = ListingGuard(
            database, self.timelines, nodes, gateway.cluster.is_local, has_change_log=bool(config.upkeep.backup_s)
        )
        registry.add(close=self.listing_guard.close)
        self.log_shipper = LogShipper(
            database,
            store,
            nodes,
            config.upkeep,
            get_earliest_rollback_time,
            timelines=self.timelines,
            is_testing_upgrade=is_testing_upgrade,
        )
        # Runs on every gateway, so that changes never have to wait for a dead gateway's lease.
        registry.add({"change log": periodic(self.log_shipper.run_once)}, close=self.log_shipper.close)
        self.log_maintenance = LogMaintenance(
            database,
            store,
            self.log_shipper,
            nodes,
            config.upkeep,
            timelines=self.timelines,
            get_earliest_rollback_time=get_earliest_rollback_time,
        )
        registry.add({"backup copies": MaintenanceTask(self.log_maintenance.run_once)})
        self.backup_scrubber = BackupScrubber(store, nodes, keys, on_loss=self.log_maintenance.compare_soon)
        self.corruption_monitor = CorruptionMonitor(database, config.data_folder)
        registry.add(
            {"database damage": periodic(self.corruption_monitor.run_once)},
            warnings=self.corruption_monitor.get_warnings,
        )
        self.key_repair = LiveKeyRepair(database, store)
        registry.add(warnings=self.key_repair.get_warnings)
        self.node_backups = NodeBackups(
            database,
            self.backups,
            store,
            nodes,
            config.upkeep,
            shipper=self.log_shipper,
            keeper=self.log_maintenance,
            key_repair=self.key_repair,
            timelines=self.timelines,
            trial=partial(self_backup.run_test_restore, config, dependencies.config_file),
        )
        registry.add({"backups": MaintenanceTask(self.node_backups.run_once)}, warnings=self.node_backups.get_warnings)
        self.server_move = ServerMove(database, nodes, self.node_backups, gateway.restore_mode, keys)
        check_marks = MaintenanceTask(self.server_move.check_marks, is_pausable=False, has_work=nodes.has_absent_nodes)
        registry.add({"generation marks": check_marks})
        self.other_timelines = OtherTimelines(database, store, self.timelines)
        self.recovery = ClusterRecovery(
            database, self.backups, store, nodes, self.timelines, others=self.other_timelines
        )

    async def is_paused(self) -> bool:
        """Wait until the database is known to be current, then return whether maintenance is paused.

        While paused, maintenance must not create or delete anything.
        """
        await self.timelines.wait_for_first_check()
        return await self.server_move.is_paused()


class MonitoringComponents:
    """Events, health checks, server status and alerts."""

    def __init__(self, dependencies: GatewayDependencies, gateway: GatewayComponents) -> None:
        registry = gateway.registry
        config = dependencies.config
        database = dependencies.database
        cluster = gateway.cluster
        self.feed = EventFeed(database, config.upkeep.event_days)
        registry.add({"old events": MaintenanceTask(self.feed.clean_up, is_pausable=False)})
        registry.add({"event trimming": MaintenanceTask(RecordTrimmer(database).round)})
        self.speeds = SpeedMonitor(gateway.metrics, TrafficLog(config.data_folder, config.gateway.number))
        sample_speeds = periodic(self.speeds.run_once, speeds.SAMPLE_INTERVAL_S, begins_with_pause=True)
        registry.add(process_tasks={"speeds": sample_speeds}, close=self.speeds.close)
        self.readiness = ReadinessCheck(cluster.nodes)
        registry.add(close=self.readiness.close)
        # Only a plaintext cluster serves nodes on the client port.
        service_names = [
            name for name in full_service_names() if dependencies.trust is None or not name.endswith(".NodeService")
        ]
        self.health = HealthReporter(self.readiness.check, service_names)
        registry.add(process_tasks={"health": periodic(self.health.update_statuses, health.INTERVAL_S)})
        self.placeholder_secrets = PlaceholderSecretMonitor(config, dependencies.secret)
        registry.add(warnings=self.placeholder_secrets.get_warnings)
        probes = AlertProbes(config, dependencies.external)
        registry.add(warnings=probes.get_warnings)
        registry.add(warnings=partial(schedule.get_warnings, config.data_folder))
        self.status_collector = StatusCollector(
            database,
            cluster.nodes,
            ClusterTotalsReader(database, config.cluster.replication_factor),
            gateway.overcommit,
            certificate_expiry=cluster.certificate_expiry,
            is_key_unsaved=gateway.is_key_unsaved,
            settings=config.database,
            configured_site=from_config(config),
            local_disks=LocalDisks(config.data_folder),
            has_other_gateways=lambda: bool(cluster.gateways.others),
            get_warnings=registry.get_warnings,
            campay_mode=config.campay.mode,
        )
        self.alerts = build_alerts(
            config,
            database,
            self.status_collector,
            probes,
            dependencies.external,
            figures=gateway.users.notifications.get_report_lines,
        )


def get_renewal_interval_s(config: Config) -> float:
    """Return how often a gateway renews what it announces to the other gateways."""
    return min(config.upkeep.round_s, config.cluster.heartbeat_s)
