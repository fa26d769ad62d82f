"""Run waiting quick reads together on PostgreSQL, where each transaction costs round trips and a thread switch.

A group's reads share one snapshot, and a query that several of them make runs once. A group stops accepting reads
before its snapshot begins, so every read sees everything that was committed before it was requested, such as a
revocation. Nothing is kept after the snapshot.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar, cast

from cloudgrpc.gateway.meta.db_errors import translate_error
from cloudgrpc.gateway.meta.postgres_transactions import is_connection_fault

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable, Sequence

    from cloudgrpc.common.system.fair_semaphore import Share
    from cloudgrpc.gateway.meta.postgres_pool import PostgresPool

    # A read's result or its error.
    _Outcome = tuple[object, BaseException | None]

T = TypeVar("T")

# No read gets its result until its whole group has run.
MAX_READS = 32
# Per party. With only one, a distant database would serve fewer reads than it would without grouping.
MAX_RUNNING_GROUPS = 2


@dataclass(frozen=True)
class _Read:
    work: Callable[[], object]
    outcome: asyncio.Future[_Outcome]


@dataclass
class _Queue:
    """One party's waiting reads, and the tasks that run them group by group."""

    waiting: list[_Read] = field(default_factory=list)
    tasks: set[asyncio.Task[None]] = field(default_factory=set)


class ReadGroups:
    """Groups each party's reads. A group waits for `take_turn`, and gets its transaction from `run_snapshot`."""

    def __init__(
        self,
        pool: PostgresPool,
        take_turn: Callable[[], Awaitable[Share]],
        run_snapshot: Callable[[Callable[[], Any]], Awaitable[Any]],
    ) -> None:
        self._pool = pool
        self._take_turn = take_turn
        self._run_snapshot = run_snapshot
        self._queues: dict[Hashable, _Queue] = {}

    async def read(self, party: Hashable, work: Callable[[], T]) -> T:
        """Run `work` with the party's other waiting reads. Other parties' groups run independently."""
        queue = self._queues.setdefault(party, _Queue())
        outcome: asyncio.Future[_Outcome] = asyncio.get_running_loop().create_future()
        queue.waiting.append(_Read(work, outcome))
        if sum(not task.done() for task in queue.tasks) < MAX_RUNNING_GROUPS:
            task = asyncio.create_task(self._run_groups(queue))
            queue.tasks.add(task)
            task.add_done_callback(partial(self._remove, party))
        result, error = await outcome
        if error is not None:
            raise error
        return cast("T", result)

    def _remove(self, party: Hashable, task: asyncio.Task[None]) -> None:
        tasks = self._queues[party].tasks
        tasks.remove(task)
        if not tasks:
            # Reads are only left over if the event loop is shutting down, and has cancelled the tasks.
            for read in self._queues.pop(party).waiting:
                read.outcome.cancel()

    async def _run_groups(self, queue: _Queue) -> None:
        while queue.waiting:
            with await self._take_turn():
                wanted = [read for read in queue.waiting if not read.outcome.cancelled()]
                group, queue.waiting = wanted[:MAX_READS], wanted[MAX_READS:]
                outcomes = await self._run_group([read.work for read in group]) if group else []
            queue.waiting[:0] = group[len(outcomes) :]
            for read, outcome in zip(group, outcomes, strict=False):
                if not read.outcome.cancelled():
                    read.outcome.set_result(outcome)

    async def _run_group(self, works: Sequence[Callable[[], object]]) -> list[_Outcome]:
        try:
            outcomes: list[_Outcome] = await self._run_snapshot(partial(_run_together, self._pool, works))
        except Exception as error:  # noqa: BLE001 - the database is unavailable for all of them
            return [(None, error)] * len(works)
        return outcomes


def _run_together(pool: PostgresPool, works: Sequence[Callable[[], object]]) -> list[_Outcome]:
    """Run reads in the current snapshot. If one aborts it, return the outcomes so far, and the rest run in the next."""
    session = pool.lent
    outcomes: list[_Outcome] = []
    for work in works:
        session.start_shared_read(pool.read_timeouts)
        try:
            outcomes.append((work(), None))
        except Exception as error:
            if session.closed or is_connection_fault(error):
                raise
            outcomes.append((None, translate_error(error)))
        if session.is_aborted:
            break
    return outcomes
