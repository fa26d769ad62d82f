"""Tab completion for commands, options, option values, and local and remote paths.

A completion only appends to the typed text and never changes it. Completing a path in the drive requests at most one
page of a folder. If the gateway request fails, no completions are offered.
"""

from __future__ import annotations

import argparse
import os
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.client.address import SHARED
from cloudgrpc.client.history import trash_pages
from cloudgrpc.client.payments import Payments, tiers
from cloudgrpc.client.places import PAGE, natural_key, sure_start
from cloudgrpc.core.files.paths import loose_key, name_key
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.errors import CloudError
from cloudgrpc.shell.prompt.expected import expected
from cloudgrpc.system.console import ESCAPE
from cloudgrpc.terminal import render
from cloudgrpc.terminal.completion_hints import Completes, mark_of
from cloudgrpc.terminal.home_paths import expand_home
from cloudgrpc.terminal.money import tier_title
from cloudgrpc.text.collation import sort_key
from cloudgrpc.text.letters import is_one_line

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.terminal.parser import Command

# The prefix that marks a `sync` argument as a path in the drive.
DRIVE = "drive:"

# The maximum number of completions in a menu.
SHOWN = 500

# The number of recent payments to offer.
PAYMENTS = 20

# The number of characters to type before `shared:` is offered, since many names start with "s".
MIN_SHARED_LETTERS = 2

# Word separators. Like shlex, the prompt treats other Unicode spaces as ordinary characters.
SPACES = " \t\r\n"

QUOTES = "'\""

# Characters that need a backslash in an unquoted word.
ESCAPED = SPACES + QUOTES + "\\&;|<>"


@dataclass(frozen=True)
class Typed:
    # The complete words before the unfinished one.
    words: tuple[str, ...]
    # The unfinished word at the cursor, without quotes.
    word: str
    # The unclosed quote character, or "".
    quote: str


def typed(line: str) -> Typed:
    """Split `line`, the text up to the cursor, into complete words and the unfinished last word."""
    words: list[str] = []
    word = ""
    quote = ""
    is_open = False
    is_escaped = False
    for letter in line:
        if is_escaped:
            # Within double quotes, a backslash escapes only the quote and another backslash.
            word += letter if not quote or letter in {quote, "\\"} else f"\\{letter}"
            is_escaped = False
        elif letter == ESCAPE and quote != "'":
            is_escaped = True
            is_open = True
        elif quote:
            word, quote = (word, "") if letter == quote else (word + letter, quote)
        elif letter in QUOTES:
            quote = letter
            is_open = True
        elif letter in SPACES:
            words += [word] if is_open else []
            word = ""
            is_open = False
        else:
            word = word + letter
            is_open = True
    return Typed(tuple(words), word, quote)


def continued(rest: str, quote: str) -> str:
    """Escape `rest`, the text that completes the current word. `quote` is the unclosed quote, or ""."""
    # Without an escape character, special characters can only be protected by quoting.
    if not ESCAPE:
        if quote:
            return rest.replace(quote, f"{quote}{_quoted(quote)}{quote}")
        return _quoted(rest) if set(rest) & set(ESCAPED) - {"\\"} else rest
    if quote == "'":
        return rest.replace("'", "'\\''")
    special = '"\\' if quote else ESCAPED
    return "".join(f"\\{letter}" if letter in special else letter for letter in rest)


def _quoted(text: str) -> str:
    return '"{}"'.format(text.replace('"', '"\'"\'"'))


@dataclass(frozen=True)
class Candidate:
    # The text to append to the typed word.
    rest: str
    # The text shown in the menu.
    name: str
    meaning: str = ""
    # Whether the word is complete and should be followed by a space. False for folders, since the path can continue.
    is_whole: bool = True


TOO_MANY = Candidate("", "...", f"more than {SHOWN} matches; type another letter", is_whole=False)


class Completer:
    def __init__(self, commands: Mapping[str, Command], places: Callable[[], Places]) -> None:
        """`places` is a callable that returns the user's drive. It may raise any CloudError."""
        self._commands = commands
        self._places = places

    def complete(self, line: str) -> list[Candidate]:
        """Return the completions for the last word of `line`, the text up to the cursor.

        The text they append is quoted or escaped as needed.
        """
        line_so_far = typed(line)
        try:
            found = list(self._candidates(line_so_far.words, line_so_far.word))
        except (CloudError, OSError):
            return []
        end = f"{line_so_far.quote} " if len(found) == 1 and found[0].is_whole else ""
        return [
            Candidate(continued(each.rest, line_so_far.quote) + end, each.name, each.meaning, each.is_whole)
            for each in found
        ]

    def _candidates(self, words: tuple[str, ...], word: str) -> Iterable[Candidate]:
        """Return the completions for the unfinished `word`, given the complete `words` before it.

        The first word is the command. For later words, `expected` uses the command's parser to work out whether an
        option or a value comes next.
        """
        if not words:
            return self._command_names(word)
        command = self._commands.get(words[0])
        if command is None:
            return []
        wanted = expected(command.parser, words[1:], word)
        if wanted.is_option_begun:
            name, equals, value = word.partition("=")
            option = next((each for each in wanted.options if equals and name in each.option_strings), None)
            return self._values(option, value) if option else _options(wanted.options, word)
        if wanted.argument is None:
            return _options(wanted.options, word)
        return self._values(wanted.argument, word, wanted.taken)

    def _command_names(self, word: str) -> Iterator[Candidate]:
        for name in sorted(self._commands):
            if name.startswith(word):
                yield Candidate(name[len(word) :], name, self._commands[name].summary)

    def _values(self, argument: argparse.Action, word: str, taken: int = 0) -> Iterator[Candidate]:
        """Return the possible values of an argument.

        `taken` is the number of words already typed for this argument.
        """
        # Parsers tag each argument with the kind of value to complete, or with a tuple of fixed choices.
        mark = mark_of(argument)
        if isinstance(argument, argparse._SubParsersAction):  # noqa: SLF001
            # argparse only keeps subcommand descriptions in this private attribute.
            actions = argument._choices_actions  # noqa: SLF001
            yield from _with_prefix(((each.dest, each.help or "") for each in actions), word)
        elif mark is None:
            yield from _with_prefix(((str(choice), "") for choice in argument.choices or ()), word)
        if isinstance(mark, tuple):
            yield from _with_prefix(((each, "") for each in mark), word)
        elif mark:
            yield from self._marked(mark, word, taken)

    def _marked(self, mark: Completes, word: str, taken: int) -> Iterable[Candidate]:
        """Return the completions for the kind of value given by `mark`, such as a path or a tier.

        `taken` is the number of words already typed for the argument. The first argument to `upload` or `download` is a
        source, but a later one may be the target, so both local and remote paths are offered. SIDE is the source or
        target folder of `sync`.
        """
        sources: dict[Completes, Callable[[str], Iterable[Candidate]]] = {
            Completes.REMOTE: self._remote,
            Completes.REMOTE_FOLDER: partial(self._remote, is_folder_wanted=True),
            Completes.LOCAL: _local,
            Completes.LOCAL_FOLDER: partial(_local, is_folder_wanted=True),
            Completes.LOCAL_TO_REMOTE: self._local_and_remote if taken else _local,
            Completes.REMOTE_TO_LOCAL: self._local_and_remote if taken else self._remote,
            Completes.SIDE: self._side,
            Completes.TRASH: self._trash,
            Completes.TIER: self._tiers,
            Completes.PAYMENT: self._payments,
            Completes.COMMAND: self._command_names,
        }
        return sources[mark](word)

    def _local_and_remote(self, word: str) -> Iterator[Candidate]:
        for side, found in (("on this computer", _local), ("in your drive", self._remote)):
            # If the gateway fails, still offer local paths, and vice versa.
            with suppress(CloudError, OSError):
                for each in found(word):
                    yield replace(each, meaning=each.meaning or side)

    def _side(self, word: str) -> Iterator[Candidate]:
        """Complete a folder for `sync`: remote after `drive:` or `shared:`, and local otherwise."""
        if word.startswith(DRIVE):
            yield from self._remote(word.removeprefix(DRIVE), is_folder_wanted=True)
        elif word.startswith(SHARED):
            yield from self._remote(word, is_folder_wanted=True)
        else:
            yield from _with_prefix([(DRIVE, "your drive"), (SHARED, "items shared with you")], word, is_whole=False)
            yield from _local(word, is_folder_wanted=True)

    def _trash(self, word: str) -> Iterator[Candidate]:
        """Complete trash items. Only the newest are offered, because users rarely restore old ones."""
        session = self._places().session
        start = name_key(word)
        for entry in next(trash_pages(session, SHOWN)):
            key = name_key(entry.name)
            if key.startswith(start):
                yield Candidate(
                    key[len(start) :], render.printable(entry.name), f"originally {render.printable(entry.path)}"
                )

    def _tiers(self, word: str) -> Iterable[Candidate]:
        session = self._places().session
        offered = tiers(session.gateway, session.token).tiers
        described = {
            tier.tier_id: f"{tier_title(tier)}, {format_money(tier.price_xaf, tier.currency)}" for tier in offered
        }
        return _with_prefix(((tier_id, render.printable(words)) for tier_id, words in described.items()), word)

    def _payments(self, word: str) -> Iterable[Candidate]:
        """Complete the IDs of recent payments."""
        payments = next(Payments(self._places().session).pages(PAYMENTS))
        return _with_prefix(
            ((each.payment_id, render.printable(f"{each.tier_name}, {each.status}")) for each in payments), word
        )

    def _remote(self, word: str, *, is_folder_wanted: bool = False) -> Iterator[Candidate]:
        """Complete paths in the drive that start with `word`, up to `SHOWN` of them.

        Each candidate contains only the text to append. `is_whole=False` means that the path can continue, so no space
        is added.
        """
        head, slash, start = word.rpartition("/")
        if word.startswith(SHARED) and not slash:
            head = SHARED
            start = word.removeprefix(SHARED)
        elif SHARED.startswith(word) and len(word) >= MIN_SHARED_LETTERS:
            yield Candidate(SHARED[len(word) :], SHARED, "items shared with you", is_whole=False)
        if start == "..":
            yield Candidate("/", "../", is_whole=False)
        places = self._places()
        folder = places.at(places.address(head + slash))
        found = sorted(islice(_beginning_with(places, folder, start), SHOWN + 1), key=natural_key)
        for number, place in enumerate(found):
            if is_folder_wanted and not place.is_folder:
                # Folders are sorted before files, so there are no more folders.
                return
            if number == SHOWN:
                yield TOO_MANY
                return
            yield _place_candidate(place, start)


def _beginning_with(places: Places, folder: RemotePlace, start: str) -> Iterator[RemotePlace]:
    """Yield the entries whose names start with the prefix, falling back to look-alike matches."""
    exact = places.children(folder, start, page=SHOWN + 1)
    if first := next(exact, None):
        yield first
        yield from exact
    elif sure_start(start) != start:
        # Only request one page, because the user is waiting.
        similar = islice(places.children(folder, sure_start(start)), PAGE)
        yield from (place for place in similar if loose_key(place.name).startswith(loose_key(start)))


def _place_candidate(place: RemotePlace, start: str) -> Candidate:
    # Compare names in the drive's Unicode form, which may change the length of the typed prefix.
    key = name_key if name_key(place.name).startswith(name_key(start)) else loose_key
    rest = key(place.name)[len(key(start)) :]
    mark = "/" if place.is_folder else ""
    return Candidate(rest + mark, render.printable(place.name) + mark, is_whole=not place.is_folder)


def _local(word: str, *, is_folder_wanted: bool = False) -> Iterator[Candidate]:
    """Complete local paths. Raises: OSError."""
    start = os.path.basename(word)  # noqa: PTH119 - Path would drop a final slash
    if word == "~":
        yield Candidate("/", "~/", is_whole=False)
        return
    with os.scandir(expand_home(word.removesuffix(start) or ".")) as entries:
        found = sorted(
            (
                (entry.name, entry.is_dir())
                for entry in entries
                if entry.name.startswith(start)
                and (start or not entry.name.startswith("."))
                and _can_be_typed(entry.name)
            ),
            key=lambda each: sort_key(each[0]),
        )
    for number, (name, is_folder) in enumerate(each for each in found if each[1] or not is_folder_wanted):
        if number == SHOWN:
            yield TOO_MANY
            return
        separator = os.sep if os.sep in word else "/"
        mark = separator if is_folder else ""
        yield Candidate(name[len(start) :] + mark, render.printable(name) + mark, is_whole=not is_folder)


def _can_be_typed(name: str) -> bool:
    """Return whether a name can be typed: it must be UTF-8, with no line breaks or control characters."""
    return is_one_line(name)


def _options(options: Iterable[argparse.Action], word: str) -> Iterator[Candidate]:
    # List --help last, since users already know about it.
    for option in sorted(options, key=lambda option: option.dest == "help"):
        name = next((name for name in reversed(option.option_strings) if name.startswith(word)), None)
        if name:
            yield Candidate(name[len(word) :], ", ".join(option.option_strings), option.help or "")


def _with_prefix(words: Iterable[tuple[str, str]], start: str, *, is_whole: bool = True) -> Iterator[Candidate]:
    for word, meaning in words:
        if word.startswith(start):
            yield Candidate(word[len(start) :], word, meaning, is_whole)
