"""Run the event loop of a server process until a signal or the end of its parent process stops it."""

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

OPEN_FILES = 65_536
LAST_CALLS_S = 0.2


def run_async(main: Coroutine[Any, Any, None]) -> None:
    """Run a coroutine on uvloop, if it is installed: it allows 40-55 % more unary gRPC calls a second."""
    allow_many_files()
    try:
        import uvloop
    except ImportError:
        asyncio.run(_quietly(main))
    else:
        uvloop.run(_quietly(main))


def _is_news(record: logging.LogRecord) -> bool:
    """Return False for gRPC's report that it could not send to a caller, who has just left."""
    return not (record.name.startswith("grpc.") and isinstance(record.exc_info and record.exc_info[1], InternalError))


async def _quietly(main: Coroutine[Any, Any, None]) -> None:
    """Keep gRPC's tracebacks about callers that have left out of the log."""
    with contextlib.ExitStack() as filters:
        for handler in logging.getLogger().handlers:
            handler.addFilter(_is_news)
            filters.callback(handler.removeFilter, _is_news)
        await main
        # A stopping server does not wait for abandoned calls, and gRPC logs one that is cancelled just as it ends.
        if left := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(left, timeout=LAST_CALLS_S)


def allow_many_files() -> None:
    """Raise the limit on open files, which most systems set to 1,024 unless a program asks for more."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = OPEN_FILES if hard == resource.RLIM_INFINITY else min(OPEN_FILES, hard)
    if 0 <= soft < wanted:
        # macOS has a further limit, and may refuse this one.
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def stop_event() -> asyncio.Event:
    """Return an event that SIGINT and SIGTERM set. Call this function within the running event loop."""
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stop.set)
    return stop


async def parent_gone(stop: asyncio.Event) -> None:
    """Set `stop` when the parent process ends, even if it was killed.

    The parent holds the other end of this process's standard input, which closes when the parent ends.
    """
    loop = asyncio.get_running_loop()

    def watch() -> None:
        with contextlib.suppress(OSError):
            while os.read(sys.stdin.fileno(), 4096):
                pass
        # The event loop may have ended already.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(stop.set)

    # A daemon thread, because nothing can interrupt its read. At exit, asyncio would wait for a thread of its own pool.
    threading.Thread(target=watch, name="parent", daemon=True).start()
    await stop.wait()


async def until_stopped(stop: asyncio.Event, *work: Coroutine[Any, Any, None]) -> None:
    """Run all coroutines until `stop` is set or one of them ends, then cancel the others.

    Raises: what a coroutine raises.
    """
    tasks = [asyncio.create_task(one) for one in (stop.wait(), *work)]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
