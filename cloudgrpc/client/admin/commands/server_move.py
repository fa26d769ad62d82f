"""`admin move`: make the server read-only for a move, cancel the move, or take over on the new server."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.flags import add_move_flags
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.parser import CommandParser

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient


# The confirmation prompt for each of the RPC's actions.
QUESTIONS = {
    "stop": "Make the server read-only?",
    "cancel": "Allow changes again?",
    "take_over": "Take over from the old server?",
}


def build_parser(subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {subcommand}"
    description = (
        "Make the server read-only and save a final backup on the nodes, so that another server can take over."
    )
    examples = f"{prog}\n{prog} --cancel\n{prog} --from BACKUP"
    parser = CommandParser(prog, description, examples)
    parser.set_defaults(handler=_run)
    step_flags = add_move_flags(parser)
    step_flags.add_argument(
        "--from", dest="backup", metavar="BACKUP", help="take over from this backup; the gateway must be empty"
    )
    common.add_json(parser)
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    """Run one step of a move, after confirmation.

    "stop" makes the server read-only and saves a final backup on the nodes, which the new server uses for "take_over".
    With --force, "cancel" succeeds even if another server has already taken over.
    """
    action = _get_requested_action(args)
    if not common.confirm_unless_yes(args, [], QUESTIONS[action]):
        return
    reply = client.move(action, args.backup or "", force=args.force)
    if args.json:
        render.print_json({"backup": reply.backup or None})
    else:
        common.print_status(reply.message)


def _get_requested_action(args: argparse.Namespace) -> str:
    if args.cancel:
        return "cancel"
    if args.backup is None:
        return "stop"
    return "take_over"
