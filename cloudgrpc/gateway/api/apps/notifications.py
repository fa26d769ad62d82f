"""Show a customer's unread notifications in the sync apps, using Nextcloud's notifications API.

The apps poll this list. Dismissing a notification in an app also marks it as read in the web app.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.api.apps import ocs

if TYPE_CHECKING:
    from collections.abc import Sequence

    from starlette.requests import Request
    from starlette.routing import Route

    from cloudgrpc.gateway.actions.accounts.notification_lists import NotificationLists, TranslatedNotification
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

PATH = "/apps/notifications/api/v2/notifications"


class AppNotifications:
    def __init__(self, notices: NotificationLists, public_url: str) -> None:
        self._notices = notices
        self._public_url = public_url

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        return [
            ocs.build_route(runner, "GET", PATH, self._list, "HistoryService/ListNotices"),
            ocs.build_route(runner, "DELETE", PATH, self._dismiss, "HistoryService/ReadNotices"),
            ocs.build_route(runner, "DELETE", f"{PATH}/{{number:int}}", self._dismiss, "HistoryService/ReadNotices"),
        ]

    async def _list_unread(self, caller: Caller) -> Sequence[TranslatedNotification]:
        """Return the caller's unread notifications. Only device keys get any: others may be limited to a folder."""
        if caller.key is None or not caller.key.is_for_device:
            return []
        return await self._notices.list(caller, with_read=False)

    async def _list(self, request: Request, caller: Caller) -> object:
        origin = ocs.get_origin(request, self._public_url)
        return [
            _serialise_notification(notification, caller, origin) for notification in await self._list_unread(caller)
        ]

    async def _dismiss(self, request: Request, caller: Caller) -> object:
        """Mark the notification specified in the URL as read, or all notifications if none is specified."""
        numbers = [notification.number for notification in await self._list_unread(caller)]
        requested = request.path_params.get("number")
        if requested is not None:
            numbers = [number for number in numbers if number == requested]
        await self._notices.mark_read(caller, numbers)
        return ()


def _serialise_notification(notification: TranslatedNotification, caller: Caller, origin: str) -> dict[str, object]:
    """Serialise a notification for Nextcloud's API, whose timestamps use whole seconds and a numeric offset."""
    whole_seconds, _, _ = format_rfc3339(notification.created_at).partition(".")
    return {
        "notification_id": notification.number,
        "app": "drive",
        "user": caller.account_id,
        "datetime": f"{whole_seconds}+00:00",
        "object_type": notification.kind,
        "object_id": str(notification.number),
        "subject": notification.subject,
        "message": f"{notification.line}\n{notification.advice}",
        "link": origin + notification.path,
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
