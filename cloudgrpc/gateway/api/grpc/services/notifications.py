"""Serve the HistoryService RPCs that let customers read notifications and choose how to receive them."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.email_topics import ANNOUNCEMENTS, SHARES
from cloudgrpc.core.accounts.notifications import ANNOUNCEMENT_CODES
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.accounts.notification_lists import NotificationLists
    from cloudgrpc.gateway.meta.accounts.accounts import Caller


class NotificationRpcs:
    _notices: NotificationLists

    async def ListNotices(self, request: pb.ListNoticesRequest, caller: Caller) -> pb.ListNoticesResponse:
        notifications = await self._notices.list(caller, request.language)
        preferences = await self._notices.choices(caller)
        unread = [item for item in notifications if not item.is_read]
        announcements = [item.line for item in unread if item.kind in ANNOUNCEMENT_CODES]
        response = pb.ListNoticesResponse(
            success=True,
            unread=len(unread),
            announcement=announcements[0] if announcements else "",
            mail_token=self._notices.make_unsubscribe_token(caller.email, SHARES),
            announcement_mail_token=self._notices.make_unsubscribe_token(caller.email, ANNOUNCEMENTS),
            **asdict(preferences),
        )
        if not request.count_only:
            for item in notifications:
                fields = asdict(item)
                fields["created_at"] = format_rfc3339(item.created_at)
                response.notices.append(pb.NoticeEntry(**fields))
        return response

    async def ReadNotices(self, request: pb.ReadNoticesRequest, caller: Caller) -> pb.ReadNoticesResponse:
        await self._notices.mark_read(caller, list(request.numbers))
        return pb.ReadNoticesResponse(success=True)

    async def SetNoticeChoices(
        self, request: pb.SetNoticeChoicesRequest, caller: Caller
    ) -> pb.SetNoticeChoicesResponse:
        wants_sms = request.wants_sms if request.HasField("wants_sms") else None
        await self._notices.set_preferences(caller, request.language, request.time_zone, wants_sms=wants_sms)
        return pb.SetNoticeChoicesResponse(success=True)

    async def SetShareMails(self, request: pb.SetShareMailsRequest, _caller: None) -> pb.SetShareMailsResponse:
        await self._notices.set_subscription(request.mail_token, is_wanted=request.enabled)
        return pb.SetShareMailsResponse(success=True)
