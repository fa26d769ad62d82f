"""`admin restored-access`: list, revoke, suspend and resume the links, shares and accounts that a restore
brought back.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.languages import placeholders
from cloudgrpc.client.admin.commands import backup_file, common
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.progress_bar import show_progress
from cloudgrpc.core.backups.revocations import MANAGERS_ONLY, SIGN_UP_RULE, RevocationKind
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Mapping

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin restored-access"
REVOCATION_WARNING = (
    "Revocations and takedowns made after the backup only stay in effect if the nodes have the change log."
)
REVOCATIONS_LABEL = "Revocations recovered from the nodes"
LINKS_SUSPENDED = "Links that would show a removed file again are suspended, and their owners are asked to review them."
SHARED_AGAIN = "Members can see the removed shared files again. The owners are asked to remove them once more."
RESUME_HINT = (
    "Owners can resume their own under Shared > By me. To resume all, run: {cloudgrpc:admin restored-access --resume}"
)


def build_parser(_subcommand: str) -> CommandParser:
    description = f"List or suspend the links and shares restored from a backup. {REVOCATION_WARNING}"
    parser = CommandParser(PROG, description, f"{PROG}\n{PROG} --suspend\n{PROG} --resume --user alice@example.org")
    parser.set_defaults(handler=_run, action="")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument(
        "--suspend", dest="action", action="store_const", const="suspend", help="suspend the restored links and shares"
    )
    mode.add_argument(
        "--resume", dest="action", action="store_const", const="resume", help="resume the suspended links and shares"
    )
    mode.add_argument(
        "--later", metavar="FILE", type=Path, help="revoke any access that was revoked in this newer backup"
    )
    parser.add_argument("--user", metavar="WHO", default="", help="limit to this account")
    parser.add_argument("--accounts", action="store_true", help="include accounts; suspended accounts can't sign in")
    add_yes(parser)
    common.add_json(parser)
    return parser


def build_warning_lines(client: AdminClient) -> list[str]:
    """Return the lines that warn the admin about access that a restore has brought back.

    A backup doesn't include revocations made after it. Those are in the change log, and the gateway reapplies them
    (`revocations`). `working` counts the restored links, shares and accounts that aren't suspended.
    """
    state = client.review_restored_access(with_accounts=True, page_size=1)
    working = state.working
    lines = [
        REVOCATION_WARNING,
        format_revocations(state.revocations),
        f"Restored from the backup: {_format_counts(working)}.",
    ]
    if working.links or working.shares:
        lines += [
            f"To list the links and shares, run: {format_command('admin restored-access')}",
            f"To suspend them, run: {format_command('admin restored-access --suspend')}",
        ]
    return [
        *lines,
        (
            "If you have a newer backup, apply its revocations by running: "
            f"{format_command('admin restored-access --later FILE')}"
        ),
    ]


def format_revocations(counts: Mapping[str, int]) -> str:
    """Describe the revocations reapplied from the change log.

    See ReviewRestoredAccessResponse for the format of `counts`.
    """
    parts = [render.count(counts[kind], kind.replace("_", " ")) for kind in RevocationKind if kind in counts]
    if MANAGERS_ONLY in counts:
        parts.append(f"{render.count(counts[MANAGERS_ONLY], 'item')} moved back to Managers only")
    if SIGN_UP_RULE in counts:
        parts.append("a stricter sign-up rule")
    if not parts:
        return f"{REVOCATIONS_LABEL}: none so far. This covers takedowns, accounts, links, shares, keys and passkeys."
    sentences = [f"{REVOCATIONS_LABEL}: {', '.join(parts)}."]
    if RevocationKind.LINKED_FILE in counts:
        sentences.append(LINKS_SUSPENDED)
    if RevocationKind.SHARED_FILE in counts:
        sentences.append(SHARED_AGAIN)
    return " ".join(sentences)


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    if args.later:
        _apply_newer_backup(client, args)
    elif args.action:
        _suspend_or_resume(client, args)
    else:
        _list(client, args)


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    entries = client.list_restored_access(args.user, with_accounts=args.accounts)
    if args.json:
        render.print_json_list(map(_to_json, entries))
        return
    for entry in entries:
        fields = [f"{entry.kind:<7}", entry.owner_email, entry.path, entry.permission, entry.shared_with_email]
        common.print_status("  ".join(filter(None, fields)) + ("  (suspended)" if entry.is_suspended else ""))
    # Fetch a single entry, because only the backup's time and the counts are needed here.
    state = client.review_restored_access(args.user, with_accounts=args.accounts, page_size=1)
    print(f"Restored from the backup created {render.local_time(state.backup_made_at)}. {REVOCATION_WARNING}")
    print(f"Not suspended: {_format_counts(state.working)}. Suspended: {_format_counts(state.suspended)}.")


def _suspend_or_resume(client: AdminClient, args: argparse.Namespace) -> None:
    """Suspend or resume the restored links and shares (and accounts, with --accounts), after confirmation.

    Only the counts in the responses are needed, so the page size is 1.
    """
    terminal.check_can_ask(args)
    before = client.review_restored_access(args.user, with_accounts=args.accounts, page_size=1)
    if args.action == "suspend":
        lines = [placeholders.fill(RESUME_HINT, {})]
        warnings = []
        question = f"Suspend {_format_counts(before.working)}?"
        verb = "Suspended"
    else:
        lines = []
        warnings = [REVOCATION_WARNING]
        question = f"Resume {_format_counts(before.suspended)}?"
        verb = "Resumed"
    if not common.confirm_unless_yes(args, lines, question, warnings=warnings):
        return
    changed = client.review_restored_access(
        args.user, with_accounts=args.accounts, action=args.action, page_size=1
    ).changed
    if args.json:
        render.print_json(_to_json(changed))
        return
    print(f"{verb} {_format_counts(changed)}.")
    if args.action == "suspend":
        common.print_status(placeholders.fill(RESUME_HINT, {}) + (" --accounts" if args.accounts else ""))


def _apply_newer_backup(client: AdminClient, args: argparse.Namespace) -> None:
    """Disable the restored links, shares and accounts that a newer backup shows were no longer active.

    The --later file isn't restored: with `is_later`, the gateway only uses it for comparison.
    """
    if args.user or args.accounts:
        raise UsageWrong(
            reason="--later applies to all accounts, links and shares, so it can't be used with --user or --accounts"
        )
    terminal.check_can_ask(args)
    summary = backup_file.read(args.later)
    made_at = render.local_time(summary.made_at)
    warnings = [
        (
            f"Links and shares will get any restrictions they had on {made_at}, and keep their current ones. Any that "
            "were no longer active, or have no permissions left, will be permanently revoked."
        ),
        (
            "Accounts that were disabled, closed or removed, or whose email address changed, will be disabled. No "
            "files will change."
        ),
    ]
    if not common.confirm_unless_yes(args, [], "Apply the newer backup?", warnings=warnings):
        return
    with show_progress(args.later.name, summary.size) as meter:
        revoked = client.restore(backup_file.read_blocks(args.later, meter), is_later=True).ended
    if args.json:
        render.print_json(_to_json(revoked))
    else:
        print(f"Revoked or disabled: {_format_counts(revoked)}. Revocations made after {made_at} are still unknown.")


def _format_counts(counts: pb.AccessCounts) -> str:
    parts = ((counts.links, "link"), (counts.shares, "share"), (counts.accounts, "account"))
    return ", ".join(render.count(number, noun) for number, noun in parts if number) or "nothing"


def _to_json(message: pb.RestoredAccess | pb.AccessCounts) -> dict[str, object]:
    return {name: getattr(message, name) for name in message.DESCRIPTOR.fields_by_name}
