"""Check that a gateway sees its own change immediately, even if a read that started before the change finishes
later.
"""

from __future__ import annotations

import asyncio
from contextlib import contextmanager

import pytest

from backups.test_restore_mode import mark_restored
from cloudgrpc.config import Config, Upkeep
from cloudgrpc.core.accounts.admin_roles import AdminIdentity, AdminRole
from cloudgrpc.errors import DriveRestored
from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
from nodes.test_certificates_meta import NodeJoinHarness, invite, join
from support.runs.waiting import wait_until

pytestmark = pytest.mark.quick

BOSS = AdminIdentity("boss", AdminRole.OWN)


@contextmanager
def delayed_read(database, reading):
    """Run the query in `reading` before the block, but don't deliver its result until after the block."""
    loop = asyncio.new_event_loop()
    try:
        task = loop.create_task(reading)
        for _ in range(2):  # enough iterations to send the query, but not to receive its result
            loop.call_soon(loop.stop)
            loop.run_forever()
        wait_until(lambda: not any(lane.waiting or lane.busy for lane in database.database.lanes.values()))
        yield
        loop.run_until_complete(task)
    finally:
        loop.close()


def test_reopened_server_accepts_next_upload_despite_stale_read(database):
    mode = RestoreMode(database.database, sells=False, settings=Upkeep())
    mark_restored(database)
    with delayed_read(database, mode.is_paused()):
        asyncio.run(mode.reconcile(BOSS, is_opening=True, force=True))
    asyncio.run(mode.check())


def test_restored_server_rejects_next_upload_despite_stale_read(database):
    mode = RestoreMode(database.database, sells=False, settings=Upkeep())
    with delayed_read(database, mode.is_paused()):
        mark_restored(database)
        mode.invalidate()
    with pytest.raises(DriveRestored):
        asyncio.run(mode.check())


def test_revoked_certificate_is_listed_immediately_despite_stale_read(database, tmp_path):
    joining = NodeJoinHarness(database, tmp_path, has_authority=False).joining
    invite(database)
    join(database, "0a")
    with delayed_read(database, joining.list_revoked_serials()):
        asyncio.run(joining.revoke("boss", "node4"))
    assert asyncio.run(joining.list_revoked_serials()) == ["0a"]


def test_new_site_name_is_shown_immediately_despite_stale_read(database):
    site = SiteAdmin(database.database, Config())
    with delayed_read(database, site.read()):
        asyncio.run(site.change({"name": "Kamer Drive"}, ["name"], [], BOSS))
        asyncio.run(site.read())
    assert asyncio.run(site.get_cached()).name == "Kamer Drive"
