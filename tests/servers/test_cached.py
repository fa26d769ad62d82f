"""Check that a gateway sees its own change immediately, even if a read that started before the change finishes
later.
"""

from __future__ import annotations

import asyncio
from contextlib import contextmanager

import pytest

from backups.test_restore_mode import restored
from cloudgrpc.actions.accounts.site import SiteAdmin
from cloudgrpc.actions.database.restore_mode import RestoreMode
from cloudgrpc.config import Config
from cloudgrpc.core.accounts.operators import Operator, Role
from cloudgrpc.errors import DriveRestored
from nodes.test_certificates_meta import Office, invite, join
from support.waiting import wait_until

pytestmark = pytest.mark.quick

BOSS = Operator("boss", Role.OWN)


@contextmanager
def overtaken(database, reading):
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


def test_a_drive_that_was_opened_takes_the_next_upload(database):
    mode = RestoreMode(database.database, sells=False, grace_us=0)
    restored(database)
    with overtaken(database, mode.is_paused()):
        asyncio.run(mode.reconcile(BOSS, is_opening=True, force=True))
    asyncio.run(mode.check())


def test_a_drive_that_was_restored_refuses_the_next_upload(database):
    mode = RestoreMode(database.database, sells=False, grace_us=0)
    with overtaken(database, mode.is_paused()):
        restored(database)
        mode.forget()
    with pytest.raises(DriveRestored):
        asyncio.run(mode.check())


def test_a_certificate_that_was_revoked_is_refused_at_the_next_call(database, tmp_path):
    joining = Office(database, tmp_path, has_authority=False).joining
    invite(database)
    join(database, "0a")
    with overtaken(database, joining.revoked()):
        asyncio.run(joining.revoke("boss", "node4"))
    assert asyncio.run(joining.revoked()) == ["0a"]


def test_the_next_page_shows_the_name_that_was_saved(database):
    site = SiteAdmin(database.database, Config())
    with overtaken(database, site.read()):
        asyncio.run(site.change({"name": "Kamer Drive"}, ["name"], [], BOSS))
        asyncio.run(site.read())
    assert asyncio.run(site.for_pages()).name == "Kamer Drive"
