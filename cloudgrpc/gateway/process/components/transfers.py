"""Create the components that transfer files, for users and through public links."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core import jobs
from cloudgrpc.core.files.link_secrets import LinkKey
from cloudgrpc.gateway.actions.export.exports import Exports
from cloudgrpc.gateway.actions.export.file_recovery import FileRecovery
from cloudgrpc.gateway.actions.links.albums import Albums
from cloudgrpc.gateway.actions.links.links import PublicLinks
from cloudgrpc.gateway.actions.links.location_stripping import LocationStrippedDownloads
from cloudgrpc.gateway.actions.links.passwords import LinkPasswords
from cloudgrpc.gateway.actions.links.sharing_previews import SharingPreviews
from cloudgrpc.gateway.actions.links.visits import LinkVisits
from cloudgrpc.gateway.actions.maintenance import MaintenanceTask, make_periodic_task
from cloudgrpc.gateway.actions.nodes.direct_nodes import DirectNodes
from cloudgrpc.gateway.actions.replication.chunk_copier import Throttle
from cloudgrpc.gateway.actions.s3.multipart import S3MultipartUploads
from cloudgrpc.gateway.actions.s3.objects import S3Objects
from cloudgrpc.gateway.actions.transfers import cache_maintenance
from cloudgrpc.gateway.actions.transfers.archiving import ArchiveSource
from cloudgrpc.gateway.actions.transfers.cache_maintenance import CacheMaintenance
from cloudgrpc.gateway.actions.transfers.checksums import ContentChecksums
from cloudgrpc.gateway.actions.transfers.chunk_writer import ChunkWriter
from cloudgrpc.gateway.actions.transfers.deduplication import Deduplication
from cloudgrpc.gateway.actions.transfers.direct_downloads import DirectDownloads
from cloudgrpc.gateway.actions.transfers.direct_uploads import DirectUploads
from cloudgrpc.gateway.actions.transfers.downloads import Downloads
from cloudgrpc.gateway.actions.transfers.multipart import MultipartUploads
from cloudgrpc.gateway.actions.transfers.ordered_uploads import OrderedUploads
from cloudgrpc.gateway.actions.transfers.path_writer import PathWriter
from cloudgrpc.gateway.actions.transfers.small_downloads import SmallDownloads
from cloudgrpc.gateway.actions.transfers.small_uploads import SmallUploads
from cloudgrpc.gateway.actions.transfers.upload_expiry import UploadExpiry
from cloudgrpc.gateway.actions.transfers.upload_groups import UploadGroups
from cloudgrpc.gateway.actions.transfers.upload_receiver import TransferContext
from cloudgrpc.gateway.actions.transfers.upload_sessions import UploadSessions
from cloudgrpc.gateway.actions.transfers.uploads import Uploads
from cloudgrpc.gateway.actions.webdav.part_uploads import PartUploads
from cloudgrpc.gateway.actions.webdav.path_uploads import PathUploads

if TYPE_CHECKING:
    from cloudgrpc.gateway.process.components.cluster import ClusterComponents
    from cloudgrpc.gateway.process.components.shared import GatewayDependencies, SharedComponents
    from cloudgrpc.gateway.process.components.storage import DatabaseComponents, ReplicationComponents


# This RPC can succeed even if it rejects individual files. Those rejections are recorded in the audit log under this
# name.
UPLOAD_FILES = "/cloudstorage.FileService/UploadFiles"


class TransferComponents:
    """Uploads, downloads and exports, for every protocol."""

    def __init__(
        self,
        dependencies: GatewayDependencies,
        shared: SharedComponents,
        cluster: ClusterComponents,
        database_components: DatabaseComponents,
        replication: ReplicationComponents,
    ) -> None:
        registry = shared.registry
        config = dependencies.config
        database = dependencies.database
        drive = dependencies.config.drive
        nodes = cluster.nodes
        self.cache_maintenance = CacheMaintenance(database, config)
        sweep_s = min(config.upkeep.round_s, cache_maintenance.SWEEP_INTERVAL_S)
        sweep = MaintenanceTask(self.cache_maintenance.sweep, lease=None, is_pausable=False, interval_s=sweep_s)
        registry.add(
            process_tasks={"cache": make_periodic_task(self.cache_maintenance.trim, sweep_s), "cache sweep": sweep}
        )
        context = TransferContext(
            database,
            nodes,
            ChunkWriter(database, nodes, replication.space_reclaimer),
            shared.memory_budget,
            self.cache_maintenance.cache,
            drive.silence_s,
            shared.metrics,
            config.data_folder,
            compresses=config.encryption.compress,
            access_check=shared.access_check,
        )
        self.context = context
        self.downloads = Downloads(context)
        self.small_downloads = SmallDownloads(context)
        self.exports = Exports(
            database,
            self.downloads.fetches,
            self.small_downloads,
            shared.digest_key,
            nodes=nodes,
            others=database_components.other_timelines,
        )
        self.archives = ArchiveSource(database, shared.memory_budget, config.data_folder)
        self.checksums = ContentChecksums(
            context, self.downloads, shared.jobs, Throttle(config.upkeep.scrub_mib_s, shared.get_transfer_load)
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
            shared.restore_mode,
            timelines=database_components.timelines,
            others=database_components.other_timelines,
        )
        copying = MaintenanceTask(self.file_recovery.run_once, wanted=database_components.timelines.copy_requested)
        registry.add({"expiring files": copying})
        expiry = UploadExpiry(database, config.upkeep.upload_record_s)
        registry.add(
            {
                "expired uploads": MaintenanceTask(expiry.abort_expired),
                # An upload lapses when its uploader loses access.
                "lapsed uploads": MaintenanceTask(expiry.clean_up_lapsed),
            }
        )
        self.small_uploads = SmallUploads(context, drive, partial(shared.audit.record_rejection, UPLOAD_FILES))
        self.sessions = UploadSessions(context, self.downloads, drive)
        self.deduplication = Deduplication(
            database,
            drive,
            nodes,
            is_local=cluster.is_local,
            is_key_unsaved=database_components.master_keys.has_unsaved,
            makes_backups=bool(config.upkeep.backup_s),
        )
        self.ordered_uploads = OrderedUploads(context, self.sessions)
        # Stores small files from separate requests together. Each request reports its own rejection.
        groups = UploadGroups(SmallUploads(context, drive, refused=lambda _: None))
        writer = PathWriter(self.uploads, groups, context.budget, silence_s=drive.silence_s)
        self.path_uploads = PathUploads(database, writer, settings=drive, folder=config.data_folder)
        multipart_uploads = MultipartUploads(context, self.sessions, self.downloads, drive)
        self.part_uploads = PartUploads(multipart_uploads, self.path_uploads)
        limits = self.uploads.limits
        self.s3_objects = S3Objects(
            database, writer, self.downloads, shared.access_check, database_components.listing_guard, limits=limits
        )
        self.s3_uploads = S3MultipartUploads(database, multipart_uploads, self.s3_objects, self.downloads, limits)
        registry.add(close=self.s3_uploads.close)
        self.direct_nodes = DirectNodes(nodes)
        self.direct_downloads = DirectDownloads(context, self.direct_nodes)
        self.direct_uploads = DirectUploads(context, self.direct_nodes, drive)


class LinkComponents:
    """Public links and albums."""

    def __init__(
        self, dependencies: GatewayDependencies, shared: SharedComponents, transfers: TransferComponents
    ) -> None:
        registry = shared.registry
        database = dependencies.database
        settings = dependencies.config.links
        key = LinkKey(shared.digest_key)
        passwords = LinkPasswords(database, settings.password_tries_per_hour)
        self.links = PublicLinks(database, settings, key, passwords, shared.web_url)
        registry.add(warnings=self.links.get_warnings)
        self.visits = LinkVisits(database, key, passwords, transfers.uploads, is_enabled=settings.enabled)
        self.albums = Albums(database)
        self.stripped_downloads = LocationStrippedDownloads(transfers.context, transfers.downloads.fetches)
        self.sharing_previews = SharingPreviews(database, self.stripped_downloads)
