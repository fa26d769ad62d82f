"""Serve SharingService's RPCs for public links."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from cloudgrpc.api.grpc.services import serializers
from cloudgrpc.core.units import rfc3339
from cloudgrpc.errors import InvalidField
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import SharingServiceServicer

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.actions.accounts.accounts import Accounts
    from cloudgrpc.actions.links.links import Links
    from cloudgrpc.meta.links.links import ListedLink

    Context = grpc.aio.ServicerContext[Any, Any]


class LinkCalls(SharingServiceServicer):
    _accounts: Accounts
    _links: Links

    async def CreateLink(self, request: pb.CreateLinkRequest, _context: Context) -> pb.CreateLinkResponse:
        caller = await self._accounts.caller(request.session_token)
        album_id, entry_ids = request.album_id, list(map(serializers.file_id, request.file_ids))
        if sum(map(bool, (request.file_id, album_id, entry_ids))) > 1:
            raise InvalidField(field="file_id", reason="only one of file_id, file_ids and album_id can be given")
        entry_id = "" if album_id or entry_ids else serializers.file_id(request.file_id)
        options = _options(request.options)
        link = await self._links.create(caller, entry_id, options, album_id=album_id, entry_ids=entry_ids)
        return pb.CreateLinkResponse(success=True, link=link_info(link, self._links.address(link)))

    async def ChangeLink(self, request: pb.ChangeLinkRequest, _context: Context) -> pb.ChangeLinkResponse:
        caller = await self._accounts.caller(request.session_token)
        link = await self._links.change(caller, request.link_id, _options(request.options))
        return pb.ChangeLinkResponse(success=True, link=link_info(link, self._links.address(link)))

    async def EndLink(self, request: pb.EndLinkRequest, _context: Context) -> pb.EndLinkResponse:
        await self._links.end(await self._accounts.caller(request.session_token), request.link_id)
        return pb.EndLinkResponse(success=True)

    async def GetInvitation(self, request: pb.GetInvitationRequest, _context: Context) -> pb.GetInvitationResponse:
        found = await self._links.invitation(await self._accounts.caller(request.session_token), request.link)
        return pb.GetInvitationResponse(success=True, **asdict(found))

    async def JoinFolder(self, request: pb.JoinFolderRequest, _context: Context) -> pb.JoinFolderResponse:
        joined = await self._links.join(await self._accounts.caller(request.session_token), request.link)
        return pb.JoinFolderResponse(success=True, folder_id=joined.folder_id)

    async def ListLinks(self, request: pb.ListLinksRequest, _context: Context) -> pb.ListLinksResponse:
        caller = await self._accounts.caller(request.session_token)
        entry_id = serializers.file_id(request.file_id) if request.file_id else ""
        found, token = await self._links.mine(caller, entry_id, request.page_size, request.page_token, request.album_id)
        return pb.ListLinksResponse(
            success=True,
            links=[link_info(link, self._links.address(link)) for link in found],
            next_page_token=token,
            enabled=self._links.is_enabled,
            max_days=self._links.policy.max_days,
        )


def link_info(link: ListedLink, url: str = "") -> pb.LinkInfo:
    return pb.LinkInfo(
        link_id=link.link_id,
        url=url,
        file_id=link.entry_id,
        name=link.name,
        path=link.path,
        is_folder=link.is_folder,
        owner_email=link.owner_email,
        state=link.state,
        access=link.terms.access,
        label=link.terms.label,
        until=rfc3339(link.terms.until_at),
        has_password=bool(link.terms.password_hash),
        max_downloads=link.terms.max_downloads,
        max_upload_bytes=link.terms.max_upload_bytes,
        album_id=link.album_id,
        hide_position=link.terms.hide_position,
        notify=link.terms.notify,
        created_at=rfc3339(link.created_at),
        last_used_at=rfc3339(link.last_used_at),
        visits=link.visits,
        downloads=link.downloads,
        uploads=link.uploads,
        uploaded_bytes=link.uploaded_bytes,
    )


def _options(options: pb.LinkOptions) -> dict[str, Any]:
    return {field.name: value for field, value in options.ListFields()}
