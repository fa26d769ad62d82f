"""Serve the admin console's page and sign-in, and expose each AdminService RPC as POST /admin/api/METHOD.

The key in the cookie is checked on every call, so roles and revocation work as they do over gRPC.
"""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any

import msgspec
from google.protobuf import json_format
from google.protobuf.message_factory import GetMessageClass
from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route

from cloudgrpc.core.accounts.admin_roles import AdminRole
from cloudgrpc.errors import AdminKeyWrong, CloudError, InvalidField, NotOffered, PeerSilent
from cloudgrpc.gateway.actions.accounts.admin_keys import CONSOLE_SESSION
from cloudgrpc.gateway.api.http import json_calls
from cloudgrpc.gateway.api.http.console.cookie import PATH
from cloudgrpc.gateway.api.http.http_calls import build_error_response
from cloudgrpc.gateway.api.http.page_requests import guard_page
from cloudgrpc.gateway.api.http.request_body import RequestBody
from cloudgrpc.gateway.api.http.static_files import StaticFiles
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable

    from google.protobuf.message import Message
    from starlette.types import Receive, Scope, Send

    from cloudgrpc.gateway.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.gateway.api.calls import GuardedRpc
    from cloudgrpc.gateway.api.http.console.cookie import AdminCookie
    from cloudgrpc.gateway.api.http.http_calls import Endpoint, HttpRequestRunner

PAGES = (PATH, PATH + "/{address:path}")


class RpcResponseStream(Response):
    """A streaming response that also acts as the RPC's gRPC context.

    As in gRPC, the headers aren't sent until the first message. An early error therefore produces a normal error
    response, while a later one drops the connection.
    """

    def __init__(self, answers: Callable[..., AsyncGenerator[Any]], request: Message) -> None:
        self._answers = answers
        self._request = request
        self._is_file = isinstance(request, pb.BackupMetadataRequest)
        self._has_begun = False
        kind = "application/octet-stream" if self._is_file else "application/x-ndjson"
        self.init_headers({"Content-Type": kind, "Cache-Control": "no-store", "X-Accel-Buffering": "no"})

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        self._send = send
        async with contextlib.aclosing(self._answers(self._request, self)) as messages:
            async for message in messages:
                await self._write(message.data if self._is_file else _encode_json_line(message), has_more=True)
        await self._write(b"", has_more=False)

    async def send_initial_metadata(self, _metadata: object = ()) -> None:
        if not self._has_begun:
            self._has_begun = True
            await self._send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})

    async def _write(self, data: bytes, *, has_more: bool) -> None:
        await self.send_initial_metadata()
        await self._send({"type": "http.response.body", "body": data, "more_body": has_more})


def _encode_json_line(answer: Message) -> bytes:
    return msgspec.json.encode(json_format.MessageToDict(answer)) + b"\n"


def build_disabled_routes() -> list[Route]:
    """Return the routes to use when the admin console is disabled."""

    async def reject(_request: Request) -> Response:
        return PlainTextResponse("The admin console is disabled by the [web] admin setting.\n", 404)

    return [Route(path, reject, methods=["GET", "POST"]) for path in PAGES]


class ConsoleApp:
    """An ASGI app for the admin console's API.

    `node_options` is the command-line options needed by a node on this machine.
    """

    def __init__(
        self,
        runner: HttpRequestRunner,
        cookie: AdminCookie,
        admins: AdminKeys,
        rpcs: Iterable[GuardedRpc],
        node_options: str,
        *,
        accepts_remote_nodes: bool,
    ) -> None:
        self._runner = runner
        self._cookie = cookie
        self._admins = admins
        self._node_options = node_options
        self._accepts_remote_nodes = accepts_remote_nodes
        self._endpoints: dict[str, Endpoint] = {
            **{
                rpc.method.name: partial(self._restore if rpc.method.client_streaming else self._call, rpc)
                for rpc in rpcs
            },
            "SignIn": self._sign_in,
            "SignOut": self._sign_out,
            "WhoAmI": self._get_current_admin,
        }

    def build_routes(self) -> list[Route]:
        @guard_page
        async def serve_page(request: Request) -> Response:
            return StaticFiles().index(request, {}, "admin.html")

        return [Route(PATH + "/api/{method}", self, methods=["POST"]), *(Route(path, serve_page) for path in PAGES)]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive, send)
        name = request.path_params["method"]
        if name not in self._endpoints:
            await build_error_response(NotOffered(method=name[:100]))(scope, receive, send)
            return
        # SignIn ignores the session and checks the key in the request body, which may be a guess.
        session = None if name == "SignIn" else self._cookie.get_session(request)
        request.state.session = session
        # With CONSOLE_SESSION set, the admin key check also verifies that the session hasn't been signed out. It also
        # skips the rate limit on wrong keys, because the session's key was accepted at sign-in.
        reset_token = CONSOLE_SESSION.set(session.session_id if session else "")
        try:
            await self._runner.run(
                request, f"AdminService/{name}", self._endpoints[name], send, self._build_error_response
            )
        finally:
            CONSOLE_SESSION.reset(reset_token)

    def _build_error_response(self, error: CloudError) -> Response:
        response = build_error_response(error)
        if isinstance(error, AdminKeyWrong):
            self._cookie.clear(response)
        return response

    def _get_admin_key(self, request: Request) -> str:
        """Return the session's admin key. Raises: AdminKeyWrong, without counting a failed attempt."""
        if session := request.state.session:
            return str(session.key)
        raise AdminKeyWrong

    async def _sign_in(self, request: Request) -> Response:
        # SystemStatusRequest is reused here because its only field is the admin key.
        message = await json_calls.read_message(request, pb.SystemStatusRequest)
        response = await self._describe_admin(message.admin_key)
        self._cookie.set(response, message.admin_key)
        return response

    async def _sign_out(self, request: Request) -> Response:
        if session := request.state.session:
            await self._admins.sign_out(session.session_id)
        response = JSONResponse({})
        self._cookie.clear(response)
        return response

    async def _get_current_admin(self, request: Request) -> Response:
        session = request.state.session
        return await self._describe_admin(session.key) if session else JSONResponse({})

    async def _describe_admin(self, key: str) -> Response:
        admin = await self._admins.check(key, AdminRole.VIEW)
        return JSONResponse(
            {
                "name": admin.name,
                "role": admin.role,
                "nodeOptions": self._node_options,
                "acceptsRemoteNodes": self._accepts_remote_nodes,
            }
        )

    async def _call(self, rpc: GuardedRpc, request: Request) -> Response:
        """Run an AdminService RPC with the JSON request body and the admin key from the cookie."""
        key = self._get_admin_key(request)
        method = rpc.method
        message: Any = await json_calls.read_message(request, GetMessageClass(method.input_type), json_calls.MAX_BYTES)
        if message.admin_key:
            raise InvalidField(field="adminKey", reason="isn't allowed here because the key is sent in a cookie")
        message.admin_key = key
        if method.server_streaming:
            return RpcResponseStream(rpc.answer, message)
        return await json_calls.to_response(await rpc.answer(message))

    async def _restore(self, rpc: GuardedRpc, request: Request) -> Response:
        first = pb.RestoreMetadataRequest(admin_key=self._get_admin_key(request))
        return await json_calls.to_response(await rpc.answer(first, _iter_restore_requests(RequestBody(request))))


async def _iter_restore_requests(body: RequestBody) -> AsyncIterator[pb.RestoreMetadataRequest]:
    """Yield a request body as messages. The backup's own checksum detects truncation. Raises: PeerSilent."""
    try:
        while data := await asyncio.wait_for(body.read(), json_calls.PATIENCE_S):
            yield pb.RestoreMetadataRequest(data=bytes(data))
    except TimeoutError as error:
        raise PeerSilent(seconds=json_calls.PATIENCE_S) from error
