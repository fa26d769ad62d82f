"""`admin links ...`: list and disable public links."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.errors import LinkUnknown, UsageWrong
from cloudgrpc.terminal import link_text, render, terminal
from cloudgrpc.terminal.flags import add_yes
from cloudgrpc.terminal.parser import Parser
from cloudgrpc.terminal.subcommands import Actions

if TYPE_CHECKING:
    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin links"
LINK = "link ID (as shown in a visitor's report) or URL"

# The maximum number of links listed before the confirmation prompt.
MAX_SHOWN = 10


def parser_of(_subcommand: str) -> Parser:
    parser = Parser(
        PROG,
        "List public links and their usage, or disable them. Link URLs aren't shown.",
        f"""
        {PROG} --user alice@example.org
        {PROG} end 8c0e5f2d4b1a49d3a1f0c2b3d4e5f607
        """,
    )
    parser.set_defaults(handler=_list)
    parser.add_argument("--user", metavar="WHO", default="", help="limit to this account")
    parser.add_argument("--link", metavar="LINK", default="", help=f"only show this link: {LINK}")
    common.add_json(parser)
    words = (
        "Disable one link, or all of an account's links. This can't be undone. To handle abuse, see `admin reports`."
    )
    end = Actions(parser, lambda _: None).add("end", lambda _: None, words, f"{PROG} end --user alice@example.org")
    end.set_defaults(handler=_end)
    end.add_argument("named", metavar="LINK", nargs="?", default="", help=LINK)
    end.add_argument("--user", metavar="WHO", default=argparse.SUPPRESS, help="disable all of this account's links")
    add_yes(end)
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    links = client.links(args.user, args.link)
    if args.json:
        render.print_json_list(map(link_text.facts, links))
        return
    blocks = [f"{_line(link)}\n  {link_text.terms(link)}; {link_text.use(link)}" for link in links]
    print("\n".join(blocks) or "No links found.")


def _end(client: AdminClient, args: argparse.Namespace) -> None:
    """Disable one link or all of an account's links, after listing the first few for confirmation."""
    # The link can be passed as an argument to `end`, or with --link before `end`.
    link = args.named or args.link
    if not link and not args.user:
        raise UsageWrong(reason="specify a link, or use --user to specify an account")
    terminal.check_can_ask(args)
    found = list(client.links(args.user, link))
    if link and not found:
        raise LinkUnknown
    question = f"Permanently disable {render.count(len(found), 'link')}?"
    if not found or common.confirm_unless_yes(args, [_line(one) for one in found[:MAX_SHOWN]], question):
        print(f"Disabled {render.count(client.end_links(args.user, link) if found else 0, 'link')}.")


def _line(link: pb.LinkInfo) -> str:
    return f"{link.link_id}  {render.printable(link.owner_email)}  {link_text.title(link)}"
