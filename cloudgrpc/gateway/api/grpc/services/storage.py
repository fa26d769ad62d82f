"""Serve StorageService: the user's quota and what uses it."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.api.grpc.services.cleanup import CleanupRpcs
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.gateway.actions.encryption.first_recovery_code import RecoveryCodeStep
    from cloudgrpc.gateway.actions.files.cleanup import StorageCleanup
    from cloudgrpc.gateway.actions.files.files import Files
    from cloudgrpc.gateway.meta.accounts.accounts import Caller


class StorageService(CleanupRpcs):
    def __init__(
        self, files: Files, cleanup: StorageCleanup, find_code_step: Callable[[str], Awaitable[RecoveryCodeStep | None]]
    ) -> None:
        self._find_code_step = find_code_step
        self._files = files
        self._cleanup = cleanup

    async def GetStorageInfo(self, _request: pb.StorageInfoRequest, caller: Caller) -> pb.StorageInfoResponse:
        """Return the caller's quota and usage, and any mass deletions or overwrites made by their devices.

        `freeable_bytes` is the part of `used_bytes` that can be freed to make room for the owner's uploads.
        """
        storage = await self._files.get_storage_usage(caller)
        step = await self._find_code_step(caller.email)
        return pb.StorageInfoResponse(
            recovery_code_step=pb.RecoveryCodeStep(**asdict(step)) if step else None,
            success=True,
            allocated_bytes=storage.allocated_bytes,
            used_bytes=storage.used_bytes,
            available_bytes=max(0, storage.allocated_bytes - storage.used_bytes),
            usage_percentage=100 * storage.used_bytes / max(1, storage.allocated_bytes),
            auto_free=storage.auto_free,
            freeable_bytes=storage.freeable_bytes,
            has_synced_computer=await self._files.has_synced_computer(caller),
            mass_deletions=[
                pb.MassDeletion(
                    key_id=change.key_id,
                    device=change.device,
                    since=format_rfc3339(change.since_at),
                    entries=change.entry_count,
                    total_bytes=change.size_bytes,
                    overwritten=change.overwritten_count,
                    moved_to=change.moved_to,
                    is_all_moved=change.is_all_moved,
                )
                for change in await self._files.list_mass_changes(caller)
            ],
        )

    async def SetAutoFree(self, request: pb.SetAutoFreeRequest, caller: Caller) -> pb.SetAutoFreeResponse:
        await self._files.set_auto_free(caller, is_on=request.enabled)
        return pb.SetAutoFreeResponse(success=True)

    async def GetStorageUsage(self, _request: pb.StorageUsageRequest, caller: Caller) -> pb.StorageUsageResponse:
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
            trashed_files=usage.trashed_files,
            previous_versions=usage.previous_versions,
        )
