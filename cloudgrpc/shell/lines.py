"""Split a line from the prompt or a script into words, the way the system shell splits a single command."""

from __future__ import annotations

import os
import re
import shlex

from cloudgrpc.errors import OperatorUnsupported, UsageWrong
from cloudgrpc.system.console import ESCAPE
from cloudgrpc.terminal.home_paths import expand_home, expand_joined

# The prefix that passes the rest of the line to the system shell.
LOCAL = "!"

QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*["]""" if ESCAPE else r"""'[^']*'|"[^"]*["]""", re.DOTALL)
WORD = re.compile(r"[^ \t\r\n]+")
# Matches shell operators only where they're unlikely to be part of a name, so R&D, a;b.txt and Ndi & Sons don't need
# quotes.
OPERATOR = re.compile(r"&&|\|\||;(?!\S)|(?<!\S)(?:[12&]?>>?|[<|;]|&(?=\s*$))", re.ASCII)
WITH_LOCAL_PATHS = (["upload"], ["download"], ["sync"], ["lcd"], ["account", "export"])


def words_of(line: str) -> list[str]:
    """Split a line like a POSIX shell, except that backslashes are literal on Windows. Raises: ValueError."""
    lexer = shlex.shlex(line, posix=True)
    lexer.whitespace_split = True
    lexer.commenters = ""
    lexer.escape = ESCAPE
    return list(lexer)


def split_line(line: str) -> list[str]:
    """Split a line into words, expanding `~` for commands that take local paths.

    Raises: UsageWrong for an unclosed quote; OperatorUnsupported.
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
    # Expand "~/My Photos" even though it's quoted: the quotes are only there because of the space.
    return (
        expand_home(word) if unquoted.startswith("~") or word.startswith(("~/", f"~{os.sep}")) else expand_joined(word)
    )
