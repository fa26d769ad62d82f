"""`admin search-index`: show how far content search has got, and start reading existing files from remote storage."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.core.search.readable_files import SCANNED_PAGES_PER_DAY
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient


def build_parser(subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {subcommand}"
    description = (
        "Show how many files have been read for content search. Existing files that would have to be downloaded "
        "from remote nodes or object stores are only read once you start it."
    )
    parser = CommandParser(prog, description, f"{prog}\n{prog} --start")
    parser.set_defaults(handler=_run)
    parser.add_argument("--start", action="store_true", help="download and read the existing files that are waiting")
    add_yes(parser)
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    progress = client.get_search_index()
    if not progress.is_enabled:
        print("Content search is turned off. To turn it on, set [search] contents = true and restart the gateway.")
        return
    print(f"Files read: {progress.read_files:,}")
    print(f"Files still to read: {progress.pending_files:,}")
    if progress.waiting_scans:
        print(f"Scans still to read: {progress.waiting_scans:,}")
        if progress.has_ocr:
            print(f"Up to {SCANNED_PAGES_PER_DAY} scanned pages are read for each account per day.")
        else:
            print(f"Reading scans needs tesseract. To see what's missing, run: {format_command('doctor')}")
    if not progress.waiting_files:
        if args.start:
            print("No files are waiting to be downloaded.")
        return
    print(f"Files waiting for you: {progress.waiting_files:,}")
    print(f"Reading them will download up to {format_size(progress.waiting_bytes)} from remote nodes or object stores.")
    if not args.start:
        print(f"To start, run: {format_command('admin search-index --start')}")
    elif common.confirm_unless_yes(args, [], "Download and read these files?"):
        client.start_search_downloads()
        print("The files will be read in the background.")
