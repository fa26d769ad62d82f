"""Test the memory budget and fair scheduling: one account's load must not delay another account."""

from __future__ import annotations

import asyncio
import threading
from collections import Counter
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.actions.transfers.budget import SPOOLED_OF_ONE, Budget
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import TooManySlow
from cloudgrpc.meta.db import READS_OF_ONE
from cloudgrpc.system.memory import usable_bytes
from cloudgrpc.system.turns import ACCOUNT, Turns
from support.metadata.transfers import (
    FILM,
    Gateway,
    cut,
    downloaded,
    hanging_up,
    reader,
    three_nodes,
    upload_request,
)
from support.waiting import until, wait_until

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.transfers.uploads import Answer
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick
HANGING_S = 60


@pytest.fixture
def gateway(database: Meta, alice: Caller) -> Gateway:
    return Gateway(database, three_nodes(database))


def stalling(gateway: Gateway, person: Caller, name: str, sent: bytes) -> asyncio.Task[Answer]:
    read = hanging_up(cut(sent), asyncio.Event())
    return asyncio.create_task(gateway.uploads.upload(upload_request(person, name, CHUNK_BYTES), read))


async def stored(gateway: Gateway, person: Caller, content: bytes) -> bytes:
    async with asyncio.timeout(HANGING_S):
        answer = await gateway.uploads.upload(upload_request(person, "mine", len(content)), reader(cut(content)))
        return await downloaded(gateway, person, answer.file_id)


async def ended(tasks: list[asyncio.Task[Answer]]) -> Counter[type]:
    for task in tasks:
        task.cancel()
    return Counter(map(type, await asyncio.gather(*tasks, return_exceptions=True)))


def test_accounts_alternate_however_much_one_has_queued() -> None:
    async def work() -> str:
        turns, order = Turns(1, 1), []

        async def use(account: str) -> None:
            with await turns.take(1, account):
                order.append(account)
                await asyncio.sleep(0)

        await asyncio.gather(*map(use, "aaaaabbc"))
        return "".join(order)

    assert asyncio.run(work()) == "aabcabaa"


@given(st.lists(st.tuples(st.sampled_from("abc"), st.integers(1, 6), st.integers(0, 9), st.booleans()), max_size=30))
def test_turns_keep_their_limits_and_serve_everybody_whoever_is_cancelled(
    jobs: list[tuple[str, int, int, bool]],
) -> None:
    async def work() -> None:
        turns, held = Turns(10, 6), Counter[str]()

        async def use(account: str, amount: int, steps: int) -> None:
            with await turns.take(amount, account):
                held[account] += amount
                try:
                    assert held[account] <= 6
                    assert held.total() <= 10
                    for _ in range(steps):
                        await asyncio.sleep(0)
                finally:
                    held[account] -= amount

        tasks = {asyncio.create_task(use(*job[:3])): job[3] for job in jobs}
        for task, is_cancelled in tasks.items():
            await asyncio.sleep(0)
            if is_cancelled:
                task.cancel()
        async with asyncio.timeout(HANGING_S):
            await asyncio.gather(*(task for task, is_cancelled in tasks.items() if not is_cancelled))
            await asyncio.gather(*tasks, return_exceptions=True)
        assert (turns.taken, turns.waiting) == (0, 0)

    asyncio.run(work())


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_the_reads_of_a_hundred_accounts_end_within_one_long_round_of_the_event_loop(database: Meta) -> None:
    done = list[int]()

    async def read(number: int) -> None:
        ACCOUNT.set(str(number))
        await database.database.read(done.append, number)

    async def work() -> None:
        reads = asyncio.gather(*map(read, range(100)))
        await asyncio.sleep(0)
        wait_until(lambda: len(done) == 100, "all reads")
        await reads

    asyncio.run(work())


def test_twelve_long_reads_of_one_account_delay_no_read_of_another(database: Meta) -> None:
    async def work() -> None:
        go_on = threading.Event()
        ACCOUNT.set("searcher")
        searches = [asyncio.create_task(database.database.read(go_on.wait, HANGING_S)) for _ in range(12)]
        await until(lambda: database.database.reads.waiting == 12 - READS_OF_ONE)
        ACCOUNT.set("bystander")
        await database.database.read(lambda: None)
        assert not any(search.done() for search in searches)
        go_on.set()
        assert all(await asyncio.gather(*searches))

    asyncio.run(work())


def test_a_download_on_sqlite_is_not_delayed_by_long_reads_of_its_own_account(
    database: Meta, gateway: Gateway, alice: Caller
) -> None:
    if database.is_postgres:
        pytest.skip("every query of PostgreSQL takes its turn")

    async def work() -> None:
        file = await gateway.uploads.upload(upload_request(alice, "film", len(FILM)), reader(cut(FILM)))
        go_on = threading.Event()
        ACCOUNT.set(alice.account_id)
        searches = [asyncio.create_task(database.database.read(go_on.wait, HANGING_S)) for _ in range(READS_OF_ONE + 1)]
        await until(lambda: database.database.reads.waiting == 1)
        # The node list is only cached for a second, so a download may need to query that too.
        gateway.nodes.forget_view()
        assert await downloaded(gateway, alice, file.file_id) == FILM
        assert not any(search.done() for search in searches)
        go_on.set()
        assert all(await asyncio.gather(*searches))

    asyncio.run(work())


def test_uploads_that_have_only_begun_hold_the_bytes_that_arrived_and_delay_nobody(
    gateway: Gateway, alice: Caller
) -> None:
    async def work() -> None:
        phones = [stalling(gateway, alice, f"photo{number}", b"x" * 1000) for number in range(20)]
        await until(lambda: gateway.budget.arriving.taken == 20_000)
        assert await stored(gateway, alice, FILM) == FILM
        assert gateway.budget.to_nodes.waits == 0
        assert await ended(phones) == {asyncio.CancelledError: 20}
        await gateway.whole_budget()

    asyncio.run(work())


def test_a_small_file_passes_while_all_memory_for_chunks_is_taken(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        for pool in gateway.budget.pools.values():
            if pool is not gateway.budget.small:
                await pool.take(pool.capacity, "others")
        assert await stored(gateway, alice, FILM[:4000]) == FILM[:4000]

    asyncio.run(work())


def test_chunks_beyond_the_memory_wait_on_the_disk_and_one_account_cannot_have_too_many(
    gateway: Gateway, alice: Caller
) -> None:
    async def work() -> None:
        budget = gateway.budget
        with await budget.arriving.take(budget.arriving.capacity - CHUNK_BYTES // 2, "others"):
            assert await stored(gateway, alice, FILM) == FILM
            with await budget.arriving.take(CHUNK_BYTES // 2, "more others"):
                slow = [stalling(gateway, alice, f"film{number}", b"x") for number in range(SPOOLED_OF_ONE + 3)]
                await until(lambda: sum(task.done() for task in slow) == 3)
                assert await ended(slow) == {TooManySlow: 3, asyncio.CancelledError: SPOOLED_OF_ONE}
        await gateway.whole_budget()

    asyncio.run(work())


@pytest.mark.parametrize(
    ("line", "limits"),
    [
        ("0::/a/b", {"a/b/memory.max": "max", "a/memory.max": "300000000"}),
        ("0::/", {"memory.max": "300000000"}),
        ("4:memory:/docker/1f", {"memory/memory.limit_in_bytes": "300000000"}),
    ],
)
def test_the_limit_of_a_control_group_bounds_the_memory(tmp_path: Path, line: str, limits: dict[str, str]) -> None:
    assert usable_bytes(tmp_path) > 300_000_000
    for name, text in {"proc/self/cgroup": line, **{f"sys/fs/cgroup/{at}": one for at, one in limits.items()}}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert usable_bytes(tmp_path) == 300_000_000


def test_the_budget_grows_with_the_memory() -> None:
    assert Budget(5 << 30).to_nodes.capacity == 4 * Budget(5 << 28).to_nodes.capacity
