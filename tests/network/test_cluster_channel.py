"""Test that a connection failure is diagnosed only once when many concurrent requests fail."""

from __future__ import annotations

import asyncio
import time
from typing import Any

import grpc
import pytest
from grpc.aio import AioRpcError, Metadata

from cloudgrpc.errors import TlsExpected
from cloudgrpc.network import tls_diagnosis
from cloudgrpc.network.cluster_channel import ClusterChannel

pytestmark = pytest.mark.quick

DETAILS = "failed to connect to all addresses; last error: UNAVAILABLE: Socket closed"


def test_many_calls_that_fail_at_once_look_once(monkeypatch: pytest.MonkeyPatch) -> None:
    looks: list[str] = []

    def look(host: str, *_: Any) -> TlsExpected:
        looks.append(host)
        time.sleep(0.05)
        return TlsExpected(address=host)

    monkeypatch.setattr(tls_diagnosis, "diagnose", look)
    failure = AioRpcError(grpc.StatusCode.UNAVAILABLE, Metadata(), Metadata(), DETAILS)

    async def fail() -> None:
        link: ClusterChannel[None] = ClusterChannel("127.0.0.1", 1, lambda _: None)
        try:
            told = [*await asyncio.gather(*(link.why(failure) for _ in range(20))), await link.why(failure)]
        finally:
            await link.close()
        assert all(isinstance(each, TlsExpected) for each in told)

    asyncio.run(fail())
    assert looks == ["127.0.0.1"]
