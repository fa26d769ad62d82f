"""Test that the self-test tells a slow cluster from a stuck one."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import pytest

from cloudgrpc.core.units import SizeFact
from cloudgrpc.errors import PoolPromised, SelfTestFailed
from cloudgrpc.host.demo import self_test

pytestmark = pytest.mark.quick


@pytest.fixture(autouse=True)
def minute_per_poll(monkeypatch):
    sleeps = []
    monkeypatch.setattr(self_test, "time", SimpleNamespace(monotonic=lambda: 60 * len(sleeps), sleep=sleeps.append))


def test_self_test_waits_for_slow_repair():
    missing = list(range(10))
    self_test.wait_until_repaired(missing.pop)
    assert missing == []


def test_self_test_fails_when_repair_stops():
    missing = itertools.chain([9, 8], itertools.repeat(7, 10))
    with pytest.raises(SelfTestFailed, match="7 lost copies"):
        self_test.wait_until_repaired(lambda: next(missing))


def test_self_test_waits_while_new_cluster_looks_full():
    quotas = [1 << 30, 0, None]

    def try_sign_up():
        quota = quotas.pop()
        if quota is None:
            nothing = SizeFact(size_bytes=0)
            raise PoolPromised(needed=nothing, promised=nothing, limit=nothing)
        return quota

    self_test.wait_for_free_storage(try_sign_up)
    assert quotas == []
    with pytest.raises(SelfTestFailed, match="free space"):
        self_test.wait_for_free_storage(lambda: 0)
