"""Serve the album RPCs of SharingService."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.photos import dates
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.links.albums import Albums
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.links.albums import ListedAlbum


class AlbumRpcs:
    _albums: Albums

    async def CreateAlbum(self, request: pb.CreateAlbumRequest, caller: Caller) -> pb.CreateAlbumResponse:
        album = await self._albums.create(caller, request.name, list(map(serializers.parse_file_id, request.file_ids)))
        return pb.CreateAlbumResponse(success=True, album=_serialize_album_info(album))

    async def ChangeAlbum(self, request: pb.ChangeAlbumRequest, caller: Caller) -> pb.ChangeAlbumResponse:
        added, removed = (list(map(serializers.parse_file_id, ids)) for ids in (request.added_ids, request.removed_ids))
        name = request.name if request.HasField("name") else None
        album = await self._albums.change(caller, request.album_id, name, added, removed)
        return pb.ChangeAlbumResponse(success=True, album=_serialize_album_info(album))

    async def DeleteAlbum(self, request: pb.DeleteAlbumRequest, caller: Caller) -> pb.DeleteAlbumResponse:
        await self._albums.delete(caller, request.album_id, request.if_match)
        return pb.DeleteAlbumResponse(success=True)

    async def ListAlbums(self, request: pb.ListAlbumsRequest, caller: Caller) -> pb.ListAlbumsResponse:
        albums, token = await self._albums.list_own(caller, request.page_size, request.page_token, request.words)
        return pb.ListAlbumsResponse(success=True, albums=map(_serialize_album_info, albums), next_page_token=token)

    async def OpenAlbum(self, request: pb.OpenAlbumRequest, caller: Caller) -> pb.OpenAlbumResponse:
        members, token = await self._albums.list_members(
            caller, request.album_id, request.page_size, request.page_token
        )
        album = None if request.page_token else _serialize_album_info(await self._albums.find(caller, request.album_id))
        entries = map(serializers.serialize_found_entry, members)
        return pb.OpenAlbumResponse(success=True, album=album, found=entries, next_page_token=token)


def _serialize_album_info(album: ListedAlbum) -> pb.AlbumInfo:
    first_taken_at, last_taken_at = map(dates.format_iso, album.taken_between) if album.taken_between else ("", "")
    return pb.AlbumInfo(
        album_id=album.album_id,
        name=album.name,
        is_selection=album.is_selection,
        created_at=format_rfc3339(album.created_at),
        has_link=album.has_link,
        file_count=album.file_count,
        folder_count=album.folder_count,
        size_bytes=album.size_bytes,
        cover_file_id=album.cover.file_id if album.cover else "",
        cover_version=album.cover.version if album.cover else 0,
        first_taken_at=first_taken_at,
        last_taken_at=last_taken_at,
        change_token=album.change_token,
    )
