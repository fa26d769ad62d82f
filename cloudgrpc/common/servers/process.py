"""Run a server process's event loop until it receives a signal or its parent process exits."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import resource
import signal
import sys
import threading
from typing import TYPE_CHECKING, Any

from grpc.aio import InternalError

if TYPE_CHECKING:
    from collections.abc import Coroutine

MAX_OPEN_FILES = 65_536
LAST_CALLS_S = 0.2

# The number of connections beyond which a server closes idle ones.
MAX_CONNECTIONS = 2000

# The fraction of the open file limit that each kind of port may use. Even a gateway with all its ports full (one web,
# two gRPC and two other HTTP ports) has some left for its database and files.
WEB_PORT_SHARE = 1 / 2
GRPC_PORT_SHARE = 1 / 8
OTHER_PORT_SHARE = 1 / 16


def run_async(main: Coroutine[Any, Any, None]) -> None:
    """Run a coroutine, using uvloop if it's installed: it handles 40-55% more unary gRPC calls per second."""
    raise_open_file_limit()
    try:
        import uvloop
    except ImportError:
        asyncio.run(_run_with_log_filter(main))
    else:
        uvloop.run(_run_with_log_filter(main))


def _should_log(record: logging.LogRecord) -> bool:
    """Filter out gRPC's errors about failing to send to a client that has just disconnected."""
    return not (record.name.startswith("grpc.") and isinstance(record.exc_info and record.exc_info[1], InternalError))


async def _run_with_log_filter(main: Coroutine[Any, Any, None]) -> None:
    """Run `main`, keeping gRPC's tracebacks about disconnected clients out of the log."""
    with contextlib.ExitStack() as filters:
        for handler in logging.getLogger().handlers:
            handler.addFilter(_should_log)
            filters.callback(handler.removeFilter, _should_log)
        await main
        # On shutdown the server doesn't wait for abandoned calls, and gRPC logs any that is cancelled just as it
        # finishes.
        if pending := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(pending, timeout=LAST_CALLS_S)


def raise_open_file_limit() -> None:
    """Raise the open file limit, which defaults to 1,024 on most systems."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = MAX_OPEN_FILES if hard == resource.RLIM_INFINITY else min(MAX_OPEN_FILES, hard)
    if 0 <= soft < wanted:
        # macOS has an additional limit, and may reject this value.
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def get_open_file_limit() -> int:
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return MAX_OPEN_FILES if soft == resource.RLIM_INFINITY else min(soft, MAX_OPEN_FILES)


def create_stop_event() -> asyncio.Event:
    """Return an event that is set on SIGINT or SIGTERM. Must be called from the running event loop."""
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stop.set)
    return stop


async def stop_on_parent_exit(stop: asyncio.Event) -> None:
    """Set `stop` when the parent process exits, even if it was killed.

    The parent holds the other end of this process's standard input, which closes when the parent exits.
    """
    loop = asyncio.get_running_loop()

    def watch() -> None:
        with contextlib.suppress(OSError):
            while os.read(sys.stdin.fileno(), 4096):
                pass
        # The event loop may already be closed.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(stop.set)

    # Use a daemon thread, because the read can't be interrupted and asyncio waits for its own pool's threads at exit.
    threading.Thread(target=watch, name="parent", daemon=True).start()
    await stop.wait()


async def run_until_stopped(stop: asyncio.Event, *work: Coroutine[Any, Any, None]) -> None:
    """Run the coroutines until `stop` is set or one of them finishes, then cancel the rest.

    Raises: any exception that a coroutine raises.
    """
    tasks = [asyncio.create_task(coroutine) for coroutine in (stop.wait(), *work)]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
