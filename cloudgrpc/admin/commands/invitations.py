"""`admin invite ...`: list, send and revoke invitations."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common, sign_in_links
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.core.accounts.site import INVITATIONS_AT_ONCE, OPEN
from cloudgrpc.core.sharing import address_lists
from cloudgrpc.errors import InvalidField
from cloudgrpc.terminal import render, typed_text
from cloudgrpc.terminal.flags import add_yes
from cloudgrpc.terminal.parser import Parser
from cloudgrpc.terminal.subcommands import Actions

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient

PROG = "cloudgrpc admin invite"


def parser_of(_subcommand: str) -> Parser:
    example = f"{PROG} add alice@example.org bob@example.org\n{PROG} add - --yes < class.csv"
    parser = Parser(PROG, "List or manage pending invitations.", f"{PROG}\n{example}")
    parser.set_defaults(handler=_list)
    common.add_json(parser)
    actions = Actions(parser, lambda _: None)
    add = actions.add("add", lambda _: None, "Invite people by email to create an account.", example)
    add.set_defaults(handler=_add)
    add.add_argument(
        "emails",
        metavar="EMAIL",
        nargs="+",
        help="email addresses, a list pasted from an email or spreadsheet, or - to read from stdin",
    )
    common.add_no_mail(add)
    add_yes(add)
    revoke = actions.add("revoke", lambda _: None, "Revoke an invitation.", f"{PROG} revoke bob@example.org")
    revoke.set_defaults(handler=_revoke)
    revoke.add_argument("email", metavar="EMAIL", help="email address that was invited")
    add_yes(revoke)
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    found = list(client.invitations())
    if args.json:
        render.print_json_list(
            {"email": one.email, "created_at": one.created_at, "created_by": one.created_by} for one in found
        )
    elif found:
        rows = [(render.printable(one.email), render.local_time(one.created_at), one.created_by) for one in found]
        render.print_table(("address", "invited", "by"), rows)
    else:
        print(f"No pending invitations. To invite someone, run: {PROG} add EMAIL")


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    """Invite the email addresses in the arguments. If any of them can't be parsed, invite no one.

    Multi-line lists are the exception, because they often include a heading or a student with no email address. As with
    sharing, the valid addresses are invited and the rest is reported afterwards.
    """
    texts = [_text_of(word) for word in args.emails]
    found = address_lists.parse("\n".join(texts), "EMAIL", INVITATIONS_AT_ONCE)
    is_list = any("\n" in text for text in texts)
    if found.emails and (is_list or not found.unclear):
        _invite(client, args, found.emails)
    if found.unclear:
        raise InvalidField.told(f"Couldn't recognise an email address in: {render.printable('; '.join(found.unclear))}")


def _text_of(word: str) -> str:
    if word == "-":
        return typed_text.from_file(word, "The list")
    text = typed_text.from_argument(word, "EMAIL")
    try:
        # If the argument is exactly one email address, take it literally. The parser always accepts an address in angle
        # brackets.
        return f"<{check_email(text)}>"
    except InvalidField:
        return text


def _invite(client: AdminClient, args: argparse.Namespace, emails: list[str]) -> None:
    if not common.confirm_unless_yes(args, emails, "Invite them?"):
        return
    reply = client.invite(emails, notify=not args.no_mail)
    for email in reply.invited:
        common.print_status(f"Invited {email}.")
    for email in reply.enrolled:
        common.print_status(f"{email} already has an account.")
    site = client.site()
    if site.has_no_codes:
        print(sign_in_links.ADVICE)
    elif site.settings.join == OPEN:
        print(
            "Anyone can sign up without an invitation. To change this, run: cloudgrpc admin site set --join invitation"
        )


def _revoke(client: AdminClient, args: argparse.Namespace) -> None:
    if common.confirm_unless_yes(args, [], f"Revoke the invitation for {args.email}?"):
        client.revoke_invitation(args.email)
        common.print_status(f"Revoked the invitation for {args.email}.")
