"""Show users their photos from this day in previous years, and let them hide days or turn the feature off."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.meta.photos import on_this_day
from cloudgrpc.gateway.meta.photos.on_this_day import OnThisDayPreferencesUpdate

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.photos.on_this_day import EarlierDay, OnThisDayPreferences


class OnThisDayPhotos:
    """The "On this day" feature. Dates use the format "2024-03-15"."""

    def __init__(self, database: Database) -> None:
        self._db = database

    async def list_earlier_days(self, principal: Principal, today: str) -> list[EarlierDay]:
        """Return this day in previous years, with photos. `today` is the user's local date. Raises: InvalidField."""
        return await self._db.read(on_this_day.list_earlier_days, principal, _parse_date(today, "today"))

    async def choices(self, principal: Principal) -> OnThisDayPreferences:
        return await self._db.read(on_this_day.get_preferences, principal.account_id)

    async def update_preferences(
        self, principal: Principal, *, is_enabled: bool | None, hide_day: str, show_day: str
    ) -> OnThisDayPreferences:
        """Update the preferences and return them. None and "" leave a value unchanged.

        Raises: InvalidField, TooManyHiddenDays.
        """
        change = OnThisDayPreferencesUpdate(
            is_enabled=is_enabled,
            day_to_hide=_parse_date(hide_day, "hide_day") if hide_day else None,
            day_to_show=_parse_date(show_day, "show_day") if show_day else None,
        )
        return await self._db.run(on_this_day.update_preferences, principal.account_id, change)


def _parse_date(text: str, field: str) -> date:
    try:
        return date.fromisoformat(text)
    except ValueError as error:
        raise InvalidField(field=field, reason="must be a date, such as 2024-03-15") from error
