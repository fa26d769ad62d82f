"""Let small reads share the answers that they have in common, as long as they see the same data.

Many requests of one client then read its key and find its folder once. On PostgreSQL, reads that are requested at the
same moment share a snapshot. SQLite reports whether any process has committed since the last read.
"""

from __future__ import annotations

import asyncio
import functools
import threading
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar, cast

from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    import sqlite3
    from collections.abc import Awaitable, Callable, Sequence

    Work = Callable[[], Any]
    Outcome = tuple[Any, Exception | None]

P = ParamSpec("P")
T = TypeVar("T")

MOST_ANSWERS = 256


class _Snapshot(threading.local):
    answers: dict[object, object] | None = None


_snapshot = _Snapshot()


def shared(function: Callable[P, T]) -> Callable[P, T]:
    """Run a function once for equal arguments and data. Its result must be immutable, and not depend on the clock."""

    @functools.wraps(function)
    def answer(*args: P.args, **kwargs: P.kwargs) -> T:
        answers = _snapshot.answers
        if answers is None or kwargs:
            return function(*args, **kwargs)
        key = function, args
        if (found := answers.get(key)) is None:
            found = answers[key] = function(*args, **kwargs)
        return cast("T", found)

    return answer


class SqliteAnswers(threading.local):
    """The shared answers of a thread whose connection only reads."""

    def __init__(self) -> None:
        self._state: object = None
        self._answers: dict[object, object] = {}

    def run(self, connection: sqlite3.Connection, work: Callable[[], T]) -> T:
        """Run a read. Call this within its transaction."""
        state = connection, connection.execute("PRAGMA data_version").fetchone()
        if state != self._state or len(self._answers) > MOST_ANSWERS:
            self._state, self._answers = state, {}
        _snapshot.answers = self._answers
        try:
            return work()
        finally:
            _snapshot.answers = None


class Lookups:
    """`read(work)` runs a function on one snapshot."""

    def __init__(self, read: Callable[[Work], Awaitable[Any]]) -> None:
        self._read = read
        self._waiting: dict[asyncio.AbstractEventLoop, list[tuple[Work, asyncio.Future[Any]]]] = {}
        self._serving: set[asyncio.Task[None]] = set()  # keeps the tasks alive, as the event loop does not

    def ask(self, work: Callable[[], T]) -> asyncio.Future[T]:
        loop = asyncio.get_running_loop()
        if loop not in self._waiting:
            self._waiting[loop] = []
            task = loop.create_task(self._serve(loop))
            self._serving.add(task)
            task.add_done_callback(self._serving.discard)
        answer: asyncio.Future[T] = loop.create_future()
        self._waiting[loop].append((work, answer))
        return answer

    async def _serve(self, loop: asyncio.AbstractEventLoop) -> None:
        works, answers = zip(*self._waiting.pop(loop), strict=True)
        for answer, (result, error) in zip(answers, await self._outcomes(works), strict=True):
            if answer.cancelled():
                continue
            if error is None:
                answer.set_result(result)
            else:
                answer.set_exception(error)

    async def _outcomes(self, works: Sequence[Work]) -> list[Outcome]:
        try:
            return cast("list[Outcome]", await self._read(functools.partial(_run_all, works)))
        except Exception as error:  # noqa: BLE001 - the callers get it
            if isinstance(error, CloudError) or len(works) == 1:
                return [(None, error)] * len(works)
        # A bug that one request meets must not fail the others.
        return [outcome for work in works for outcome in await self._outcomes([work])]


def _run_all(works: Sequence[Work]) -> list[Outcome]:
    _snapshot.answers = {}
    try:
        return list(map(_run, works))
    finally:
        _snapshot.answers = None


def _run(work: Work) -> Outcome:
    try:
        return work(), None
    except CloudError as error:
        return None, error
