"""Serve AdminService's RPCs by which operators allow deletions."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.units import micros_of
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AdminServiceServicer

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.actions.clock_watch import ClockWatch

    Context = grpc.aio.ServicerContext[Any, Any]


class AdminUpkeep(AdminServiceServicer):
    _admins: AdminKeys
    _clock: ClockWatch

    async def ConfirmClock(self, request: pb.ConfirmClockRequest, _context: Context) -> pb.ConfirmClockResponse:
        operator = await self._admins.check(request.admin_key)
        await self._clock.confirm(operator, micros_of(request.time, "time"))
        return pb.ConfirmClockResponse(success=True)
