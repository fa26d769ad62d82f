"""Serve the HistoryService RPCs that let customers read notifications and choose how to receive them."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.mail_topics import ANNOUNCEMENTS, SHARES
from cloudgrpc.core.accounts.notices import ANNOUNCEMENT_CODES
from cloudgrpc.core.units import rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.accounts.notice_lists import NoticeLists
    from cloudgrpc.meta.accounts.accounts import Caller


class NoticeCalls:
    _notices: NoticeLists

    async def ListNotices(self, request: pb.ListNoticesRequest, caller: Caller) -> pb.ListNoticesResponse:
        notices = await self._notices.list(caller, request.language)
        choices = await self._notices.choices(caller)
        unread = [notice for notice in notices if not notice.is_read]
        announcements = [notice.line for notice in unread if notice.kind in ANNOUNCEMENT_CODES]
        response = pb.ListNoticesResponse(
            success=True,
            unread=len(unread),
            announcement=announcements[0] if announcements else "",
            mail_token=self._notices.mail_token(caller.email, SHARES),
            announcement_mail_token=self._notices.mail_token(caller.email, ANNOUNCEMENTS),
            **asdict(choices),
        )
        if not request.count_only:
            for notice in notices:
                fields = asdict(notice) | {"created_at": rfc3339(notice.created_at)}
                response.notices.append(pb.NoticeEntry(**fields))
        return response

    async def ReadNotices(self, request: pb.ReadNoticesRequest, caller: Caller) -> pb.ReadNoticesResponse:
        await self._notices.mark_read(caller, list(request.numbers))
        return pb.ReadNoticesResponse(success=True)

    async def SetNoticeChoices(
        self, request: pb.SetNoticeChoicesRequest, caller: Caller
    ) -> pb.SetNoticeChoicesResponse:
        wants_sms = request.wants_sms if request.HasField("wants_sms") else None
        await self._notices.choose(caller, request.language, request.time_zone, wants_sms=wants_sms)
        return pb.SetNoticeChoicesResponse(success=True)

    async def SetShareMails(self, request: pb.SetShareMailsRequest, _caller: None) -> pb.SetShareMailsResponse:
        await self._notices.set_mails(request.mail_token, is_wanted=request.enabled)
        return pb.SetShareMailsResponse(success=True)
