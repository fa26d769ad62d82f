"""`admin sign-in-link ...`: create a single-use sign-in link for a user, without sending an email."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import qr_code, render
from cloudgrpc.client.terminal.parser import CommandParser

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin sign-in-link"
NO_EMAIL_HINT = (
    "This server doesn't send email. To create a sign-in link for each user, run: "
    "{cloudgrpc:admin sign-in-link ADDRESS}"
)


def build_parser(_subcommand: str) -> CommandParser:
    parser = CommandParser(
        PROG,
        "Print a single-use sign-in link and QR code that expire in an hour. Creates the account if it doesn't exist, "
        "and disables its previous sign-in link. Requires the gateway's own admin key.",
        f"""
        {PROG} alice@example.org
        {PROG} lea --name "Lea Ndi"
        """,
    )
    parser.set_defaults(handler=_create)
    parser.add_argument("who", metavar="ADDRESS", help="email address, or a username for someone without one")
    parser.add_argument(
        "--name", metavar="NAME", default="", help="user's name; fails if the account has a different name"
    )
    common.add_json(parser)
    return parser


def _create(client: AdminClient, args: argparse.Namespace) -> None:
    link = client.make_sign_in_link(args.who, args.name)
    if args.json:
        render.print_json(
            {
                "email": link.email,
                "url": link.url,
                "other_urls": list(link.other_urls),
                "code": link.code,
                "expires_at": link.expires_at,
                "is_new_account": link.is_new_account,
                "name": link.full_name,
            }
        )
    else:
        print_link(link)


def print_link(link: pb.MakeSignInLinkResponse) -> None:
    account = f"{link.email} ({link.full_name})" if link.full_name else link.email
    if link.is_new_account:
        common.print_status(f"Created the account {account}.")
    if link.url:
        print("To sign in, scan this QR code or open a link below.")
        print(qr_code.render_for_terminal(link.url, has_colors=sys.stdout.isatty()))
        print(link.url, *link.other_urls, sep="\n")
    print(f"If asked for a code, enter: {link.code}")
    print(f"It can be used once and expires on {render.local_time(link.expires_at)}.")
    # This comes last because the QR code pushes earlier lines off a small screen.
    opened = f"the new account {account}" if link.is_new_account else f"the existing account {account} and its files"
    common.print_status(f"This link opens {opened}. Only share it with that person.")
