"""Test that a connection failure is diagnosed only once when many concurrent requests fail."""

from __future__ import annotations

import asyncio
import time
from typing import Any

import grpc
import pytest
from grpc.aio import AioRpcError, Metadata

from cloudgrpc.common.network import tls_diagnosis
from cloudgrpc.common.network.cluster_channel import ClusterChannel
from cloudgrpc.errors import TlsExpected

pytestmark = pytest.mark.quick

DETAILS = "failed to connect to all addresses; last error: UNAVAILABLE: Socket closed"


def test_concurrent_failures_are_diagnosed_once(monkeypatch: pytest.MonkeyPatch) -> None:
    diagnosed_hosts: list[str] = []

    def look(host: str, *_: Any) -> TlsExpected:
        diagnosed_hosts.append(host)
        time.sleep(0.05)
        return TlsExpected(address=host)

    monkeypatch.setattr(tls_diagnosis, "diagnose", look)
    failure = AioRpcError(grpc.StatusCode.UNAVAILABLE, Metadata(), Metadata(), DETAILS)

    async def fail() -> None:
        link: ClusterChannel[None] = ClusterChannel("127.0.0.1", 1, lambda _: None)
        try:
            errors = [
                *await asyncio.gather(*(link.diagnose_failure(failure) for _ in range(20))),
                await link.diagnose_failure(failure),
            ]
        finally:
            await link.close()
        assert all(isinstance(error, TlsExpected) for error in errors)

    asyncio.run(fail())
    assert diagnosed_hosts == ["127.0.0.1"]
