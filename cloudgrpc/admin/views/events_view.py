"""`admin --events`: print past events, newest last."""

from __future__ import annotations

import sys
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.admin.client import Kinds, Start
from cloudgrpc.admin.views import event_text
from cloudgrpc.admin.views.event_text import Weight
from cloudgrpc.errors import UsageWrong
from cloudgrpc.terminal import dates, render

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterable

    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

LINES = 50
LARGEST_ID = 1 << 63

# ANSI style codes.
STYLES = {Weight.GRAVE: "31", Weight.GOOD: "32", Weight.ACTION: "35", Weight.PLAIN: ""}


@dataclass(frozen=True)
class EventsOptions:
    kinds: Kinds
    # Where to start, or None to print only the latest events.
    start: Start | None
    # Maximum number of events to print, or 0 for all.
    lines: int
    is_json: bool


def wanted(args: argparse.Namespace, now: datetime | None = None) -> EventsOptions:
    """Parse this view's command-line options. `now` is the cluster's time, if known. Raises: UsageWrong."""
    if args.lines is not None and args.lines < 0:
        raise UsageWrong(reason="-n must be a whole number (use 0 to show all)")
    start = start_of(args.since, now)
    # With --since, print every event from that point unless -n sets a limit.
    usual = LINES if start is None else 0
    return EventsOptions(kinds_of(args), start, usual if args.lines is None else args.lines, args.json)


def kinds_of(args: argparse.Namespace) -> Kinds:
    return Kinds(tuple(args.type or ()), args.user or "")


def start_of(word: str | None, now: datetime | None = None) -> Start | None:
    """Parse the value of --since, which is either an event ID or a time. Raises: UsageWrong."""
    if not word:
        return None
    if word.isascii() and word.isdigit():
        if int(word) >= LARGEST_ID:
            raise UsageWrong(reason=f"{word} isn't a valid event ID")
        return Start(after_id=int(word))
    return Start(since=dates.start(word, now or datetime.now(UTC)))


def show(client: AdminClient, view: EventsOptions) -> None:
    events = _events(client, view)
    if view.is_json:
        render.print_json_list(map(event_text.facts, events))
        return
    seen = 0
    for event in events:
        seen += 1
        tell(event)
    if not seen:
        print("No events found.")
    elif view.start is None and view.lines == seen:
        print(f"Showing only the latest {view.lines}. Use -n 0 to show all.", file=sys.stderr)


def tell(event: pb.SystemEvent) -> None:
    """Print an event on one line, starting with its ID, which can be passed to --since."""
    line = f"{event.event_id:>7} {event_text.line(event)}"
    print(render.styled(line, STYLES[event_text.weight(event)]), flush=True)


def _events(client: AdminClient, view: EventsOptions) -> Iterable[pb.SystemEvent]:
    if view.start is None and view.lines:
        return client.last_events(view.kinds, view.lines)
    found = client.events(view.kinds, view.start or Start(after_id=0), stop_at_end=True)
    return deque(found, view.lines) if view.lines else found
