"""Format events as readable lines or JSON data, and classify their severity. No I/O."""

from __future__ import annotations

import json
from datetime import datetime
from enum import Enum
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.render import printable
from cloudgrpc.core.event_kinds import KINDS, REJECTION_PREFIX, ClusterEvent

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb

    Run = tuple[pb.SystemEvent, int]

MERGEABLE_TYPES = {"chunks.collected", "copy.bad", "copy.made"}
TYPE_WIDTH = 18

# For events triggered with an admin key, `by` is this word followed by the key's name.
ADMIN_ACTOR = "operator"


class EventSeverity(Enum):
    """An event's severity. The value is the symbol that marks the event, in addition to its colour."""

    GRAVE = "!"
    GOOD = "+"
    ACTION = "*"
    PLAIN = " "


def get_severity(event: pb.SystemEvent) -> EventSeverity:
    gravity = KINDS.get(event.event_type, ClusterEvent).gravity
    if gravity == "warning" or event.event_type.startswith(REJECTION_PREFIX):
        return EventSeverity.GRAVE
    if event.by.partition(" ")[0] == ADMIN_ACTOR:
        return EventSeverity.ACTION
    return EventSeverity.GOOD if gravity == "good" else EventSeverity.PLAIN


def format_time(event: pb.SystemEvent, time_format: str = "%Y-%m-%d %H:%M:%S") -> str:
    """Format an event's timestamp in the local time zone."""
    return datetime.fromisoformat(event.timestamp).astimezone().strftime(time_format)


def format_message(event: pb.SystemEvent) -> str:
    actor = event.by.removeprefix(f"{ADMIN_ACTOR} ")
    by = "" if not actor or actor in event.message else f" (by {actor})"
    return printable(f"{event.message}{by}")


def format_type(event: pb.SystemEvent) -> str:
    return printable(event.event_type).ljust(TYPE_WIDTH)


def format_line(event: pb.SystemEvent) -> str:
    return f"{format_time(event)} {get_severity(event).value} {format_type(event)} {format_message(event)}"


def merge_runs(events: Iterable[pb.SystemEvent], before: Sequence[Run] = ()) -> list[Run]:
    """Merge repeated events into runs. Return each run's last event and its number of events.

    Only the types in `MERGEABLE_TYPES` are merged, because they can occur hundreds of times in a row. All events in a
    run have the same type and node, and an event of another type ends the run.

    To continue from an earlier call, pass its result as `before`.
    """
    merged = list(before)
    for event in events:
        count = 1
        index = _find_run(merged, event) if event.event_type in MERGEABLE_TYPES else None
        if index is not None:
            count += merged.pop(index)[1]
        merged.append((event, count))
    return merged


def _find_run(merged: Sequence[Run], event: pb.SystemEvent) -> int | None:
    """Return the index of the run that `event` continues, or None."""
    for index in range(len(merged) - 1, -1, -1):
        other, _ = merged[index]
        if other.event_type != event.event_type:
            return None
        if other.node_id == event.node_id:
            return index
    return None


def to_json(event: pb.SystemEvent) -> dict[str, object]:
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
