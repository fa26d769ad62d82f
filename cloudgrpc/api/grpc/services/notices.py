"""Serve the part of HistoryService that is about notices."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.notices import Announced
from cloudgrpc.core.units import rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.accounts.notice_lists import NoticeLists
    from cloudgrpc.meta.accounts.accounts import Caller


class NoticeCalls:
    _notices: NoticeLists

    async def ListNotices(self, request: pb.ListNoticesRequest, caller: Caller) -> pb.ListNoticesResponse:
        found = await self._notices.list(caller, request.language)
        listed = (pb.NoticeEntry(**asdict(one) | {"created_at": rfc3339(one.created_at)}) for one in found)
        return pb.ListNoticesResponse(
            success=True,
            notices=() if request.count_only else listed,
            unread=sum(not one.is_read for one in found),
            announcement=next((one.line for one in found if one.kind == Announced.code and not one.is_read), ""),
            mail_token=self._notices.mail_token(caller.email),
            **asdict(await self._notices.choices(caller)),
        )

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
        await self._notices.set_share_mails(request.mail_token, is_wanted=request.enabled)
        return pb.SetShareMailsResponse(success=True)
