"""Register the gateway's RPCs with a gRPC server.

gRPC's generated functions would register a servicer's methods directly. Here the handlers are built from the proto's
descriptors instead, so that every call goes through `GuardedRpc`, which enforces the RPC's access rule.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import grpc
from google.protobuf.message_factory import GetMessageClass

from cloudgrpc.gateway.api.grpc.services.upload_stream import MessageStream

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable

    from cloudgrpc.common.servers.interceptors import Context, Handler
    from cloudgrpc.gateway.api.calls import GuardedRpc

# These RPCs send or receive messages as raw bytes, to avoid copying file content: see network/wire.py. Each upload RPC
# maps to the field that its first message must contain.
UPLOADS = {"UploadFile": "metadata", "PutChunks": "header"}
DOWNLOAD_RPC = "DownloadFile"


def add_rpcs(server: grpc.aio.Server, rpcs: Iterable[GuardedRpc], silence_s: float) -> None:
    """Add the RPCs to a server. An upload must send its first message within `silence_s`."""
    handlers_by_service: dict[str, dict[str, Handler]] = {}
    for rpc in rpcs:
        service_name = rpc.method.containing_service.full_name
        handlers = handlers_by_service.setdefault(service_name, {})
        handlers[rpc.method.name] = _build_handler(rpc, silence_s)

    # Register each service in both ways, as gRPC's generated code does.
    for service_name, handlers in handlers_by_service.items():
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service_name, handlers)])
        server.add_registered_method_handlers(service_name, handlers)


def _build_handler(rpc: GuardedRpc, silence_s: float) -> Handler:
    """Return the right kind of gRPC handler for the RPC: unary, client-streaming or server-streaming.

    A client-streaming handler reads the first message itself, because the access check needs it.
    """
    method = rpc.method
    request_type: Any = GetMessageClass(method.input_type)
    parse = request_type.FromString
    serialize = GetMessageClass(method.output_type).SerializeToString

    async def handle_upload(_stream: object, context: Context) -> object:
        messages = MessageStream(context, silence_s, request_type, UPLOADS[method.name])
        first = await messages.head()
        return await rpc.answer(first, messages)

    async def handle_stream(requests: AsyncIterator[object], _context: Context) -> object:
        first = await anext(requests, request_type())
        return await rpc.answer(first, requests)

    async def handle_request(request: object, _context: Context) -> object:
        return await rpc.answer(request)

    if method.name in UPLOADS:
        return grpc.stream_unary_rpc_method_handler(handle_upload, response_serializer=serialize)
    if method.name == DOWNLOAD_RPC:
        return grpc.unary_stream_rpc_method_handler(rpc.answer, request_deserializer=parse)
    if method.client_streaming:
        return grpc.stream_unary_rpc_method_handler(handle_stream, parse, serialize)
    if method.server_streaming:
        return grpc.unary_stream_rpc_method_handler(rpc.answer, parse, serialize)
    return grpc.unary_unary_rpc_method_handler(handle_request, parse, serialize)
