"""The shell's commands for the user's account: `whoami`, and `account` with its subcommands."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client import account
from cloudgrpc.client.payments import is_without_purchases, tiers
from cloudgrpc.client.shell import connected_apps
from cloudgrpc.client.terminal import dependents, render
from cloudgrpc.client.terminal.key_text import BACKUP_KEY_EFFECT
from cloudgrpc.client.terminal.parser import Command, CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet, run_action
from cloudgrpc.common.system.files import is_replaceable, write_private
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.errors import AccountClosed, InvalidField, LocalFile, NameTaken

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.terminal.sign_in import SignInFlow, SignInPrompts
    from cloudgrpc.pb import cloud_storage_pb2 as pb

CLOSE_WARNING = (
    "You're about to close the account for {email}:",
    "- Your other sessions will be signed out, and you'll lose access to your files.",
    "- Your files will be permanently deleted after a grace period. You'll see the date once the account is closed.",
    "- Until then, you can reopen your account with: account reopen",
    "- Download your files first. To save your account data, run: account export FILE",
)
DEPENDENTS_WARNING = (
    "- Other people will immediately lose the items below, including any files they added. To let them keep an item, "
    "first put it in a folder, and transfer that to one of its editors in the web app."
)
NO_REFUND_WARNING = "- Paid storage won't be refunded or paused."
CODE_PROMPT = "We're sending you a code. Enter it to confirm, or press Ctrl-D to cancel."


def _build_whoami_parser() -> CommandParser:
    parser = CommandParser("whoami", "Show who is signed in and when the session expires.", "whoami\nwhoami --json")
    parser.add_argument("--json", action="store_true", help="print as JSON")
    return parser


class AccountCommands:
    def __init__(self, session: Callable[[], Session], sign_in: SignInFlow, prompts: SignInPrompts) -> None:
        """`session` returns the current session on each call, or raises SessionEnded if no one is signed in."""
        self._session = session
        self._sign_in = sign_in
        self._prompts = prompts

    def commands(self) -> list[Command]:
        return [
            Command("Show who is signed in.", _build_whoami_parser(), self._show),
            Command("Rename, export, close or reopen your account.", self._build_account_parser(), run_action),
        ]

    def _build_account_parser(self) -> CommandParser:
        parser = CommandParser(
            "account",
            "View or manage your account.",
            """
            account
            account --json
            account name "Alice Ndi"
            account email alice@example.cm
            account export alice.json
            account close
            """,
        )
        parser.add_argument("--json", action="store_true", help="print as JSON")
        actions = SubcommandSet(parser, self._show)
        name = actions.add("name", self._rename, "Change your name.", 'account name "Alice Ndi"')
        name.add_argument("full_name", metavar="NAME", nargs="+", help="your new name")
        description = "Change your email address. You'll need the codes sent to your old and new addresses."
        email = actions.add("email", self._change_email, description, "account email alice@example.cm")
        email.add_argument("email", metavar="EMAIL", help="your new email address")
        export = actions.add(
            "export",
            self._export,
            "Export all your account data as JSON. File contents aren't included.",
            "account export alice.json\naccount export | less",
        )
        export.add_argument("file", metavar="FILE", nargs="?", help="local file to write to (default: standard output)")
        export.add_argument("--force", action="store_true", help="replace FILE if it exists")
        actions.add("close", self._close, "Close your account. You'll need to confirm with a code.", "account close")
        actions.add("reopen", self._reopen, "Reopen your closed account.", "account reopen")
        return parser

    def _show(self, args: argparse.Namespace) -> None:
        """Print who is signed in and until when. `closes_at` is only set for a closed account awaiting deletion."""
        session = self._session()
        me = account.who_am_i(session)
        if args.json:
            render.print_json(_account_to_json(me, session.gateway.address))
            return
        print(f"{render.printable(me.full_name)} <{render.printable(me.email)}>")
        print(f"on {session.gateway.address}, account created {render.local_time(me.created_at)}")
        until = f" until {render.local_time(me.session_expires_at)}" if me.session_expires_at else ""
        key = f"using the {'read-only ' if me.key_read_only else ''}access key {render.printable(me.key_name)}"
        print(f"{key if me.key_name else 'signed in'}{until}")
        if me.key_for_backups:
            print(f"key for backups: {BACKUP_KEY_EFFECT}")
        if me.closes_at:
            print(
                f"account closed: your files will be deleted on {render.local_time(me.closes_at)}; to keep them, run: "
                "account reopen"
            )

    def _rename(self, args: argparse.Namespace) -> None:
        name = account.rename(self._session(), " ".join(args.full_name))
        print(f"Your name is now {render.printable(name)}.")

    def _change_email(self, args: argparse.Namespace) -> None:
        """Change the account's email address. `change_email` asks for the codes sent to the old and new addresses."""
        session = self._session()
        email = check_email(args.email)
        me = account.who_am_i(session)
        if me.closes_at:
            raise AccountClosed(closes_at=render.local_time(me.closes_at))
        if email == me.email:
            raise InvalidField(field="email", reason="is the same as your current email address")
        self._prompts.tell(
            "You'll keep your files, links and shares. Your other sessions will be signed out. Press Ctrl-D to cancel."
        )
        print(f"Your email address is now {self._sign_in.change_email(session.token, me.email, email).email}.")
        connected_apps.print_remaining(session)

    def _export(self, args: argparse.Namespace) -> None:
        if args.file is None:
            _print_export(account.export(self._session()))
            return
        path = Path(args.file)
        _check_target(path, may_replace=args.force)
        try:
            write_private(path, account.export(self._session()))
        except OSError as error:
            raise LocalFile(path=path, reason=error.strerror or error) from error
        print(f"Saved to {render.printable(str(path))}")

    def _close(self, _: argparse.Namespace) -> None:
        """Explain the consequences, then close the account once the user enters an emailed code (see `prove`)."""
        session = self._session()
        me = account.who_am_i(session)
        if me.closes_at:
            raise AccountClosed(closes_at=render.local_time(me.closes_at))
        for line in CLOSE_WARNING:
            self._prompts.tell(line.format(email=me.email))
        if lines := dependents.format_lines(account.list_dependents(session)):
            for line in (DEPENDENTS_WARNING, *lines):
                self._prompts.tell(line)
        if not is_without_purchases(tiers(session.gateway, session.token)):
            self._prompts.tell(NO_REFUND_WARNING)
        self._prompts.tell(CODE_PROMPT)
        closes_at = account.close(session, self._sign_in.verify_email(me.email))
        print(
            f"Your account is closed. Your files will be deleted on {render.local_time(closes_at)}. To keep them, "
            "run: account reopen"
        )

    def _reopen(self, _: argparse.Namespace) -> None:
        account.reopen(self._session())
        print("Your account has been reopened.")


def _account_to_json(me: pb.WhoAmIResponse, gateway: str) -> dict[str, object]:
    """Return the account as JSON data.

    user_id email full_name
    gateway                  the gateway's address
    created_at               when the account was created
    session_expires_at       when the current session or key expires; null for a key that never expires
    key_name key_read_only   only present when using an access key
    closes_at                when a closed account's files will be deleted; null if the account is open
    """
    return {
        "user_id": me.user_id,
        "email": me.email,
        "full_name": me.full_name,
        "gateway": gateway,
        "created_at": me.created_at,
        "session_expires_at": me.session_expires_at or None,
        "closes_at": me.closes_at or None,
        **({"key_name": me.key_name, "key_read_only": me.key_read_only} if me.key_name else {}),
    }


def _check_target(path: Path, may_replace: bool) -> None:
    """Check that an export may be written to `path`. Raises: NameTaken; LocalFile if it is not a regular file."""
    if not os.path.lexists(path):
        return
    if not may_replace:
        raise NameTaken.with_message(f"{path} already exists. Use --force to overwrite it.")
    if not is_replaceable(path):
        raise LocalFile(path=path, reason="isn't a regular file")


def _print_export(pieces: Iterator[bytes]) -> None:
    if not sys.stdout.isatty():
        sys.stdout.buffer.writelines(pieces)
        return
    # File names may contain control characters, which could change the terminal's state.
    for line in b"".join(pieces).decode(errors="replace").split("\n"):
        print(render.printable(line))
