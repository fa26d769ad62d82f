"""Serve SharingService: list the user's shares, stop sharing, and open other people's shares."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.grpc.services import serializers
from cloudgrpc.api.grpc.services.albums import AlbumRpcs
from cloudgrpc.api.grpc.services.audiences import AudienceRpcs
from cloudgrpc.api.grpc.services.links import LinkRpcs
from cloudgrpc.core.units import rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.links.albums import Albums
    from cloudgrpc.actions.links.links import PublicLinks
    from cloudgrpc.actions.links.sharing_previews import SharingPreviews
    from cloudgrpc.actions.sharing.sharing import ShareManager
    from cloudgrpc.meta.accounts.accounts import Caller


class SharingService(LinkRpcs, AlbumRpcs, AudienceRpcs):
    def __init__(self, sharing: ShareManager, links: PublicLinks, albums: Albums, previews: SharingPreviews) -> None:
        self._previews = previews
        self._albums = albums
        self._links = links
        self._sharing = sharing

    async def ListShares(self, request: pb.ListSharesRequest, caller: Caller) -> pb.ListSharesResponse:
        entry_id = serializers.file_id(request.file_id) if request.file_id else ""
        rows, token = await self._sharing.list_owned(caller, entry_id, request.page_size, request.page_token)
        shares = [
            pb.ShareEntry(
                share_token=share.share_id,
                file_id=share.entry_id,
                path=share.path,
                is_folder=share.is_folder,
                shared_with_email=share.email,
                permission=share.terms.permission,
                shared_at=rfc3339(share.created_at),
                until=rfc3339(share.terms.until_at),
                is_suspended=share.is_suspended,
            )
            for share in rows
        ]
        return pb.ListSharesResponse(success=True, shares=shares, next_page_token=token)

    async def ShareWithList(self, request: pb.ShareWithListRequest, caller: Caller) -> pb.ShareWithListResponse:
        entry_id = serializers.file_id(request.file_id)
        report = await self._sharing.share_with_list(
            caller, entry_id, request.addresses, request.permission, request.until, notify=request.notify
        )
        return pb.ShareWithListResponse(
            success=True, shared_with=report.shared, not_understood=report.unclear, not_mailed=report.unmailed
        )

    async def UnshareFile(self, request: pb.UnshareFileRequest, caller: Caller) -> pb.UnshareFileResponse:
        token = serializers.share_token(request.share_token) if request.share_token else ""
        entry_id = "" if token and not request.file_id else serializers.file_id(request.file_id)
        await self._sharing.unshare(caller, token, entry_id, request.shared_with_email)
        return pb.UnshareFileResponse(success=True, message="Sharing stopped.")

    async def AnswerShares(self, request: pb.AnswerSharesRequest, caller: Caller) -> pb.AnswerSharesResponse:
        await self._sharing.answer(caller, request.owner_email, request.answer)
        return pb.AnswerSharesResponse(success=True)

    async def ListBlocked(self, request: pb.ListBlockedRequest, caller: Caller) -> pb.ListBlockedResponse:
        return pb.ListBlockedResponse(success=True, emails=await self._sharing.list_blocked(caller))

    async def ListEndedShares(self, request: pb.ListEndedSharesRequest, caller: Caller) -> pb.ListEndedSharesResponse:
        shares = [
            pb.EndedShare(
                owner_email=share.owner,
                share_name=share.name,
                is_folder=bool(share.is_folder),
                kept_until=rfc3339(share.kept_until_at),
            )
            for share in await self._sharing.list_ended(caller)
        ]
        return pb.ListEndedSharesResponse(success=True, shares=shares)

    async def RemoveEndedShare(
        self, request: pb.RemoveEndedShareRequest, caller: Caller
    ) -> pb.RemoveEndedShareResponse:
        await self._sharing.remove_ended(caller, request.owner_email, request.share_name)
        return pb.RemoveEndedShareResponse(success=True)

    async def OpenShare(self, request: pb.OpenShareRequest, caller: Caller) -> pb.OpenShareResponse:
        share = await self._sharing.open(caller, serializers.share_token(request.share_token))
        return pb.OpenShareResponse(success=True, shared_file=serializers.shared_file(share))
