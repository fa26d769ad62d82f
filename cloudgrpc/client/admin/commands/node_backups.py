"""`admin backups`: list, create or restore the backups that the gateway stores on the nodes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common, database
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.common.language import tr
from cloudgrpc.core.monitoring.admin_warnings import BackupForged
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import NoBackupFound, NodesTooFew, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Collection

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

NEWEST = "newest"


def build_parser(subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {subcommand}"
    description = "List the restore points on the nodes, create a full backup there, or restore one."
    parser = CommandParser(prog, description, f"{prog}\n{prog} --now\n{prog} --restore {NEWEST}")
    parser.set_defaults(handler=_run)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--now", action="store_true", help="create a full backup first")
    mode.add_argument(
        "--restore",
        metavar="NAME",
        help=f"restore point to load into an empty gateway; use {NEWEST} for the latest",
    )
    parser.add_argument(
        "--lost",
        action="append",
        default=[],
        metavar="NODE",
        help="with --restore: don't wait for a newer backup from this permanently lost node; can be repeated",
    )
    add_yes(parser)
    common.add_json(parser)
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    """List the metadata backups on the nodes (creating one first with --now), or restore a backup.

    In the JSON output, `is_whole` means that the nodes were told to keep every chunk the backup refers to.
    `nodes_suspect` lists nodes with backup data that the gateway didn't write, and `unreadable` counts newer backups
    that none of this gateway's keys can decrypt.
    """
    if args.lost and not args.restore:
        raise UsageWrong(reason="--lost requires --restore")
    listing = client.list_node_backups(make_first=args.now)
    if args.restore:
        _restore(client, listing, args)
    elif args.json:
        keys = ("name", "made_at", "size_bytes", "is_whole", "gap_until", "is_abandoned", "is_undecided", "expires_at")
        backups = [{key: getattr(item, key) for key in keys} | {"nodes": [*item.node_ids]} for item in listing.backups]
        nodes = {"nodes_missing": [*listing.nodes_missing], "nodes_suspect": [*listing.nodes_suspect]}
        render.print_json({"backups": backups, **nodes, "unreadable": listing.unreadable})
        return
    else:
        if listing.backups:
            render.print_table(
                ["Name", "Created", "Size", "Complete", "Nodes"], [_format_row(item) for item in listing.backups]
            )
        else:
            print("No backups found on the nodes that are online.")
        for line in _format_newer_backup_warnings(listing):
            common.print_status(line)
        _print_timeline_advice(listing)
    for backup in listing.backups:
        if backup.gap_until:
            common.print_status(format_gap(backup.made_at, backup.gap_until))
    for node_id in listing.nodes_suspect:
        common.print_status(str(BackupForged(node_id=node_id)))


def _print_timeline_advice(listing: pb.ListNodeBackupsResponse) -> None:
    if any(item.is_undecided for item in listing.backups):
        common.print_status(f"To choose which timeline to continue with, run: {format_command('admin reconcile')}")
    if any(item.expires_at for item in listing.backups):
        common.print_status(f"To bring back another timeline's files, run: {format_command('admin recover-files')}")


def format_gap(made_at: str, gap_until: str) -> str:
    start = render.local_time(made_at)
    end = render.local_time(gap_until)
    return tr(
        "The change log has a gap from {start} to {end}. Only payments and revocations can be restored from that "
        "period.",
        start=start,
        end=end,
    )


def _restore(client: AdminClient, listing: pb.ListNodeBackupsResponse, args: argparse.Namespace) -> None:
    """Restore the named or newest backup from the nodes, after confirmation.

    "newest" is rejected if an even newer backup might exist, in which case the admin must specify a backup by name.
    Unless `is_whole` is set, the nodes may have deleted chunks that the backup refers to.
    """
    terminal.check_can_ask(args)
    chosen = next((item for item in listing.backups if args.restore in {NEWEST, item.name}), None)
    if args.restore == NEWEST:
        _check_is_newest(listing, args.lost)
    # The admin may name a restore point that is no longer listed: the latest one drops off the list as the change log
    # grows. Pass the name on anyway, because the gateway may still be able to find it.
    name = chosen.name if chosen else args.restore
    title = f"Backup from {render.local_time(chosen.made_at)}" if chosen else f"Backup {render.printable(name)}"
    lines = [title, "The gateway must be empty. After the restore, it will be read-only."]
    warnings = []
    if not (chosen and chosen.is_whole):
        warnings.append("Files that have been permanently deleted since this backup may be incomplete.")
    if common.confirm_unless_yes(args, lines, "Restore the backup?", warnings=warnings):
        database.show_restored(client, client.restore_from_nodes(name, args.lost))


def _check_is_newest(listing: pb.ListNodeBackupsResponse, lost_ids: Collection[str]) -> None:
    """Check that the first restore point is definitely the newest. Raises: NoBackupFound, NodesTooFew."""
    if not listing.backups:
        raise NoBackupFound
    first = listing.backups[0]
    if warnings := _format_newer_backup_warnings(listing, lost_ids):
        hint = (
            f"To restore to {render.local_time(first.made_at)}, run: "
            f"{format_command('admin backups --restore', first.name)}"
        )
        raise NodesTooFew.with_message(" ".join([*warnings, hint]))


def _format_newer_backup_warnings(listing: pb.ListNodeBackupsResponse, lost_ids: Collection[str] = ()) -> list[str]:
    """Return the reasons why there might be a newer backup than those listed."""
    awaited_ids = [node_id for node_id in listing.nodes_missing if node_id not in lost_ids]
    missing = f"These nodes aren't responding and may have a newer backup: {', '.join(awaited_ids)}."
    newer_backups = render.count(listing.unreadable, "newer backup")
    unreadable = (
        f"This gateway can't read {newer_backups}, because of damage or a missing master key. If you've replaced that "
        "key, look for a more recent recovery kit."
    )
    return [*([missing] if awaited_ids else []), *([unreadable] if listing.unreadable else [])]


def _format_row(backup: pb.NodeBackupInfo) -> list[str]:
    created = render.local_time(backup.made_at)
    complete = "yes" if backup.is_whole else "unknown"
    if backup.is_undecided:
        created += " (not in this database)"
    elif backup.expires_at:
        created += f" (abandoned, expires {render.local_time(backup.expires_at)})"
    elif backup.is_abandoned:
        # The server is still read-only, so the admin may yet choose this one.
        created += " (other timeline)"
    return [backup.name, created, format_size(backup.size_bytes), complete, ", ".join(backup.node_ids)]
