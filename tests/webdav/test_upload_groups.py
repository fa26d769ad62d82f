"""A sender's upload groups overlap when the nodes are slow, but uploads of one file keep their order."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any, cast

import pytest

from cloudgrpc.gateway.actions.transfers.small_uploads import SmallFile
from cloudgrpc.gateway.actions.transfers.upload_groups import MAX_OVERLAPPING_GROUPS, OVERLAP_AFTER_S, UploadGroups
from support.processes.program import PATIENCE_S

pytestmark = pytest.mark.quick


class SlowUploads:
    """Stands in for `SmallUploads`. A group only ends when the test ends it."""

    def __init__(self) -> None:
        self.groups = UploadGroups(cast("Any", self))
        self.started: asyncio.Queue[tuple[list[bytes], asyncio.Event]] = asyncio.Queue()

    async def upload(self, _account_id: str, files: list[SmallFile]) -> list[bytes]:
        contents, end = [file.content for file in files], asyncio.Event()
        self.started.put_nowait((contents, end))
        await end.wait()
        return contents

    def send(self, name: str, content: bytes = b"") -> asyncio.Task[Any]:
        return asyncio.create_task(self.groups.upload(SmallFile(make_request(name), content)))

    async def next_group(self) -> tuple[list[bytes], asyncio.Event]:
        return await asyncio.wait_for(self.started.get(), PATIENCE_S)

    async def assert_no_group_starts(self) -> None:
        await asyncio.sleep(3 * OVERLAP_AFTER_S)
        assert self.started.empty()


def make_request(name: str) -> Any:
    return SimpleNamespace(principal=SimpleNamespace(account_id="alice", key=None), parent_id="folder", name=name)


def test_slow_groups_overlap_up_to_limit() -> None:
    async def scenario() -> None:
        uploads = SlowUploads()
        sent, ends = [], []
        for number in range(MAX_OVERLAPPING_GROUPS):
            sent.append(uploads.send(str(number), bytes([number])))
            ends.append((await uploads.next_group())[1])
        sent.append(uploads.send("last", b"last"))
        await uploads.assert_no_group_starts()
        ends[1].set()
        assert await sent[1] == b"\1"
        ends.append((await uploads.next_group())[1])
        for end in ends:
            end.set()
        assert (await asyncio.gather(*sent))[-1] == b"last"

    asyncio.run(scenario())


def test_retry_waits_for_abandoned_first_attempt() -> None:
    async def scenario() -> None:
        uploads = SlowUploads()
        first = uploads.send("caf\u00e9.txt", b"old")
        _, end_first = await uploads.next_group()
        first.cancel()
        other = uploads.send("other.txt")
        _, end_other = await uploads.next_group()
        retry = uploads.send("cafe\u0301.txt", b"new")
        large_retry = asyncio.create_task(uploads.groups.wait_for_earlier(make_request("caf\u00e9.txt")))
        end_other.set()
        await other
        await uploads.assert_no_group_starts()
        end_first.set()
        contents, end_retry = await uploads.next_group()
        assert contents == [b"new"]
        assert not large_retry.done()
        end_retry.set()
        await asyncio.gather(retry, large_retry)

    asyncio.run(scenario())


def test_group_is_capped_by_bytes() -> None:
    async def scenario() -> None:
        uploads = SlowUploads()
        sent = [uploads.send(str(number), bytes(250_000)) for number in range(10)]
        for file_count in (8, 2):
            contents, end = await uploads.next_group()
            assert len(contents) == file_count
            end.set()
        await asyncio.gather(*sent)

    asyncio.run(scenario())
