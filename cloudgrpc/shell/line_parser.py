"""Split a line from the prompt or a script into words, the way the system shell splits a single command."""

from __future__ import annotations

import os
import re
import shlex

from cloudgrpc.errors import OperatorUnsupported, UsageWrong
from cloudgrpc.system.console import ESCAPE_CHAR
from cloudgrpc.terminal.home_paths import expand_flag_value, expand_home

# The prefix that passes the rest of the line to the system shell.
LOCAL_PREFIX = "!"

QUOTED = re.compile(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*["]""" if ESCAPE_CHAR else r"""'[^']*'|"[^"]*["]""", re.DOTALL)
WORD = re.compile(r"[^ \t\r\n]+")
# Matches shell operators only where they're unlikely to be part of a name, so R&D, a;b.txt and Ndi & Sons don't need
# quotes.
OPERATOR = re.compile(r"&&|\|\||;(?!\S)|(?<!\S)(?:[12&]?>>?|[<|;]|&(?=\s*$))", re.ASCII)
LOCAL_PATH_COMMANDS = (["upload"], ["download"], ["sync"], ["lcd"], ["account", "export"])


def split_words(line: str) -> list[str]:
    """Split a line like a POSIX shell, except that backslashes are literal on Windows. Raises: ValueError."""
    lexer = shlex.shlex(line, posix=True)
    lexer.whitespace_split = True
    lexer.commenters = ""
    lexer.escape = ESCAPE_CHAR
    return list(lexer)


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
