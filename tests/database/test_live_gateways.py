"""Tests for what a gateway learns about other gateways from their shared database."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import SchemaNewer
from cloudgrpc.gateway.meta.nodes import live_gateways
from cloudgrpc.gateway.process.schema_watch import watch_schema
from support.processes.program import PATIENCE_S

if TYPE_CHECKING:
    from support.metadata.meta_database import Meta

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.lengthy]

HOUR_US = 3600 * 10**6


def test_crashed_and_stopping_gateways_do_not_count_as_serving(database: Meta) -> None:
    database.run(live_gateways.renew, "0", "crashed", -HOUR_US)
    assert database.run(live_gateways.renew, "1", "first", HOUR_US) == set()
    assert database.run(live_gateways.renew, "2", "second", HOUR_US) == {"first"}
    assert database.run(live_gateways.withdraw, "1") == {"second"}
    assert database.run(live_gateways.withdraw, "2") == set()
    assert not database.rows("SELECT 1 FROM lease WHERE holder = 'crashed'")


def test_schema_watch_fails_after_newer_gateway_migrates(database: Meta) -> None:
    ((last,),) = database.rows("SELECT max(name) FROM schema_step")
    database.sql(f"UPDATE schema_step SET name = '9999_future' WHERE name = '{last}'")
    try:
        with pytest.raises(SchemaNewer):
            asyncio.run(asyncio.wait_for(watch_schema(database.database), PATIENCE_S))
    finally:
        database.sql(f"UPDATE schema_step SET name = '{last}' WHERE name = '9999_future'")
