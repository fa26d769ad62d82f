"""`admin --monitor`: print new events as they happen, until Ctrl-C. Reconnects if the gateway restarts."""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.client import EventStreamStart
from cloudgrpc.client.admin.feed import follow
from cloudgrpc.client.admin.views import event_text, events_view
from cloudgrpc.client.terminal import render

if TYPE_CHECKING:
    import argparse
    from datetime import datetime

    from cloudgrpc.client.admin.client import AdminClient, EventSelection
    from cloudgrpc.errors import CloudError


@dataclass(frozen=True)
class MonitorOptions:
    selection: EventSelection
    # Where to start, or None to print only new events.
    start: EventStreamStart | None
    is_json: bool


def parse_options(args: argparse.Namespace, now: datetime | None = None) -> MonitorOptions:
    """Parse this view's command-line options. `now` is the cluster's time, if known. Raises: UsageWrong."""
    return MonitorOptions(events_view.parse_filter(args), events_view.parse_start(args.since, now), args.json)


def show(client: AdminClient, options: MonitorOptions) -> None:
    """Print events until interrupted.

    With --json, each event is one line of JSON, with the fields from `event_text.to_json`.
    """
    newest = client.status().last_event_id
    start = options.start or EventStreamStart(after_id=newest)
    if not options.is_json and options.start is None:
        print(f"Waiting for events from {client.address}. Press Ctrl-C to stop.", file=sys.stderr)
    for event in follow(client, options.selection, start, _print_connection_status):
        if options.is_json:
            print(json.dumps(event_text.to_json(event)), flush=True)
        else:
            events_view.print_event(event)


def _print_connection_status(error: CloudError | None) -> None:
    if error is None:
        print("Reconnected. Showing events since the connection was lost.", file=sys.stderr)
    else:
        print(render.printable(f"{error} Retrying until the gateway responds."), file=sys.stderr)
