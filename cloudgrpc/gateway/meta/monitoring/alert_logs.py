"""Store which alerts the admin has been sent, so they aren't repeated after a restart or by another gateway."""

from __future__ import annotations

import msgspec

from cloudgrpc.core.monitoring.alerts import AlertState
from cloudgrpc.gateway.meta.monitoring.models import AlertLog

# Built at import time, because msgspec can crash if two threads make the first use of a type concurrently.
_DECODER = msgspec.json.Decoder(AlertState)


def read(channel: str) -> AlertState:
    row = AlertLog.get_or_none(AlertLog.channel == channel)
    return _DECODER.decode(row.state) if row else AlertState()


def write(channel: str, state: AlertState) -> None:
    text = msgspec.json.encode(state).decode()
    AlertLog.insert(channel=channel, state=text).on_conflict(
        conflict_target=[AlertLog.channel], update={AlertLog.state: text}
    ).execute()
