"""List a user's photos from this day in previous years, and store the days they don't want to be reminded of.

Each day is read as one short timeline page, so the cost depends on the number of years rather than the number of
photos. The preferences are stored on the account, so they apply on every device.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date
from typing import TYPE_CHECKING

from cloudgrpc.core.photos import anniversaries
from cloudgrpc.errors import TooManyHiddenDays
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.photos import media, timeline
from cloudgrpc.gateway.meta.photos.models import HiddenDay, Media
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.file_search import SearchHit
    from cloudgrpc.gateway.meta.files.tree import Principal

# The row of photos is only a reminder, and each thumbnail uses data. The day's other photos can be reached from the
# viewer.
PHOTOS_PER_DAY = 3
MAX_DAYS = 12

# Limited because all hidden days are loaded for every listing and sent in a single response.
MAX_HIDDEN_DAYS = 1000


@dataclass(frozen=True)
class EarlierDay:
    """A day whose anniversary is today, with its latest photos."""

    day: date
    photos: list[SearchHit]


@dataclass(frozen=True)
class OnThisDayPreferences:
    """Whether a user wants to see "On this day" at all, and the days they've hidden, most recent first."""

    is_enabled: bool
    hidden_days: list[date]


@dataclass(frozen=True)
class OnThisDayPreferencesUpdate:
    """An update to `OnThisDayPreferences`. None leaves a field unchanged, so two devices don't undo each other's
    changes.
    """

    is_enabled: bool | None = None
    day_to_hide: date | None = None
    day_to_show: date | None = None


def list_earlier_days(principal: Principal, today: date) -> list[EarlierDay]:
    """Return the most recent days with today's date that have photos in the user's drive and aren't hidden."""
    preferences = get_preferences(principal.account_id)
    if not preferences.is_enabled:
        return []
    first_year, last_year = media.get_year_range(principal.account_id)
    days: list[EarlierDay] = []
    for day in anniversaries.find_earlier_days(today, first_year, last_year):
        since, before = anniversaries.day_bounds(day)

        # Most days have no photos, and one lookup in the date index is much cheaper than fetching an empty page.
        if day in preferences.hidden_days or not _has_media(principal.account_id, since, before):
            continue
        day_filter = PhotoFilter(since=since, before=before, joins_live_photos=True)
        photos, _ = timeline.list_page(principal, day_filter, after=None, limit=PHOTOS_PER_DAY)

        # The index also covers PDFs, previous versions and the trash, which the timeline excludes.
        if photos:
            days.append(EarlierDay(day, photos))
        if len(days) == MAX_DAYS:
            break
    return days


def get_preferences(account_id: str) -> OnThisDayPreferences:
    """Return the account's "On this day" preferences."""
    hidden_days = [date.fromisoformat(day) for day in _list_hidden_days(account_id)]
    return OnThisDayPreferences(is_enabled=_is_enabled(account_id), hidden_days=sorted(hidden_days, reverse=True))


def update_preferences(account_id: str, change: OnThisDayPreferencesUpdate) -> OnThisDayPreferences:
    """Apply a change idempotently and return the updated preferences. Raises: TooManyHiddenDays."""
    # The lock stops concurrent changes from exceeding the limit together.
    tree.lock([account_id])
    if change.is_enabled is not None:
        Account.update(shows_on_this_day=change.is_enabled).where(Account.account_id == account_id).execute()
    if change.day_to_show:
        is_day_to_show = (HiddenDay.account == account_id) & (HiddenDay.day == change.day_to_show.isoformat())
        HiddenDay.delete().where(is_day_to_show).execute()
    if change.day_to_hide:
        HiddenDay.insert(account=account_id, day=change.day_to_hide.isoformat()).on_conflict_ignore().execute()
    preferences = get_preferences(account_id)

    # Raising rolls back the transaction, including the new row.
    if len(preferences.hidden_days) > MAX_HIDDEN_DAYS:
        raise TooManyHiddenDays(most=MAX_HIDDEN_DAYS)
    return preferences


@prepared.exists
def _is_enabled(account_id: str) -> ModelSelect[Account]:
    return Account.select(Account.account_id).where(Account.account_id == account_id, Account.shows_on_this_day)


@prepared.rows(str)
def _list_hidden_days(account_id: str) -> ModelSelect[HiddenDay]:
    return HiddenDay.select(HiddenDay.day).where(HiddenDay.account == account_id)


@prepared.exists
def _has_media(account_id: str, since: int, before: int) -> ModelSelect[Media]:
    is_in_range = (Media.taken_at >= since) & (Media.taken_at < before)
    return Media.select(Media.taken_at).where(Media.account_id == account_id, is_in_range).limit(1)
