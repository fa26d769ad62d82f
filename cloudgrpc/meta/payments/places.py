"""Store the payment numbers as a single row in the site settings.

Anyone who changes the numbers redirects customers' money, so the row records who changed it and when, for use in an
alert. The row is also journalled, so that a restore doesn't bring back a number that the admin has lost.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.payments.places import Place  # noqa: TC001  # msgspec reads the annotation at run time
from cloudgrpc.meta import named_locks
from cloudgrpc.meta.accounts.models import SiteSetting
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.nodes.peers import Visitor

# The row's name.
SETTING = "places"


class PlaceList(msgspec.Struct, frozen=True):
    """The payment numbers, with details of their last change."""

    places: tuple[Place, ...] = ()
    changed_at: int = 0
    operator: str = ""

    @property
    def summary(self) -> str:
        return "; ".join(f"{place.name} {place.number} ({place.holder})" for place in self.places) or "none"


# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(PlaceList)


def stored() -> PlaceList:
    row = SiteSetting.get_or_none(SiteSetting.name == SETTING)
    return _DECODER.decode(row.value) if row else PlaceList()


def current() -> tuple[Place, ...]:
    return stored().places


def replace(places: Sequence[Place], visitor: Visitor, operator: str) -> None:
    """Replace all payment numbers. An identical list changes nothing and triggers no alert."""
    named_locks.lock(SETTING)
    before = stored()
    if tuple(places) == before.places:
        return
    # A replay keeps the newer of two lists, so the timestamp must increase even if the clock went back.
    after = PlaceList(tuple(places), max(now(), before.changed_at + 1), operator)
    _store(after)
    events.record(kinds.PlacesChanged(places=after.summary), visitor=visitor, operator=operator)


def replay(value: str) -> None:
    """Apply the row's value from a journal if it's newer than the one in this database."""
    theirs = _DECODER.decode(value)
    if theirs.changed_at > stored().changed_at:
        _store(theirs)


def _store(place_list: PlaceList) -> None:
    SiteSetting.delete().where(SiteSetting.name == SETTING).execute()
    SiteSetting.create(name=SETTING, value=msgspec.json.encode(place_list).decode())
