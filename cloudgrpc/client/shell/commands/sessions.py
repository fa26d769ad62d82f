"""The shell's commands for signing in and out: enroll, login, logout, sessions."""

from __future__ import annotations

import json
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.client import account
from cloudgrpc.client.session import Session
from cloudgrpc.client.shell import connected_apps
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.client_names import format_client_name
from cloudgrpc.client.terminal.parser import Command, CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet, run_action
from cloudgrpc.errors import NotSignedIn, SessionUnknown, SignInLeft, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.client.session import Gateway, SessionStore
    from cloudgrpc.client.terminal.sign_in import SignInFlow, SignInPrompts
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The number of session ID digits to display: enough to tell a user's sessions apart.
SHORT_ID_LENGTH = 8


def _build_enroll_parser() -> CommandParser:
    parser = CommandParser(
        "enroll",
        "Create an account. You'll get a code by email; enter it to verify your email address.",
        'enroll alice@example.org "Alice Ndi"',
    )
    parser.add_argument("email", metavar="EMAIL", help="your email address")
    parser.add_argument("full_name", metavar="NAME", nargs="+", help="your name")
    return parser


def _build_login_parser() -> CommandParser:
    parser = CommandParser(
        "login",
        "Sign in with a code sent to your email address. Sessions last 24 hours. If you don't have an account, you "
        "can create one with the same code. If the server doesn't send email, enter a sign-in link or pairing code "
        "instead. If you sign in to the web app through a provider such as Google, you can get a pairing code under "
        "Account.",
        """
        login alice@example.org
        login                      with the email address last used here
        login alice@example.org --pairing-code
        """,
    )
    parser.add_argument("email", metavar="EMAIL", nargs="?", help="your email address")
    parser.add_argument(
        "--pairing-code", action="store_true", help="enter a code from the web app instead of getting an email"
    )
    return parser


def _build_logout_parser() -> CommandParser:
    return CommandParser("logout", "Sign out of your current session.", "logout")


class SessionCommands:
    def __init__(self, gateway: Gateway, store: SessionStore, sign_in: SignInFlow, prompts: SignInPrompts) -> None:
        self._gateway = gateway
        self._store = store
        self._sign_in = sign_in
        self._prompts = prompts

    def commands(self) -> list[Command]:
        return [
            Command("Create an account.", _build_enroll_parser(), self._enroll),
            Command("Sign in with a code sent by email.", _build_login_parser(), self._login),
            Command("Sign out.", _build_logout_parser(), self._logout),
            Command("List your sessions, or sign out of them.", self._build_sessions_parser(), run_action),
        ]

    def _build_sessions_parser(self) -> CommandParser:
        parser = CommandParser(
            "sessions",
            "List the devices where you're signed in, or sign out of a session, such as one on a lost device.",
            """
            sessions
            sessions --json
            sessions end 3f9c2a17
            sessions end --others
            """,
        )
        parser.add_argument("--json", action="store_true", help="print as JSON, with full IDs")
        actions = SubcommandSet(parser, self._list)
        end = actions.add(
            "end",
            self._end_sessions,
            "Sign out of one session, or all sessions except this one.",
            "sessions end 3f9c2a17\nsessions end --others",
        )
        target = end.add_mutually_exclusive_group(required=True)
        target.add_argument("session_id", metavar="ID", nargs="?", help="session ID or ID prefix")
        target.add_argument("--others", action="store_true", help="all sessions except this one")
        return parser

    def _enroll(self, args: argparse.Namespace) -> None:
        sign_in = self._sign_in.enroll(args.email, " ".join(args.full_name))
        print(
            f"Welcome, {render.printable(' '.join(args.full_name))}. You're signed in as "
            f"{render.printable(sign_in.email)}."
        )

    def _login(self, args: argparse.Namespace) -> None:
        email = args.email or self._get_default_email()
        sign_in = self._sign_in.login(email, may_enroll=True, has_pairing_code=args.pairing_code)
        print(f"You're signed in as {render.printable(sign_in.email)}.")

    def _logout(self, _: argparse.Namespace) -> None:
        sign_in = self._store.signed_in(self._gateway.address)
        # An expired session raises NotSignedIn, but then the user is already signed out.
        with suppress(NotSignedIn):
            account.sign_out(self._session())
        self._store.forget(self._gateway.address)
        print(f"Signed out of {render.printable(sign_in.email)}.")

    def _list(self, args: argparse.Namespace) -> None:
        sessions = account.list_sessions(self._session())
        if args.json:
            print(json.dumps([_session_to_json(session) for session in sessions], indent=2))
        else:
            rows = [_format_row(session) for session in sessions]
            render.print_table(["ID", "Signed in", "Last used", "From", "Client"], rows)

    def _end_sessions(self, args: argparse.Namespace) -> None:
        if args.others:
            ended = account.sign_out_sessions(self._session(), None)
            print(f"Signed out of {render.count(ended, 'other session')}.")
            connected_apps.print_remaining(self._session())
            return
        session = _find_session(args.session_id, account.list_sessions(self._session()))
        account.sign_out_sessions(self._session(), session.session_id)
        print(f"Signed out of session {_short_id(session)}.")
        if session.is_current:
            self._store.forget(self._gateway.address)
            print("That was your current session, so you're now signed out.")

    def _session(self) -> Session:
        return Session(self._gateway, self._store.signed_in(self._gateway.address).session_token)

    def _get_default_email(self) -> str:
        saved = self._store.known(self._gateway.address)
        if saved:
            return saved.email
        try:
            email = self._prompts.ask("Email: ")
        except EOFError:
            email = ""
        if not email:
            raise SignInLeft
        return email


def _find_session(prefix: str, sessions: Sequence[pb.SessionInfo]) -> pb.SessionInfo:
    """Return the session whose ID starts with the given prefix.

    Raises: SessionUnknown; UsageWrong if several sessions match.
    """
    matches = [session for session in sessions if prefix and session.session_id.startswith(prefix)]
    if not matches:
        raise SessionUnknown(session_id=prefix or repr(prefix))
    if len(matches) > 1:
        raise UsageWrong(reason=f"{len(matches)} session IDs start with {prefix}; enter more of the ID")
    return matches[0]


def _format_row(session: pb.SessionInfo) -> tuple[str, str, str, str, str]:
    mark = "  (this one)" if session.is_current else ""
    since = render.local_time(session.created_at)
    used = render.local_time(session.last_used_at)
    return _short_id(session), since, used, render.printable(session.peer), format_client_name(session.client) + mark


def _short_id(session: pb.SessionInfo) -> str:
    return render.printable(session.session_id[:SHORT_ID_LENGTH])


def _session_to_json(session: pb.SessionInfo) -> dict[str, object]:
    return {field.name: getattr(session, field.name) for field in session.DESCRIPTOR.fields}
