"""Test that `release_frames` doesn't break other tasks that received the same exception.

A failed transaction raises the same exception in every task of its batch, and the RPC that releases its traceback is
only one of those tasks.
"""

from __future__ import annotations

import asyncio
import weakref

import pytest

from cloudgrpc.common.servers.interceptors import release_frames

pytestmark = pytest.mark.quick


class FakeRequest:
    pass


def test_background_task_continues_after_rpc_releases_shared_error() -> None:
    async def story() -> list[str]:
        done = []
        error = OSError("the disk is full")
        has_failed = asyncio.Event()
        may_continue = asyncio.Event()

        async def alert() -> None:
            try:
                raise error
            except OSError:
                has_failed.set()
            await may_continue.wait()
            done.append("told the operator")

        task = asyncio.create_task(alert())
        await has_failed.wait()
        release_frames(error)
        may_continue.set()
        await asyncio.wait([task], timeout=10)
        return done

    assert asyncio.run(story()) == ["told the operator"]


def test_a_released_error_no_longer_keeps_the_request_in_memory() -> None:
    def refuse(request: FakeRequest) -> None:
        raise ValueError(type(request).__name__)

    def handle(request: FakeRequest) -> None:
        try:
            refuse(request)
        except ValueError as cause:
            raise RuntimeError from cause

    request = FakeRequest()
    alive = weakref.ref(request)
    try:
        handle(request)
    except RuntimeError as error:
        kept = error
    del request
    assert alive() is not None
    release_frames(kept)
    assert alive() is None
