"""Serve the maintenance RPCs, which let admins allow deletions, retry previews and build the search index."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_rfc3339, parse_timestamp_us
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.clock_monitor import ClockMonitor
    from cloudgrpc.gateway.actions.photos.scheduling import PreviewScheduler
    from cloudgrpc.gateway.actions.replication.reclaiming import SpaceReclaimer
    from cloudgrpc.gateway.actions.search.indexing import SearchIndexer


@dataclass(kw_only=True)
class AdminMaintenance:
    clock: ClockMonitor
    reclaiming: SpaceReclaimer
    previews: PreviewScheduler
    search_indexer: SearchIndexer

    async def ConfirmClock(self, request: pb.ConfirmClockRequest, admin: AdminIdentity) -> pb.ConfirmClockResponse:
        await self.clock.confirm(admin, parse_timestamp_us(request.time, "time"))
        return pb.ConfirmClockResponse(success=True)

    async def ReclaimSpace(self, request: pb.ReclaimSpaceRequest, admin: AdminIdentity) -> pb.ReclaimSpaceResponse:
        """Delete unused chunks before their grace period ends, or with `dry_run` only report the effect.

        The response shows the space freed and the content that recent backups lose. `until_us` comes from a dry run, so
        that nothing is deleted beyond what the dry run showed. `waiting_bytes` is data on offline nodes, which will
        delete it when they reconnect.
        """
        estimate = await self.reclaiming.estimate(request.until_us if request.HasField("until_us") else None)
        waiting = 0 if request.dry_run else await self.reclaiming.reclaim(admin, estimate.until_at)
        return pb.ReclaimSpaceResponse(
            success=True,
            disk_bytes=estimate.disk_bytes,
            unconfirmed_bytes=estimate.unconfirmed_bytes,
            waiting_bytes=waiting,
            backups=[pb.BackupLoss(made_at=format_rfc3339(at), lost_bytes=size) for at, size in estimate.backups],
            until_us=estimate.until_at,
        )

    async def RetryPreviews(self, request: pb.RetryPreviewsRequest, admin: AdminIdentity) -> pb.RetryPreviewsResponse:
        return pb.RetryPreviewsResponse(success=True, count=await self.previews.retry())

    async def GetSearchIndex(
        self, request: pb.GetSearchIndexRequest, admin: AdminIdentity
    ) -> pb.GetSearchIndexResponse:
        if request.only_waiting:
            return pb.GetSearchIndexResponse(success=True, waiting_bytes=await self.search_indexer.get_waiting_bytes())
        return pb.GetSearchIndexResponse(success=True, **asdict(await self.search_indexer.measure_progress()))

    async def StartSearchDownloads(
        self, request: pb.StartSearchDownloadsRequest, admin: AdminIdentity
    ) -> pb.StartSearchDownloadsResponse:
        await self.search_indexer.allow_downloads(admin.name)
        return pb.StartSearchDownloadsResponse(success=True)
