"""Run HTTP requests like RPCs: identify the caller, apply the same rules as gRPC, and return errors as JSON.

Every route on the [web] port that reads or changes anything goes through `HttpRequestRunner.run`.
"""

from __future__ import annotations

import asyncio
import re
from functools import lru_cache
from typing import TYPE_CHECKING

from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from cloudgrpc.common.servers.rpc_outcomes import PREFIX
from cloudgrpc.core.nodes.peers import PeerInfo, TrustedProxies, identify_visitor
from cloudgrpc.errors import (
    BodyTooLarge,
    CloudError,
    FormUploadTooLarge,
    InvalidField,
    LinkFull,
    LinkUsedUp,
    Overloaded,
    PeerSilent,
    ServerFull,
    Status,
    TooMany,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from starlette.types import Message, Receive, Scope, Send

    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.api.calls import RequestRunner
    from cloudgrpc.gateway.api.http.device_cookie import DeviceCookie
    from cloudgrpc.gateway.api.http.session_cookie import SessionCookie
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

    Endpoint = Callable[[Request], Awaitable[Response]]

HTTP_STATUS = {
    Status.INVALID_ARGUMENT: 400,
    Status.UNAUTHENTICATED: 401,
    Status.PERMISSION_DENIED: 403,
    Status.NOT_FOUND: 404,
    Status.ALREADY_EXISTS: 409,
    Status.ABORTED: 409,
    Status.FAILED_PRECONDITION: 412,
    Status.RESOURCE_EXHAUSTED: 429,
    Status.INTERNAL: 500,
    Status.DATA_LOSS: 500,
    Status.UNIMPLEMENTED: 501,
    Status.UNAVAILABLE: 503,
    Status.DEADLINE_EXCEEDED: 504,
}
# Errors that have a more specific HTTP status than the rest of their category.
STATUS_OVERRIDES: dict[type[CloudError], int] = {
    BodyTooLarge: 413,
    FormUploadTooLarge: 413,
    PeerSilent: 408,
    LinkFull: 413,
    LinkUsedUp: 410,
}

# Boilerplate in most browsers' User-Agent, besides the name and OS. It's removed because only the start of the header
# is kept.
USER_AGENT_BOILERPLATE = re.compile(r"AppleWebKit/\S+ \(KHTML, like Gecko\) ")
MAX_HEADER_CHARS = 500

# The number of tiny body pieces is limited, because each piece costs the event loop as much as many kilobytes of data.
MAX_TINY_PIECES = 1000
TINY_PIECE_BYTES = 256


class HttpRequestRunner:
    """Request handling shared by all routes."""

    def __init__(
        self,
        runner: RequestRunner,
        accounts: Accounts,
        cookie: SessionCookie,
        devices: DeviceCookie,
        proxies: TrustedProxies,
    ) -> None:
        self.cookie = cookie
        self.devices = devices
        self._runner = runner
        self._accounts = accounts
        self._proxies = proxies

    async def authenticate(self, request: Request) -> Caller:
        """Return the signed-in user, whose account must be open.

        Raises: SessionEnded, AccountDisabled, AccountClosed, TooManyCalls.
        """
        return await self._accounts.authenticate(self.cookie.get_token(request))

    async def check_session(self, request: Request) -> None:
        """Check that someone is signed in, even to a closed account. Raises: the same as `authenticate`."""
        await self._accounts.owner(self.cookie.get_token(request))

    def build_route(self, path: str, endpoint: Endpoint, method: str, verbs: Sequence[str] = ("GET",)) -> Route:
        """Return a route whose endpoint runs like an RPC and may raise any CloudError.

        `method` is the equivalent gRPC method, such as FileService/DownloadFile. It determines whether the route is
        allowed in read-only mode, and labels the route in metrics. The call lasts until the response has been sent.
        """
        return Route(path, _EndpointApp(self, endpoint, method), methods=list(verbs))

    async def run(
        self,
        request: Request,
        method: str,
        endpoint: Endpoint,
        send: Send,
        report: Callable[[CloudError], Response] | None = None,
    ) -> None:
        """Run an endpoint like an RPC and send its response or error. `report` overrides the JSON error format."""
        has_started = False

        async def send_and_track(message: Message) -> None:
            nonlocal has_started
            has_started = True
            await send(message)

        async def respond() -> None:
            response = await endpoint(request)
            await response(request.scope, request.receive, send_and_track)

        try:
            await self._runner.run(f"{PREFIX}{method}", self.identify_visitor(request), respond)
        except CloudError as error:
            if has_started:
                # Re-raising makes the server drop the connection, so the client notices the failure.
                raise
            await (report or build_error_response)(error)(request.scope, request.receive, send)

    async def admit(self, request: Request, method: str) -> None:
        """Check that the sender may call this RPC now. Raises: the same as `RequestRunner.admit`."""
        await self._runner.admit(f"{PREFIX}{method}", self.identify_visitor(request))

    def identify_visitor(self, request: Request) -> PeerInfo:
        """Identify the sender of a request.

        Unlike with gRPC, the connection doesn't identify anyone, because a proxy sends many people's requests over the
        same connection.
        """
        host, _ = request.scope.get("client") or ("", 0)
        # A proxy may add its own header line instead of extending the existing one.
        forwarded = ",".join(request.headers.getlist("x-forwarded-for"))
        agent = request.headers.get("user-agent", "")
        peer = _parse_visitor(host, forwarded[-MAX_HEADER_CHARS:], agent[:MAX_HEADER_CHARS], self._proxies)
        return self.devices.identify(request, peer)


# Cached because a client sends the same headers with every request.
@lru_cache(1024)
def _parse_visitor(host: str, forwarded: str, agent: str, proxies: TrustedProxies) -> PeerInfo:
    peer = identify_visitor(f"ipv4:{host}:0", forwarded, USER_AGENT_BOILERPLATE.sub("", agent), proxies)
    return PeerInfo("", peer.host, peer.client)


class _EndpointApp:
    """An ASGI app that runs one endpoint like an RPC. Starlette treats objects as apps and functions as endpoints."""

    def __init__(self, runner: HttpRequestRunner, endpoint: Endpoint, method: str) -> None:
        self._runner = runner
        self._endpoint = endpoint
        self._method = method

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._runner.run(Request(scope, receive, send), self._method, self._endpoint, send)


def build_error_response(error: CloudError) -> Response:
    """Return an error as JSON. `facts` lets the web app show the message in the user's language."""
    body = {
        "code": error.status.lower(),
        "message": str(error),
        "error": error.code,
        "hint": error.public_advice,
        "facts": error.facts,
    }
    headers = {"Cache-Control": "no-store"}
    if isinstance(error, TooMany | Overloaded):
        headers["Retry-After"] = str(error.facts.get("seconds", 1))
    if isinstance(error, BodyTooLarge | PeerSilent | ServerFull):
        # The connection can't be reused, because the rest of the body won't be read.
        headers["Connection"] = "close"
    return JSONResponse(body, STATUS_OVERRIDES.get(type(error), HTTP_STATUS[error.status]), headers)


async def read_body(request: Request, max_bytes: int, timeout_s: float) -> bytes:
    """Read the request body. Raises: BodyTooLarge, InvalidField, PeerSilent."""
    limit = f"{max_bytes >> 10} KiB"
    length = request.headers.get("content-length", "")
    if length.isdigit() and int(length) > max_bytes:
        raise BodyTooLarge(most=limit)
    if length in {"", "0"} and "transfer-encoding" not in request.headers:
        return b""
    body = bytearray()
    pieces = 0
    try:
        async with asyncio.timeout(timeout_s):
            async for piece in request.stream():
                body += piece
                pieces += 1
                if pieces > MAX_TINY_PIECES + len(body) // TINY_PIECE_BYTES:
                    raise InvalidField(field="body", reason="was sent in too many small chunks")
                if len(body) > max_bytes:
                    raise BodyTooLarge(most=limit)
    except (TimeoutError, ClientDisconnect) as error:
        raise PeerSilent(seconds=timeout_s) from error
    return bytes(body)
