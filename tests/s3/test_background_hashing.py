"""Test hashing a body while it arrives."""

import asyncio
import threading

import pytest

from cloudgrpc.gateway.actions.s3.background_hashing import MAX_WAITING_BYTES, BackgroundHasher

pytestmark = pytest.mark.quick


def test_slow_hashing_pauses_the_upload_and_keeps_its_pieces_in_order():
    pieces = [memoryview(bytes(size)) for size in (100_000, 1, MAX_WAITING_BYTES, 2)]
    hashed, may_hash = [], threading.Event()

    def digest(group):
        may_hash.wait()
        hashed.extend(map(len, group))

    async def work():
        hasher = BackgroundHasher(digest)
        await hasher.add(pieces[:1])
        await hasher.add(pieces[1:2])
        adding = asyncio.create_task(hasher.add(pieces[2:3]))
        await asyncio.sleep(0)
        was_paused = not adding.done()
        may_hash.set()
        await adding
        await hasher.add(pieces[3:])
        await hasher.finish()
        assert was_paused
        assert hashed == [len(piece) for piece in pieces]

    asyncio.run(work())
