"""Create the components that process file contents: previews, video copies and the search index."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.system import cores
from cloudgrpc.common.system.memory import read_usable_bytes
from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.photos import preview_workers
from cloudgrpc.gateway.actions.maintenance import MaintenanceTask, make_periodic_task, make_worker_tasks
from cloudgrpc.gateway.actions.photos import scheduling, video_copies
from cloudgrpc.gateway.actions.photos.conversions import FileConverter
from cloudgrpc.gateway.actions.photos.decoding_policy import DecodingPolicy
from cloudgrpc.gateway.actions.photos.preview_generation import PreviewGenerator
from cloudgrpc.gateway.actions.photos.previews import PreviewProvider
from cloudgrpc.gateway.actions.photos.scheduling import PreviewScheduler
from cloudgrpc.gateway.actions.photos.sidecar_files import SidecarFiles
from cloudgrpc.gateway.actions.photos.video_copies import VideoCopies
from cloudgrpc.gateway.actions.replication.chunk_copier import Throttle
from cloudgrpc.gateway.actions.search import document_reading, indexing, scan_reading
from cloudgrpc.gateway.actions.search.document_reading import DocumentReader
from cloudgrpc.gateway.actions.search.fetching import IndexFetcher
from cloudgrpc.gateway.actions.search.indexing import SearchIndexer
from cloudgrpc.gateway.actions.search.scan_reading import ScanReader
from cloudgrpc.gateway.decoder import confinement

if TYPE_CHECKING:
    from cloudgrpc.gateway.process.components.cluster import ClusterComponents
    from cloudgrpc.gateway.process.components.shared import GatewayDependencies, SharedComponents
    from cloudgrpc.gateway.process.components.storage import DatabaseComponents
    from cloudgrpc.gateway.process.components.transfers import TransferComponents


class PhotoComponents:
    """Previews, file conversions and video copies."""

    def __init__(
        self, dependencies: GatewayDependencies, shared: SharedComponents, transfers: TransferComponents
    ) -> None:
        registry = shared.registry
        config = dependencies.config
        downloads = transfers.downloads
        skips_visitors = config.is_reachable and not confinement.can_hide_files()
        self.policy = DecodingPolicy(dependencies.database, skips_visitors=skips_visitors)
        generator = PreviewGenerator(transfers.context, downloads, shared.jobs, config.upkeep, self.policy)
        workers = preview_workers.choose_count(
            config.previews.background_workers,
            cores=cores.count_usable(),
            memory_bytes=read_usable_bytes(),
            gateways=config.gateway.processes,
        )
        mib_s = preview_workers.choose_mib_s(config.previews.background_mib_s, workers)
        self.throttle = throttle = Throttle(mib_s, shared.get_transfer_load)
        sidecar_files = SidecarFiles(transfers.context, downloads, shared.jobs, shared.restore_mode)
        self.scheduler = PreviewScheduler(
            dependencies.database,
            generator,
            sidecar_files,
            restore_mode=shared.restore_mode,
            throttle=throttle,
            settings=config.previews,
            workers=workers,
        )
        registry.add(
            process_tasks={
                "decoders": make_periodic_task(self.scheduler.resume_supported, scheduling.DECODER_CHECK_INTERVAL_S),
                **make_worker_tasks(
                    "previews",
                    self.scheduler.build_worker_steps(),
                    scheduling.POLL_INTERVAL_S,
                    jobs.PREVIEW,
                    jobs.SIDECAR,
                ),
            },
            close=self.scheduler.close,
        )
        self.previews = PreviewProvider(dependencies.database, downloads, self.scheduler)
        registry.add({"lost previews": MaintenanceTask(self.previews.regenerate_lost)})
        self.converter = FileConverter(downloads, self.scheduler, self.policy, transfers.context.spool_folder)
        self.videos = VideoCopies(
            transfers.context,
            generator,
            shared.jobs,
            restore_mode=shared.restore_mode,
            throttle=throttle,
            settings=config.previews,
        )
        registry.add(
            {
                **make_worker_tasks(
                    "video copies", self.videos.build_worker_steps(), video_copies.POLL_INTERVAL_S, jobs.VIDEO_COPY
                ),
                "impossible video copies": MaintenanceTask(self.videos.drop_impossible_jobs),
            },
            close=self.videos.close,
        )


class SearchComponents:
    """Indexing of documents and scans for content search."""

    def __init__(
        self,
        dependencies: GatewayDependencies,
        shared: SharedComponents,
        cluster: ClusterComponents,
        database_components: DatabaseComponents,
        *,
        transfers: TransferComponents,
        photos: PhotoComponents,
    ) -> None:
        self.indexer = SearchIndexer(
            dependencies.database,
            cluster.nodes,
            is_on=dependencies.config.search.contents,
            is_local=cluster.is_local,
            is_paused=database_components.is_paused,
        )
        sweep = MaintenanceTask(
            self.indexer.run_once,
            is_pausable=False,
            interval_s=indexing.SWEEP_INTERVAL_S,
            has_work=self.indexer.has_backlog,
        )
        shared.registry.add({"content indexing": sweep})
        if not dependencies.config.search.contents:
            return
        database = dependencies.database
        fetcher = IndexFetcher(transfers.context, transfers.downloads, photos.throttle)
        reader = DocumentReader(database, fetcher, shared.jobs, photos.policy, should_wait=photos.scheduler.is_busy)
        # This runs on the same gateway as the sweep, because other gateways may have to download from its disks.
        read = MaintenanceTask(
            reader.take_turn,
            interval_s=document_reading.POLL_INTERVAL_S,
            jobs=(jobs.INDEXING,),
            wanted=self.indexer.has_queued,
        )
        shared.registry.add({"document reading": read}, close=reader.close)
        scans = ScanReader(
            database,
            fetcher,
            shared.jobs,
            from_config(dependencies.config),
            policy=photos.policy,
            should_wait=reader.is_busy,
        )
        # This task lists no `jobs`, because scans that are waiting for the OCR program (tesseract) stay due, and would
        # keep it awake. The `wanted` event wakes it instead.
        ocr = MaintenanceTask(scans.read_page, interval_s=scan_reading.POLL_INTERVAL_S, wanted=reader.has_found_scan)
        shared.registry.add({"scan reading": ocr}, close=scans.close)
