"""`admin reports …`: list reported links and decide about them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from google.protobuf.json_format import MessageToDict

from cloudgrpc.admin.commands import common
from cloudgrpc.core.units import format_size
from cloudgrpc.terminal import render
from cloudgrpc.terminal.parser import Parser
from cloudgrpc.terminal.subcommands import Actions

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient

PROG = "cloudgrpc admin reports"
ACTIONS = {
    "review": "Print an address that opens a reported link for an hour.",
    "dismiss": "Close the report, and leave the link as it is.",
    "take-down": "Stop the link, and keep its owner from linking its content again.",
    "restore": "Undo take-down.",
    "suspend": "Stop all links of the link's owner, and close their reports.",
    "resume": "Undo suspend.",
}


def parser_of(_subcommand: str) -> Parser:
    parser = Parser(PROG, "List reported links, and the accounts whose links send most.", PROG)
    parser.set_defaults(handler=_list)
    parser.add_argument("--user", metavar="WHO", default="", help="only those of this account")
    common.add_json(parser)
    actions = Actions(parser, lambda _: None)
    for name, words in ACTIONS.items():
        has_reason = name in {"take-down", "suspend"}
        example = f"{PROG} {name} 8c0e5f2d" + (" --reason phishing" if has_reason else "")
        action = actions.add(name, lambda _: None, words, example)
        action.set_defaults(handler=_handle, decision=name.replace("-", "_"), reason="")
        action.add_argument("link", metavar="LINK", help="a link's ID or address")
        if has_reason:
            action.add_argument("--reason", metavar="TEXT", required=True, help="the owner is told this")
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    found = client.reports(args.user)
    if args.json:
        facts = MessageToDict(found, preserving_proto_field_name=True, always_print_fields_with_no_presence=True)
        render.print_json({name: facts[name] for name in ("reports", "busiest")})
        return
    lines = [] if found.reports else ["No link was reported."]
    for one in found.reports:
        flags = {"open": one.is_open, "taken down": one.is_taken_down, "suspended": one.are_links_suspended}
        state = ", ".join(name for name, is_set in flags.items() if is_set) or "dismissed"
        lines.append(f"{one.link_id}  {one.owner_email}  {one.name} ({state}, {render.count(one.count, 'report')})")
        lines += [f"  > {note}" for note in one.notes]
    for its in found.busiest:
        lines.append(
            f"Links of {its.email}: {format_size(its.today_bytes)} today, {format_size(its.sent_bytes)} in all"
        )
    print("\n".join(map(render.printable, lines)))


def _handle(client: AdminClient, args: argparse.Namespace) -> None:
    print(client.handle_report(args.link, args.decision, args.reason) or "Done.")
