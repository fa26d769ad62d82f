"""Route file requests under each WebDAV prefix to the handler for their HTTP method."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from starlette.requests import Request

from cloudgrpc.errors import CloudError, NotOffered
from cloudgrpc.gateway.api.webdav import headers, replies
from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyEndpoint
from cloudgrpc.gateway.api.webdav.methods import build_options_response
from cloudgrpc.gateway.api.webdav.mounts import check_user, find_mount
from cloudgrpc.gateway.api.webdav.upload_outcomes import WatchedUpload

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.responses import Response
    from starlette.types import ASGIApp, Receive, Scope, Send

    from cloudgrpc.gateway.actions.webdav.failed_uploads import FailedUploads
    from cloudgrpc.gateway.api.webdav.key_calls import AccessKeyRequestRunner
    from cloudgrpc.gateway.api.webdav.methods import DavMethods
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest

    Method = Callable[[Request, DavRequest], Awaitable[Response]]


class DavApp:
    """An ASGI app that serves WebDAV and passes all other requests to `others`.

    `put` handles PUT, including files uploaded in parts. `report` handles REPORT requests from the apps. `has_apps` is
    the `enabled` setting in [apps].
    """

    def __init__(
        self,
        others: ASGIApp,
        runner: AccessKeyRequestRunner,
        methods: DavMethods,
        failed_uploads: FailedUploads,
        *,
        put: Method,
        report: Method,
        has_apps: bool,
    ) -> None:
        self._others = others
        self._failed_uploads = failed_uploads
        self._has_apps = has_apps
        table: dict[str, tuple[Method, str]] = {
            "OPTIONS": (methods.options, "ResolvePath"),
            "PROPFIND": (methods.propfind, "ListFiles"),
            "REPORT": (report, "SearchFiles"),
            "HEAD": (methods.get, "GetFileMetadata"),
            "GET": (methods.get, "DownloadFile"),
            "PUT": (put, "UploadFile"),
            "MKCOL": (methods.mkcol, "CreateFolder"),
            "DELETE": (methods.delete, "DeleteFile"),
            "COPY": (methods.copy, "CopyFile"),
            "MOVE": (methods.move, "MoveFile"),
            "PROPPATCH": (methods.proppatch, "SetAttributes"),
            "LOCK": (methods.lock, "SetAttributes"),
            "UNLOCK": (methods.unlock, "SetAttributes"),
        }
        self._calls = {
            verb: AccessKeyEndpoint(runner, partial(_respond, method), f"FileService/{rpc}")
            for verb, (method, rpc) in table.items()
        }

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        verb = scope["method"]
        mount = find_mount(scope)
        # Windows sends OPTIONS to the server's root before connecting.
        if (verb, scope["path"]) == ("OPTIONS", "/"):
            await build_options_response()(scope, receive, send)
        elif mount is None or (mount.is_for_apps and not self._has_apps):
            await self._others(scope, receive, send)
        elif verb not in self._calls or (verb == "REPORT" and not mount.is_for_apps):
            await replies.build_error_response(NotOffered(method=verb[:100]))(scope, receive, send)
        elif verb == "PUT":
            await self._run_upload(Request(scope), receive, send)
        else:
            await self._calls[verb](scope, receive, send)

    async def _run_upload(self, request: Request, receive: Receive, send: Send) -> None:
        key = headers.get_access_key(request)
        try:
            _, names = headers.parse_path(request)
        except CloudError:
            await self._calls["PUT"](request.scope, receive, send)
            return
        upload = WatchedUpload(self._failed_uploads, key, names, is_shared=headers.is_rclone(request))
        await upload.run(request.scope, partial(self._calls["PUT"], request.scope, receive), send)


async def _respond(method: Method, request: Request, caller: Caller) -> Response:
    mount, names = headers.parse_path(request)
    check_user(mount.user, caller)
    return await method(request, headers.build_dav_request(request, caller, names, mount))
