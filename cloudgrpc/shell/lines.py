"""Split a line of the prompt or of a script into words, as the system's shell does for a single command."""

from __future__ import annotations

import os
import re
import shlex

from cloudgrpc.errors import OperatorUnsupported, UsageWrong
from cloudgrpc.system.console import ESCAPE
from cloudgrpc.terminal.home_paths import expand_home, expand_joined

# After this character, the rest of the line is for the system's shell.
LOCAL = "!"

QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*["]""" if ESCAPE else r"""'[^']*'|"[^"]*["]""", re.DOTALL)
WORD = re.compile(r"[^ \t\r\n]+")
# Only where it can hardly be part of a name: R&D, a;b.txt and Ndi & Sons need no quotes.
OPERATOR = re.compile(r"&&|\|\||;(?!\S)|(?<!\S)(?:[12&]?>>?|[<|;]|&(?=\s*$))", re.ASCII)
WITH_LOCAL_PATHS = (["upload"], ["download"], ["sync"], ["lcd"], ["account", "export"])


def words_of(line: str) -> list[str]:
    """Split a line as a POSIX shell does, except that a backslash is a letter on Windows. Raises: ValueError."""
    lexer = shlex.shlex(line, posix=True)
    lexer.whitespace_split = True
    lexer.commenters = ""
    lexer.escape = ESCAPE
    return list(lexer)


def split_line(line: str) -> list[str]:
    """Return the words of a line, with `~` expanded for commands that take local paths.

    Raises: UsageWrong for an open quote; OperatorUnsupported.
    """
    try:
        words = words_of(line)
    except ValueError as error:
        raise UsageWrong(reason=f"{line.strip()}: {error}") from error
    unquoted = QUOTED.sub("_", line)
    if found := OPERATOR.search(unquoted):
        raise OperatorUnsupported(operator=found[0])
    if not any(words[: len(command)] == command for command in WITH_LOCAL_PATHS):
        return words
    return [_expanded(word, bare) for word, bare in zip(words, WORD.findall(unquoted), strict=True)]


def _expanded(word: str, unquoted: str) -> str:
    # Quotes around "~/My Photos" are there for the space.
    return (
        expand_home(word) if unquoted.startswith("~") or word.startswith(("~/", f"~{os.sep}")) else expand_joined(word)
    )
