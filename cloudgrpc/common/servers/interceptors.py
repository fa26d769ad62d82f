"""Intercept RPCs to record metrics, convert errors to statuses and authenticate machines."""

from __future__ import annotations

import contextlib
import functools
import hmac
import inspect
import logging
from typing import TYPE_CHECKING, Any, NoReturn

import grpc
from google.protobuf import descriptor_pool
from google.protobuf.message import DecodeError

from cloudgrpc.common.network import rpc
from cloudgrpc.common.servers import message_limits, rpc_outcomes
from cloudgrpc.common.servers.rpc_outcomes import NODE_SERVICE
from cloudgrpc.common.system import clock
from cloudgrpc.core.nodes.peers import CURRENT_PEER, identify_visitor
from cloudgrpc.errors import CloudError, ClusterSecretWrong, InvalidField

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from google.protobuf.descriptor import Descriptor

    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.core.encryption.rotation import AnySecret

    # A function that returns the request, or raises InvalidField if the request is invalid.
    Check = Callable[[object], object]

log = logging.getLogger(__name__)


Context = grpc.aio.ServicerContext[Any, Any]

# An alias for grpc.RpcMethodHandler, whose attributes are untyped.
Handler = Any


class RequestMeter(grpc.aio.ServerInterceptor):
    """Counts calls by method and status, and measures their duration. Must be the outermost interceptor."""

    def __init__(self, metrics: ProcessMetrics) -> None:
        self._metrics = metrics

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        handler = await continuation(details)
        if handler is None:
            # Unknown methods share one label, because callers can make up any number of them.
            self._metrics.requests.labels("other", "UNIMPLEMENTED").inc()
            return None
        kind = _handler_kind(handler)
        method = str(details.method)
        return handler._replace(**{kind: self._wrap_with_metrics(getattr(handler, kind), method)})

    def _wrap_with_metrics(self, behaviour: Callable[..., Any], method: str) -> Callable[..., Any]:
        """Wrap an RPC handler to record its status and duration when it finishes."""
        started_at = clock.monotonic()

        def record(context: Context, failure: BaseException | None) -> None:
            rpc_outcomes.count(self._metrics, method, started_at, _get_status_name(context, failure))

        if inspect.isasyncgenfunction(behaviour):

            async def handle_stream(request: object, context: Context) -> AsyncIterator[object]:
                try:
                    async for response in behaviour(request, context):
                        yield response
                except BaseException as error:
                    # Drop the reference to the request. gRPC keeps the exception, whose traceback would otherwise keep
                    # the request in memory.
                    request = None
                    record(context, error)
                    raise
                record(context, None)

            return handle_stream

        async def handle_unary(request: object, context: Context) -> object:
            try:
                response = await behaviour(request, context)
            except BaseException as error:
                # Drop the reference to the request. gRPC keeps the exception, whose traceback would otherwise keep the
                # request in memory.
                request = None
                record(context, error)
                raise
            record(context, None)
            return response

        return handle_unary


class ErrorInterceptor(grpc.aio.ServerInterceptor):
    """Converts a CloudError to its gRPC status, and any other exception to INTERNAL with a log reference.

    `on_error(method, error)` is called for every CloudError. Before the error is sent, `hide_details(error)`
    replaces it and `adapt_advice(error)` is called.
    """

    def __init__(
        self,
        on_error: Callable[[str, CloudError], None] = lambda *_: None,
        adapt_advice: rpc_outcomes.AdaptAdvice | None = None,
        hide_details: Callable[[CloudError], CloudError] = lambda error: error,
    ) -> None:
        self._hide_details = hide_details
        self._adapt_advice = adapt_advice
        self._on_error = on_error

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        handler = await continuation(details)
        if handler is None:
            return None
        kind = _handler_kind(handler)
        behaviour = getattr(handler, kind)
        # A handler that writes its responses to the context is wrapped like a unary handler.
        guard = self._guard_stream if inspect.isasyncgenfunction(behaviour) else self._guard_unary
        parse = handler.request_deserializer and _wrap_parser(handler.request_deserializer, str(details.method))
        check = _check_parsed_stream if parse and handler.request_streaming else _check_parsed
        return handler._replace(request_deserializer=parse, **{kind: guard(behaviour, str(details.method), check)})

    def _guard_unary(self, behaviour: Callable[..., Any], method: str, check: Check) -> Callable[..., Any]:
        async def handle_unary(request: object, context: Context) -> object:
            try:
                response = behaviour(check(request), context)
                return await response if inspect.isawaitable(response) else response
            except Exception as error:  # noqa: BLE001 - the one place that turns every failure into a status
                # Drop the reference to the request. gRPC keeps the exception, whose traceback would otherwise keep the
                # request in memory.
                request = None
                await self._fail(context, method, error)

        return handle_unary

    def _guard_stream(self, behaviour: Callable[..., Any], method: str, check: Check) -> Callable[..., Any]:
        async def handle_stream(request: object, context: Context) -> AsyncIterator[object]:
            try:
                async for response in behaviour(check(request), context):
                    yield response
            except Exception as error:  # noqa: BLE001 - the one place that turns every failure into a status
                # Drop the reference to the request. gRPC keeps the exception, whose traceback would otherwise keep the
                # request in memory.
                request = None
                await self._fail(context, method, error)

        return handle_stream

    async def _fail(self, context: Context, method: str, error: Exception) -> NoReturn:
        """Abort a failed call with the gRPC status for its error. An AbortError has already set a status."""
        if isinstance(error, grpc.aio.AbortError):
            raise error
        # gRPC raises InternalError if writing a response fails on a lost connection before gRPC has cancelled the call.
        if isinstance(error, grpc.aio.InternalError):
            await context.abort(grpc.StatusCode.CANCELLED, "The connection was lost.")
        failure = self._hide_details(rpc_outcomes.report_error(method, error, self._on_error))
        release_frames(error)
        if self._adapt_advice:
            await self._adapt_advice(failure)
        await _abort(context, failure)


def wrap_with_check(check: Callable[[object, Context], Awaitable[None]], handler: Handler) -> Handler:
    """Wrap a handler so that `check` runs before it."""
    kind = _handler_kind(handler)
    behaviour = getattr(handler, kind)

    async def handle_stream(request: object, context: Context) -> AsyncIterator[object]:
        await check(request, context)
        async for response in behaviour(request, context):
            yield response

    async def handle_unary(request: object, context: Context) -> object:
        await check(request, context)
        response = behaviour(request, context)
        return await response if inspect.isawaitable(response) else response

    return handler._replace(**{kind: handle_stream if inspect.isasyncgenfunction(behaviour) else handle_unary})


class ClusterSecretInterceptor(grpc.aio.ServerInterceptor):
    """Rejects NodeService calls that don't carry the cluster secret, whether from gateways or nodes."""

    def __init__(self, secret: AnySecret) -> None:
        self._secret = secret

    async def intercept_service(
        self, continuation: Callable[[grpc.HandlerCallDetails], Awaitable[Handler]], details: grpc.HandlerCallDetails
    ) -> Handler:
        handler = await continuation(details)
        if handler is None or not str(details.method).startswith(NODE_SERVICE):
            return handler
        presented = next((value for key, value in details.invocation_metadata or () if key == rpc.SECRET_KEY), "")
        presented = presented.encode() if isinstance(presented, str) else presented
        # Compare against every secret, so that timing doesn't reveal which one matched.
        matches = [hmac.compare_digest(presented, accepted.encode()) for accepted in self._secret.accepted]
        if any(matches):
            return handler

        async def reject(_request: object, context: Context) -> NoReturn:
            log.warning("rejected %s from %s: incorrect cluster secret", details.method, context.peer())
            # The caller may not have been recorded by an earlier interceptor.
            if not CURRENT_PEER.get().host:
                CURRENT_PEER.set(identify_visitor(context.peer()))
            raise ClusterSecretWrong

        # A unary handler can reject streaming calls too.
        return grpc.unary_unary_rpc_method_handler(reject)


def release_frames(error: BaseException | None) -> None:
    """Release the objects referenced by an exception's traceback.

    gRPC keeps an exception alive until the next garbage collection, and those are infrequent. The tracebacks of
    rejected calls would keep hundreds of 4 MiB requests in memory.

    Don't use `traceback.clear_frames` for this. All tasks in a failed batch share one exception, and clearing their
    frames would kill any task that has caught it and is now awaiting something else.
    """
    while error is not None:
        error.__traceback__ = None
        error = error.__cause__ or error.__context__


def _wrap_parser(parse: Callable[[bytes], object], method: str) -> Callable[[bytes], object]:
    """Wrap a parser so that it returns an InvalidField for a message that is invalid or exceeds the limits.

    If the parser raised the error instead, gRPC would respond with UNKNOWN and print a traceback.
    """
    kind = _request_type(method)

    def check_and_parse(packed: bytes) -> object:
        try:
            if kind:
                message_limits.check(packed, kind)
            return parse(packed)
        except InvalidField as error:
            return error.with_traceback(None)
        except DecodeError:
            return InvalidField(field="message", reason="couldn't be parsed")

    return check_and_parse


@functools.cache
def _request_type(method: str) -> Descriptor | None:
    """Return the descriptor of a method's request type, for checking message limits.

    Returns None for NodeService, whose callers are cluster machines that may send long lists.
    """
    if not method.startswith(NODE_SERVICE):
        with contextlib.suppress(KeyError):
            return descriptor_pool.Default().FindMethodByName(method[1:].replace("/", ".")).input_type
    return None


def _check_parsed(request: object) -> object:
    if isinstance(request, InvalidField):
        raise request
    return request


async def _check_parsed_stream(requests: Any) -> AsyncIterator[object]:
    async for request in requests:
        yield _check_parsed(request)


def _get_status_name(context: Context, failure: BaseException | None) -> str:
    """Return the name of the gRPC status that a call finished with."""
    if failure is None:
        return "OK"
    code = context.code()
    if isinstance(code, grpc.StatusCode) and code is not grpc.StatusCode.OK:
        return code.name
    # The caller disconnected, which cancels the task or closes the generator.
    return "CANCELLED"


def _handler_kind(handler: Handler) -> str:
    """Return the name of the attribute that holds a handler's function, such as unary_stream."""
    names = {False: "unary", True: "stream"}
    return f"{names[handler.request_streaming]}_{names[handler.response_streaming]}"


async def _abort(context: Context, error: CloudError) -> NoReturn:
    await context.abort(rpc.status_of(error), rpc.short(str(error)), rpc.trailers_of(error))
