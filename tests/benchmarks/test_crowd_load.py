"""Test that the crowd benchmark counts requests the same way for every release, and stops when interrupted."""

from __future__ import annotations

import asyncio
import itertools
import signal
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from bench.http_load import LoadTarget, RequestFailed, run_load
from bench.main import interrupt
from bench.peak_load import PhotoRef, load_thumbnails

if TYPE_CHECKING:
    from collections.abc import Callable

pytestmark = pytest.mark.quick

HOST = "127.0.0.1"
PATIENCE_S = 20


def test_failed_thumbnail_batch_counts_one_failure_per_thumbnail() -> None:
    photos = [PhotoRef(f"photo{number}", version=1) for number in range(12)]

    # A port that is bound but does not listen refuses every connection.
    with socket.socket() as refusing:
        refusing.bind((HOST, 0))
        _, port = refusing.getsockname()
        server = LoadTarget(HOST, port, ssl.create_default_context(), itertools.repeat(HOST), batches_thumbnails=True)
        with pytest.raises(RequestFailed):
            asyncio.run(load_thumbnails(server.browser(), photos))
    assert (server.totals.answers, server.totals.failures) == (0, 12)


def call_in_thread[T](function: Callable[[], T]) -> T:
    """Call a function as `Namespace.call` does, but without a namespace, which would need root."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(function).result()


def test_interrupt_cancels_running_load() -> None:
    cancelled = threading.Event()
    caller = threading.get_ident()

    async def load() -> None:
        signal.pthread_kill(caller, signal.SIGUSR1)
        try:
            await asyncio.sleep(PATIENCE_S)
        except asyncio.CancelledError:
            cancelled.set()
            raise

    previous_handler = signal.signal(signal.SIGUSR1, interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            run_load(load(), call_in_thread)
    finally:
        signal.signal(signal.SIGUSR1, previous_handler)
    assert cancelled.wait(PATIENCE_S)
