"""Convert the command tree to the tables embedded in the bash and fish completion scripts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.about.command_tree import NOTHING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.about.command_tree import CommandNode, CommandOption, CompletionValues


def format_path(command: CommandNode) -> str:
    """Return a subcommand's path in the scripts' format, with a space before each word."""
    return "".join(f" {segment}" for segment in command.path)


def is_flag(option: CommandOption) -> bool:
    """Return whether the option can be used without a value."""
    return not option.metavar or option.may_lack


def encode_values(values: CompletionValues) -> str:
    """Encode the possible values in the scripts' format.

    The result is either the word `choice` followed by the values, or FILE, FOLDER or NOTHING.
    """
    return " ".join(["choice", *values.choices]) if values.choices else values.kind


def group_options_by_values(root: CommandNode) -> Iterator[tuple[str, list[str]]]:
    """Yield each set of possible values with the options that accept it, formatted as "PATH OPTION".

    Options whose values can't be completed are omitted.
    """
    groups: dict[str, list[str]] = {}
    for command in root.walk():
        for option in command.options:
            if option.metavar and encode_values(option.values) != NOTHING:
                groups.setdefault(encode_values(option.values), []).extend(
                    f"{format_path(command)} {name}" for name in option.names
                )
    yield from groups.items()


def shorten(text: str, max_length: int = 72) -> str:
    line = " ".join(text.split())
    # Use three dots, because a shell in the C locale would split the Unicode ellipsis into bytes.
    return line if len(line) <= max_length else f"{line[: max_length - 3].rstrip()}..."
