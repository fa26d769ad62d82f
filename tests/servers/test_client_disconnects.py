"""Check that a client disconnect isn't treated as a server error, and doesn't log a traceback."""

import asyncio
import contextlib
import logging

import grpc
import pytest

from cloudgrpc.common.servers.interceptors import ErrorInterceptor
from cloudgrpc.common.servers.process import run_async
from support.processes.program import HOST, PATIENCE_S

pytestmark = pytest.mark.quick


@contextlib.asynccontextmanager
async def run_server(answer):
    """Start a server, and yield a function that makes a call handled by `answer`."""
    server = grpc.aio.server(interceptors=[ErrorInterceptor()])
    handlers = {"Ask": grpc.unary_stream_rpc_method_handler(answer)}
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("Test", handlers)])
    port = server.add_insecure_port(f"{HOST}:0")
    await server.start()
    async with grpc.aio.insecure_channel(f"{HOST}:{port}") as channel:
        yield lambda: channel.unary_stream("/Test/Ask")(b"")
    await server.stop(None)


async def write_and_wait_for_cancel(context, has_written):
    await context.write(b"first")
    has_written.set()
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.Event().wait()


async def cancel_after_first_response(call, has_written):
    """Cancel a call after its first response, which can arrive before the server's write returns."""
    await call.read()
    await has_written.wait()
    call.cancel()


@pytest.mark.parametrize("rounds", range(5))
def test_server_shutdown_during_cancelled_call_logs_nothing(rounds, caplog, monkeypatch):
    monkeypatch.setattr("cloudgrpc.common.servers.process.LAST_CALLS_S", PATIENCE_S)

    async def main():
        has_written = asyncio.Event()
        may_end = asyncio.Event()

        async def answer(_request, context):
            await write_and_wait_for_cancel(context, has_written)
            await may_end.wait()
            for _ in range(rounds):
                await asyncio.sleep(0)
            raise asyncio.CancelledError

        async with run_server(answer) as start_call:
            await cancel_after_first_response(start_call(), has_written)
        may_end.set()

    run_async(main())
    assert caplog.text == ""


def test_response_that_cannot_be_sent_logs_nothing(caplog):
    async def main():
        has_written = asyncio.Event()
        failed = asyncio.get_running_loop().create_future()

        async def answer(_request, context):
            if failed.done():  # the second call: raise the same error while gRPC thinks the call is active
                raise failed.result()
            await write_and_wait_for_cancel(context, has_written)
            try:
                await context.write(b"second")
            except grpc.aio.InternalError as error:
                failed.set_result(error)
                raise

        async with run_server(answer) as start_call:
            await cancel_after_first_response(start_call(), has_written)
            await failed
            assert await start_call().code() is grpc.StatusCode.CANCELLED
            logging.getLogger("grpc.server").error("as gRPC does for a last answer", exc_info=failed.result())

    run_async(main())
    assert caplog.text == ""
