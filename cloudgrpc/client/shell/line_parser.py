"""Split a line from the prompt or a script into words, the way the system shell splits a single command."""

from __future__ import annotations

import os
import re
import shlex
from typing import NamedTuple

from cloudgrpc.client.terminal.home_paths import expand_flag_value, expand_home
from cloudgrpc.common.system.console import ESCAPE_CHAR
from cloudgrpc.errors import OperatorUnsupported, UsageWrong

# The prefix that passes the rest of the line to the system shell.
LOCAL_PREFIX = "!"

QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*["]""" if ESCAPE_CHAR else r"""'[^']*'|"[^"]*["]""", re.DOTALL)
WORD = re.compile(r"[^ \t\r\n]+")
# Matches shell operators only where they're unlikely to be part of a name, so R&D, a;b.txt and Ndi & Sons don't need
# quotes.
OPERATOR = re.compile(r"&&|\|\||;(?!\S)|(?<!\S)(?:[12&]?>>?|[<|;]|&(?=\s*$))", re.ASCII)
LOCAL_PATH_COMMANDS = (["upload"], ["download"], ["sync"], ["lcd"], ["account", "export"])
# A command's name can't contain an operator, so `ls|less` doesn't need spaces.
REDIRECTION_AFTER_COMMAND = re.compile(r"\s*[a-z]+(?P<operator>>>?|\|(?!\|))")
REDIRECTIONS = {"|": "|", ">": ">", "1>": ">", ">>": ">>", "1>>": ">>"}


class Redirection(NamedTuple):
    # One of |, > and >>.
    operator: str
    # A command for the system shell, or a local file.
    target: str


def split_words(line: str) -> list[str]:
    """Split a line like a POSIX shell, except that backslashes are literal on Windows. Raises: ValueError."""
    lexer = shlex.shlex(line, posix=True)
    lexer.whitespace_split = True
    lexer.commenters = ""
    lexer.escape = ESCAPE_CHAR
    return list(lexer)


def find_redirection(line: str) -> tuple[int, int] | None:
    """Return where the line's first operator starts and ends, if it's an unquoted |, > or >>."""
    masked = QUOTED.sub(lambda quoted: "_" * len(quoted[0]), line)
    # While a line is being typed, a quote may still be open.
    masked = re.split("['\"]", masked)[0]
    if attached := REDIRECTION_AFTER_COMMAND.match(masked):
        return attached.span("operator")
    operator = OPERATOR.search(masked)
    return operator.span() if operator and operator[0] in REDIRECTIONS else None


def split_redirection(line: str) -> tuple[str, Redirection | None]:
    """Split a line from the prompt into its command and the destination of its output.

    Raises: UsageWrong, OperatorUnsupported.
    """
    span = find_redirection(line)
    if span is None:
        return line, None
    start, end = span
    command, operator, rest = line[:start], REDIRECTIONS[line[start:end]], line[end:]
    if not command.strip():
        raise UsageWrong(reason=f"{operator} must come after a command")
    if operator == "|":
        if not rest.strip():
            raise UsageWrong(reason="| must be followed by a command, for example: ls | grep jpg")
        return command, Redirection(operator, rest)
    if rest.startswith("&"):
        raise OperatorUnsupported(operator=f"{operator}&")
    words = split_line(rest)
    if len(words) != 1:
        raise UsageWrong(reason=f"{operator} must be followed by one filename; put a name with spaces in quotes")
    return command, Redirection(operator, _expand_tilde(words[0], rest.lstrip()))


def split_line(line: str) -> list[str]:
    """Split a line into words, expanding `~` for commands that take local paths.

    Raises: UsageWrong for an unclosed quote; OperatorUnsupported.
    """
    try:
        words = split_words(line)
    except ValueError as error:
        raise UsageWrong(reason=f"{line.strip()}: {error}") from error
    unquoted = QUOTED.sub("_", line)
    if operator := OPERATOR.search(unquoted):
        raise OperatorUnsupported(operator=operator[0])
    if not any(words[: len(command)] == command for command in LOCAL_PATH_COMMANDS):
        return words
    return [_expand_tilde(word, bare) for word, bare in zip(words, WORD.findall(unquoted), strict=True)]


def _expand_tilde(word: str, unquoted: str) -> str:
    # Expand "~/My Photos" even though it's quoted: the quotes are only there because of the space.
    return (
        expand_home(word)
        if unquoted.startswith("~") or word.startswith(("~/", f"~{os.sep}"))
        else expand_flag_value(word)
    )
