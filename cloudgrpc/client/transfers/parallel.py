"""Transfer many files using several threads.

The transfer only stops early after an error that would affect every remaining file.
"""

from __future__ import annotations

import itertools
import threading
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Protocol, TypeVar

from cloudgrpc.client.transfers.retries import HOPELESS
from cloudgrpc.common.network.rpc import BATCH_FILES, PIECE_BYTES, SMALL_FILE_BYTES
from cloudgrpc.common.system.console import wait_for_result
from cloudgrpc.errors import (
    CloudError,
    LocalFile,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from cloudgrpc.client.transfers.transfer import Transfers

# The maximum content size of a batch. The gateway accepts twice as much, but a batch has to meet its deadline even on a
# slow connection.
TOGETHER_BYTES = 1 << 20

# Small transfers spend most of their time waiting, so more threads help. We measured about 163 files per second with 16
# threads, and 177 with 32.
WORKERS = 32

# The gateway processes two batches while the next two are arriving.
BATCHES = 4

# The number of workers that also transfer large files. Each needs about 16 MiB of memory, and four are enough to
# saturate most connections.
LARGE_WORKERS = 4


class Sized(Protocol):
    """A file to transfer."""

    @property
    def path(self) -> Path:
        """The local path."""

    @property
    def size(self) -> int:
        """The file's size in bytes."""


Item = TypeVar("Item", bound=Sized)
Many = Callable[[Sequence[Item]], Sequence[bool | CloudError | None]]


@dataclass
class Outcome:
    """The result of transferring many files."""

    # The number of files transferred.
    files: int = 0
    # The total size of the transferred files, in bytes.
    size: int = 0
    # The number of files that the destination already had.
    there: int = 0
    # The number of folders created.
    folders: int = 0
    # Errors, in the order they occurred.
    failures: list[CloudError] = field(default_factory=list)


class WorkerPool:
    """Transfers files using several threads, and collects the results."""

    def __init__(self, transfers: Transfers) -> None:
        self.outcome = Outcome()
        self.is_stopped = False
        self._transfers = transfers
        self._lock = threading.Lock()

    def move(
        self,
        items: Iterable[Item],
        one: Callable[[Item], bool],
        many: Many[Item] | None = None,
        *,
        is_download: bool = False,
    ) -> None:
        """Transfer all items.

        `one` transfers a single item. It returns True if it did, returns False if the destination already had the item,
        or raises a CloudError.

        `many` transfers several small items and returns a result for each: whatever `one` would return or raise, or
        None to fall back to `one`.

        Ctrl-C cancels all transfers and is re-raised.
        """
        separate = list(items)
        batchable = [item for item in separate if item.size <= SMALL_FILE_BYTES]
        batches: deque[list[Item]] = deque()
        # A single small file doesn't need a batch.
        if many and len(batchable) > 1:
            max_bytes = min(TOGETHER_BYTES, self._transfers.limit_bytes_s or TOGETHER_BYTES)
            batches.extend(_split_into_batches(batchable, max_bytes))
            separate = [item for item in separate if item.size > SMALL_FILE_BYTES]
        # When uploading, only LARGE_WORKERS threads send files that are too large for a batch. The gateway doesn't
        # accept more separate chunks than that concurrently, and on a slow connection it rejects the ones left waiting.
        small_bytes = SMALL_FILE_BYTES if many and not is_download else PIECE_BYTES
        small = deque(item for item in separate if item.size <= small_bytes)
        large = deque(item for item in separate if item.size > small_bytes)

        # Each worker runs in its own thread, and takes items from its queues until they're empty.
        file_workers = [partial(self._transfer_separately, [large, small], one)] * LARGE_WORKERS
        file_workers += [partial(self._transfer_separately, [small], one)] * (WORKERS - LARGE_WORKERS)
        batch_workers = [partial(self._transfer_batches, batches, many, small)] * BATCHES if many else []
        pool = ThreadPoolExecutor(WORKERS + BATCHES, initializer=self._transfers.adopt_thread)
        try:
            # Loop, because a batch may hand items back to `one` after the file workers have finished.
            while (batches or small or large) and not self.is_stopped:
                workers = list(batch_workers)
                if small or large:
                    workers += file_workers
                running = [pool.submit(worker) for worker in workers]
                for future in running:
                    wait_for_result(future)
        except BaseException:
            self.is_stopped = True
            self._transfers.cancel()
            raise
        finally:
            # After Ctrl-C, don't wait for small files that are still being sent.
            pool.shutdown(wait=False)

    def failed(self, error: CloudError, path: Path | None = None) -> None:
        """Record a failure, and stop the transfer if every remaining file would fail the same way.

        `path` is the file that failed, in case the error doesn't mention it.
        """
        with self._lock:
            if self.is_stopped:
                return
            self.is_stopped = isinstance(error, HOPELESS)
            # Errors from the gateway don't always mention the file.
            is_named = path is None or isinstance(error, LocalFile) or str(path) in str(error)
            self.outcome.failures.append(error if is_named else error.with_message(f"{path}: {error}", error.facts))

    def _transfer_separately(self, queues: Sequence[deque[Item]], transfer_one: Callable[[Item], bool]) -> None:
        """Transfer items one at a time until the queues, which other threads share, are empty."""
        for item in itertools.chain.from_iterable(map(_drain, queues)):
            if self.is_stopped:
                return
            try:
                was_transferred = transfer_one(item)
            except CloudError as error:
                self.failed(error, item.path)
            else:
                self._record_success(item, was_sent=was_transferred)

    def _transfer_batches(self, batches: deque[list[Item]], transfer_batch: Many[Item], fallback: deque[Item]) -> None:
        """Transfer batches until there are none left. Items that must be sent separately are added to `fallback`."""
        for batch in _drain(batches):
            if self.is_stopped:
                return
            for item, outcome in zip(batch, transfer_batch(batch), strict=True):
                if outcome is None:
                    fallback.append(item)
                elif isinstance(outcome, CloudError):
                    self.failed(outcome, item.path)
                else:
                    self._record_success(item, was_sent=outcome)

    def _record_success(self, item: Sized, *, was_sent: bool) -> None:
        with self._lock:
            if was_sent:
                self.outcome.files += 1
                self.outcome.size += item.size
            else:
                self.outcome.there += 1


def _split_into_batches[Item: Sized](items: Iterable[Item], max_bytes: int) -> Iterator[list[Item]]:
    """Split items into batches that each fit in one message, preserving their order."""
    batch: list[Item] = []
    size = 0
    for item in items:
        if len(batch) == BATCH_FILES or (batch and size + item.size > max_bytes):
            yield batch
            batch = []
            size = 0
        batch.append(item)
        size += item.size
    if batch:
        yield batch


def _drain[T](queue: deque[T]) -> Iterator[T]:
    """Pop and yield items until the queue is empty. Safe to call from several threads concurrently."""
    with suppress(IndexError):
        while True:
            yield queue.popleft()
