"""Retention settings with several gateways, after downtime, and in backups."""

import asyncio

import pytest

from cloudgrpc import config
from cloudgrpc.core import retention
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import PreconditionFailed
from cloudgrpc.gateway.actions.retention import EffectiveSettings, RetentionGuard
from cloudgrpc.gateway.meta.clock.models import Downtime
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.nodes import live_gateways
from cloudgrpc.gateway.meta.retention import losses, settings


class Gateway:
    def __init__(self, database, process_id, **drive):
        self.settings = EffectiveSettings(database.database, config.Config(drive=config.Drive(**drive)))
        self.guard = RetentionGuard(database.database, self.settings, process_id)
        database.run(live_gateways.renew, process_id, "host", DAY_US)
        self.refresh()

    def refresh(self):
        """Return the trash period in effect, and the warnings' codes."""
        asyncio.run(self.guard.refresh())
        return self.settings.config.drive.trash_days, [each.code for each in asyncio.run(self.guard.get_warnings())]


def lower_trash_days(database):
    Gateway(database, "first", trash_days=365)
    database.run(live_gateways.withdraw, "first")
    return Gateway(database, "second")


def test_gateways_that_disagree_use_safer_value_and_warn(database):
    low = Gateway(database, "low")
    assert low.refresh() == (30, [])
    high = Gateway(database, "high", trash_days=365)
    assert low.refresh() == high.refresh() == (365, ["retention_differs"])
    database.run(live_gateways.withdraw, "high")
    assert low.refresh() == (365, ["retention_lowered"])
    Gateway(database, "high again", trash_days=365)
    assert low.refresh() == (365, ["retention_differs"])


def test_lower_value_applies_after_seven_days_of_uptime(database):
    gateway = lower_trash_days(database)
    database.sql(f"UPDATE retention_reduction SET noticed_at = noticed_at - {8 * DAY_US}")
    database.run(lambda: Downtime.create(began_at=now() - 3 * DAY_US, ended_at=now() - DAY_US))
    assert gateway.refresh() == (365, ["retention_lowered"])
    database.sql(f"UPDATE retention_reduction SET noticed_at = noticed_at - {2 * DAY_US}")
    assert gateway.refresh() == (30, [])


@pytest.mark.parametrize("shown", [{"trash_days": ("365", "60")}, {"trash_days": ("90", "30")}, {"other": ("2", "1")}])
def test_confirmation_of_values_that_are_not_waiting_changes_nothing(database, shown):
    gateway = lower_trash_days(database)
    with pytest.raises(PreconditionFailed):
        database.run(settings.confirm, settings.GatewayValues(gateway.settings.configured, "second"), shown, "admin")
    assert gateway.refresh() == (365, ["retention_lowered"])


@pytest.mark.parametrize("setting", retention.SETTINGS, ids=lambda setting: setting.key)
def test_lower_value_deletes_nothing_from_empty_server(database, setting):
    assert database.read(losses.count, setting, 3600 * setting.scale) == 0
