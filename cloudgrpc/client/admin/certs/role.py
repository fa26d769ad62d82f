"""`cloudgrpc certs ...`: create, issue, list and revoke the cluster's certificates."""

from __future__ import annotations

import importlib
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.commands.accounts import parse_absolute_size
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.errors import CloudError, Exit

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config

PROG = "cloudgrpc certs"


def run(config: Config, args: argparse.Namespace) -> int:
    """Run the subcommand in `args.words`. Return the exit code."""
    try:
        options = build_parser().parse_args(args.words or ["--help"])
        # Each subcommand's parser specifies its module and function, so only that module needs to be imported.
        module = importlib.import_module(f"cloudgrpc.client.admin.certs.{options.module}")
        code: int | None = getattr(module, options.handler)(config, options, args)
    except CloudError as error:
        render.print_failure(error)
        return error.exit_code
    return code or Exit.OK


def build_parser() -> CommandParser:
    parser = CommandParser(
        PROG,
        "Manage the certificates that the gateway and nodes use for TLS and mutual authentication.",
        f"""
        {PROG} init --name drive.example.org
        {PROG} invite node4
        {PROG} list
        """,
    )
    actions = SubcommandSet(parser, lambda _: parser.print_help())
    actions.added.required = True
    _add_init(actions)
    _add_nodes(actions)
    _add_authorities(actions)
    return parser


def _add_init(actions: SubcommandSet) -> None:
    description = """
    Create the cluster's certificate authority (CA) and the gateway's certificate. Run this on the gateway's machine.
    The gateway will use TLS the next time it starts. To add hostnames to the certificate, run the command again; no
    restart is needed.
    """
    init = actions.add("init", lambda _: None, description, f"{PROG} init\n{PROG} init --name drive.example.org --yes")
    init.set_defaults(module="init", handler="init")
    init.add_argument(
        "--name",
        dest="names",
        metavar="HOST",
        action="append",
        default=[],
        help="hostname or address that clients and nodes use to reach the gateway; can be repeated",
    )
    init.add_argument(
        "--backup", metavar="FILE", type=Path, help="back up the secrets to FILE (same as cloudgrpc secrets backup)"
    )
    init.add_argument(
        "--yes",
        action="store_true",
        help="skip confirmation and don't back up the secrets; required when there's no terminal",
    )


def _add_nodes(actions: SubcommandSet) -> None:
    description = "Create a join code for a node. The code works once, on one machine, and expires in 15 minutes."
    invite = actions.add(
        "invite", lambda _: None, description, f"{PROG} invite node4\n{PROG} invite node4 --to node4.code"
    )
    invite.set_defaults(module="nodes", handler="invite")
    invite.add_argument("node_id", metavar="NODE_ID", help="node name in the cluster, such as node4")
    invite.add_argument(
        "--address",
        metavar="HOST:PORT",
        help="address that the node uses to reach the gateway (default: the address reported by the gateway)",
    )
    invite.add_argument(
        "--capacity",
        metavar="SIZE",
        type=parse_absolute_size,
        default=0,
        help="maximum storage the node can provide, such as 500GB",
    )
    invite.add_argument(
        "--line", action="store_true", help="print the full command for the new machine instead of just the code"
    )
    invite.add_argument("--to", metavar="FILE", type=Path, help="write the code to a new file that only you can read")
    description = (
        "Immediately revoke all of a node's certificates and join codes, for example if the machine was stolen."
    )
    revoke = actions.add("revoke", lambda _: None, description, f"{PROG} revoke node4")
    revoke.set_defaults(module="nodes", handler="revoke")
    revoke.add_argument("node_id", metavar="NODE_ID", help="node name, as shown by the list command")
    add_yes(revoke)
    description = "List certificates and their expiry dates, revoked nodes and unused join codes."
    list_parser = actions.add("list", lambda _: None, description, f"{PROG} list\n{PROG} list --all --json")
    list_parser.set_defaults(module="nodes", handler="show")
    list_parser.add_argument("--all", action="store_true", help="include replaced and expired certificates")
    common.add_json(list_parser)


def _add_authorities(actions: SubcommandSet) -> None:
    ca = actions.add(
        "ca",
        lambda _: None,
        "Show the certificate authority (CA), or replace it in three steps without downtime.",
        f"{PROG} ca show > ca.crt\n{PROG} ca add\n{PROG} ca use 3f9c2a17\n{PROG} ca remove 9b1de340",
    )
    steps = SubcommandSet(ca, lambda _: ca.print_help())
    steps.added.required = True
    show = steps.add(
        "show",
        lambda _: None,
        "Print the CA certificate, which clients need for --ca.",
        f"{PROG} ca show > ca.crt",
    )
    show.set_defaults(module="ca", handler="show")
    list_parser = steps.add(
        "list", lambda _: None, "List trusted CAs and show which one signs certificates.", f"{PROG} ca list"
    )
    list_parser.set_defaults(module="ca", handler="list_authorities")
    common.add_json(list_parser)
    add = steps.add(
        "add",
        lambda _: None,
        "Create another CA. It will be trusted, but won't sign certificates yet.",
        f"{PROG} ca add",
    )
    add.set_defaults(module="ca", handler="add")
    use = steps.add(
        "use",
        lambda _: None,
        "Use this CA to sign certificates. All certificates will be renewed.",
        f"{PROG} ca use 3f9c2a17",
    )
    use.set_defaults(module="ca", handler="use")
    remove = steps.add("remove", lambda _: None, "Stop trusting this CA.", f"{PROG} ca remove 9b1de340")
    remove.set_defaults(module="ca", handler="remove")
    for parser in (use, remove):
        parser.add_argument("authority_id", metavar="ID", help=f"CA ID, as shown by: {PROG} ca list")
        add_yes(parser)
