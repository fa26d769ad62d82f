"""`cloudgrpc completion SHELL`: print the completion script for a shell.

The script embeds all subcommands and options, because starting the program on every Tab press would take half a second.
"""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

import shtab

from cloudgrpc.cli.about.command_tree import FILE, FOLDER, build_tree

if TYPE_CHECKING:
    from cloudgrpc.cli.about.command_tree import CommandNode, CompletionValues

_LOCAL_NAMES = {FILE: shtab.FILE, FOLDER: shtab.DIRECTORY}


def run(_load: object, args: argparse.Namespace) -> None:
    parser = argparse.ArgumentParser(prog="cloudgrpc", add_help=False, color=False)
    _add_command(parser, build_tree(args.parser, args.further))
    script = shtab.complete(parser, args.shell)
    # Without these changes, the zsh script can't be sourced, and only completes the first of several files.
    print(script.replace("[-1] == eval ]]", "[-1] == (eval|file) ]]").replace('"(*)::', '"*:'))


def _add_command(parser: argparse.ArgumentParser, command: CommandNode) -> None:
    """Copy a command and all below it into one parser. The program itself has a separate one for many of them."""
    for option in command.options:
        # If a value is optional, shtab would replace the next option that's being typed with a value.
        if option.metavar and not option.may_lack:
            action = parser.add_argument(*option.names, action="append", help=option.meaning)
            _set_values(action, option.values)
        else:
            parser.add_argument(*option.names, action="store_true", help=option.meaning)
    for argument in command.arguments:
        nargs = argparse.ZERO_OR_MORE if argument.is_many else None
        _set_values(parser.add_argument(argument.metavar, nargs=nargs, help=argument.meaning), argument.values)
    if command.words:
        subparsers = parser.add_subparsers()
        for word in command.words:
            _add_command(subparsers.add_parser(word.name, help=word.meaning, add_help=False), word)


def _set_values(action: argparse.Action, values: CompletionValues) -> None:
    action.choices = values.choices or None
    if values.kind:
        action.complete = _LOCAL_NAMES[values.kind]  # type: ignore[attr-defined]
