"""`admin quota …` and `admin user …`: create, change, disable and remove accounts."""

from __future__ import annotations

import argparse
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.languages import placeholders
from cloudgrpc.base.text.invisible_characters import clean_number
from cloudgrpc.client.admin.commands import account_lists, account_status, common, folder_offers, sign_in_links
from cloudgrpc.client.admin.views.user_text import format_user, format_view_command
from cloudgrpc.client.terminal import dependents, render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.sizes import MAX_SIZE_BYTES, parse_size
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.accounts.teams import is_team_address, shorten_address
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

QUOTA = "quota"
# The keyword to use instead of a size, on a server with shared space, to make a quota track the capacity of the disks.
DISKS = "disks"
USER = "user"
ADJUSTMENT_PATTERN = re.compile(r"[-+]\s*\d.*", re.DOTALL)
READ_ONLY_WARNING = "The account uses more than its new quota, so it's read-only until files are deleted."
WILL_BE_READ_ONLY = "The account uses more than its new quota, so it will be read-only until files are deleted."


@dataclass(frozen=True)
class QuotaChange:
    """A new quota of `size` bytes or, if `is_change` is set, an adjustment of `size` bytes to the current quota."""

    size: int
    is_change: bool

    def after(self, before: int) -> int:
        return min(MAX_SIZE_BYTES, max(0, before + self.size)) if self.is_change else self.size


def parse_quota_change(argument: str) -> QuotaChange:
    """Parse a quota, such as 500MB, or an adjustment, such as +1GB. Raises: argparse.ArgumentTypeError."""
    text = clean_number(argument)
    sign, amount = (text[0], text[1:].strip()) if ADJUSTMENT_PATTERN.fullmatch(text) else ("", text)
    if re.fullmatch(r"[0-9., ']+", amount) and amount.strip("0.,"):
        raise argparse.ArgumentTypeError(f"{text} is missing a unit; use {text}MB or {text}GB")
    bytes_ = parse_size(amount)
    return QuotaChange(-bytes_ if sign == "-" else bytes_, bool(sign))


def parse_absolute_size(argument: str) -> int:
    """Parse a size that has a unit and no sign. Raises: argparse.ArgumentTypeError."""
    change = parse_quota_change(argument)
    if change.is_change:
        raise argparse.ArgumentTypeError("must be a size without + or -, such as 2GB")
    return change.size


def parse_arguments(words: Sequence[str]) -> argparse.Namespace:
    """Parse the subcommand's arguments. Raises: UsageWrong; SystemExit for --help."""
    # Prepend a space so that argparse doesn't treat -1GB as an option.
    arguments = [f" {argument}" if ADJUSTMENT_PATTERN.fullmatch(argument) else argument for argument in words[1:]]
    parser = build_parser(words[0])
    args: argparse.Namespace = parser.parse_args(arguments)
    if words[0] == QUOTA and args.size != [DISKS]:
        try:
            args.quota_change = parse_quota_change(" ".join(args.size))
        except argparse.ArgumentTypeError as error:
            parser.error(str(error))
    return args


def build_parser(subcommand: str) -> CommandParser:
    return _build_quota_parser() if subcommand == QUOTA else _build_user_parser()


def _build_quota_parser() -> CommandParser:
    prog = f"cloudgrpc admin {QUOTA}"
    parser = CommandParser(
        prog,
        "Set an account's quota, or adjust it with + or -. The quota includes purchased storage.",
        f"""
        {prog} alice@example.org 2GB
        {prog} alice@example.org +500MB
        {prog} alice@example.org -1GB --yes
        """,
    )
    parser.set_defaults(handler=_set_quota)
    _add_account_argument(parser)
    parser.add_argument(
        "size",
        metavar="SIZE",
        nargs="+",
        help=(
            "new quota, such as 500MB or 1.5GB, or a change, such as +1GB or -1GB; on a server with shared space, use "
            f"{DISKS} to make the quota follow disk capacity"
        ),
    )
    add_yes(parser)
    return parser


def _build_user_parser() -> CommandParser:
    prog = f"cloudgrpc admin {USER}"
    parser = CommandParser(
        prog,
        "Create, rename, disable, enable, reopen or remove an account.",
        f"""
        {prog} add alice@example.org "Alice Ndi" --quota 5GB
        {prog} disable alice@example.org --reason "unpaid bill"
        {prog} enable alice@example.org
        """,
    )
    actions = SubcommandSet(parser, lambda _: parser.print_help())
    actions.added.required = True
    description = (
        "Sign an account out everywhere and block sign-in. Its shares and links won't work while it's disabled."
    )
    disable = _add_action(actions, "disable", description, f'{prog} disable alice@example.org --reason "unpaid bill"')
    disable.set_defaults(handler=account_status.disable)
    disable.add_argument("--reason", metavar="TEXT", default="", help="reason to show the user")
    description = (
        "Enable a disabled or removed account. This revokes its access keys, apps, passkeys and single sign-on, and "
        "suspends its links until the owner turns them back on."
    )
    enable = _add_action(actions, "enable", description, f"{prog} enable alice@example.org")
    enable.set_defaults(handler=account_status.enable)
    enable.add_argument(
        "--revoke",
        action="store_true",
        help="sign the account out and revoke its credentials even if it isn't disabled",
    )
    description = "Cancel the deletion of a closed or removed account. A disabled account stays disabled."
    reopen = _add_action(actions, "reopen", description, f"{prog} reopen alice@example.org")
    reopen.set_defaults(handler=account_status.reopen)
    description = (
        "Create an account, even if the server is closed to new users. The owner can then sign in with a code."
    )
    create = actions.add("add", lambda _: None, description, f'{prog} add alice@example.org "Alice Ndi"')
    create.set_defaults(handler=_create)
    create.add_argument("email", metavar="EMAIL", help="user's email address, or - to read a list from standard input")
    create.add_argument("name", metavar="NAME", nargs="*", help="user's name; in a list, put it before the address")
    create.add_argument(
        "--quota",
        metavar="SIZE",
        type=parse_absolute_size,
        help="storage quota, such as 5GB (default: the quota for new accounts)",
    )
    common.add_no_email(create)
    add_yes(create)
    description = "Change an account's name or email address."
    rename = _add_action(actions, "rename", description, f"{prog} rename alice@example.org --email alice@example.cm")
    rename.set_defaults(handler=_rename)
    rename.add_argument("--name", metavar="NAME", default="", help="new name")
    rename.add_argument("--email", metavar="EMAIL", default="", help="new email address; signs the user out everywhere")
    description = "Disable an account, and delete it and its files after 30 days (by default) unless you enable it."
    remove = _add_action(actions, "remove", description, f"{prog} remove alice@example.org")
    remove.set_defaults(handler=_remove)
    remove.add_argument("--permanent", action="store_true", help="delete the account now; this can't be undone")
    return parser


def _add_action(actions: SubcommandSet, name: str, words: str, example: str) -> CommandParser:
    parser = actions.add(name, lambda _: None, words, example)
    _add_account_argument(parser)
    add_yes(parser)
    return parser


def _add_account_argument(parser: CommandParser) -> None:
    parser.add_argument("who", metavar="WHO", help="account email address or ID, or a team's short name")


def _set_quota(client: AdminClient, args: argparse.Namespace) -> None:
    """Change an account's quota, after showing a preview and asking for confirmation.

    The gateway rejects the change if the quota has changed since the preview. `promised_bytes` is the total of all
    quotas, and `promisable_bytes` is the pool's limit on that total.
    """
    terminal.check_can_ask(args)
    before = client.account(args.who)
    follows_disks = args.size == [DISKS]
    quota = client.status().promisable_bytes if follows_disks else args.quota_change.after(before.storage_allocated)
    preview = [] if args.yes else format_quota_preview(before, quota, client.status())
    if args.yes:
        common.print_warnings(_describe_cut(before, quota))
    if not common.confirm_unless_yes(args, preview, "Change the quota?"):
        return
    reply = client.set_quota(before.user_id, quota, before.storage_allocated, follows_disks=follows_disks)
    new_quota = reply.user.storage_allocated
    old_quota = format_size(before.storage_allocated)
    common.print_status(
        f"The quota for {reply.user.email} is now {format_size(new_quota)} (was {old_quota}), with "
        f"{_format_usage(reply.user)}."
    )
    print(_format_quota_total(reply.promised_bytes, reply))
    if reply.user.storage_used > new_quota:
        print(READ_ONLY_WARNING)
    print(f"View the account with: {format_view_command(reply.user)}")


def format_quota_preview(user: pb.UserInfo, quota: int, status: pb.SystemStatusResponse) -> list[str]:
    increase = quota - user.storage_allocated
    paid = f"This account has paid for {format_size(user.paid_bytes)}, which is part of its quota."
    return [
        *([paid] if user.paid_bytes else []),
        f"{format_user(user)}: {format_size(user.storage_allocated)} -> {format_size(quota)}, {_format_usage(user)}",
        _format_quota_total(status.promised_bytes + increase, status),
        *([WILL_BE_READ_ONLY] if user.storage_used > quota else []),
        *_describe_cut(user, quota),
    ]


def _describe_cut(user: pb.UserInfo, quota: int) -> list[str]:
    if quota >= min(user.paid_bytes, user.storage_allocated):
        return []
    shortfall = format_size(user.paid_bytes - quota)
    total = format_size(user.paid_bytes + quota)
    return [
        f"The new quota is {shortfall} less than the customer paid for. They'll be notified.",
        f"To give them {format_size(quota)} on top of their paid storage, set the quota to {total}.",
    ]


def _format_quota_total(promised: int, pool: pb.SetQuotaResponse | pb.SystemStatusResponse) -> str:
    limit = pool.promisable_bytes
    if pool.has_shared_space:
        return f"All accounts share {format_size(limit)}."
    message = f"This brings the total of all quotas to {format_size(promised)} (limit: {format_size(limit)})."
    return message if promised <= limit else f"{message} That's over the limit. Add a storage node."


def _create(client: AdminClient, args: argparse.Namespace) -> None:
    if (args.email == "-") == bool(args.name):
        raise UsageWrong(reason="specify an email address and a name, or just - to read a list from standard input")
    if args.email == "-":
        account_lists.create_all(client, args)
        return
    name = " ".join(args.name)
    if common.confirm_unless_yes(args, [f"{args.email} ({name})"], "Create this account?"):
        user = client.create_user(args.email, name, args.quota, notify=not args.no_mail)
        common.print_status(f"Created {format_user(user)} with {format_size(user.storage_allocated)} of storage.")
        if client.site().has_no_codes:
            common.print_status(placeholders.fill(sign_in_links.NO_EMAIL_HINT, {}))


def _rename(client: AdminClient, args: argparse.Namespace) -> None:
    if not args.name and not args.email:
        raise UsageWrong(reason="specify --name, --email or both")
    terminal.check_can_ask(args)
    details = client.user(args.who, new_email=args.email)
    before = details.user
    lines = [f"{format_user(before)} -> {args.email or before.email} ({args.name or before.name})"]
    warnings = []
    if args.email:
        warnings.append(
            f"The owner of {args.email} will get all of this account's files. All sessions will be signed out, and "
            "both addresses will be notified by email."
        )
        warnings += _describe_waiting_items(details, args.email)
    if common.confirm_unless_yes(args, lines, "Update this account?", warnings=warnings):
        common.print_status(
            f"The account is now {format_user(client.rename_user(before.user_id, args.name, args.email))}."
        )


def _describe_waiting_items(details: pb.UserDetailsResponse, email: str) -> list[str]:
    """List what the account would take from an address, which may be a sign that it's someone else's."""
    lines = ["  An invitation to sign up"] if details.is_new_email_invited else []
    lines += [f"  {share.path}, shared by {share.owner_email}" for share in details.waiting_shares]
    if unlisted := details.waiting_share_count - len(details.waiting_shares):
        lines.append(f"  and {render.count(unlisted, 'other share')}")
    heading = f"Check that {email} is correct. This account will receive these items, which are pending for it:"
    return [heading, *lines] if lines else []


def _remove(client: AdminClient, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    details = client.user(args.who)
    user = details.user
    summary = f"{format_user(user)}: {_format_usage(user)}, {render.count(user.file_count, 'file')}"
    common.print_warnings(account_status.describe_unmanaged_teams(client, details))
    if args.yes:
        lost = dependents.format_lines(details)
        common.print_warnings(
            [summary, *_describe_purchases(details), *(["Other people were using these items:", *lost] if lost else [])]
        )
    else:
        for line in folder_offers.describe_dependents(details):
            print(line)
        for line in (summary, *_describe_purchases(details)):
            common.print_status(line)
        if not _confirm_removal(details, is_permanent=args.permanent):
            return
    closes_at = client.remove_user(user, if_match="" if args.yes else user.change_token, permanent=args.permanent)
    if closes_at:
        common.print_status(f"Removed {user.email}. Their files will be deleted on {render.local_time(closes_at)}.")
        common.print_status(f"To undo this before then, run: {format_command('admin user enable', user.email)}")
    else:
        common.print_status(f"Removed {user.email} and deleted their files.")


def _confirm_removal(details: pb.UserDetailsResponse, *, is_permanent: bool) -> bool:
    if is_permanent:
        print("This account's files, shares, links and quota will be deleted now. This can't be undone.")
        email = details.user.email
        label = "the team's short name" if is_team_address(email) else "the account's email address"
        return terminal.confirm_by_name(f"Type {label} to remove it: ", shorten_address(email))
    deletion = render.local_time(details.removal_at)
    print(f"This account will be disabled now, and permanently deleted on {deletion} unless you enable it.")
    return terminal.confirm("Remove this account?")


def _describe_purchases(details: pb.UserDetailsResponse) -> list[str]:
    """List what a customer has paid for and would lose with their account."""
    lines = []
    for source in details.paid_sources:
        validity = f"until {render.local_time(source.valid_until)}" if source.valid_until else "forever"
        lines.append(f"  {source.tier_name}: {format_size(source.storage_bytes)} {validity}")
    for gift in details.unredeemed_gifts:
        outcome = "its code will keep working" if gift.has_code else "it has no code yet, so it will be lost"
        lines.append(f"  Unredeemed gift of {format_size(gift.purchase.storage_bytes)}: {outcome}")
    return ["These purchases won't be refunded automatically:", *lines] if lines else []


def _format_usage(user: pb.UserInfo) -> str:
    reserved = (
        f" and {format_size(user.reserved_bytes)} reserved for uploads in progress" if user.reserved_bytes else ""
    )
    return f"{format_size(user.storage_used)} used{reserved}"
