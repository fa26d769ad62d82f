"""`admin reclaim`: immediately free the disk space used by permanently deleted files."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.core.units import format_size
from cloudgrpc.terminal import render
from cloudgrpc.terminal.flags import add_yes
from cloudgrpc.terminal.parser import Parser

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb


def parser_of(subcommand: str) -> Parser:
    prog = f"cloudgrpc admin {subcommand}"
    words = (
        "Free up the disk space used by permanently deleted files now. Earlier backups won't be able to restore them."
    )
    parser = Parser(prog, words, f"{prog} --dry-run\n{prog} --yes")
    parser.set_defaults(handler=_reclaim)
    parser.add_argument(
        "--dry-run", action="store_true", help="only show how much space would be freed and what backups would lose"
    )
    add_yes(parser)
    return parser


def _reclaim(client: AdminClient, args: argparse.Namespace) -> None:
    """Delete unused chunks before their grace period ends, after a dry run that shows the effects.

    These chunks are normally kept so that earlier metadata backups can still restore their files. The trash isn't
    affected. `until_us` limits the deletion to what the dry run showed.
    """
    price = client.reclaim(dry_run=True)
    if not price.disk_bytes:
        print("There's no space to free up.")
        return
    print(f"Permanently deleted files and aborted uploads are still using {_sizes(price)}.")
    print(
        "Once this data is deleted, no earlier backup or database dump can restore those files. Other files aren't "
        "affected."
    )
    for backup in price.backups:
        print(
            f"  The backup from {render.local_time(backup.made_at)} will lose {format_size(backup.lost_bytes)} of "
            "content."
        )
    if not price.backups:
        print("  No backup within the grace period contains these files.")
    if args.dry_run or not common.confirm_unless_yes(args, [], "Delete this data now?"):
        return
    done = client.reclaim(until_us=price.until_us)
    print(f"Freed {_sizes(done, done.waiting_bytes)}.")
    if done.waiting_bytes:
        print(f"Another {format_size(done.waiting_bytes)} will be freed when the nodes that store it respond again.")
    if done.backups:
        print("To create a new backup, run: cloudgrpc admin backup FILE")


def _sizes(price: pb.ReclaimSpaceResponse, waiting_bytes: int = 0) -> str:
    known = f"{format_size(max(0, price.disk_bytes - price.unconfirmed_bytes - waiting_bytes))} on the nodes"
    unconfirmed = f", plus about {format_size(price.unconfirmed_bytes)} that interrupted uploads may have left behind"
    return known + unconfirmed if price.unconfirmed_bytes else known
