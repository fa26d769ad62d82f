"""`admin reclaim`: immediately free the disk space used by permanently deleted files."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

UNRESTORABLE_WARNING = (
    "Once this data is deleted, no earlier backup or database dump can restore those files. Other files aren't "
    "affected."
)


def build_parser(subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {subcommand}"
    description = (
        "Free up the disk space used by permanently deleted files now. Earlier backups won't be able to restore them."
    )
    parser = CommandParser(prog, description, f"{prog} --dry-run\n{prog} --yes")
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
    preview = client.reclaim(dry_run=True)
    if not preview.disk_bytes:
        print("There's no space to free up.")
        return
    print(f"Permanently deleted files and aborted uploads are still using {_format_sizes(preview)}.")
    warnings = [UNRESTORABLE_WARNING]
    for backup in preview.backups:
        warnings.append(
            f"  The backup from {render.local_time(backup.made_at)} will lose {format_size(backup.lost_bytes)} of "
            "content."
        )
    if not preview.backups:
        warnings.append("  No backup within the grace period contains these files.")
    if args.dry_run:
        print(*warnings, sep="\n")
        return
    if not common.confirm_unless_yes(args, [], "Delete this data now?", warnings=warnings):
        return
    result = client.reclaim(until_us=preview.until_us)
    print(f"Freed {_format_sizes(result, result.waiting_bytes)}.")
    if result.waiting_bytes:
        print(f"Another {format_size(result.waiting_bytes)} will be freed when the nodes that store it respond again.")
    if result.backups:
        common.print_status(f"To create a new backup, run: {format_command('admin backup FILE')}")


def _format_sizes(reply: pb.ReclaimSpaceResponse, waiting_bytes: int = 0) -> str:
    known = f"{format_size(max(0, reply.disk_bytes - reply.unconfirmed_bytes - waiting_bytes))} on the nodes"
    unconfirmed = f", plus about {format_size(reply.unconfirmed_bytes)} that interrupted uploads may have left behind"
    return known + unconfirmed if reply.unconfirmed_bytes else known
