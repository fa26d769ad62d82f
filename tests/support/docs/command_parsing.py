"""Parse a command line with the program's real parsers, without running it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.cli import arguments
from cloudgrpc.client.admin import role as admin_role
from cloudgrpc.client.admin.certs import role as certs_role
from cloudgrpc.client.admin.flags import DATABASE_SUBCOMMANDS
from cloudgrpc.client.admin.secrets import role as secrets_role
from cloudgrpc.client.admin.views import selection
from cloudgrpc.client.session import Gateway, SessionStore
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path


def parse_program(words: Sequence[str], home: Path) -> None:
    """Parse a command with the role's parser, and then with the subcommand's parser."""
    args = arguments.parse_arguments(words)
    subcommand = list(getattr(args, "words", None) or [])
    if args.module == arguments.SANDBOX:
        return
    if args.role in {"shell", "pay"} and subcommand:
        with Gateway("127.0.0.1:1") as gateway:
            commands = Shell(gateway, SessionStore(home)).commands
            if subcommand[0] not in commands:
                raise UsageWrong(reason=f"the shell has no command {subcommand[0]}")
            commands[subcommand[0]].parser.parse_args(subcommand[1:])
    elif args.role == "admin" and subcommand and subcommand[0] not in DATABASE_SUBCOMMANDS:
        admin_role.parse_subcommand(subcommand)
    elif args.role == "admin" and selection.get_passed_flags(args):
        selection.choose_view(args)
    elif args.role == "certs" and subcommand:
        certs_role.build_parser().parse_args(subcommand)
    elif args.role == "secrets" and subcommand:
        secrets_role.build_parser().parse_args(subcommand)
