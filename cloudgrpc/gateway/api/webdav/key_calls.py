"""Authenticate requests by access key, and run them like RPC calls.

Cookies aren't accepted here. Other sites can't exploit a password saved in the browser either, because every WebDAV
method that changes something requires CORS, which we never allow.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import unquote

from starlette.requests import Request
from starlette.routing import Route

from cloudgrpc.errors import AccessKeyReadOnly, BodyTooLarge, Missing, PeerSilent, QuotaExceeded, ServerFull
from cloudgrpc.gateway.api.calls import is_write
from cloudgrpc.gateway.api.webdav import headers, replies
from cloudgrpc.gateway.api.webdav.mounts import check_user
from cloudgrpc.gateway.meta.accounts.devices import REJECTION_ERRORS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.responses import Response
    from starlette.types import Receive, Scope, Send

    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

    KeyEndpoint = Callable[[Request, Caller], Awaitable[Response]]
    ErrorRenderer = Callable[[Request, CloudError], Response]


def build_xml_error_response(_request: Request, error: CloudError) -> Response:
    response = replies.build_error_response(error)
    if isinstance(error, BodyTooLarge | PeerSilent | ServerFull):
        # The rest of the body hasn't been read, so the connection can't be reused.
        response.headers["Connection"] = "close"
    return response


@dataclass(frozen=True)
class AccessKeyRequestRunner:
    runner: HttpRequestRunner
    accounts: Accounts
    access_keys: AccessKeys

    def build_route(
        self, verb: str, path: str, endpoint: KeyEndpoint, rpc: str, report: ErrorRenderer = build_xml_error_response
    ) -> Route:
        """Return a route that requires an access key.

        If the path has a `{user}` parameter, it must match the key's account. `rpc`, such as FileService/ListFiles,
        determines whether the request is allowed with a read-only key or on a read-only server, and is the name used in
        metrics.
        """
        return Route(path, AccessKeyEndpoint(self, endpoint, rpc, report), methods=[verb])


@dataclass(frozen=True)
class AccessKeyEndpoint:
    """An ASGI app that checks the access key and runs a single endpoint."""

    keys: AccessKeyRequestRunner
    endpoint: KeyEndpoint
    rpc: str
    report: ErrorRenderer = build_xml_error_response

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive, send)
        await self.keys.runner.run(request, self.rpc, self._respond, send, partial(self.report, request))

    async def _respond(self, request: Request) -> Response:
        """Check the access key and run the endpoint.

        If a device's upload is rejected with a non-transient error, record the file as missing from that device's
        backup.
        """
        caller = await self.keys.accounts.authenticate_key(headers.get_access_key(request))
        if caller.key and caller.key.is_read_only and is_write(self.rpc):
            raise AccessKeyReadOnly
        check_user(request.path_params.get("user", ""), caller)
        try:
            return await self.endpoint(request, caller)
        except REJECTION_ERRORS as error:
            is_device = caller.key and caller.key.is_for_device
            name = self._get_upload_filename(request, error) if is_device else None
            if name:
                await self.keys.access_keys.record_rejected_upload(caller, name, error)
            raise
        except Missing:
            # A 404 here makes Android try to create the folder, and it gives up on the photo if that fails. So if
            # creating a folder would be rejected right now, let `admit` raise that error instead of returning 404.
            if request.method == "HEAD" and request.scope["path"].endswith("/") and headers.is_android(request):
                await self.keys.runner.admit(request, "FileService/CreateFolder")
            raise

    def _get_upload_filename(self, request: Request, error: CloudError) -> str:
        """Return the file name of a rejected upload, or "" if the request isn't an upload or has no file name."""
        if self.rpc == "FileService/UploadFile":
            path = request.scope["path"]
        elif self.rpc.startswith("UploadService/"):
            path = unquote(request.headers.get("destination", ""))
        else:
            return ""
        return error.name if isinstance(error, QuotaExceeded) else str(path).rpartition("/")[2]
