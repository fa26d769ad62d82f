"""Serve the public link RPCs of SharingService."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.errors import AccessKeyCannotLink, ImportSessionLimited, InvalidField
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.links.links import PublicLinks
    from cloudgrpc.gateway.actions.links.sharing_previews import SharingPreviews
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.links.links import ListedLink


class LinkRpcs:
    _links: PublicLinks
    _previews: SharingPreviews

    async def CreateLink(self, request: pb.CreateLinkRequest, caller: Caller) -> pb.CreateLinkResponse:
        _check_can_link(caller)
        album_id = request.album_id
        entry_ids = list(map(serializers.parse_file_id, request.file_ids))
        if sum(map(bool, (request.file_id, album_id, entry_ids))) > 1:
            raise InvalidField(field="file_id", reason="specify only one of file_id, file_ids or album_id")
        entry_id = "" if album_id or entry_ids else serializers.parse_file_id(request.file_id)
        options = _parse_options(request.options)
        for_folder_id = request.for_folder_id and serializers.parse_folder_id(request.for_folder_id)
        link = await self._links.create(
            caller, entry_id, options, album_id=album_id, entry_ids=entry_ids, for_folder_id=for_folder_id
        )
        return pb.CreateLinkResponse(success=True, link=serialize_link_info(link, self._links.address(link)))

    async def ChangeLink(self, request: pb.ChangeLinkRequest, caller: Caller) -> pb.ChangeLinkResponse:
        link = await self._links.change(caller, request.link_id, _parse_options(request.options))
        return pb.ChangeLinkResponse(success=True, link=serialize_link_info(link, self._links.address(link)))

    async def PreviewSharing(self, request: pb.PreviewSharingRequest, caller: Caller) -> pb.PreviewSharingResponse:
        entry_ids = list(map(serializers.parse_file_id, request.file_ids))
        preview = await self._previews.get(caller, entry_ids, request.album_id, with_withheld=request.with_withheld)
        return pb.PreviewSharingResponse(success=True, **asdict(preview))

    async def EndLink(self, request: pb.EndLinkRequest, caller: Caller) -> pb.EndLinkResponse:
        _check_can_link(caller)
        await self._links.end(caller, request.link_id)
        return pb.EndLinkResponse(success=True)

    async def GetInvitation(self, request: pb.GetInvitationRequest, caller: Caller) -> pb.GetInvitationResponse:
        invitation = await self._links.get_invitation(caller, request.link)
        return pb.GetInvitationResponse(success=True, **asdict(invitation))

    async def JoinFolder(self, request: pb.JoinFolderRequest, caller: Caller) -> pb.JoinFolderResponse:
        joined = await self._links.join(caller, request.link)
        return pb.JoinFolderResponse(success=True, folder_id=joined.folder_id)

    async def ListLinks(self, request: pb.ListLinksRequest, caller: Caller) -> pb.ListLinksResponse:
        _check_can_link(caller)
        entry_id = serializers.parse_file_id(request.file_id) if request.file_id else ""
        for_folder_id = request.for_folder_id and serializers.parse_folder_id(request.for_folder_id)
        links, token = await self._links.list_own(
            caller, entry_id, request.page_size, request.page_token, request.album_id, for_folder_id=for_folder_id
        )
        return pb.ListLinksResponse(
            success=True,
            links=[serialize_link_info(link, self._links.address(link)) for link in links],
            next_page_token=token,
            enabled=self._links.is_enabled,
            max_days=self._links.policy.max_days,
        )


def serialize_link_info(link: ListedLink, url: str = "") -> pb.LinkInfo:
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
        until=format_rfc3339(link.terms.until_at),
        has_password=bool(link.terms.password_hash),
        max_downloads=link.terms.max_downloads,
        max_upload_bytes=link.terms.max_upload_bytes,
        album_id=link.album_id,
        hide_position=link.terms.hide_position,
        notify=link.terms.notify,
        created_at=format_rfc3339(link.created_at),
        last_used_at=format_rfc3339(link.last_used_at),
        visits=link.visits,
        downloads=link.downloads,
        uploads=link.uploads,
        uploaded_bytes=link.uploaded_bytes,
        sent_bytes=link.sent_bytes,
        creator_email=link.creator_email,
        is_creator_gone=link.is_creator_gone,
        is_suspended_by_move=link.is_suspended_by_move,
        resumed_by_email=link.resumed_by_email,
        ends_with_creator=link.ends_with_creator,
    )


def _check_can_link(caller: Caller) -> None:
    if caller.key and not caller.key.can_link:
        raise AccessKeyCannotLink
    # An import session can do what a key can, but mustn't create anything that outlives it.
    if caller.is_import:
        raise ImportSessionLimited


def _parse_options(options: pb.LinkOptions) -> dict[str, Any]:
    return {field.name: value for field, value in options.ListFields()}
