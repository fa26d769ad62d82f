"""`admin --events`: print past events, newest last."""

from __future__ import annotations

import sys
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.client import EventSelection, EventStreamStart
from cloudgrpc.client.admin.views import event_text
from cloudgrpc.client.admin.views.event_text import EventSeverity
from cloudgrpc.client.terminal import dates, render
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterable

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

DEFAULT_LINES = 50
EVENT_ID_LIMIT = 1 << 63

# ANSI style codes.
STYLES = {EventSeverity.GRAVE: "31", EventSeverity.GOOD: "32", EventSeverity.ACTION: "35", EventSeverity.PLAIN: ""}


@dataclass(frozen=True)
class EventsOptions:
    selection: EventSelection
    # Where to start, or None to print only the latest events.
    start: EventStreamStart | None
    # Maximum number of events to print, or 0 for all.
    lines: int
    is_json: bool


def parse_options(args: argparse.Namespace, now: datetime | None = None) -> EventsOptions:
    """Parse this view's command-line options. `now` is the cluster's time, if known. Raises: UsageWrong."""
    if args.lines is not None and args.lines < 0:
        raise UsageWrong(reason="-n must be a whole number (use 0 to show all)")
    start = parse_start(args.since, now)
    # With --since, print every event from that point unless -n sets a limit.
    default = DEFAULT_LINES if start is None else 0
    return EventsOptions(parse_filter(args), start, default if args.lines is None else args.lines, args.json)


def parse_filter(args: argparse.Namespace) -> EventSelection:
    return EventSelection(tuple(args.type or ()), args.user or "")


def parse_start(value: str | None, now: datetime | None = None) -> EventStreamStart | None:
    """Parse the value of --since, which is either an event ID or a time. Raises: UsageWrong."""
    if not value:
        return None
    if value.isascii() and value.isdigit():
        if int(value) >= EVENT_ID_LIMIT:
            raise UsageWrong(reason=f"{value} isn't a valid event ID")
        return EventStreamStart(after_id=int(value))
    return EventStreamStart(since=dates.start(value, now or datetime.now(UTC)))


def show(client: AdminClient, options: EventsOptions) -> None:
    events = _fetch_events(client, options)
    if options.is_json:
        render.print_json_list(map(event_text.to_json, events))
        return
    seen = 0
    for event in events:
        seen += 1
        print_event(event)
    if not seen:
        print("No events found.")
    elif options.start is None and options.lines == seen:
        print(f"Showing only the latest {options.lines}. Use -n 0 to show all.", file=sys.stderr)


def print_event(event: pb.SystemEvent) -> None:
    """Print an event on one line, starting with its ID, which can be passed to --since."""
    line = f"{event.event_id:>7} {event_text.format_line(event)}"
    print(render.styled(line, STYLES[event_text.get_severity(event)]), flush=True)


def _fetch_events(client: AdminClient, options: EventsOptions) -> Iterable[pb.SystemEvent]:
    if options.start is None and options.lines:
        return client.list_recent_events(options.selection, options.lines)
    events = client.events(options.selection, options.start or EventStreamStart(after_id=0), stop_at_end=True)
    return deque(events, options.lines) if options.lines else events
