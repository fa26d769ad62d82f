"""Serve the StorageService RPCs for large files and duplicates."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.files.cleanup import StorageCleanup
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.deletion_effects import DeletableFile


class CleanupRpcs:
    _cleanup: StorageCleanup

    async def ListLargestFiles(
        self, request: pb.ListLargestFilesRequest, caller: Caller
    ) -> pb.ListLargestFilesResponse:
        files, token = await self._cleanup.list_largest(
            caller, request.page_size, request.page_token, only_videos=request.only_videos
        )
        return pb.ListLargestFilesResponse(
            success=True, files=map(_serialize_deletable_file, files), next_page_token=token
        )

    async def ListDuplicates(self, request: pb.ListDuplicatesRequest, caller: Caller) -> pb.ListDuplicatesResponse:
        duplicates, token = await self._cleanup.list_duplicates(caller, request.page_size, request.page_token)
        groups = [pb.DuplicateGroup(files=map(_serialize_deletable_file, files)) for files in duplicates]
        return pb.ListDuplicatesResponse(success=True, groups=groups, next_page_token=token)

    async def TrashDuplicate(self, request: pb.TrashDuplicateRequest, caller: Caller) -> pb.TrashDuplicateResponse:
        file_id = serializers.parse_file_id(request.file_id)
        kept_file_id = serializers.parse_file_id(request.kept_file_id)
        left = await self._cleanup.trash_duplicate(caller, file_id, kept_file_id)
        return pb.TrashDuplicateResponse(
            success=True, keeps_caption=left.caption, leaves_linked_album=left.linked_album
        )


def _serialize_deletable_file(deletable: DeletableFile) -> pb.DeletableFile:
    return pb.DeletableFile(
        file=serializers.serialize_file_entry(deletable.file),
        path=deletable.path,
        freed_bytes=deletable.freed_bytes,
        older_versions=deletable.older_version_count,
        has_link=deletable.has_link,
        is_shared=deletable.is_shared,
        is_in_album=deletable.is_in_album,
        is_deletable_by_others=deletable.is_deletable_by_others,
        is_needed_by_members=deletable.is_needed_by_members,
        motions=map(serializers.serialize_file_entry, deletable.motions),
        folder_entry_count=deletable.folder_entry_count,
    )
