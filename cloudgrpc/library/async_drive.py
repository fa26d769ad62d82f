"""Asyncio support for Drive. Each call runs in a thread, where files are also read and hashed."""

from __future__ import annotations

import asyncio
import contextvars
import copy
import functools
import itertools
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Concatenate, Self, TypeVar

from cloudgrpc.client.transfers.retries import STOP
from cloudgrpc.library.drive import Drive
from cloudgrpc.library.operation import CANCELLED

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Coroutine, Iterator

    from cloudgrpc.library.paths import StrPath

T = TypeVar("T")

# AsyncDrive has its own thread pool, so that long transfers don't hold up the event loop's DNS lookups.
THREADS = 16


def _make_async_method[**P, T](
    method: Callable[Concatenate[Drive, P], T],
) -> Callable[Concatenate[AsyncDrive, P], Coroutine[Any, Any, T]]:
    async def call(self: AsyncDrive, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._run(lambda: method(self._drive, *args, **kwargs))

    functools.update_wrapper(call, method)
    return call


def _make_async_iterator[**P, T](
    method: Callable[Concatenate[Drive, P], Iterator[T]], step: int = 100
) -> Callable[Concatenate[AsyncDrive, P], AsyncIterator[T]]:
    """Wrap a Drive method that returns an iterator, so that it can be used with `async for`.

    Items are fetched in a thread, `step` at a time. All the fetches share one `cancelled` future, because a transfer
    keeps watching the future of the call that started it.
    """

    async def call(self: AsyncDrive, /, *args: P.args, **kwargs: P.kwargs) -> AsyncIterator[T]:
        cancelled: Future[BaseException] = Future()
        items = await self._run(lambda: method(self._drive, *args, **kwargs), cancelled)
        while batch := await self._run(lambda: list(itertools.islice(items, step)), cancelled):
            for item in batch:
                yield item

    functools.update_wrapper(call, method)
    return call


class AsyncDrive:
    """An asyncio version of Drive, with every method except `open`. Use the methods with `await` or `async for`.

    Cancelling a task stops its transfer.
    """

    def __init__(
        self,
        gateway: str | None = None,
        *,
        key: str | None = None,
        ca_file: StrPath | None = None,
        tls: bool = False,
        limit_bytes_s: int | None = None,
        retry_s: float | None = None,
    ) -> None:
        """Set up the connection, with the same arguments as Drive."""
        self._drive = Drive(gateway, key=key, ca_file=ca_file, tls=tls, limit_bytes_s=limit_bytes_s, retry_s=retry_s)
        self._threads = ThreadPoolExecutor(THREADS, "cloudgrpc")
        self._is_team = False

    def team(self, short_name: str) -> Self:
        """Return an AsyncDrive that acts as a team that you manage. See `Drive.team`. Don't use `await` with this."""
        acting = copy.copy(self)
        acting._drive = self._drive.team(short_name)  # noqa: SLF001 - the same class
        acting._is_team = True  # noqa: SLF001 - the same class
        return acting

    async def close(self) -> None:
        """Close the connection. Any calls still in progress will fail. This does nothing for a team's drive."""
        if self._is_team:
            return
        self._threads.shutdown(wait=False, cancel_futures=True)
        await asyncio.to_thread(self._drive.close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _run(self, work: Callable[[], T], cancelled: Future[BaseException] | None = None) -> T:
        """Run blocking work in a thread, and stop it if the awaiting task is cancelled.

        Two signals are passed to the thread through its context: `cancelled` aborts its transfers, and `stop` stops it
        waiting for an unreachable gateway.
        """
        cancelled = cancelled or Future()
        context = contextvars.copy_context()
        stop = threading.Event()
        context.run(CANCELLED.set, cancelled)
        context.run(STOP.set, stop)
        running = self._threads.submit(context.run, work)
        try:
            return await asyncio.wrap_future(running)
        except asyncio.CancelledError:
            cancelled.set_result(RuntimeError("the task was cancelled"))
            stop.set()
            if not running.cancel():
                # Wait for the thread, so that nothing is written after the task has finished.
                with suppress(Exception):
                    await asyncio.wrap_future(running)
            raise

    stat = _make_async_method(Drive.stat)
    exists = _make_async_method(Drive.exists)
    storage = _make_async_method(Drive.storage)
    set_favourite = _make_async_method(Drive.set_favourite)
    set_auto_free = _make_async_method(Drive.set_auto_free)
    upload = _make_async_method(Drive.upload)
    drop_upload = _make_async_method(Drive.drop_upload)
    download = _make_async_method(Drive.download)
    upload_folder = _make_async_method(Drive.upload_folder)
    download_folder = _make_async_method(Drive.download_folder)
    read_bytes = _make_async_method(Drive.read_bytes)
    write_bytes = _make_async_method(Drive.write_bytes)
    mkdir = _make_async_method(Drive.mkdir)
    move = _make_async_method(Drive.move)
    copy = _make_async_method(Drive.copy)
    remove = _make_async_method(Drive.remove)
    restore_version = _make_async_method(Drive.restore_version)
    remove_version = _make_async_method(Drive.remove_version)
    restore = _make_async_method(Drive.restore)
    remove_older_versions = _make_async_method(Drive.remove_older_versions)
    restore_since = _make_async_method(Drive.restore_since)
    rewind = _make_async_method(Drive.rewind)
    undo_rewind = _make_async_method(Drive.undo_rewind)
    preview_remove = _make_async_method(Drive.preview_remove)
    preview_remove_older_versions = _make_async_method(Drive.preview_remove_older_versions)
    preview_empty_trash = _make_async_method(Drive.preview_empty_trash)
    empty_trash = _make_async_method(Drive.empty_trash)
    share = _make_async_method(Drive.share)
    join = _make_async_method(Drive.join)
    unshare = _make_async_method(Drive.unshare)
    remove_person = _make_async_method(Drive.remove_person)
    answer_shares = _make_async_method(Drive.answer_shares)
    blocked = _make_async_method(Drive.blocked)
    remove_ended_share = _make_async_method(Drive.remove_ended_share)
    link = _make_async_method(Drive.link)
    end_link = _make_async_method(Drive.end_link)
    ls = _make_async_iterator(Drive.ls)
    find = _make_async_iterator(Drive.find)
    changes = _make_async_method(Drive.changes)
    search = _make_async_method(Drive.search)
    favourites = _make_async_iterator(Drive.favourites)
    history = _make_async_iterator(Drive.history)
    downloads = _make_async_iterator(Drive.downloads)
    uploads = _make_async_iterator(Drive.uploads)
    versions = _make_async_iterator(Drive.versions)
    trash = _make_async_iterator(Drive.trash)
    shares = _make_async_iterator(Drive.shares)
    waiting_shares = _make_async_iterator(Drive.waiting_shares)
    ended_shares = _make_async_iterator(Drive.ended_shares)
    teams = _make_async_iterator(Drive.teams)
    team_members = _make_async_iterator(Drive.team_members)
    links = _make_async_iterator(Drive.links)
    iter_bytes = _make_async_iterator(Drive.iter_bytes, step=1)
