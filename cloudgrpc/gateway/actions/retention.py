"""Give the whole gateway the settings in effect, and warn about lower retention values that are waiting."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec import structs

from cloudgrpc.config.settings import DEFAULT_DAILY_LINK_MB
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, RetentionDiffers, RetentionLowerWaiting
from cloudgrpc.core.retention import SETTINGS
from cloudgrpc.gateway.meta import open_defaults
from cloudgrpc.gateway.meta.retention import losses, settings

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.retention.settings import SettingReview


class EffectiveSettings:
    """The source of the gateway's settings.

    `config` is a copy of the configuration whose retention settings and link limit are changed in place. Components
    must therefore keep their section and read these settings when they need them, instead of copying a value in their
    constructor.
    """

    def __init__(self, database: Database, configured: Config) -> None:
        self._db = database
        self.configured = {
            each: each.to_stored(getattr(getattr(configured, each.section), each.key)) for each in SETTINGS
        }
        sections = {each.section: structs.replace(getattr(configured, each.section)) for each in SETTINGS}
        self._has_default_link_limit = configured.links.daily_mb < 0 and configured.is_reachable
        links = structs.replace(configured.links, daily_mb=max(configured.links.daily_mb, 0))
        self.config = structs.replace(configured, links=links, **sections)

    async def load(self) -> None:
        """Bring `config` up to date with the database. Raises: DatabaseUnavailable."""
        stored = await self._db.quick_read(settings.get_values)
        for setting, own_value in self.configured.items():
            # A higher value of our own applies even before it's stored, for example while the disk is full.
            value = max(own_value, stored.get(setting, own_value))
            structs.force_setattr(getattr(self.config, setting.section), setting.key, setting.to_configured(value))
        if self._has_default_link_limit:
            is_unlimited = await self._db.quick_read(open_defaults.are_kept)
            structs.force_setattr(self.config.links, "daily_mb", 0 if is_unlimited else DEFAULT_DAILY_LINK_MB)


@dataclass(frozen=True)
class SettingReport:
    review: SettingReview
    # At most how many items the waiting value would delete now. See `losses.count`.
    loss_count: int


class RetentionGuard:
    """Delays lower retention settings. `process_id` is "" if the database only supports one gateway."""

    def __init__(self, database: Database, effective: EffectiveSettings, process_id: str) -> None:
        self._db = database
        self._effective = effective
        self._gateway = settings.GatewayValues(effective.configured, process_id)

    async def refresh(self) -> None:
        """Store any change that is due, and load the values in effect. Raises: DatabaseUnavailable."""
        try:
            if not await self._db.quick_read(settings.is_up_to_date, self._gateway):
                await self._db.run(settings.update, self._gateway)
        finally:
            await self._effective.load()

    async def report(self) -> list[SettingReport]:
        """Return each setting's state, and what its lower value would delete."""
        reports = []
        for review in await self._db.read(settings.review, self._gateway):
            reduction = review.decided.reduction
            loss_count = await self._db.read(losses.count, review.setting, reduction.value) if reduction else 0
            reports.append(SettingReport(review, loss_count))
        return reports

    async def confirm(self, admin: AdminIdentity, shown: Mapping[str, tuple[str, str]]) -> None:
        """Apply the lower values that the admin has reviewed. Raises: see `settings.confirm`."""
        await self._db.run(settings.confirm, self._gateway, shown, admin.name)
        await self._effective.load()

    async def get_warnings(self) -> list[AdminWarning]:
        warnings: list[AdminWarning] = []
        for review in await self._db.quick_read(settings.review, self._gateway):
            setting = review.setting
            value = setting.format(review.decided.value)
            if reduction := review.decided.reduction:
                lower = setting.format(reduction.value)
                warnings.append(
                    RetentionLowerWaiting(
                        setting=setting.key, value=value, lower=lower, applies_at=reduction.applies_at
                    )
                )
            if len(review.configured) > 1:
                values = ", ".join(map(setting.format, review.configured))
                warnings.append(RetentionDiffers(setting=setting.key, value=value, values=values))
        return warnings
