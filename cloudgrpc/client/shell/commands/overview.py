"""The shell's overview commands: `storage` shows quota usage and `history` lists recent events."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from cloudgrpc.client import account
from cloudgrpc.client.history import iter_event_pages
from cloudgrpc.client.payments import tiers
from cloudgrpc.client.storage import get_storage_info, get_storage_usage, set_auto_free
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.completion_hints import REMOTE_FOLDER
from cloudgrpc.client.terminal.parser import Command, CommandParser, parse_whole_number
from cloudgrpc.errors import SessionNeeded

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb

DEFAULT_LINES = 20


def _build_storage_parser() -> CommandParser:
    parser = CommandParser(
        "storage",
        "Show how much storage you have and what's using it.",
        "storage\nstorage --json\nstorage --auto-free on",
    )
    help_text = (
        "free up space automatically: if your upload doesn't fit, permanently delete the oldest trash items and "
        "previous versions"
    )
    parser.add_argument("--auto-free", choices=("on", "off"), help=help_text)
    parser.add_argument("--json", action="store_true", help="print as JSON")
    return parser


def _build_history_parser() -> CommandParser:
    parser = CommandParser(
        "history",
        "Show activity in your drive and account, or who changed what in a folder, newest first.",
        """
        history
        history -n 100
        history -n 0 --json     everything, as JSON
        history shared:alice@example.org/trip
        """,
    )
    help_text = "show only changes in this folder, made by anyone"
    REMOTE_FOLDER.apply_to(parser.add_argument("folder", metavar="FOLDER", nargs="?", help=help_text))
    parser.add_argument(
        "-n",
        "--lines",
        metavar="N",
        type=parse_whole_number,
        default=DEFAULT_LINES,
        help=f"number of events to show (default: {DEFAULT_LINES}); 0 for all",
    )
    parser.add_argument("--json", action="store_true", help="print as JSON")
    return parser


class OverviewCommands:
    def __init__(self, session: Callable[[], Session], places: Callable[[], Places]) -> None:
        """`session` is a callable that returns the current session, or raises SessionEnded if no one is signed in."""
        self._session = session
        self._places = places

    def build_commands(self) -> list[Command]:
        return [
            Command("Show how much storage you have and what's using it.", _build_storage_parser(), self._storage),
            Command("Show activity history.", _build_history_parser(), self._history),
        ]

    def _storage(self, args: argparse.Namespace) -> None:
        """Show the quota, how it's used and the purchases that make it up.

        If --auto-free is given, first update that setting. It controls whether the oldest trash items and previous
        versions are deleted when an upload doesn't fit.
        """
        from cloudgrpc.client.shell.files import storage_bar
        from cloudgrpc.client.shell.payments import quota_breakdown

        session = self._session()
        if args.auto_free:
            set_auto_free(session, is_on=args.auto_free == "on")
        info = get_storage_info(session)
        usage = get_storage_usage(session)
        try:
            offer = tiers(session.gateway, session.token)
        except SessionNeeded:
            # Access keys aren't allowed to see payments.
            offer = None
        if args.json:
            render.print_json(storage_bar.to_json(info, usage) | quota_breakdown.to_json(offer))
            return
        storage_bar.show(info, usage)
        if offer:
            quota_breakdown.show(offer)

    def _history(self, args: argparse.Namespace) -> None:
        session = self._session()
        pages = iter_event_pages(
            session, args.lines, self._places().folder(args.folder).entry_id if args.folder else ""
        )
        if args.json:
            render.print_json_list(_event_to_json(entry) for page in pages for entry in page)
        else:
            _print_history(session, pages)


def _print_history(session: Session, pages: Iterator[list[pb.HistoryEntry]]) -> None:
    from cloudgrpc.client.terminal.stream_table import StreamTable

    own_email = account.who_am_i(session).email
    table = StreamTable(["Date", "Activity"])
    for page in pages:
        table.add([(render.local_time(entry.timestamp), _describe_event(entry, own_email)) for entry in page])


def _describe_event(entry: pb.HistoryEntry, own_email: str) -> str:
    if entry.is_by_removed_account:
        return render.printable(f"{entry.message} (by a removed account)")
    author = f"{entry.by_name}, {entry.by_email}" if entry.by_name else entry.by_email
    by = "" if entry.by_email in {"", own_email} else f" (by {author})"
    return render.printable(entry.message + by)


def _event_to_json(entry: pb.HistoryEntry) -> dict[str, object]:
    """Return an event as JSON data.

    time
    type        e.g. "file.uploaded"
    message     a human-readable description
    by          email address of the user who caused the event; null for the cluster or a removed account
    details     an object whose fields depend on the type
    """
    return {
        "time": entry.timestamp,
        "type": entry.event_type,
        "message": entry.message,
        "by": entry.by_email or None,
        "details": json.loads(entry.details or "{}"),
    }
