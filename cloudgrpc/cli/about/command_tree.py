"""Build a tree of the command-line interface: all subcommands with their options, arguments and values.

The tree comes from the program's own parsers, so shell completion and the man page always match them.
"""

from __future__ import annotations

import argparse
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.cli.about.subcommands import Subcommand, first_sentence, iter_role_subcommands, iter_subcommands
from cloudgrpc.client.terminal.completion_hints import CompletionKind, get_completion_hint

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

FILE = "file"
FOLDER = "folder"
NOTHING = ""
# What shell completion offers for each kind of argument. It can't offer remote file names, because that would need a
# running program and a gateway.
LOCAL_COMPLETIONS = {
    CompletionKind.LOCAL: FILE,
    CompletionKind.LOCAL_FOLDER: FOLDER,
    CompletionKind.LOCAL_TO_REMOTE: FILE,
    CompletionKind.SIDE: FILE,
}
REPEATED_NARGS = (argparse.ZERO_OR_MORE, argparse.ONE_OR_MORE)
OPTIONAL_NARGS = (argparse.ZERO_OR_MORE, argparse.OPTIONAL)


@dataclass(frozen=True)
class CompletionValues:
    """The values offered by completion: `choices` if set, otherwise names of `kind` (FILE, FOLDER or NOTHING)."""

    kind: str = NOTHING
    choices: tuple[str, ...] = ()


@dataclass(frozen=True)
class CommandOption:
    """A command-line option. `metavar` is "" if it takes no value, and `may_lack` means that its value is optional."""

    names: tuple[str, ...]
    meaning: str
    metavar: str
    values: CompletionValues
    may_lack: bool


@dataclass(frozen=True)
class CommandArgument:
    """A positional argument. `may_lack` means it's optional, and `is_many` that it accepts multiple values."""

    metavar: str
    meaning: str
    values: CompletionValues
    may_lack: bool
    is_many: bool


@dataclass(frozen=True)
class CommandNode:
    """A subcommand at any level.

    `path` is the words typed to run it, without "cloudgrpc". `meaning` is a one-line description.
    """

    path: tuple[str, ...]
    meaning: str
    parser: argparse.ArgumentParser
    options: tuple[CommandOption, ...]
    arguments: tuple[CommandArgument, ...]
    words: tuple[CommandNode, ...]

    @property
    def name(self) -> str:
        return self.path[-1]

    def walk(self) -> Iterator[CommandNode]:
        """Yield this subcommand and all subcommands below it."""
        yield self
        for node in self.words:
            yield from node.walk()


def build_tree(
    parser: argparse.ArgumentParser, extra_parsers: Mapping[tuple[str, str], argparse.ArgumentParser]
) -> CommandNode:
    """Build the command tree from the top-level parser.

    `extra_parsers` contains subcommand parsers that aren't part of that parser, keyed by a pair of words such as
    ("admin", "reset-database").
    """
    return _build_subtree((), Subcommand("cloudgrpc", "", parser), extra_parsers)


def _build_subtree(
    path: tuple[str, ...], named: Subcommand, extra_parsers: Mapping[tuple[str, str], argparse.ArgumentParser]
) -> CommandNode:
    """Build the tree for the subcommand at `path`.

    `named` provides its parser and description. `extra_parsers` contains the subcommand parsers that aren't part of any
    other parser, keyed by role and name.
    """
    actions = named.parser._actions  # noqa: SLF001 - argparse has no public list of its arguments

    # Roles such as `admin` pass the remaining arguments on to separate parsers.
    has_remainder = any(action.nargs == argparse.REMAINDER for action in actions)
    subcommands = (
        _list_role_subcommands(path[0], extra_parsers) if has_remainder else list(iter_subcommands(named.parser))
    )

    shown = [action for action in actions if _is_shown(action)]
    options = [_to_option(action) for action in shown if action.option_strings]
    arguments = [_to_argument(action) for action in shown if not action.option_strings]
    subtrees = [_build_subtree((*path, subcommand.name), subcommand, extra_parsers) for subcommand in subcommands]
    return CommandNode(path, named.meaning, named.parser, tuple(options), tuple(arguments), tuple(subtrees))


def _list_role_subcommands(
    role: str, extra_parsers: Mapping[tuple[str, str], argparse.ArgumentParser]
) -> list[Subcommand]:
    subcommands = list(iter_role_subcommands(role))
    for (parser_role, name), parser in extra_parsers.items():
        if parser_role == role:
            subcommands.append(Subcommand(name, first_sentence(parser.description), parser))
    return subcommands


def _is_shown(action: argparse.Action) -> bool:
    is_subcommand = action.nargs in {argparse.REMAINDER, argparse.PARSER}
    return action.help != argparse.SUPPRESS and not is_subcommand


def _to_option(action: argparse.Action) -> CommandOption:
    """Describe an argparse option for completion and the man page. `may_lack` means its value is optional."""
    return CommandOption(
        tuple(action.option_strings),
        action.help or "",
        "" if action.nargs == 0 else _metavar(action),
        _get_completion_values(action),
        may_lack=action.nargs in OPTIONAL_NARGS,
    )


def _to_argument(action: argparse.Action) -> CommandArgument:
    return CommandArgument(
        _metavar(action),
        action.help or "",
        _get_completion_values(action),
        may_lack=action.nargs in OPTIONAL_NARGS,
        is_many=action.nargs in REPEATED_NARGS,
    )


def _metavar(action: argparse.Action) -> str:
    if action.metavar is None and action.choices is not None and action.option_strings:
        return f"{{{','.join(map(str, action.choices))}}}"
    return str(action.metavar or action.dest.upper())


def _get_completion_values(action: argparse.Action) -> CompletionValues:
    """Return what completion offers for an argument: fixed choices, local files, local folders or nothing.

    A command can attach a completion hint to an argument: either a tuple of choices or a kind of name. Remote file
    names are never offered, because the script would need a gateway.
    """
    hint: Any = get_completion_hint(action)
    if action.choices is not None:
        return CompletionValues(choices=tuple(map(str, action.choices)))
    if isinstance(hint, tuple):
        return CompletionValues(choices=hint)
    # The argument is the name of a `cloudgrpc shell` command.
    if hint is CompletionKind.COMMAND:
        return CompletionValues(choices=tuple(subcommand.name for subcommand in iter_role_subcommands("shell")))
    return CompletionValues(_guess_kind(action) if hint is None else LOCAL_COMPLETIONS.get(hint, NOTHING))


def _guess_kind(action: argparse.Action) -> str:
    """Return the kind of names to offer for an argument that has no hint from `completion_hints`."""
    if action.metavar == "DIR":
        return FOLDER
    return FILE if action.type is Path or "FILE" in str(action.metavar) else NOTHING
