"""`admin user disable`, `enable` and `reopen`: change who can use an account, and say what follows from it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common, folder_offers
from cloudgrpc.admin.views.user_text import describe_closing, format_user, format_view_command
from cloudgrpc.core.accounts.sign_in_links import has_no_mailbox
from cloudgrpc.core.units import format_size
from cloudgrpc.deployment import format_command
from cloudgrpc.terminal import dependents, render, terminal
from cloudgrpc.terminal.client_names import format_client_name

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

CREDENTIALS_RETURN = "The following will work again, including any that an intruder may have added:"


def disable(client: AdminClient, args: argparse.Namespace) -> None:
    """Disable an account after confirmation. If it's already disabled, only the reason can be changed."""
    terminal.check_can_ask(args)
    details = client.user(args.who)
    before = details.user
    if before.disabled_at and args.reason in {"", before.disabled_reason}:
        common.print_status(f"{format_user(before)} was already disabled on {render.local_time(before.disabled_at)}.")
        common.print_statuses(describe_closing(before))
        return
    common.print_statuses(folder_offers.describe_dependents(details))
    if not common.confirm_unless_yes(args, format_disable_preview(before), "Disable this account?"):
        return
    user = client.set_disabled(before.user_id, True, args.reason).user
    kept = "" if user.closes_at else " Their files have been kept."
    common.print_status(f"Disabled {user.email} and signed them out everywhere.{kept}")
    common.print_status(f"Re-enable the account with: {format_command('admin user enable', user.email)}")
    common.print_statuses(describe_closing(user))


def format_disable_preview(user: pb.UserInfo) -> list[str]:
    kept = "" if user.closes_at else " Its files will be kept."
    return [
        f"{format_user(user)}: {format_size(user.storage_used)} in {render.count(user.file_count, 'file')}",
        f"Disabling this account will sign out {render.count(user.sessions, 'session')} and block sign-in.{kept}",
        *describe_closing(user),
    ]


def enable(client: AdminClient, args: argparse.Namespace) -> None:
    """Enable an account after listing what will work again. --revoke also works if it's already enabled."""
    terminal.check_can_ask(args)
    details = client.user(args.who)
    before = details.user
    if not before.disabled_at and not args.revoke:
        common.print_status(f"{format_user(before)} isn't disabled.")
        return
    credentials = list_credentials(client, details)
    heading = "These will be revoked:" if args.revoke else CREDENTIALS_RETURN
    warnings = _describe_shared_items(details) if before.disabled_at else []
    warnings += [heading, *credentials] if credentials else []
    question = "Re-enable this account?" if before.disabled_at else "Sign this account out everywhere?"
    if not common.confirm_unless_yes(args, [_format_status(before)], question, warnings=warnings):
        return
    should_revoke = args.revoke
    if credentials and not args.revoke and not args.yes:
        should_revoke = terminal.confirm("Revoke its keys, apps and passkeys first? Do this if it was taken over.")

    user = client.set_disabled(before.user_id, False, "", revoke_credentials=should_revoke).user
    outcome = "can sign in again" if before.disabled_at else "has been signed out everywhere"
    common.print_status(f"{user.email} {outcome}.")
    if has_no_mailbox(user.email) or client.site().has_no_codes:
        command = format_command("admin sign-in-link", user.email)
        common.print_status(f"They can't receive a sign-in code. To give them a link, run: {command}")
    print(f"View the account with: {format_view_command(user)}")
    if credentials and not should_revoke:
        command = format_command("admin user enable", user.email, "--revoke")
        common.print_status(f"Kept {render.count(len(credentials), 'credential')}. To revoke them all, run: {command}")
    elif credentials:
        common.print_status(f"Revoked {render.count(len(credentials), 'credential')}.")
    if user.closes_at:
        deletion = render.local_time(user.closes_at)
        print(f"The account is still closed. Unless it's reopened, its files will be deleted on {deletion}.")


def list_credentials(client: AdminClient, details: pb.UserDetailsResponse) -> list[str]:
    """Return an indented line for each way into an account that needs no sign-in code."""
    credentials: list[tuple[str, pb.AccessKeyInfo | pb.PasskeyInfo | pb.OidcLinkInfo]] = [
        (f"{'App' if key.for_device else 'Access key'}: {key.name}", key)
        for key in client.list_user_keys(details.user.user_id)
        if key.state != "expired"
    ]
    credentials += [(f"Passkey: {format_client_name(key.client) or key.host}", key) for key in details.passkeys]
    if details.HasField("oidc_link"):
        link = details.oidc_link
        credentials.append((f"Single sign-on: {link.email or link.subject}", link))
    return [render.printable(f"  {name} (added {render.local_time(info.created_at)})") for name, info in credentials]


def _describe_shared_items(details: pb.UserDetailsResponse) -> list[str]:
    listed = dependents.format_lines(details)
    if not listed:
        return []
    command = format_command("admin links end --user", details.user.email)
    return [
        "Other people will have access to these items:",
        *listed,
        f"To disable the account's public links, run: {command}",
    ]


def _format_status(user: pb.UserInfo) -> str:
    if not user.disabled_at:
        return f"{format_user(user)} isn't disabled."
    reason = f": {user.disabled_reason}" if user.disabled_reason else ""
    return f"{format_user(user)}: disabled since {render.local_time(user.disabled_at)}{reason}"


def reopen(client: AdminClient, args: argparse.Namespace) -> int | None:
    terminal.check_can_ask(args)
    before = client.account(args.who)
    if not before.closes_at:
        common.print_status(f"{format_user(before)} isn't closed.")
        return None
    lines = [f"{format_user(before)}: closed, files will be deleted on {render.local_time(before.closes_at)}"]
    effect = "It will stay disabled." if before.disabled_at else "Its shares, links and access keys will work again."
    warnings = [f"The owner closed this account, and will be notified that you reopened it. {effect}"]
    if not common.confirm_unless_yes(args, lines, "Reopen this account?", warnings=warnings):
        return None
    user = client.set_disabled(before.user_id, disabled=False, reason="", reopen=True).user
    common.print_status(f"Reopened {format_user(user)}. Their files won't be deleted.")
    return None
