"""Store the payment numbers as a single row in the site settings.

Anyone who changes the numbers redirects customers' money, so the row records who changed it and when, for use in an
alert. The row is also journalled, so that a restore doesn't bring back a number that the admin has lost.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.payments.payment_numbers import PaymentNumber  # noqa: TC001  # msgspec reads the annotation at run time
from cloudgrpc.gateway.meta import named_locks
from cloudgrpc.gateway.meta.accounts.models import SiteSetting
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.nodes.peers import PeerInfo

# The row's name.
SETTING = "places"


class PaymentNumberList(msgspec.Struct, frozen=True):
    """The payment numbers, with details of their last change."""

    places: tuple[PaymentNumber, ...] = ()
    changed_at: int = 0
    operator: str = ""

    @property
    def summary(self) -> str:
        return (
            "; ".join(
                f"{payment_number.name} {payment_number.number} ({payment_number.holder})"
                for payment_number in self.places
            )
            or "none"
        )


# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(PaymentNumberList)


def load() -> PaymentNumberList:
    row = SiteSetting.get_or_none(SiteSetting.name == SETTING)
    return _DECODER.decode(row.value) if row else PaymentNumberList()


def get_current() -> tuple[PaymentNumber, ...]:
    return load().places


def replace(numbers: Sequence[PaymentNumber], peer: PeerInfo, operator: str) -> None:
    """Replace all payment numbers. An identical list changes nothing and triggers no alert."""
    named_locks.lock(SETTING)
    before = load()
    if tuple(numbers) == before.places:
        return
    # A replay keeps the newer of two lists, so the timestamp must increase even if the clock went back.
    after = PaymentNumberList(tuple(numbers), max(now(), before.changed_at + 1), operator)
    _store(after)
    events.record(kinds.PaymentNumbersChanged(places=after.summary), peer=peer, operator=operator)


def replay(value: str) -> None:
    """Apply the row's value from a journal if it's newer than the one in this database."""
    replayed = _DECODER.decode(value)
    if replayed.changed_at > load().changed_at:
        _store(replayed)


def _store(number_list: PaymentNumberList) -> None:
    SiteSetting.delete().where(SiteSetting.name == SETTING).execute()
    SiteSetting.create(name=SETTING, value=msgspec.json.encode(number_list).decode())
