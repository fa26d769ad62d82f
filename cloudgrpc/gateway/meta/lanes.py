"""Queue calls for the database threads, earliest deadline first."""

from __future__ import annotations

import contextlib
import itertools
import math
import queue
import threading
import time
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, TypeVar

from cloudgrpc.common.system.fair_semaphore import ACCOUNT, PATIENCE, QueueDelay
from cloudgrpc.errors import DatabaseUnavailable
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

T = TypeVar("T")

# Once a batch has at least this many calls, it's closed as soon as its last call is a large upload, because once a
# batch has started, all other calls must wait for it to commit.
LARGE_UPLOADS_PER_COMMIT = 8

# The range of delays before a postponed call is retried.
SHORTEST_PAUSE_S = 0.05
LONGEST_PAUSE_S = 1.0


class Call:
    """A queued database function and the future that receives its result."""

    def __init__(self, work: Callable[[], Any], *, is_read: bool) -> None:
        self.work = work
        self.is_read = is_read
        self.account = ACCOUNT.get()
        self.queue_delay = PATIENCE.get()
        self.due_s = time.monotonic() + self.queue_delay
        self.future: Future[Any] = Future()
        # Marking the future as running means that a queued call runs even if its caller is cancelled.
        self.future.set_running_or_notify_cancel()
        # The monotonic time at which the call was first postponed.
        self.postponed_s = 0.0
        # Whether the call is too large or too slow to follow other calls in one commit.
        self.starts_transaction = False

    def move_to_back(self, *, starts_transaction: bool) -> None:
        """Let the calls that have arrived in the meantime go first."""
        self.due_s = time.monotonic() + self.queue_delay
        self.starts_transaction |= starts_transaction

    def resolve(self, result: object, failure: BaseException | None) -> None:
        """Give the caller the result, or the failure if there is one."""
        if failure is None:
            self.future.set_result(result)
        else:
            self.future.set_exception(failure)

    @property
    def waited_s(self) -> float:
        return time.monotonic() - self.postponed_s if self.postponed_s else 0.0


class Lane:
    """A queue of calls and the threads that run them, up to `batch` at a time, earliest deadline first.

    `serve` runs a batch. It can return any calls it hasn't run, and they're queued again.
    """

    def __init__(self, name: str, threads: int, batch: int, serve: Callable[[list[Call]], list[Call] | None]) -> None:
        self._calls: queue.PriorityQueue[tuple[float, int, Call | None]] = queue.PriorityQueue()
        self._numbers = itertools.count()
        self._batch = batch
        self._serve = serve
        self.is_closed = False
        self._closing = threading.Lock()
        # The IDs of the threads that are currently running calls.
        self._busy: set[int] = set()
        self._thread_names = [f"{name}-{n}" for n in range(threads)]
        self._start_threads()

    def _start_threads(self) -> None:
        self._threads = [threading.Thread(target=self._loop, name=name, daemon=True) for name in self._thread_names]
        for thread in self._threads:
            thread.start()

    def _end_threads(self, due_s: float) -> None:
        """Stop the threads, closing their connections, once the calls due before `due_s` have run."""
        for _ in self._threads:
            self._calls.put((due_s, next(self._numbers), None))
        for thread in self._threads:
            thread.join()

    @contextlib.contextmanager
    def disconnected(self) -> Iterator[None]:
        """Wait for running calls, then stay disconnected during the block. Queued calls run afterwards."""
        self._end_threads(due_s=-math.inf)
        try:
            yield
        finally:
            self._start_threads()

    def submit(self, work: Callable[[], T], *, is_read: bool = False) -> Future[T]:
        """Queue a call and return a future for its result."""
        call = Call(work, is_read=is_read)
        self._put(call)
        return call.future

    def postpone(self, call: Call) -> None:
        """Requeue a call after a delay that grows with how long it has already waited."""
        call.postponed_s = call.postponed_s or time.monotonic()
        threading.Timer(min(SHORTEST_PAUSE_S + call.waited_s / 2, LONGEST_PAUSE_S), self._put, [call]).start()

    def _put(self, call: Call) -> None:
        with self._closing:
            # After closing, no thread would pick up the call, so its caller would wait forever.
            if self.is_closed:
                call.future.set_exception(DatabaseUnavailable(reason="it has been closed"))
            else:
                self._calls.put((call.due_s, next(self._numbers), call))

    @property
    def waiting(self) -> int:
        """Return the number of calls that no thread has picked up yet."""
        return self._calls.qsize()

    @property
    def busy(self) -> int:
        """Return the number of threads that are running calls."""
        return len(self._busy)

    @property
    def threads(self) -> int:
        return len(self._threads)

    def close(self) -> None:
        """Run the queued calls, then stop the threads and close their connections."""
        with self._closing:
            self.is_closed = True
        self._end_threads(due_s=math.inf)

    def _loop(self) -> None:
        """Process batches of calls in this thread until the queue yields None, the signal to stop."""
        is_open = True
        while is_open:
            calls = [self._calls.get()[-1]]
            while calls[-1] is not None and len(calls) < self._batch and not self._calls.empty():
                # All other calls have to wait for the commit, so a large upload cuts the batch short.
                if calls[-1].queue_delay is QueueDelay.LARGE_UPLOAD and len(calls) >= LARGE_UPLOADS_PER_COMMIT:
                    break
                calls.append(self._calls.get()[-1])
            is_open = calls[-1] is not None
            todo = [call for call in calls if call is not None]
            if todo:
                self._busy.add(threading.get_ident())
                remaining = self._serve(todo)
                # A thread that's shutting down mustn't leave calls in the queue, because it may be the last thread.
                while remaining and not is_open:
                    remaining = self._serve(remaining)
                for call in remaining or ():
                    self._calls.put((call.due_s, next(self._numbers), call))
                self._busy.discard(threading.get_ident())
        DATABASE.close()
