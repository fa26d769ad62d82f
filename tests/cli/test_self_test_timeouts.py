"""Test that the self-test tells a slow repair from a stuck one."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import pytest

from cloudgrpc.errors import SelfTestFailed
from cloudgrpc.servers.demo import self_test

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
