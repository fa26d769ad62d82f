"""Serve the RPCs of SharingService that say who can read a file."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.sharing.audience import PEOPLE
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.sharing.audience import ReaderCounts
    from cloudgrpc.gateway.actions.sharing.sharing import ShareManager
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.sharing.access_reports import Audience, NamedGrant


class AudienceRpcs:
    _sharing: ShareManager

    async def GetAudience(self, request: pb.GetAudienceRequest, caller: Caller) -> pb.GetAudienceResponse:
        entry_ids = list(map(serializers.parse_file_id, request.file_ids))
        report = await self._sharing.report_access(caller, entry_ids, request.album_id)
        return pb.GetAudienceResponse(
            success=True,
            audience=serialize_audience(report.audience),
            inside=serialize_audience(report.inside),
            has_file_request=report.has_file_request,
        )

    async def PreviewAccessChange(
        self, request: pb.PreviewAccessChangeRequest, caller: Caller
    ) -> pb.PreviewAccessChangeResponse:
        entry_ids = list(map(serializers.parse_file_id, request.file_ids))
        folder_id = serializers.parse_folder_id(request.target_folder_id)
        change = await self._sharing.preview_access_change(caller, request.action, entry_ids, folder_id, request.since)
        return pb.PreviewAccessChangeResponse(
            success=True,
            gained=serialize_audience(change.gained),
            lost=serialize_audience(change.lost),
            has_file_request=change.has_file_request,
            changes_owner=change.changes_owner,
            leaves_albums=change.leaves_albums,
        )


def serialize_audience_counts(counts: ReaderCounts) -> pb.Audience:
    return pb.Audience(
        people=counts.people,
        public_links=counts.public_links,
        invitation_links=counts.invitation_links,
        suspended_links=counts.suspended_links,
    )


def serialize_audience(audience: Audience) -> pb.Audience:
    message = serialize_audience_counts(audience.counts)
    message.grants.extend(map(serialize_access_grant, audience.listed))
    return message


def serialize_access_grant(named: NamedGrant) -> pb.AccessGrant:
    grant = named.grant
    is_person = grant.kind in PEOPLE
    return pb.AccessGrant(
        kind=grant.kind,
        file_id=grant.entry_id,
        filename=named.entry_name,
        is_folder=named.is_folder,
        email=(grant.shown_email or grant.reader) if is_person else "",
        full_name=named.full_name,
        link_id="" if is_person else grant.reader,
        label=grant.label,
        album_name=grant.album_name,
        can_write=grant.can_write,
        state=grant.state,
        is_manager=named.is_manager,
    )
