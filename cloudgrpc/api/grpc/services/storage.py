"""Serve StorageService: the user's quota and what uses it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core.units import rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import StorageServiceServicer

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.actions.accounts.accounts import Accounts
    from cloudgrpc.actions.files.files import Files

    Context = grpc.aio.ServicerContext[Any, Any]


class StorageService(StorageServiceServicer):
    def __init__(self, accounts: Accounts, files: Files) -> None:
        self._accounts = accounts
        self._files = files

    async def GetStorageInfo(self, request: pb.StorageInfoRequest, _context: Context) -> pb.StorageInfoResponse:
        caller = await self._accounts.reader(request.session_token)
        storage = await self._files.storage_usage(caller)
        return pb.StorageInfoResponse(
            success=True,
            allocated_bytes=storage.allocated_bytes,
            used_bytes=storage.used_bytes,
            available_bytes=max(0, storage.allocated_bytes - storage.used_bytes),
            usage_percentage=100 * storage.used_bytes / max(1, storage.allocated_bytes),
            auto_free=storage.auto_free,
            freeable_bytes=storage.freeable_bytes,
            mass_deletions=[
                pb.MassDeletion(
                    key_id=one.key_id,
                    device=one.device,
                    since=rfc3339(one.since_at),
                    entries=one.entry_count,
                    total_bytes=one.size_bytes,
                )
                for one in await self._files.mass_deletions(caller)
            ],
        )

    async def SetAutoFree(self, request: pb.SetAutoFreeRequest, _context: Context) -> pb.SetAutoFreeResponse:
        caller = await self._accounts.caller(request.session_token)
        await self._files.set_auto_free(caller, is_on=request.enabled)
        return pb.SetAutoFreeResponse(success=True)

    async def GetStorageUsage(self, request: pb.StorageUsageRequest, _context: Context) -> pb.StorageUsageResponse:
        caller = await self._accounts.reader(request.session_token)
        usage = await self._files.usage(caller)
        return pb.StorageUsageResponse(
            success=True,
            usage_by_type=usage.by_type,
            total_files=usage.total_files,
            total_folders=usage.total_folders,
            live_bytes=usage.live_bytes,
            trash_bytes=usage.trash_bytes,
            version_bytes=usage.version_bytes,
            reserved_bytes=usage.reserved_bytes,
        )
