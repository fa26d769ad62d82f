"""Tell an app what this server supports, and which user its key belongs to."""

from __future__ import annotations

from typing import TYPE_CHECKING

from starlette.responses import JSONResponse
from starlette.routing import Route

from cloudgrpc.config import MIB
from cloudgrpc.core.webdav.phones import detect_phone
from cloudgrpc.gateway.api.apps import links, ocs

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
    from cloudgrpc.gateway.actions.files.files import Files
    from cloudgrpc.gateway.actions.links.links import PublicLinks
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

# Android rejects capabilities that have no poll interval. The desktop app ignores it and polls every 30 s.
POLL_INTERVAL_S = 60

# The part size for uploads from the apps, which limits how much is lost when a connection drops.
UPLOAD_PART_BYTES = 8 * MIB


class ServerInfo:
    def __init__(self, config: Config, site: SiteAdmin, files: Files, links: PublicLinks) -> None:
        self._config = config
        self._site = site
        self._files = files
        self._links = links

    def build_routes(self, runner: AccessKeyRequestRunner) -> list[Route]:
        return [
            Route("/status.php", self._get_status),
            # This route doesn't require a key, because the apps request it before they have one.
            Route(f"{ocs.PREFIX}/cloud/capabilities", self._get_capabilities),
            ocs.build_route(runner, "GET", "/cloud/user", self._get_user, "AuthService/WhoAmI"),
            ocs.build_route(runner, "GET", "/cloud/users/{user}", self._get_user, "AuthService/WhoAmI"),
        ]

    async def _get_status(self, _request: Request) -> Response:
        version = self._config.apps.version
        status = {
            "installed": True,
            "maintenance": False,
            "needsDbUpgrade": False,
            "version": f"{version}.0.0.0",
            "versionstring": f"{version}.0.0",
            "edition": "",
            "productname": (await self._site.get_cached()).title,
            # Without this, Android warns that the server's version has reached its end of life.
            "extendedSupport": True,
        }
        return JSONResponse(status, headers=ocs.HEADERS)

    async def _get_capabilities(self, request: Request) -> Response:
        """Return the server's capabilities, including every field that Android requires."""
        apps = self._config.apps
        title = (await self._site.get_cached()).title
        version = {"major": apps.version, "minor": 0, "micro": 0, "string": f"{apps.version}.0.0", "edition": ""}
        capabilities = {
            "core": {"pollinterval": POLL_INTERVAL_S, "webdav-root": "remote.php/webdav"},
            "dav": {"chunking": "1.0"},
            "files": {
                "bigfilechunking": True,
                "chunked_upload": {"max_size": UPLOAD_PART_BYTES, "max_parallel_count": 1},
                "undelete": True,
                "versioning": True,
            },
            "checksums": {"supportedTypes": ["SHA1"], "preferredUploadType": "SHA1"},
            # Make the apps upload their conflict copies. Otherwise, the edit that loses a conflict would only exist on
            # one computer.
            "uploadConflictFiles": True,
            "files_sharing": links.build_capabilities(self._links),
            "notifications": {"ocs-endpoints": ["list", "delete", "delete-all"]},
            "theming": {"name": title, "slogan": "", "color": apps.color, "color-text": _choose_text_color(apps.color)},
        }
        return ocs.build_response(
            request, {"version": {**version, "extendedSupport": True}, "capabilities": capabilities}
        )

    async def _get_user(self, request: Request, caller: Caller) -> object:
        usage = await self._files.get_storage_usage(caller)
        total = usage.allocated_bytes
        used = usage.kept_bytes
        percent = round(100 * used / total, 2) if total else 100
        name = caller.full_name if detect_phone(request.headers.get("user-agent", "")) else _format_display_name(caller)
        return {
            # The ID is used in paths, so it must stay the same when the email address changes.
            "id": caller.account_id,
            "enabled": True,
            **dict.fromkeys(("display-name", "displayname"), name),
            "email": caller.email,
            "quota": {"free": max(0, total - used), "used": used, "total": total, "relative": percent, "quota": total},
            # Nextcloud's server always sends these profile fields, but we don't store them.
            **dict.fromkeys(("phone", "address", "website", "twitter"), ""),
            "groups": (),
        }


def _format_display_name(caller: Caller) -> str:
    """Return a display name that's different on each device.

    The desktop app names a conflict copy using the display name and the file's timestamp, and aborts every sync if that
    name is taken. After a restore, every computer makes conflict copies of the same files with the same timestamps.
    """
    return f"{caller.full_name} - {caller.key.name}" if caller.key else caller.full_name


def _choose_text_color(color: str) -> str:
    """Return black or white, whichever is more readable on `color` (using ITU-R BT.601 brightness)."""
    red, green, blue = bytes.fromhex(color[1:])
    return "#000000" if 0.299 * red + 0.587 * green + 0.114 * blue > 0.6 * 255 else "#ffffff"
