"""Test the memory budget and fair scheduling: one account's load must not delay another account."""

from __future__ import annotations

import asyncio
import threading
from collections import Counter
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.common.system.fair_semaphore import ACCOUNT, FairSemaphore
from cloudgrpc.common.system.memory import read_usable_bytes
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import TooManySlow
from cloudgrpc.gateway.actions.transfers.budget import MAX_SPOOLED_PER_SENDER, MemoryBudget
from cloudgrpc.gateway.meta.db import MAX_READS_PER_ACCOUNT
from support.metadata.transfers import (
    FILM,
    Gateway,
    downloaded,
    reader,
    split_into_pieces,
    stalling_reader,
    three_nodes,
    upload_request,
)
from support.runs.waiting import async_wait_until, wait_until

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick
TIMEOUT_S = 60


@pytest.fixture
def gateway(database: Meta, alice: Caller) -> Gateway:
    return Gateway(database, three_nodes(database))


def start_stalled_upload(gateway: Gateway, person: Caller, name: str, sent: bytes) -> asyncio.Task[UploadResult]:
    read = stalling_reader(split_into_pieces(sent), asyncio.Event())
    return asyncio.create_task(gateway.uploads.upload(upload_request(person, name, CHUNK_BYTES), read))


async def upload_and_download(gateway: Gateway, person: Caller, content: bytes) -> bytes:
    async with asyncio.timeout(TIMEOUT_S):
        result = await gateway.uploads.upload(
            upload_request(person, "mine", len(content)), reader(split_into_pieces(content))
        )
        return await downloaded(gateway, person, result.file_id)


async def cancel_and_count_outcomes(tasks: list[asyncio.Task[UploadResult]]) -> Counter[type]:
    for task in tasks:
        task.cancel()
    return Counter(map(type, await asyncio.gather(*tasks, return_exceptions=True)))


def test_turns_alternate_between_accounts_regardless_of_queue_length() -> None:
    async def work() -> str:
        turns, order = FairSemaphore(1, 1), []

        async def use(account: str) -> None:
            with await turns.take(1, account):
                order.append(account)
                await asyncio.sleep(0)

        await asyncio.gather(*map(use, "aaaaabbc"))
        return "".join(order)

    assert asyncio.run(work()) == "aabcabaa"


@pytest.mark.lengthy
@given(st.lists(st.tuples(st.sampled_from("abc"), st.integers(1, 6), st.integers(0, 9), st.booleans()), max_size=30))
def test_turns_respect_limits_and_serve_everyone_despite_cancellations(
    jobs: list[tuple[str, int, int, bool]],
) -> None:
    async def work() -> None:
        turns, held = FairSemaphore(10, 6), Counter[str]()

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
        async with asyncio.timeout(TIMEOUT_S):
            await asyncio.gather(*(task for task, is_cancelled in tasks.items() if not is_cancelled))
            await asyncio.gather(*tasks, return_exceptions=True)
        assert (turns.taken, turns.waiting) == (0, 0)

    asyncio.run(work())


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_reads_of_100_accounts_finish_while_event_loop_is_blocked(database: Meta) -> None:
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


@pytest.mark.both_databases
def test_long_reads_of_one_account_do_not_delay_another_account(database: Meta) -> None:
    async def work() -> None:
        release = threading.Event()
        ACCOUNT.set("searcher")
        searches = [asyncio.create_task(database.database.read(release.wait, TIMEOUT_S)) for _ in range(12)]
        await async_wait_until(lambda: database.database.reads.waiting == 12 - MAX_READS_PER_ACCOUNT)
        ACCOUNT.set("bystander")
        await database.database.read(lambda: None)
        assert not any(search.done() for search in searches)
        release.set()
        assert all(await asyncio.gather(*searches))

    asyncio.run(work())


@pytest.mark.both_databases
def test_sqlite_download_is_not_delayed_by_own_accounts_long_reads(
    database: Meta, gateway: Gateway, alice: Caller
) -> None:
    if database.is_postgres:
        pytest.skip("every query of PostgreSQL takes its turn")

    async def work() -> None:
        file = await gateway.uploads.upload(upload_request(alice, "film", len(FILM)), reader(split_into_pieces(FILM)))
        release = threading.Event()
        ACCOUNT.set(alice.account_id)
        searches = [
            asyncio.create_task(database.database.read(release.wait, TIMEOUT_S))
            for _ in range(MAX_READS_PER_ACCOUNT + 1)
        ]
        await async_wait_until(lambda: database.database.reads.waiting == 1)
        # Make the download query the node list too. This happens in practice, because the list is only cached for a
        # second.
        gateway.nodes.invalidate_view()
        assert await downloaded(gateway, alice, file.file_id) == FILM
        assert not any(search.done() for search in searches)
        release.set()
        assert all(await asyncio.gather(*searches))

    asyncio.run(work())


def test_stalled_uploads_reserve_only_received_bytes_and_delay_no_others(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        phones = [start_stalled_upload(gateway, alice, f"photo{number}", b"x" * 1000) for number in range(20)]
        await async_wait_until(lambda: gateway.budget.arriving.taken == 20_000)
        assert await upload_and_download(gateway, alice, FILM) == FILM
        assert gateway.budget.to_nodes.waits == 0
        assert await cancel_and_count_outcomes(phones) == {asyncio.CancelledError: 20}
        await gateway.wait_for_free_budget()

    asyncio.run(work())


def test_small_file_transfers_when_chunk_memory_is_exhausted(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        for pool in set(gateway.budget.pools.values()):
            if pool is not gateway.budget.small:
                await pool.take(pool.capacity, "others")
        assert await upload_and_download(gateway, alice, FILM[:4000]) == FILM[:4000]

    asyncio.run(work())


def test_chunks_spool_to_disk_when_memory_is_full_up_to_account_limit(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        budget = gateway.budget
        with await budget.arriving.take(budget.arriving.capacity - CHUNK_BYTES // 2, "others"):
            assert await upload_and_download(gateway, alice, FILM) == FILM
            with await budget.arriving.take(CHUNK_BYTES // 2, "more others"):
                slow = [
                    start_stalled_upload(gateway, alice, f"film{number}", b"x")
                    for number in range(MAX_SPOOLED_PER_SENDER + 3)
                ]
                await async_wait_until(lambda: sum(task.done() for task in slow) == 3)
                assert await cancel_and_count_outcomes(slow) == {
                    TooManySlow: 3,
                    asyncio.CancelledError: MAX_SPOOLED_PER_SENDER,
                }
        await gateway.wait_for_free_budget()

    asyncio.run(work())


@pytest.mark.parametrize(
    ("line", "limits"),
    [
        ("0::/a/b", {"a/b/memory.max": "max", "a/memory.max": "300000000"}),
        ("0::/", {"memory.max": "300000000"}),
        ("4:memory:/docker/1f", {"memory/memory.limit_in_bytes": "300000000"}),
    ],
)
def test_usable_memory_respects_cgroup_limit(tmp_path: Path, line: str, limits: dict[str, str]) -> None:
    assert read_usable_bytes(tmp_path) > 300_000_000
    for name, text in {
        "proc/self/cgroup": line,
        **{f"sys/fs/cgroup/{at}": limit for at, limit in limits.items()},
    }.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert read_usable_bytes(tmp_path) == 300_000_000


def test_budget_scales_with_memory() -> None:
    assert MemoryBudget(5 << 30).to_nodes.capacity == 4 * MemoryBudget(5 << 28).to_nodes.capacity
