"""Show users their photos from this day in previous years, and let them hide days or turn the feature off."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField
from cloudgrpc.meta.photos import on_this_day
from cloudgrpc.meta.photos.on_this_day import ChoicesChange

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.photos.on_this_day import Choices, EarlierDay


class OnThisDay:
    """The "On this day" feature. Dates use the format "2024-03-15"."""

    def __init__(self, database: Database) -> None:
        self._db = database

    async def earlier_days(self, person: Person, today: str) -> list[EarlierDay]:
        """Return this day in previous years, with photos. `today` is the user's local date. Raises: InvalidField."""
        return await self._db.read(on_this_day.earlier_days, person, _day_of(today, "today"))

    async def choices(self, person: Person) -> Choices:
        return await self._db.read(on_this_day.choices, person.account_id)

    async def choose(self, person: Person, *, is_enabled: bool | None, hide_day: str, show_day: str) -> Choices:
        """Update the preferences and return them. None and "" leave a value unchanged.

        Raises: InvalidField, TooManyHiddenDays.
        """
        change = ChoicesChange(
            is_enabled=is_enabled,
            day_to_hide=_day_of(hide_day, "hide_day") if hide_day else None,
            day_to_show=_day_of(show_day, "show_day") if show_day else None,
        )
        return await self._db.run(on_this_day.choose, person.account_id, change)


def _day_of(text: str, field: str) -> date:
    try:
        return date.fromisoformat(text)
    except ValueError as error:
        raise InvalidField(field=field, reason="must be a date, such as 2024-03-15") from error
