"""Test that describing a large folder leaves the event loop to other users' requests."""

import asyncio

import pytest

from cloudgrpc.gateway.api.webdav import bodies
from cloudgrpc.gateway.api.webdav.methods import DavMethods
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from cloudgrpc.gateway.meta.webdav.read_operations import DavResource

pytestmark = pytest.mark.quick

ENTRY_COUNT = 1000


def test_listing_lets_other_requests_run_every_few_entries():
    services = dict.fromkeys(("zip_route", "downloads", "listing_guard", "failed_uploads"))
    methods = DavMethods(None, None, None, None, None, **services, public_url="")
    resources = [DavResource((str(number),)) for number in range(ENTRY_COUNT)]

    async def count_turns():
        listing = asyncio.create_task(methods.describe(DavRequest(None, ()), resources, bodies.parse_propfind(b"")))
        turn_count = 0
        while not listing.done():
            turn_count += 1
            await asyncio.sleep(0)
        assert listing.result().count("</d:response>") == ENTRY_COUNT
        return turn_count

    assert asyncio.run(count_turns()) >= ENTRY_COUNT / 20
