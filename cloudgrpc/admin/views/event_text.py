"""Format events as readable lines or JSON data, and classify their severity. No I/O."""

from __future__ import annotations

import json
from datetime import datetime
from enum import Enum
from typing import TYPE_CHECKING

from cloudgrpc.core.event_kinds import KINDS, REFUSAL, Event
from cloudgrpc.terminal.render import printable

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb

    Run = tuple[pb.SystemEvent, int]

MANY = {"chunks.collected", "copy.bad", "copy.made"}
TYPE_LETTERS = 18

# For events triggered with an admin key, `by` is this word followed by the key's name.
OPERATOR = "operator"


class Weight(Enum):
    """An event's severity. The value is the symbol that marks the event, in addition to its colour."""

    GRAVE = "!"
    GOOD = "+"
    ACTION = "*"
    PLAIN = " "


def weight(event: pb.SystemEvent) -> Weight:
    gravity = KINDS.get(event.event_type, Event).gravity
    if gravity == "warning" or event.event_type.startswith(REFUSAL):
        return Weight.GRAVE
    if event.by.partition(" ")[0] == OPERATOR:
        return Weight.ACTION
    return Weight.GOOD if gravity == "good" else Weight.PLAIN


def moment(event: pb.SystemEvent, form: str = "%Y-%m-%d %H:%M:%S") -> str:
    """Format an event's timestamp in the local time zone."""
    return datetime.fromisoformat(event.timestamp).astimezone().strftime(form)


def message(event: pb.SystemEvent) -> str:
    who = event.by.removeprefix(f"{OPERATOR} ")
    by = "" if not who or who in event.message else f" (by {who})"
    return printable(f"{event.message}{by}")


def kind(event: pb.SystemEvent) -> str:
    return printable(event.event_type).ljust(TYPE_LETTERS)


def line(event: pb.SystemEvent) -> str:
    return f"{moment(event)} {weight(event).value} {kind(event)} {message(event)}"


def runs(events: Iterable[pb.SystemEvent], before: Sequence[Run] = ()) -> list[Run]:
    """Merge repeated events into runs. Return each run's last event and its number of events.

    Only the types in `MANY` are merged, because they can occur hundreds of times in a row. All events in a run have the
    same type and node, and an event of another type ends the run.

    To continue from an earlier call, pass its result as `before`.
    """
    merged = list(before)
    for event in events:
        count = 1
        place = _find_run(merged, event) if event.event_type in MANY else None
        if place is not None:
            count += merged.pop(place)[1]
        merged.append((event, count))
    return merged


def _find_run(merged: Sequence[Run], event: pb.SystemEvent) -> int | None:
    """Return the index of the run that `event` continues, or None."""
    for place in range(len(merged) - 1, -1, -1):
        other, _ = merged[place]
        if other.event_type != event.event_type:
            return None
        if other.node_id == event.node_id:
            return place
    return None


def facts(event: pb.SystemEvent) -> dict[str, object]:
    """Return an event as JSON data.

    event_id: increases in stream order.
    at: in UTC.
    by: an email address, "operator" plus the admin key's name, or null if the cluster triggered the event.
    details: extra data that depends on the type.
    user_id, node_id: the account and node that the event is about, or null.
    """
    return {
        "event_id": event.event_id,
        "type": event.event_type,
        "at": event.timestamp,
        "message": event.message,
        "user_id": event.user_id or None,
        "node_id": event.node_id or None,
        "by": event.by or None,
        "details": json.loads(event.details or "{}"),
    }
