"""Work out what can come next in a command: an option, an option's value or the next argument. Does no I/O."""

from __future__ import annotations

import argparse
from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

UNLIMITED = 1 << 30
MAX_WORDS = {None: 1, argparse.OPTIONAL: 1, argparse.ZERO_OR_MORE: UNLIMITED, argparse.ONE_OR_MORE: UNLIMITED}


@dataclass(frozen=True)
class CompletionContext:
    # The next positional argument, or the option whose value comes next; None if neither can follow.
    argument: argparse.Action | None
    # The options that can still be given.
    options: tuple[argparse.Action, ...] = ()
    # Whether the unfinished word starts with "-".
    is_option_begun: bool = False
    # The number of words already typed for `argument`.
    taken: int = 0


@dataclass
class _ParseState:
    arguments: deque[argparse.Action]
    options: dict[str, argparse.Action]
    used: list[argparse.Action] = field(default_factory=list)
    # The option whose value comes next.
    awaiting: argparse.Action | None = None
    # The number of words already typed for `arguments[0]`.
    taken: int = 0
    # The number of additional words that `arguments[0]` accepts.
    remaining: int = 0
    are_options_over: bool = False


def find_expected(parser: argparse.ArgumentParser, words: Sequence[str], word: str) -> CompletionContext:
    """Return what the user can type next.

    `words` are the complete words after the command name, and `word` is the unfinished word at the cursor.
    """
    state = _build_initial_state(parser)
    for index, typed_word in enumerate(words):
        subparser = _process_word(state, typed_word)
        if subparser:
            return find_expected(subparser, words[index + 1 :], word)
    if state.awaiting:
        return CompletionContext(state.awaiting)
    argument = state.arguments[0] if state.arguments else None
    if state.are_options_over:
        return CompletionContext(argument, taken=state.taken)
    unused = {id(action): action for action in state.options.values() if action not in state.used}
    return CompletionContext(argument, tuple(unused.values()), word.startswith("-"), state.taken)


def _build_initial_state(parser: argparse.ArgumentParser) -> _ParseState:
    """Return the initial state, in which all of the parser's documented arguments are still available."""
    state = _ParseState(arguments=deque(), options={})
    # argparse has no public list of a parser's arguments.
    for action in parser._actions:  # noqa: SLF001
        if action.help == argparse.SUPPRESS:
            continue
        is_positional = not action.option_strings
        if is_positional:
            state.arguments.append(action)
        for name in action.option_strings:
            state.options[name] = action
    _begin_argument(state)
    return state


def _process_word(state: _ParseState, word: str) -> argparse.ArgumentParser | None:
    """Process one complete word. If it names a subcommand, return the subcommand's parser."""
    if state.awaiting:
        state.awaiting = None
    elif word == "--" and not state.are_options_over:
        state.are_options_over = True
    elif word.startswith("-") and word != "-" and not state.are_options_over:
        _take_option(state, word)
    elif state.arguments:
        return _take_argument(state, word)
    return None


def _take_option(state: _ParseState, word: str) -> None:
    """Record a typed option, and whether the next word is its value. An unknown option is ignored."""
    name, equals, _ = word.partition("=")
    option = state.options.get(name)
    if option is None:
        return
    # Don't offer an option again once it's been used, unless it's repeatable (append or count).
    if not isinstance(option, argparse._AppendAction | argparse._CountAction):  # noqa: SLF001
        state.used.append(option)
    if option.nargs != 0 and not equals:
        state.awaiting = option


def _take_argument(state: _ParseState, word: str) -> argparse.ArgumentParser | None:
    """Assign a word to the current positional argument, moving on to the next argument once it's full.

    If the word is a subcommand, return its parser, which handles the rest of the line.
    """
    argument = state.arguments[0]
    if isinstance(argument, argparse._SubParsersAction):  # noqa: SLF001
        parsers: dict[str, argparse.ArgumentParser] = argument.choices
        if word in parsers:
            return parsers[word]
        state.arguments.popleft()
    else:
        state.remaining = state.remaining - 1
        state.taken = state.taken + 1
        if state.remaining > 0:
            return None
        state.arguments.popleft()
    _begin_argument(state)
    return None


def _begin_argument(state: _ParseState) -> None:
    state.taken = 0
    if state.arguments:
        nargs = state.arguments[0].nargs
        state.remaining = nargs if isinstance(nargs, int) else MAX_WORDS.get(nargs, UNLIMITED)
