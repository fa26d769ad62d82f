"""Convert the command tree to the tables embedded in the bash and fish completion scripts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.about.command_tree import NOTHING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.about.command_tree import Option, Values, Word


def path_of(word: Word) -> str:
    """Return a subcommand's path in the scripts' format, with a space before each word."""
    return "".join(f" {each}" for each in word.path)


def is_flag(option: Option) -> bool:
    """Return whether the option can be used without a value."""
    return not option.metavar or option.may_lack


def encode_values(values: Values) -> str:
    """Encode the possible values in the scripts' format.

    The result is either the word `choice` followed by the values, or FILE, FOLDER or NOTHING.
    """
    return " ".join(["choice", *values.choices]) if values.choices else values.kind


def values_by_key(root: Word) -> Iterator[tuple[str, list[str]]]:
    """Yield each set of possible values with the options that accept it, formatted as "PATH OPTION".

    Options whose values can't be completed are omitted.
    """
    found: dict[str, list[str]] = {}
    for word in root.all():
        for option in word.options:
            if option.metavar and encode_values(option.values) != NOTHING:
                found.setdefault(encode_values(option.values), []).extend(
                    f"{path_of(word)} {name}" for name in option.names
                )
    yield from found.items()


def in_one_line(text: str, letters: int = 72) -> str:
    line = " ".join(text.split())
    # Use three dots, because a shell in the C locale would split the Unicode ellipsis into bytes.
    return line if len(line) <= letters else f"{line[: letters - 3].rstrip()}..."
