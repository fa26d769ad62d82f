"""Test that the crowd benchmark counts requests the same way for every release, and stops when interrupted."""

from __future__ import annotations

import asyncio
import itertools
import signal
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, TypeVar

import pytest

from bench.evening import Photo, load_thumbnails
from bench.http_load import RequestFailed, Server, run_load
from bench.main import interrupt

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.quick

T = TypeVar("T")
HOST = "127.0.0.1"
PATIENCE_S = 20


def test_a_failed_request_for_many_thumbnails_counts_as_a_failure_for_each() -> None:
    photos = [Photo(f"photo{number}", version=1) for number in range(12)]

    # A port that is bound but does not listen refuses every connection.
    with socket.socket() as refusing:
        refusing.bind((HOST, 0))
        _, port = refusing.getsockname()
        server = Server(HOST, port, ssl.create_default_context(), itertools.repeat(HOST), batches_thumbnails=True)
        with pytest.raises(RequestFailed):
            asyncio.run(load_thumbnails(server.browser(), photos))
    assert (server.totals.answers, server.totals.failures) == (0, 12)


def in_thread(function: Callable[[], T]) -> T:
    """Call a function as `Namespace.call` does, but without a namespace, which would need root."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(function).result()


def test_an_interrupt_cancels_a_running_load() -> None:
    cancelled = threading.Event()
    caller = threading.get_ident()

    async def load() -> None:
        signal.pthread_kill(caller, signal.SIGUSR1)
        try:
            await asyncio.sleep(PATIENCE_S)
        except asyncio.CancelledError:
            cancelled.set()
            raise

    former_handler = signal.signal(signal.SIGUSR1, interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            run_load(load(), in_thread)
    finally:
        signal.signal(signal.SIGUSR1, former_handler)
    assert cancelled.wait(PATIENCE_S)
