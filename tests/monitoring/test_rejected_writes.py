"""Test when writes that PostgreSQL rejects become a warning."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from cloudgrpc.common.system import clock
from cloudgrpc.gateway.actions.monitoring import rejected_writes
from cloudgrpc.gateway.meta.db import RejectedWrite

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("count", "is_reported"), [(1, False), (2, False), (3, True)])
def test_only_writes_that_keep_failing_are_reported(count, is_reported):
    database: Any = SimpleNamespace(rejected_writes=[RejectedWrite(clock.monotonic(), "disk full")] * count)
    assert bool(asyncio.run(rejected_writes.get_warnings(database))) == is_reported
