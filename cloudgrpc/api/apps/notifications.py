"""Show a customer's unread notifications in the sync apps, using Nextcloud's notifications API.

The apps poll this list. Dismissing a notification in an app also marks it as read in the web app.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.api.apps import ocs
from cloudgrpc.core.units import rfc3339

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.actions.accounts.notice_lists import Listed, NoticeLists
    from cloudgrpc.api.webdav.key_calls import KeyCalls
    from cloudgrpc.meta.accounts.accounts import Caller

PATH = "/apps/notifications/api/v2/notifications"


class Notifications:
    def __init__(self, notices: NoticeLists, public_url: str) -> None:
        self._notices = notices
        self._public_url = public_url

    def routes(self, keys: KeyCalls) -> list[Route]:
        return [
            ocs.route(keys, "GET", PATH, self._list, "HistoryService/ListNotices"),
            ocs.route(keys, "DELETE", PATH, self._dismiss, "HistoryService/ReadNotices"),
            ocs.route(keys, "DELETE", f"{PATH}/{{number:int}}", self._dismiss, "HistoryService/ReadNotices"),
        ]

    async def _unread(self, caller: Caller) -> Sequence[Listed]:
        """Return the caller's unread notifications. Only device keys get any: others may be limited to a folder."""
        if caller.key is None or not caller.key.is_for_device:
            return []
        return await self._notices.list(caller, with_read=False)

    async def _list(self, request: Request, caller: Caller) -> object:
        origin = ocs.origin_of(request, self._public_url)
        return [_notification(notice, caller, origin) for notice in await self._unread(caller)]

    async def _dismiss(self, request: Request, caller: Caller) -> object:
        """Mark the notification specified in the URL as read, or all notifications if none is specified."""
        numbers = [notice.number for notice in await self._unread(caller)]
        named = request.path_params.get("number")
        if named is not None:
            numbers = [number for number in numbers if number == named]
        await self._notices.mark_read(caller, numbers)
        return ()


def _notification(notice: Listed, caller: Caller, origin: str) -> dict[str, object]:
    """Serialise a notification for Nextcloud's API, whose timestamps use whole seconds and a numeric offset."""
    whole_seconds, _, _ = rfc3339(notice.created_at).partition(".")
    return {
        "notification_id": notice.number,
        "app": "drive",
        "user": caller.account_id,
        "datetime": f"{whole_seconds}+00:00",
        "object_type": notice.kind,
        "object_id": str(notice.number),
        "subject": notice.subject,
        "message": f"{notice.line}\n{notice.advice}",
        "link": origin + notice.path,
        "icon": f"{origin}/static/mark.svg",
        "actions": (),
        # Nextcloud's server always sends these fields, and Android crashes if a parameter map is missing. When the rich
        # text fields are empty, the apps show `subject` and `message` instead.
        "subjectRich": "",
        "subjectRichParameters": {},
        "messageRich": "",
        "messageRichParameters": {},
        "shouldNotify": True,
    }
