"""`admin check`, `backup`, `restore` and `reconcile`: check the metadata against the nodes, back it up and
restore it.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.languages import placeholders
from cloudgrpc.client.admin.commands import backup_file, common, restored_access
from cloudgrpc.client.admin.views import node_text, status_text
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.progress_bar import show_progress
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import DriveReplaced, Exit, Unexpected, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

CHECK = "check"
BACKUP = "backup"
RESTORE = "restore"
RECONCILE = "reconcile"
PROGRESS = "progress"
# The maximum number of chunks that `check` lists for each level that the cluster resolves automatically. The summary
# still counts them all.
MAX_LISTED_CHUNKS = {"note": 0, "missing": 10}
LABEL_WIDTH = 14
# How long `reconcile --open` waits. Listing a large disk is slow, but Campay either responds quickly or is down.
NODE_CHECK_TIMEOUT_S = 3600
PAYMENT_CHECK_TIMEOUT_S = 60
CHECK_POLL_S = 2
SECRETS_REMINDER = """The backup doesn't include secrets. Without master.key, files can't be read, and
without cluster.key, nodes can't join. Keep one of these away from the server:
  a recovery code: {cloudgrpc:secrets code}
  a recovery kit:  {cloudgrpc:secrets backup FILE}
Neither includes files that your settings refer to, such as a password_file."""

BOTH_SIDES_KEPT = (
    "Payments and revocations from both sides will be kept. Once you allow writes, the other side's files will be "
    "copied to a Recovered folder in each owner's drive."
)
KEYS_WARNING = (
    "Part of the change log can't be read, so --use-nodes will revoke all access keys, passkeys and sign-in provider "
    "links."
)
KEYS_REVOKED = "Access keys, passkeys and sign-in provider links weren't restored. Users must connect their apps again."


def build_parser(subcommand: str) -> CommandParser:
    parsers = {
        CHECK: _check_parser,
        BACKUP: _build_backup_parser,
        RESTORE: _restore_parser,
        RECONCILE: _reconcile_parser,
    }
    return parsers[subcommand]()


def _check_parser() -> CommandParser:
    prog = f"cloudgrpc admin {CHECK}"
    description = """
    Compare the metadata with the chunks on the nodes. Missing copies are queued for repair, and lost files are marked
    as damaged.

    Exit codes: 0 no problems, 3 copies are missing, 4 data is lost, 1 the metadata is inconsistent or
    a node didn't respond.
    """
    parser = CommandParser(prog, description, f"{prog}\n{prog} --json")
    parser.set_defaults(handler=_check)
    parser.add_argument("-v", "--verbose", action="store_true", help="list every unused file and missing copy")
    common.add_json(parser)
    return parser


def _build_backup_parser() -> CommandParser:
    prog = f"cloudgrpc admin {BACKUP}"
    description = (
        "Save a snapshot of the metadata to a file, without downtime. The chunks on the nodes aren't included."
    )
    parser = CommandParser(
        prog,
        f"{description}\n\n{placeholders.fill(SECRETS_REMINDER, {})}",
        f"{prog} drive-2026-12-31.backup\n{prog} --force newest.backup",
    )
    parser.set_defaults(handler=_back_up)
    parser.add_argument(
        "file", metavar="FILE", type=Path, help="file to create on this computer; only you will be able to read it"
    )
    parser.add_argument("--force", action="store_true", help="replace FILE if it exists")
    # Backups don't need confirmation, but accept --yes anyway so that scripts can pass it to every subcommand.
    parser.add_argument("--yes", action="store_true", help=argparse.SUPPRESS)
    return parser


def _restore_parser() -> CommandParser:
    prog = f"cloudgrpc admin {RESTORE}"
    description = """
    Restore a backup to an empty gateway. Everyone will be signed out, and the gateway will be read-only until you
    reopen it with reconcile. You need the secrets and nodes that go with the backup.
    """
    parser = CommandParser(prog, description, f"{prog} drive-2026-12-31.backup")
    parser.set_defaults(handler=_restore)
    parser.add_argument("file", metavar="FILE", type=Path, help="file created by cloudgrpc admin backup")
    add_yes(parser)
    return parser


def _reconcile_parser() -> CommandParser:
    prog = f"cloudgrpc admin {RECONCILE}"
    description = """
    Show how many nodes and payments have been checked after a restore. Use --open to allow writes again.

    If the nodes have changes that the database lacks, continue with their state (--use-nodes) or with this database
    (--open). Either way, the other side's files are then copied to a Recovered folder in each owner's drive.
    """
    parser = CommandParser(prog, description, f"{prog}\n{prog} --open --yes\n{prog} --use-nodes")
    parser.set_defaults(handler=_reconcile)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--open", action="store_true", help="wait for the checks, then allow writes again")
    choice.add_argument("--use-nodes", action="store_true", help="replace the database with the state on the nodes")
    parser.add_argument(
        "--lost",
        action="append",
        default=[],
        metavar="NODE",
        help="with --use-nodes: continue without this permanently lost node; can be repeated",
    )
    parser.add_argument(
        "--force", action="store_true", help="with --open: continue even if the checks haven't finished"
    )
    add_yes(parser)
    common.add_json(parser)
    return parser


# Check


def _check(client: AdminClient, args: argparse.Namespace) -> int:
    """Print the gateway's findings as they arrive, followed by a summary, and return the exit code.

    Routine findings concern individual chunks that the cluster repairs or deletes automatically. The summary counts
    them all, so without --verbose, `MAX_LISTED_CHUNKS` limits how many are printed for each level.
    """
    line = terminal.ProgressLine()
    findings: list[dict[str, str]] = []
    summary = None
    routine = Counter[str]()
    try:
        for reply in client.check():
            if reply.HasField("summary"):
                summary = reply.summary
            if reply.level == PROGRESS:
                line.update(reply.message)
            elif reply.level:
                line.end()
                findings.append({"level": reply.level, "subject": reply.subject, "message": reply.message})
                is_routine = (
                    reply.level in MAX_LISTED_CHUNKS and reply.subject.startswith("chunk ") and not args.verbose
                )
                if is_routine:
                    routine[reply.level] += 1
                if not args.json and (not is_routine or routine[reply.level] <= MAX_LISTED_CHUNKS[reply.level]):
                    common.print_status(f"{reply.level:<8} {reply.subject}: {reply.message}")
    finally:
        line.end()
    if summary is None:
        raise Unexpected(fault="the gateway ended the check without sending a summary")
    if args.json:
        render.print_json({"findings": findings, "summary": _summary_to_json(summary)})
    else:
        _show_summary(client, summary)
        if routine - Counter(MAX_LISTED_CHUNKS):
            common.print_status(f"To list every chunk, run: {format_command('admin check --verbose')}")
    return check_exit_code(summary)


def check_exit_code(summary: pb.CheckSummary) -> int:
    """Return the `admin check` exit code for the most serious problem.

    An unreachable node is more serious than missing copies, because it could be hiding any other problem. Only lost
    chunks are worse.
    """
    if summary.lost:
        return Exit.LOST
    if summary.wrong or summary.nodes_unreachable:
        return Exit.FAILED
    return Exit.MISSING if summary.missing else Exit.OK


def _show_summary(client: AdminClient, summary: pb.CheckSummary) -> None:
    checked = (
        f"{render.count(summary.files, 'file')}, {render.count(summary.chunks, 'chunk')}, {summary.copies:,} copies"
    )
    nodes = render.count(summary.nodes, "node")
    print(f"Checked {checked} on {nodes}.")
    results = [
        (summary.lost, "Lost chunks (no intact copy)"),
        (summary.wrong, "Metadata inconsistencies"),
        (summary.nodes_unreachable, "Unreachable nodes"),
        (summary.missing, "Chunks with missing copies"),
        (summary.unknown, "Unused files on nodes (will be deleted after the grace period)"),
    ]
    for count, label in results:
        if count:
            print(f"{label}: {count:,}")
    if summary.missing:
        counts = client.status().chunks
        # The findings have already listed the lost files.
        counts.lost = 0
        for problem in status_text.describe_files(counts):
            common.print_status(problem)
    if summary.lost:
        common.print_status(node_text.format_readmit_hint())
    if not any(count for count, _ in results[:-1]):
        print("No problems found.")


def _summary_to_json(summary: pb.CheckSummary) -> dict[str, int]:
    return {name: getattr(summary, name) for name in summary.DESCRIPTOR.fields_by_name}


# Backup


def _back_up(client: AdminClient, args: argparse.Namespace) -> None:
    backup_file.check_target(args.file, args.force)
    line = terminal.ProgressLine()

    def track_progress(pieces: Iterator[bytes]) -> Iterator[bytes]:
        size = 0
        for piece in pieces:
            size += len(piece)
            line.update(f"{format_size(size)} of metadata so far")
            yield piece

    try:
        summary = backup_file.write(args.file, track_progress(client.backup()))
    finally:
        line.end()
    common.print_status(
        f"Saved and verified {args.file} ({format_size(summary.size)}). It contains the metadata as of "
        f"{render.local_time(summary.made_at)}."
    )
    for reminder in placeholders.fill(SECRETS_REMINDER, {}).splitlines():
        common.print_status(reminder)


# Restore


def _restore(client: AdminClient, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    summary = backup_file.read(args.file)
    made_by = f"CloudGrpc {summary.program} on {summary.engine}"
    lines = [
        (
            f"{args.file}: {format_size(summary.size)}, created "
            f"{render.local_time(summary.made_at)} by {made_by}, complete"
        ),
        f"Cluster: {summary.cluster_id}",
        *_format_row_counts(summary.rows),
        "The gateway must be empty. After the restore, it will be read-only and everyone will be signed out.",
    ]
    if not common.confirm_unless_yes(args, lines, "Restore the backup?"):
        return
    with show_progress(args.file.name, summary.size) as meter:
        reply = client.restore(backup_file.read_blocks(args.file, meter))
    show_restored(client, reply)


def show_restored(client: AdminClient, reply: pb.RestoreMetadataResponse) -> None:
    common.print_status(f"Restored the server to {render.local_time(reply.made_at)}. It's read-only for now.")
    for line in _format_row_counts(dict(reply.rows)):
        print(line)
    print("All users must sign in again. Create new keys for your admins.")
    if reply.keys_revoked:
        print(KEYS_REVOKED)
    print("\n".join(restored_access.build_warning_lines(client)))
    print("The gateway needs the original nodes, and the original secrets in secrets/ in its data folder.")
    common.print_status(f"Then, to check progress and allow writes again, run: {format_command('admin reconcile')}")


def _format_row_counts(rows: dict[str, int]) -> list[str]:
    shown = [f"{count:,} {table}" for table, count in sorted(rows.items()) if count]
    return [f"Rows: {', '.join(shown)}"] if shown else []


# Reconcile


def _reconcile(client: AdminClient, args: argparse.Namespace) -> None:
    """Show the progress of the node and payment checks after a restore. With --open, allow writes again.

    --force allows writes even if the checks haven't finished. The output warns that the restore may have brought back
    links and shares that were revoked after the backup.
    """
    _check_reconcile_flags(args)
    if args.use_nodes:
        _use_nodes(client, args)
        return
    if args.open:
        terminal.check_can_ask(args)
    reply = _get_progress(client, args)
    if args.open and not args.force and reply.is_checking:
        reply = _wait_for_checks(client)
    is_opening = args.open and not reply.is_open
    warnings = []
    if is_opening or not args.json:
        sides = _compare_sides(client) if reply.newer_state_at else []
        warnings = [*sides, *restored_access.build_warning_lines(client)]
    if is_opening:
        warnings += _list_opening_warnings(reply, args)
        lines = [*_reconcile_lines(reply), reply.message]
        if not common.confirm_unless_yes(args, lines, "Allow writes again?", warnings=warnings):
            return
        reply = client.reconcile_cluster(should_open=True, force=args.force)
    if args.json:
        render.print_json(_reconcile_to_json(reply))
        return
    if args.yes or not args.open:
        for line in [*_reconcile_lines(reply), *([] if is_opening else warnings)]:
            common.print_status(line)
    common.print_status(reply.message)
    _print_next_step(reply)


def _list_opening_warnings(reply: pb.ReconcileClusterResponse, args: argparse.Namespace) -> list[str]:
    """List the risks of allowing writes. With --yes, add those that are otherwise in the progress summary."""
    warnings = [BOTH_SIDES_KEPT] if reply.newer_state_at else []
    if args.yes and args.force and reply.nodes_waiting:
        warnings.append(f"These nodes haven't been checked, so files may be missing: {', '.join(reply.nodes_waiting)}")
    if args.yes and reply.chunks_lost:
        warnings.append(f"{render.count(reply.files_lost, 'file')} can't be read. {node_text.format_readmit_hint()}")
    return warnings


def _check_reconcile_flags(args: argparse.Namespace) -> None:
    if args.force and not args.open:
        raise UsageWrong(reason="--force requires --open")
    if args.lost and not args.use_nodes:
        raise UsageWrong(reason="--lost requires --use-nodes")


def _get_progress(client: AdminClient, args: argparse.Namespace) -> pb.ReconcileClusterResponse:
    try:
        return client.reconcile_cluster()
    except DriveReplaced:
        if not args.json and (sides := _compare_sides(client)):
            switch = (
                "If this server was reverted to a snapshot, you can run: "
                f"{format_command('admin reconcile --use-nodes')}"
            )
            for line in (*sides, switch):
                common.print_status(line)
        raise


def _wait_for_checks(client: AdminClient) -> pb.ReconcileClusterResponse:
    print("Waiting for the checks to finish…", file=sys.stderr, flush=True)
    started_s = time.monotonic()
    while True:
        time.sleep(CHECK_POLL_S)
        reply = client.reconcile_cluster()
        timeout_s = NODE_CHECK_TIMEOUT_S if reply.nodes_waiting else PAYMENT_CHECK_TIMEOUT_S
        if not reply.is_checking or time.monotonic() - started_s > timeout_s:
            return reply


def _compare_sides(client: AdminClient) -> list[str]:
    """Say how many files the database and the state on the nodes each have that the other lacks."""
    timelines = client.list_node_backups(compare_files=True).timelines
    other = next((timeline for timeline in timelines if timeline.is_alternative), None)
    if other is None:
        return []
    lines = [
        f"This database has {render.count(other.files_only_here, 'file')} that the state on the nodes lacks.",
        f"The state on the nodes has {render.count(other.files_only_there, 'file')} that this database lacks.",
    ]
    if other.is_partial or other.nodes_missing:
        lines.append("There may be more, because a node is offline or part of the change log can't be read.")
    if other.revokes_keys:
        lines.append(KEYS_WARNING)
    return lines


def _print_next_step(reply: pb.ReconcileClusterResponse) -> None:
    if reply.is_open:
        if reply.newer_state_at or reply.later_chunks:
            common.print_status(
                f"To check that every newer file is back, run: {format_command('admin recover-files --dry-run')}"
            )
        common.print_status(f"To compare the metadata with the nodes, run: {format_command('admin check')}")
    elif reply.newer_state_at:
        common.print_status(f"To continue with the state on the nodes: {format_command('admin reconcile --use-nodes')}")
        common.print_status(
            f"To continue with this database instead: {format_command('admin reconcile --open')}   (add --force "
            "to skip waiting)"
        )
        common.print_status(BOTH_SIDES_KEPT)
    else:
        common.print_status(
            f"To allow writes once the checks finish, run: {format_command('admin reconcile --open')}   (add "
            "--force to skip waiting)"
        )


def _use_nodes(client: AdminClient, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    lines = [
        "The database will be replaced with the state on the nodes, and everyone will be signed out.",
        BOTH_SIDES_KEPT,
    ]
    if not common.confirm_unless_yes(
        args, lines, "Restore the state saved on the nodes?", warnings=_compare_sides(client)
    ):
        return
    reply = client.restore_newer_state(args.lost)
    if reply.keys_revoked:
        print(KEYS_REVOKED, file=sys.stderr if args.json else sys.stdout)
    if args.json:
        render.print_json(_reconcile_to_json(client.reconcile_cluster()))
        return
    common.print_status(f"Recovered the data as of {render.local_time(reply.made_at)}. The server is still read-only.")
    common.print_status(
        f"To allow writes once the nodes have been checked, run: {format_command('admin reconcile --open')}"
    )


def _reconcile_lines(reply: pb.ReconcileClusterResponse) -> list[str]:
    """Describe the progress of the checks after a restore: a summary, lost files and unmatched payments."""
    lost = f"{render.count(reply.files_lost, 'file')}, {render.count(reply.chunks_lost, 'chunk')}"
    no_loss = "" if reply.newer_state_at else "nothing"
    fields = [
        ("Restored", render.local_time(reply.restored_at)),
        ("Backup date", render.local_time(reply.backup_made_at)),
        ("Other state", reply.newer_state_at and f"on the nodes, as of {render.local_time(reply.newer_state_at)}"),
        ("Nodes pending", ", ".join(reply.nodes_waiting) or "none; all nodes have been checked"),
        ("Not found" if reply.nodes_waiting and reply.chunks_lost else "Lost", lost if reply.chunks_lost else no_loss),
        ("Payments", _format_payment_summary(reply)),
    ]
    lines = [f"{label:<{LABEL_WIDTH}}{value}" for label, value in fields if value]

    # The response lists only some of the lost files.
    lines += [f"  {file}" for file in reply.files]
    unlisted_count = reply.files_lost - len(reply.files)
    if reply.files and unlisted_count > 0:
        lines.append(f"  ... and {unlisted_count:,} more")
    if reply.chunks_lost:
        lines.append(f"  {node_text.format_readmit_hint()}")

    lines += [f"  Campay reports {payment}, but its account or plan is unknown." for payment in reply.payments_unknown]
    return lines


def _format_payment_summary(reply: pb.ReconcileClusterResponse) -> str:
    counts = {
        "still to be checked with Campay": reply.payments_waiting,
        f"waiting for your review: {format_command('admin --payments --attention')}": reply.payments_attention,
    }
    summary = "; ".join(f"{count:,} {label}" for label, count in counts.items() if count)
    return summary or ("not checked with Campay yet" if reply.are_payments_unchecked else "settled")


def _reconcile_to_json(reply: pb.ReconcileClusterResponse) -> dict[str, object]:
    """Return the progress of `admin reconcile` as JSON data. Times are in UTC.

    is_open: whether the server accepts writes again.

    files: some of the lost files, with their owners and paths.

    later_chunks: chunks on the nodes that belong to files stored after the backup.

    has_unreadable_changes: whether --open needs --force because later payments or revocations can't be read.

    payments_unknown: payments reported by Campay whose account or tier is unknown.

    newer_state_at: the timestamp of newer data on the nodes, which --use-nodes restores.
    """
    return {
        "is_open": reply.is_open,
        "restored_at": reply.restored_at or None,
        "backup_made_at": reply.backup_made_at or None,
        "newer_state_at": reply.newer_state_at or None,
        "nodes_waiting": list(reply.nodes_waiting),
        "chunks_lost": reply.chunks_lost,
        "files_lost": reply.files_lost,
        "files": list(reply.files),
        "later_chunks": reply.later_chunks,
        "has_unreadable_changes": reply.has_unreadable_changes,
        "payments_waiting": reply.payments_waiting,
        "payments_attention": reply.payments_attention,
        "payments_unknown": list(reply.payments_unknown),
        "payments_unchecked": reply.are_payments_unchecked,
    }
