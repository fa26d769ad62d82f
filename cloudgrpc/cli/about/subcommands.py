"""List the subcommands of admin, certs, secrets, shell and pay, which have their own parsers.

This imports the modules of all these subcommands, so it is slow.
"""

from __future__ import annotations

import argparse
import importlib
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.certs import role as certs_role
from cloudgrpc.client.admin.flags import SUBCOMMANDS
from cloudgrpc.client.admin.secrets import role as secrets_role
from cloudgrpc.client.session import Gateway, SessionStore
from cloudgrpc.client.shell.shell import Shell

if TYPE_CHECKING:
    from collections.abc import Iterator

# Creating the shell's commands requires a gateway address, but nothing connects to it.
DUMMY_ADDRESS = "127.0.0.1:1"


@dataclass(frozen=True)
class Subcommand:
    """A subcommand and its parser. `meaning` is a one-line description."""

    name: str
    meaning: str
    parser: argparse.ArgumentParser


def iter_role_subcommands(role: str) -> Iterator[Subcommand]:
    """Yield the subcommands of admin, certs, secrets, shell or pay.

    A role is the first word of the command line. Shell commands only exist on a shell object, so this creates one with
    a dummy gateway address that it never connects to.
    """
    if role == "admin":
        yield from _list_admin_subcommands()
    elif role == "certs":
        yield from iter_subcommands(certs_role.build_parser())
    elif role == "secrets":
        yield from iter_subcommands(secrets_role.build_parser())
    else:
        with Gateway(DUMMY_ADDRESS) as gateway:
            commands = Shell(gateway, SessionStore(Path())).commands
            if role == "pay":
                yield from iter_subcommands(commands["pay"].parser)
            else:
                for name, command in commands.items():
                    yield Subcommand(name, command.summary.rstrip("."), command.parser)


def iter_subcommands(parser: argparse.ArgumentParser) -> Iterator[Subcommand]:
    """Yield the subcommands of a parser."""
    for action in parser._actions:  # noqa: SLF001 - argparse has no public list of its subcommands
        if isinstance(action, argparse._SubParsersAction):  # noqa: SLF001 - argparse has no public type for them
            descriptions = {choice.dest: choice.help or "" for choice in action._choices_actions}  # noqa: SLF001 - argparse has no public list of their descriptions
            for name, choice in action.choices.items():
                yield Subcommand(name, first_sentence(descriptions.get(name)), choice)


def _list_admin_subcommands() -> Iterator[Subcommand]:
    for name, module in SUBCOMMANDS.items():
        parser = importlib.import_module(module).build_parser(name)
        yield Subcommand(name, first_sentence(parser.description), parser)


def first_sentence(text: str | None) -> str:
    return " ".join((text or "").split()).partition(". ")[0].rstrip(".")
