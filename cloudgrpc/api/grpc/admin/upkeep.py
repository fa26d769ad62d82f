"""Serve AdminService's RPCs by which operators allow deletions."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.units import micros_of, rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AdminServiceServicer

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.actions.clock_watch import ClockWatch
    from cloudgrpc.actions.replication.reclaiming import Reclaiming

    Context = grpc.aio.ServicerContext[Any, Any]


class AdminUpkeep(AdminServiceServicer):
    _admins: AdminKeys
    _clock: ClockWatch
    _reclaiming: Reclaiming

    async def ConfirmClock(self, request: pb.ConfirmClockRequest, _context: Context) -> pb.ConfirmClockResponse:
        operator = await self._admins.check(request.admin_key)
        await self._clock.confirm(operator, micros_of(request.time, "time"))
        return pb.ConfirmClockResponse(success=True)

    async def ReclaimSpace(self, request: pb.ReclaimSpaceRequest, _context: Context) -> pb.ReclaimSpaceResponse:
        operator = await self._admins.check(request.admin_key)
        price = await self._reclaiming.price(request.until_us if request.HasField("until_us") else None)
        waiting = 0 if request.dry_run else await self._reclaiming.reclaim(operator, price.until_at)
        return pb.ReclaimSpaceResponse(
            success=True,
            disk_bytes=price.disk_bytes,
            unconfirmed_bytes=price.unconfirmed_bytes,
            waiting_bytes=waiting,
            backups=[pb.BackupLoss(made_at=rfc3339(at), lost_bytes=size) for at, size in price.backups],
            until_us=price.until_at,
        )
