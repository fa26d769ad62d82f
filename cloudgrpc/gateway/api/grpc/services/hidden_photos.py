"""Serve the FileService RPCs for hiding photos and for importing their dates and flags."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.units import parse_timestamp_us
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.gateway.meta.photos.imported_metadata import ImportedMetadata
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.photos.hidden_photos import HiddenPhotos
    from cloudgrpc.gateway.meta.accounts.accounts import Caller


class HiddenPhotoRpcs:
    _hidden_photos: HiddenPhotos

    async def SetHidden(self, request: pb.SetHiddenRequest, caller: Caller) -> pb.SetHiddenResponse:
        entry_ids = [serializers.parse_file_id(file_id) for file_id in request.file_ids]
        is_hidden = None if request.removes_mark else request.is_hidden
        covered_ids = await self._hidden_photos.set_hidden(
            caller, entry_ids, is_hidden=is_hidden, keeps_choice=request.keeps_choice, locks=request.locks
        )
        return pb.SetHiddenResponse(success=True, in_hidden_folder_ids=covered_ids)

    async def SetScreenshotsHidden(
        self, request: pb.SetScreenshotsHiddenRequest, caller: Caller
    ) -> pb.SetScreenshotsHiddenResponse:
        await self._hidden_photos.set_screenshots_hidden(caller, is_hidden=request.is_hidden)
        return pb.SetScreenshotsHiddenResponse(success=True)

    async def ListHidden(self, request: pb.ListHiddenRequest, caller: Caller) -> pb.ListHiddenResponse:
        page, token = await self._hidden_photos.page(caller, request.page_size, request.page_token)
        return pb.ListHiddenResponse(
            success=True,
            found=map(serializers.serialize_found_entry, page.found),
            next_page_token=token,
            hides_screenshots=page.hides_screenshots,
        )

    async def ImportPhotoMarks(
        self, request: pb.ImportPhotoMarksRequest, caller: Caller
    ) -> pb.ImportPhotoMarksResponse:
        applied = await self._hidden_photos.import_marks(
            caller, [_parse_marks(photo) for photo in request.photos], request.import_folder
        )
        return pb.ImportPhotoMarksResponse(success=True, skipped_ids=applied.missing_ids, hidden_ids=applied.hidden_ids)


def _parse_marks(photo: pb.PhotoMarks) -> ImportedMetadata:
    is_located = (photo.latitude or photo.longitude) and abs(photo.latitude) <= 90 and abs(photo.longitude) <= 180
    return ImportedMetadata(
        file_id=serializers.parse_file_id(photo.file_id),
        taken_at=parse_timestamp_us(photo.taken_at, "taken_at") if photo.taken_at else None,
        is_hidden=photo.is_hidden,
        is_favourite=photo.is_favourite,
        edit_id=serializers.parse_file_id(photo.edit_id) if photo.edit_id else "",
        location=(photo.latitude, photo.longitude) if is_located else None,
    )
