"""Serve FileService: upload, download, list, search, share, move and delete files and folders."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.wire import pack_data
from cloudgrpc.core.photos.captions import Caption
from cloudgrpc.core.photos.search import PhotoSearch
from cloudgrpc.core.units import parse_timestamp_us
from cloudgrpc.errors import CloudError, ListTooLong
from cloudgrpc.gateway.actions.files.file_search import SearchTerms
from cloudgrpc.gateway.api.grpc.services import serializers, small_files, upload_stream
from cloudgrpc.gateway.api.grpc.services.audiences import serialize_audience_counts
from cloudgrpc.gateway.api.grpc.services.hidden_photos import HiddenPhotoRpcs
from cloudgrpc.gateway.api.grpc.services.on_this_day import OnThisDayRpcs
from cloudgrpc.gateway.meta.files.changes import DeleteConditions, MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.common.servers.rpc_outcomes import AdaptAdvice
    from cloudgrpc.gateway.actions.files.file_search import FileSearch
    from cloudgrpc.gateway.actions.files.files import Files
    from cloudgrpc.gateway.actions.photos.hidden_photos import HiddenPhotos
    from cloudgrpc.gateway.actions.photos.on_this_day import OnThisDayPhotos
    from cloudgrpc.gateway.actions.sharing.sharing import ShareManager
    from cloudgrpc.gateway.actions.transfers.downloads import Downloads
    from cloudgrpc.gateway.actions.transfers.small_downloads import SmallDownloads
    from cloudgrpc.gateway.actions.transfers.small_uploads import SmallUploads
    from cloudgrpc.gateway.actions.transfers.uploads import Uploads
    from cloudgrpc.gateway.api.grpc.services.upload_stream import MessageStream
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.file_search import SearchHit

Context = grpc.aio.ServicerContext[Any, Any]
MAX_NEWEST_SHARES = 12


class FileService(HiddenPhotoRpcs, OnThisDayRpcs):
    def __init__(
        self,
        files: Files,
        *,
        uploads: Uploads,
        small_uploads: SmallUploads,
        small_downloads: SmallDownloads,
        downloads: Downloads,
        sharing: ShareManager,
        searching: FileSearch,
        on_this_day: OnThisDayPhotos,
        hidden_photos: HiddenPhotos,
        adapt_advice: AdaptAdvice,
    ) -> None:
        self._adapt_advice = adapt_advice
        self._files = files
        self._uploads = uploads
        self._small_uploads = small_uploads
        self._small_downloads = small_downloads
        self._downloads = downloads
        self._sharing = sharing
        self._searching = searching
        self._on_this_day = on_this_day
        self._hidden_photos = hidden_photos

    async def UploadFile(
        self, metadata: pb.FileMetadata, caller: Caller, messages: MessageStream
    ) -> pb.UploadFileResponse:
        result = await self._uploads.upload(upload_stream.parse_request(caller, metadata), messages.data)
        return pb.UploadFileResponse(
            success=True,
            message=f"{metadata.filename} was uploaded.",
            file_id=result.file_id,
            chunks_stored=result.chunks_stored,
            checksum=result.digest,
            version=result.version,
            dropped_versions=result.dropped_versions,
        )

    async def UploadFiles(self, request: pb.UploadFilesRequest, caller: Caller) -> pb.UploadFilesResponse:
        small_files.check_batch(request)
        files = [small_files.parse_file(caller, file) for file in request.files]
        outcomes = await self._small_uploads.upload(caller.account_id, files)
        for outcome in outcomes:
            if isinstance(outcome, CloudError):
                await self._adapt_advice(outcome)
        return pb.UploadFilesResponse(success=True, outcomes=map(small_files.serialize_upload_outcome, outcomes))

    async def DownloadFile(self, request: pb.DownloadFileRequest, caller: Caller, context: Context) -> None:
        """Stream a file. This writes to the context instead of yielding, so it can detect a stalled reader."""
        length = request.length if request.HasField("length") else None
        file_id = serializers.parse_file_id(request.file_id)
        opened = await self._downloads.open(caller, file_id, request.version, request.offset, length)
        info = serializers.serialize_file_info(opened.file, opened.offset, opened.length)
        info.suits_direct = opened.can_download_directly
        await context.write(pb.DownloadFileResponse(file_info=info).SerializeToString())
        # For a large encrypted range, a client that prefers direct downloads gets no content here and fetches it from
        # the nodes instead.
        if not (info.suits_direct and request.prefers_direct):
            await self._downloads.send(opened, lambda piece: context.write(pack_data(piece)))

    async def DownloadFiles(self, request: pb.DownloadFilesRequest, caller: Caller) -> pb.DownloadFilesResponse:
        downloads = await self._small_downloads.download(caller, small_files.file_ids(request))
        return pb.DownloadFilesResponse(
            success=True, files=[small_files.serialize_downloaded_file(*item) for item in downloads]
        )

    async def ListFiles(self, request: pb.ListFilesRequest, caller: Caller) -> pb.ListFilesResponse:
        """Return a page of a folder's entries, or just its change token if that matches `known_stamp`.

        `is_brief` requests a faster listing with fewer fields. If `rename_count` differs between two pages, a renamed
        entry may have been missed. For the root folder, `with_shares` adds the newest shares from other people.
        """
        folder_id = serializers.parse_folder_id(request.folder_id)
        # Read the change token before the listing. If the folder changes in between, the next token will differ.
        change_token = (
            await self._files.get_change_token(caller, folder_id) if request.with_stamp or request.known_stamp else ""
        )
        if change_token and change_token == request.known_stamp:
            return pb.ListFilesResponse(success=True, stamp=change_token)
        needs_full_listing = request.include_deleted or request.name_prefix
        if request.is_brief and request.page_size and not needs_full_listing:
            brief, token = await self._files.list_brief(
                caller, folder_id, request.page_size, request.page_token, is_natural=request.natural_order
            )
            return _check_size(serializers.build_brief_list(brief, token, change_token))
        page, token = await self._files.list(
            caller,
            folder_id,
            request.page_size,
            request.page_token,
            with_trash=request.include_deleted,
            prefix=request.name_prefix,
            with_digests=not request.without_checksums,
            is_natural=request.natural_order,
            with_side_files=not request.without_side_files,
        )
        response = pb.ListFilesResponse(
            success=True,
            files=[serializers.serialize_file_entry(file, with_author=request.with_authors) for file in page.files],
            folders=[
                serializers.serialize_folder_entry(folder, with_stamp=bool(change_token)) for folder in page.folders
            ],
            next_page_token=token,
            stamp=change_token,
            rename_count=page.rename_count,
            side_file_count=page.side_file_count,
        )
        if request.with_shares and not folder_id:
            shares, _ = await self._sharing.list_received(caller, MAX_NEWEST_SHARES, "", "accepted")
            response.has_waiting_shares = bool(
                (await self._sharing.list_received(caller, MAX_NEWEST_SHARES, "", "waiting"))[0]
            )
            response.newest_shares.extend(map(serializers.serialize_shared_file, shares))
        return _check_size(response)

    async def GetFileMetadata(self, request: pb.FileMetadataRequest, caller: Caller) -> pb.FileMetadataResponse:
        file = await self._files.find(caller, serializers.parse_file_id(request.file_id))
        return pb.FileMetadataResponse(
            success=True,
            file=serializers.serialize_file_entry(file),
            chunk_count=file.chunk_count,
            checksum=file.digest,
        )

    async def CreateFolder(self, request: pb.CreateFolderRequest, caller: Caller) -> pb.CreateFolderResponse:
        folder = await self._files.make_folder(
            caller,
            serializers.parse_folder_id(request.parent_folder_id),
            request.folder_name,
            serializers.parse_attributes(request),
        )
        return pb.CreateFolderResponse(success=True, message=f"{folder.name} was created.", folder_id=folder.folder_id)

    async def DeleteFile(self, request: pb.DeleteFileRequest, caller: Caller) -> pb.DeleteFileResponse:
        conditions = DeleteConditions(
            expected_version=serializers.expected_version(request),
            if_match=request.if_match,
            expected_path=request.expected_path,
            expected_stamp=request.expected_stamp,
        )
        file_id = serializers.parse_file_id(request.file_id)
        is_trashed = await self._files.delete(caller, file_id, conditions, permanent=request.permanent)
        return pb.DeleteFileResponse(success=True, message=_deletion_message(is_trashed), permanent=not is_trashed)

    async def DeleteFolder(self, request: pb.DeleteFolderRequest, caller: Caller) -> pb.DeleteFolderResponse:
        conditions = DeleteConditions(is_of_folder=True, only_empty=not request.recursive, if_match=request.if_match)
        folder_id = serializers.parse_file_id(request.folder_id, conditions.kind_label)
        is_trashed = await self._files.delete(caller, folder_id, conditions, permanent=request.permanent)
        return pb.DeleteFolderResponse(success=True, message=_deletion_message(is_trashed), permanent=not is_trashed)

    async def MoveFile(self, request: pb.MoveFileRequest, caller: Caller) -> pb.MoveFileResponse:
        target = MoveTarget(
            serializers.parse_folder_id(request.target_folder_id),
            request.new_name,
            serializers.expected_version(request),
            request.expected_path,
        )
        entry_id = serializers.parse_file_id(request.file_id)
        if request.between_drives:
            copy_id, path = await self._files.move_between_drives(caller, entry_id, target)
        else:
            copy_id, path = "", await self._files.move(caller, entry_id, target)
        return pb.MoveFileResponse(success=True, message=f"Moved to {path}.", copy_id=copy_id)

    async def RenameFile(self, request: pb.RenameFileRequest, caller: Caller) -> pb.RenameFileResponse:
        target = MoveTarget(None, request.new_name, serializers.expected_version(request))
        path = await self._files.move(caller, serializers.parse_file_id(request.file_id), target)
        return pb.RenameFileResponse(success=True, message=f"Renamed to {path}.")

    async def SetAttributes(self, request: pb.SetAttributesRequest, caller: Caller) -> pb.SetAttributesResponse:
        entry_id = serializers.parse_file_id(request.file_id)
        attributes = serializers.parse_attributes(request)
        await self._files.set_attributes(caller, entry_id, attributes, serializers.expected_version(request))
        return pb.SetAttributesResponse(success=True, message="Attributes saved.")

    async def CopyFile(self, request: pb.CopyFileRequest, caller: Caller) -> pb.CopyFileResponse:
        target = CopyTarget(
            serializers.parse_folder_id(request.target_folder_id),
            request.new_name,
            replace=request.replace,
            expected_version=serializers.expected_version(request),
            is_for_sharing=request.for_sharing,
            earlier_copy_id=serializers.parse_file_id(request.earlier_copy_id) if request.earlier_copy_id else "",
        )
        copied = await self._files.copy(caller, serializers.parse_file_id(request.file_id), target)
        return pb.CopyFileResponse(
            success=True,
            message=f"Copied {copied.files} files and {copied.folders} folders.",
            file_id=copied.entry_id,
            files=copied.files,
            folders=copied.folders,
            bytes=copied.size_bytes,
        )

    async def ResolvePath(self, request: pb.ResolvePathRequest, caller: Caller) -> pb.ResolvePathResponse:
        # With `loosely`, names also match if they differ only in the type of space or in text direction marks.
        resolved = await self._files.resolve(
            caller, serializers.parse_folder_id(request.folder_id), request.path, loosely=request.loosely
        )
        response = pb.ResolvePathResponse(
            success=True,
            path=resolved.reached.path,
            owner_email=resolved.reached.owner_email,
            permission=resolved.reached.permission,
            # The API refers to a share's ID as its token.
            share_token=resolved.reached.share_id,
            # A folder's change token changes whenever anything in it or below it changes.
            **serializers.entry(resolved.entry, with_stamp=True),
        )
        if request.with_data_fingerprint:
            response.data_fingerprint = await self._files.get_data_fingerprint()
        if request.sidecars_of:
            for sidecar in await self._files.find_sidecars(caller, list(request.sidecars_of)):
                response.sidecars.add(file=serializers.serialize_file_entry(sidecar.file), photo_ids=sidecar.photo_ids)
        if request.with_members:
            others = await self._sharing.count_other_readers(caller, resolved.reached)
            response.has_members = others.people > 0
            if others.people or others.public_links or others.invitation_links:
                response.audience.CopyFrom(serialize_audience_counts(others))
        if request.HasField("listing") and response.HasField("folder"):
            request.listing.folder_id = response.folder.folder_id
            response.listing.CopyFrom(await self.ListFiles(request.listing, caller))
        return response

    async def SearchFiles(self, request: pb.SearchFilesRequest, caller: Caller) -> pb.SearchFilesResponse:
        query = SearchTerms(
            request.name,
            request.kind,
            request.mime_type,
            request.larger_than,
            request.newer_than,
            request.without_hidden_photos,
            words=request.words,
            with_shares=request.with_shares,
            category=request.category,
            only_damaged=request.only_damaged,
            older_than=request.older_than,
            in_contents=request.in_contents,
            count_hidden=request.count_hidden,
            only_hidden=request.only_hidden,
        )
        page, token = await self._searching.search_with_counts(
            caller, serializers.parse_folder_id(request.folder_id), query, request.page_size, request.page_token
        )
        return pb.SearchFilesResponse(
            success=True,
            found=map(serializers.serialize_found_entry, page.hits),
            next_page_token=token,
            supports_contents=await self._searching.can_search_contents(),
            unread_count=page.unread_count,
            hidden_count=page.hidden_count,
            partly_read_count=page.partly_read_count,
            partly_read=[
                pb.PartlyReadFile(file_id=file.file_id, path=file.path, reason=file.reason) for file in page.partly_read
            ],
            is_waiting_for_admin=page.is_waiting_for_admin,
        )

    async def ListPhotoMonths(self, request: pb.ListPhotoMonthsRequest, caller: Caller) -> pb.ListPhotoMonthsResponse:
        photo_filter = PhotoFilter(
            serializers.parse_folder_id(request.folder_id),
            request.only_favourites,
            joins_live_photos=request.join_live_photos,
            search=_parse_photo_search(request.search),
        )
        # As in ListFiles, read the change token first so that it's never newer than the listing.
        change_token = await self._files.get_change_token(caller, photo_filter.folder_id)
        months, page, token = await self._searching.list_photo_months(caller, photo_filter, request.page_token)
        return pb.ListPhotoMonthsResponse(
            success=True,
            stamp=change_token,
            months=[pb.PhotoMonth(month=month, count=count) for month, count in months],
            next_page_token=token,
            unread_count=page.unread_count,
            is_waiting_for_admin=page.is_waiting_for_admin,
        )

    async def ListPhotos(self, request: pb.ListPhotosRequest, caller: Caller) -> pb.ListPhotosResponse:
        photo_filter = PhotoFilter(
            serializers.parse_folder_id(request.folder_id),
            request.only_favourites,
            since=parse_timestamp_us(request.since, "since") if request.since else None,
            before=parse_timestamp_us(request.before, "before") if request.before else None,
            joins_live_photos=request.join_live_photos,
            search=_parse_photo_search(request.search),
        )
        page, token = await self._searching.list_photos_with_counts(
            caller, photo_filter, request.page_size, request.page_token
        )
        return pb.ListPhotosResponse(
            **_build_page_fields(page.hits, token),
            unread_count=page.unread_count,
            is_waiting_for_admin=page.is_waiting_for_admin,
        )

    async def GetPhotoDetails(self, request: pb.GetPhotoDetailsRequest, caller: Caller) -> pb.GetPhotoDetailsResponse:
        details = await self._searching.get_photo_details(caller, serializers.parse_file_id(request.file_id))
        caption = pb.PhotoCaption(file_id=request.file_id, text=details.caption.text, people=details.caption.people)
        motions = map(serializers.serialize_file_entry, details.motions)
        return pb.GetPhotoDetailsResponse(success=True, caption=caption, motions=motions)

    async def SetCaptions(self, request: pb.SetCaptionsRequest, caller: Caller) -> pb.SetCaptionsResponse:
        captions = {
            serializers.parse_file_id(item.file_id): Caption(item.text, tuple(item.people)) for item in request.captions
        }
        skipped_ids, withheld_ids = await self._searching.set_captions(
            caller, captions, request.import_folder, keeps_existing=request.keeps_existing
        )
        return pb.SetCaptionsResponse(success=True, skipped_ids=skipped_ids, withheld_ids=withheld_ids)

    async def SetPhotoDate(self, request: pb.SetPhotoDateRequest, caller: Caller) -> pb.SetPhotoDateResponse:
        taken_at = parse_timestamp_us(request.taken_at, "taken_at") if request.taken_at else None
        file_id = serializers.parse_file_id(request.file_id)
        await self._searching.set_photo_date(caller, file_id, taken_at, keeps_correction=request.keeps_correction)
        return pb.SetPhotoDateResponse(success=True)

    async def ListRecentFiles(self, request: pb.ListRecentFilesRequest, caller: Caller) -> pb.ListRecentFilesResponse:
        return pb.ListRecentFilesResponse(
            **_build_page_fields(
                *await self._searching.list_recent(
                    caller, request.page_size, request.page_token, with_shares=request.with_shares
                )
            )
        )

    async def ListFavourites(self, request: pb.ListFavouritesRequest, caller: Caller) -> pb.ListFavouritesResponse:
        return pb.ListFavouritesResponse(
            **_build_page_fields(*await self._searching.list_favourites(caller, request.page_size, request.page_token))
        )

    async def SetFavourite(self, request: pb.SetFavouriteRequest, caller: Caller) -> pb.SetFavouriteResponse:
        entry_id = serializers.parse_file_id(request.file_id)
        await self._searching.set_favourite(caller, entry_id, is_favourite=request.is_favourite)
        return pb.SetFavouriteResponse(success=True)

    async def ShareFile(self, request: pb.ShareFileRequest, caller: Caller) -> pb.ShareFileResponse:
        token = await self._sharing.share(
            caller,
            serializers.parse_file_id(request.file_id),
            request.share_with_email,
            request.permission,
            request.until,
            notify=request.notify,
            expected_id=request.share_token,
        )
        return pb.ShareFileResponse(success=True, message=f"Shared with {request.share_with_email}.", share_token=token)

    async def GetSharedFiles(self, request: pb.GetSharedFilesRequest, caller: Caller) -> pb.GetSharedFilesResponse:
        shares, token = await self._sharing.list_received(
            caller, request.page_size, request.page_token, request.consent, with_unavailable=request.with_unavailable
        )
        return _check_size(
            pb.GetSharedFilesResponse(
                success=True, shared_files=map(serializers.serialize_shared_file, shares), next_page_token=token
            )
        )


def _parse_photo_search(search: pb.PhotoSearch) -> PhotoSearch:
    return PhotoSearch(search.words, search.kind, search.year, search.month, search.day, search.in_contents).check()


def _build_page_fields(entries: list[SearchHit], token: str) -> dict[str, Any]:
    return {"success": True, "found": map(serializers.serialize_found_entry, entries), "next_page_token": token}


def _deletion_message(is_trashed: bool) -> str:
    return "Moved to the trash." if is_trashed else "Permanently deleted."


def _check_size[ListResponse: (pb.ListFilesResponse, pb.GetSharedFilesResponse)](
    response: ListResponse,
) -> ListResponse:
    """Return the response unchanged. Raises: ListTooLong if it exceeds the maximum message size."""
    if response.ByteSize() > rpc.MESSAGE_BYTES:
        raise ListTooLong
    return response
