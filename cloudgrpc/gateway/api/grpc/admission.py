"""Admit clients' gRPC calls to the gateway, and track the transfers among them."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import grpc

from cloudgrpc import __version__
from cloudgrpc.common.network import rpc
from cloudgrpc.common.servers.interceptors import wrap_with_check
from cloudgrpc.core import version_check
from cloudgrpc.core.accounts.clients import parse_shell_version
from cloudgrpc.core.nodes.peers import TrustedProxies, identify_visitor

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.common.servers.interceptors import Context, Handler
    from cloudgrpc.gateway.api import calls


VISITOR_METADATA_KEYS = frozenset({rpc.CLIENT_KEY, "user-agent"})


# The streams that a stopping gateway waits for. Event streams and tunnels never finish, and unary calls are brief.
TRANSFER_METHODS = ("/UploadFile", "/PutChunks", "/DownloadFile", "/ExportAccount")


class TransferTracker(grpc.aio.ServerInterceptor):
    """Tracks the uploads and downloads in progress, so that a stopping gateway can let them finish."""

    def __init__(self) -> None:
        self._calls: set[asyncio.Task[Any]] = set()

    async def drain(self) -> None:
        """Wait for the transfers that are running now."""
        if self._calls:
            await asyncio.wait(self._calls.copy())

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        if str(details.method).endswith(TRANSFER_METHODS) and (call := asyncio.current_task()):
            self._calls.add(call)
            call.add_done_callback(self._calls.discard)
        return await continuation(details)


class AdmissionInterceptor(grpc.aio.ServerInterceptor):
    """Identifies the caller, runs the admission checks in `calls.RequestRunner`, and checks a shell's version.

    Must come after `ErrorInterceptor`, which converts this interceptor's errors to gRPC statuses.
    """

    def __init__(self, runner: calls.RequestRunner, proxies: TrustedProxies) -> None:
        self._runner = runner
        self._proxies = proxies

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        handler = await continuation(details)
        if handler is None:
            return None
        metadata = {key: str(value) for key, value in details.invocation_metadata or () if key in VISITOR_METADATA_KEYS}
        # A proxy may add its own header line instead of extending the existing one.
        forwarded = ",".join(str(value) for key, value in details.invocation_metadata or () if key == "x-forwarded-for")
        method = str(details.method)

        async def admit(_request: object, context: Context) -> None:
            client = metadata.get(rpc.CLIENT_KEY) or metadata.get("user-agent") or ""
            peer = identify_visitor(context.peer(), forwarded, client, self._proxies)
            await self._runner.admit(method, peer)
            if version := parse_shell_version(client):
                version_check.check_client(version, method.rpartition("/")[2])
                context.set_trailing_metadata(((rpc.VERSION_KEY, __version__),))

        return wrap_with_check(admit, handler)
