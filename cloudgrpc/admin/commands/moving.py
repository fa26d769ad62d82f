"""`admin move`: stop the drive for a move to another server, call that off, or take over on the new server."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.admin.flags import add_move_flags
from cloudgrpc.terminal import render
from cloudgrpc.terminal.parser import Parser

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient


def parser_of(subcommand: str) -> Parser:
    prog = f"cloudgrpc admin {subcommand}"
    words = "Stop all changes and make a last backup on the nodes, from which another server takes over."
    parser = Parser(prog, words, f"{prog}\n{prog} --cancel\n{prog} --from BACKUP")
    parser.set_defaults(handler=_run)
    add_move_flags(parser).add_argument(
        "--from", dest="backup", metavar="BACKUP", help="take over, on an empty gateway"
    )
    common.add_json(parser)
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    if args.cancel:
        action = "cancel"
    elif args.backup is None:
        action = "stop"
    else:
        action = "take_over"
    questions = {"stop": "Stop all changes?", "cancel": "Accept changes again?", "take_over": "Take the drive over?"}
    if common.confirm_unless_yes(args, [], questions[action]):
        reply = client.move(action, args.backup or "", force=args.force)
        render.print_json({"backup": reply.backup or None}) if args.json else common.print_status(reply.message)
