"""Build a tree of the command-line interface: all subcommands with their options, arguments and values.

The tree comes from the program's own parsers, so shell completion and the man page always match them.
"""

from __future__ import annotations

import argparse
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.about.subcommands import Named, first_sentence, second_words, words_of
from cloudgrpc.terminal.completion_hints import Completes, mark_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

FILE = "file"
FOLDER = "folder"
NOTHING = ""
# What shell completion offers for each kind of argument. It can't offer remote file names, because that would need a
# running program and a gateway.
ON_DISK = {
    Completes.LOCAL: FILE,
    Completes.LOCAL_FOLDER: FOLDER,
    Completes.LOCAL_TO_REMOTE: FILE,
    Completes.SIDE: FILE,
}
MANY = (argparse.ZERO_OR_MORE, argparse.ONE_OR_MORE)
MAY_LACK = (argparse.ZERO_OR_MORE, argparse.OPTIONAL)


@dataclass(frozen=True)
class Values:
    """The values offered by completion: `choices` if set, otherwise names of `kind` (FILE, FOLDER or NOTHING)."""

    kind: str = NOTHING
    choices: tuple[str, ...] = ()


@dataclass(frozen=True)
class Option:
    """A command-line option.

    `metavar` is "" if the option takes no value. `may_lack` means that the value is optional, and `may_repeat` that the
    option can be given more than once.
    """

    names: tuple[str, ...]
    meaning: str
    metavar: str
    values: Values
    may_lack: bool
    may_repeat: bool


@dataclass(frozen=True)
class Argument:
    """A positional argument. `may_lack` means it's optional, and `is_many` that it accepts multiple values."""

    metavar: str
    meaning: str
    values: Values
    may_lack: bool
    is_many: bool


@dataclass(frozen=True)
class Word:
    """A subcommand at any level.

    `path` is the words typed to run it, without "cloudgrpc". `meaning` is a one-line description.
    """

    path: tuple[str, ...]
    meaning: str
    parser: argparse.ArgumentParser
    options: tuple[Option, ...]
    arguments: tuple[Argument, ...]
    words: tuple[Word, ...]

    @property
    def name(self) -> str:
        return self.path[-1]

    def all(self) -> Iterator[Word]:
        """Yield this subcommand and all subcommands below it."""
        yield self
        for word in self.words:
            yield from word.all()


def tree(parser: argparse.ArgumentParser, further: Mapping[tuple[str, str], argparse.ArgumentParser]) -> Word:
    """Build the command tree from the top-level parser.

    `further` contains subcommand parsers that aren't part of that parser, keyed by a pair of words such as ("admin",
    "reset-database").
    """
    return _word((), Named("cloudgrpc", "", parser), further)


def _word(path: tuple[str, ...], named: Named, further: Mapping[tuple[str, str], argparse.ArgumentParser]) -> Word:
    """Build the tree for the subcommand at `path`.

    `named` provides its parser and description. `further` contains the subcommand parsers that aren't part of any other
    parser, keyed by role and name.
    """
    actions = named.parser._actions  # noqa: SLF001 - argparse has no public list of its arguments

    # Roles such as `admin` pass the remaining arguments on to separate parsers.
    passes_rest_on = any(action.nargs == argparse.REMAINDER for action in actions)
    subcommands = _subcommands_of_role(path[0], further) if passes_rest_on else list(words_of(named.parser))

    shown = [action for action in actions if _is_shown(action)]
    options = [_option(action) for action in shown if action.option_strings]
    arguments = [_argument(action) for action in shown if not action.option_strings]
    subtrees = [_word((*path, subcommand.name), subcommand, further) for subcommand in subcommands]
    return Word(path, named.meaning, named.parser, tuple(options), tuple(arguments), tuple(subtrees))


def _subcommands_of_role(role: str, further: Mapping[tuple[str, str], argparse.ArgumentParser]) -> list[Named]:
    subcommands = list(second_words(role))
    for (parser_role, name), parser in further.items():
        if parser_role == role:
            subcommands.append(Named(name, first_sentence(parser.description), parser))
    return subcommands


def _is_shown(action: argparse.Action) -> bool:
    is_for_words = action.nargs in {argparse.REMAINDER, argparse.PARSER}
    return action.help != argparse.SUPPRESS and not is_for_words


def _option(action: argparse.Action) -> Option:
    """Describe an argparse option for completion and the man page. `may_lack` means its value is optional."""
    return Option(
        tuple(action.option_strings),
        action.help or "",
        "" if action.nargs == 0 else _metavar(action),
        _values(action),
        may_lack=action.nargs in MAY_LACK,
        may_repeat=type(action).__name__ == "_AppendAction",
    )


def _argument(action: argparse.Action) -> Argument:
    return Argument(
        _metavar(action),
        action.help or "",
        _values(action),
        may_lack=action.nargs in MAY_LACK,
        is_many=action.nargs in MANY,
    )


def _metavar(action: argparse.Action) -> str:
    if action.metavar is None and action.choices is not None and action.option_strings:
        return f"{{{','.join(map(str, action.choices))}}}"
    return str(action.metavar or action.dest.upper())


def _values(action: argparse.Action) -> Values:
    """Return what completion offers for an argument: fixed choices, local files, local folders or nothing.

    A command can attach a completion hint to an argument: either a tuple of choices or a kind of name. Remote file
    names are never offered, because the script would need a gateway.
    """
    mark: Any = mark_of(action)
    if action.choices is not None:
        return Values(choices=tuple(map(str, action.choices)))
    if isinstance(mark, tuple):
        return Values(choices=mark)
    # The argument is the name of a `cloudgrpc shell` command.
    if mark is Completes.COMMAND:
        return Values(choices=tuple(named.name for named in second_words("shell")))
    return Values(_kind(action) if mark is None else ON_DISK.get(mark, NOTHING))


def _kind(action: argparse.Action) -> str:
    """Return the kind of names to offer for an argument that has no hint from `completion_hints`."""
    if action.metavar == "DIR":
        return FOLDER
    return FILE if action.type is Path or "FILE" in str(action.metavar) else NOTHING
