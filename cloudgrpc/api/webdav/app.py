"""Take the requests for /dav, check their access keys, and run them as calls.

Cookies open nothing here. Another site cannot use a password that a browser remembers either: every method that changes
something needs CORS, which is never granted.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from starlette.requests import Request

from cloudgrpc.api.calls import is_change
from cloudgrpc.api.webdav import headers, replies
from cloudgrpc.api.webdav.methods import capabilities
from cloudgrpc.errors import AccessKeyReadOnly, BodyTooLarge, NotOffered, PeerSilent
from cloudgrpc.meta.webdav.places import DavRequest

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.responses import Response
    from starlette.types import ASGIApp, Receive, Scope, Send

    from cloudgrpc.actions.accounts.accounts import Accounts
    from cloudgrpc.api.http.http_calls import HttpCalls
    from cloudgrpc.api.webdav.methods import Methods
    from cloudgrpc.errors import CloudError

    Method = Callable[[Request, DavRequest], Awaitable[Response]]


class DavApp:
    """An ASGI app that serves WebDAV, and passes all other requests on to `others`."""

    def __init__(self, others: ASGIApp, calls: HttpCalls, accounts: Accounts, methods: Methods) -> None:
        self._others = others
        self._calls = calls
        self._accounts = accounts
        # The RPC of FileService decides about read-only keys and drives, and is the name in metrics.
        self._methods: dict[str, tuple[Method, str]] = {
            "OPTIONS": (methods.options, "ResolvePath"),
            "PROPFIND": (methods.propfind, "ListFiles"),
            "HEAD": (methods.get, "GetFileMetadata"),
            "GET": (methods.get, "DownloadFile"),
            "PUT": (methods.put, "UploadFile"),
            "MKCOL": (methods.mkcol, "CreateFolder"),
            "DELETE": (methods.delete, "DeleteFile"),
            "COPY": (methods.copy, "CopyFile"),
            "MOVE": (methods.move, "MoveFile"),
            "PROPPATCH": (methods.proppatch, "SetAttributes"),
            "LOCK": (methods.lock, "SetAttributes"),
            "UNLOCK": (methods.unlock, "SetAttributes"),
        }

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        verb, path = scope["method"], scope["path"]
        if (verb, path) == ("OPTIONS", "/"):  # Windows asks the server's root before it connects
            await capabilities()(scope, receive, send)
        elif not f"{path}/".startswith(f"{headers.ROOT}/"):
            await self._others(scope, receive, send)
        elif verb not in self._methods:
            await _report(NotOffered(method=verb[:100]))(scope, receive, send)
        else:
            (method, name), request = self._methods[verb], Request(scope, receive, send)
            rpc = f"FileService/{name}"
            await self._calls.run(request, rpc, partial(self._respond, method, rpc), send, _report)

    async def _respond(self, method: Method, rpc: str, request: Request) -> Response:
        caller = await self._accounts.key_holder(headers.key_of(request))
        if caller.key and caller.key.is_read_only and is_change(rpc):
            raise AccessKeyReadOnly
        names = headers.names_of(request)
        return await method(request, DavRequest(caller, names, headers.conditions_of(request, names)))


def _report(error: CloudError) -> Response:
    response = replies.failure(error)
    if isinstance(error, BodyTooLarge | PeerSilent):
        response.headers["Connection"] = "close"  # the rest of the body is not read
    return response
