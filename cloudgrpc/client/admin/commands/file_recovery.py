"""`admin recover-files`: bring back the files of abandoned timelines."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.core.monitoring.admin_warnings import TimelineAbandonedWarning
from cloudgrpc.errors import BackupUnreadable, Exit, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin recover-files"
UNREACHABLE = "They may be on a node that's offline, or need a master key that this server doesn't have."


def build_parser(_subcommand: str) -> CommandParser:
    description = """
    Copy files that exist only on an abandoned timeline to a new, private Recovered folder in each owner's drive, even
    if that exceeds their quota. The owners are notified. If you run the command again, only missing files are copied.
    Accounts that were created on that timeline are recreated. Disabled accounts get their files, but stay disabled.

    The server does this by itself once it allows writes, unless you chose an earlier restore point. Files that can't be
    copied stay on the nodes until you use --give-up.

    Exits with code 1 if any files are left on the timeline.
    """
    parser = CommandParser(PROG, description, f"{PROG} --dry-run\n{PROG}")
    parser.set_defaults(handler=_run)
    parser.add_argument("name", metavar="NAME", nargs="?", help="timeline shown by --dry-run (default: all)")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--dry-run", action="store_true", help="only count the files")
    choice.add_argument("--give-up", action="store_true", help="permanently delete the files that haven't been copied")
    add_yes(parser)
    common.add_json(parser)
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> int:
    if not args.dry_run:
        terminal.check_can_ask(args)
    listing = client.list_node_backups(compare_files=True)
    timelines = [timeline for timeline in listing.timelines if args.name in {None, timeline.name}]
    if args.name and not timelines:
        raise UsageWrong(
            reason=(
                f"no online node has the timeline {args.name}; to list them, run: "
                f"{format_command('admin recover-files --dry-run')}"
            )
        )
    lines = [line for timeline in timelines for line in _describe_plan(timeline)]
    if args.give_up:
        return _give_up(client, args, lines + ([] if args.name else _list_warnings(client)))

    results: dict[str, Sequence[pb.RecoveredDrive]] = {}
    is_unfinished = False
    if timelines and not args.dry_run:
        if not common.confirm_unless_yes(args, [], "Copy these files to their owners' drives?", warnings=lines):
            return Exit.OK
        results, lines, is_unfinished = _recover_all(client, timelines)
    # The warning also covers timelines that are only on offline nodes, or can't be decrypted.
    warnings = _list_warnings(client)
    if warnings and not (args.name or is_unfinished or (args.dry_run and timelines)):
        lines += [*warnings, UNREACHABLE]
        is_unfinished = not args.dry_run
    if is_unfinished:
        lines.append(f"If the rest can't be recovered, run: {format_command('admin recover-files --give-up')}")
    if args.json:
        has_uncopied = any(
            item.files_only_there or item.is_partial for item in listing.timelines if item.name not in results
        )
        details = [_to_json(item, results.get(item.name, ())) for item in timelines]
        render.print_json({"is_complete": not (is_unfinished or has_uncopied or warnings), "timelines": details})
    else:
        for line in lines or ["No abandoned timelines were found on the nodes that are online."]:
            common.print_status(line)
    return Exit.FAILED if is_unfinished else Exit.OK


def _recover_all(
    client: AdminClient, timelines: Sequence[pb.TimelineInfo]
) -> tuple[dict[str, Sequence[pb.RecoveredDrive]], list[str], bool]:
    """Return the results by timeline, their description, and whether any files may be left."""
    results = {}
    lines: list[str] = []
    is_unfinished = False
    for timeline in timelines:
        try:
            drives = results[timeline.name] = _recover(client, timeline)
        except BackupUnreadable as error:
            lines += [f"Timeline {timeline.name}: {error}", f"  To save what's readable: {_export_command(timeline)}"]
            is_unfinished = True
        else:
            lines += _describe_result(timeline, drives)
            is_unfinished |= timeline.is_partial or any(drive.files_left for drive in drives)
    return results, lines, is_unfinished


def _give_up(client: AdminClient, args: argparse.Namespace, lines: list[str]) -> int:
    if common.confirm_unless_yes(args, [], "Permanently delete the files that haven't been copied?", warnings=lines):
        client.give_up_files(args.name or "")
        if args.json:
            render.print_json({"is_given_up": True})
        else:
            common.print_status("Any files that weren't copied will be deleted from the nodes.")
    return Exit.OK


def _list_warnings(client: AdminClient) -> list[str]:
    return [warning.title for warning in client.status().concerns if warning.kind == TimelineAbandonedWarning.code]


def _recover(client: AdminClient, timeline: pb.TimelineInfo) -> Sequence[pb.RecoveredDrive]:
    line = terminal.ProgressLine()
    drives: Sequence[pb.RecoveredDrive] = ()
    try:
        for drives in client.recover_files(timeline.name):
            done = sum(drive.files_recovered for drive in drives)
            line.update(f"Files recovered: {done:,} of {timeline.files_only_there:,}")
    finally:
        line.end()
    return drives


def _describe_plan(timeline: pb.TimelineInfo) -> Iterator[str]:
    files = render.count(timeline.files_only_there, "missing file")
    yield f"Timeline {timeline.name}, last changed {render.local_time(timeline.made_at)}: {files}"
    if timeline.files_copied:
        yield f"  Already copied to Recovered folders: {render.count(timeline.files_copied, 'file')}"
    for email, count in sorted(timeline.files_by_owner.items()):
        yield f"  {email}: {render.count(count, 'file')}"
    yield from _describe_doubts(timeline)


def _describe_result(timeline: pb.TimelineInfo, drives: Sequence[pb.RecoveredDrive]) -> Iterator[str]:
    total = sum(drive.files_recovered for drive in drives)
    yield f"Recovered {render.count(total, 'file')} from timeline {timeline.name}."
    for drive in drives:
        if drive.files_recovered:
            yield f"  {drive.email}: {render.count(drive.files_recovered, 'file')} recovered"
        if drive.files_left:
            reason = "The account was removed, or another account has its email address."
            if drive.error:
                reason = f"{drive.error} Fix this and try again, or export them."
            yield f"  {drive.email}: {render.count(drive.files_left, 'file')} not recovered. {reason}"
            command = f"{_export_command(timeline)} --user {shlex.quote(drive.email)}"
            deadline = f" before {render.local_time(timeline.expires_at)}" if timeline.expires_at else ""
            yield f"    To export them, run this{deadline}: {command}"
    yield from _describe_doubts(timeline)


def _describe_doubts(timeline: pb.TimelineInfo) -> Iterator[str]:
    if timeline.is_partial:
        yield "  Part of this timeline can't be read, so it may have more files."
    if timeline.nodes_missing:
        yield f"  These nodes aren't responding and may have more files: {', '.join(timeline.nodes_missing)}."


def _export_command(timeline: pb.TimelineInfo) -> str:
    return format_command("export FOLDER --restore-point", timeline.name)


def _to_json(timeline: pb.TimelineInfo, drives: Sequence[pb.RecoveredDrive]) -> dict[str, object]:
    keys = ("name", "made_at", "files_only_there", "files_only_here", "is_partial", "is_alternative", "revokes_keys")
    drive_keys = ("email", "files_recovered", "files_left", "error")
    return {key: getattr(timeline, key) for key in keys} | {
        "expires_at": timeline.expires_at or None,
        "is_kept": timeline.is_kept,
        "files_copied": timeline.files_copied,
        "files_by_owner": dict(timeline.files_by_owner),
        "nodes_missing": list(timeline.nodes_missing),
        "drives": [{key: getattr(drive, key) for key in drive_keys} for drive in drives],
    }
