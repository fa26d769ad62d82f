"""Split an unfinished line at the prompt into words, and quote the text that completes its last word. No I/O.

The words are split as `lines.words_of` splits the complete line.
"""

from __future__ import annotations

from dataclasses import dataclass

from cloudgrpc.system.console import ESCAPE

SPACES = " \t\r\n"  # characters that separate words; like shlex, treat other Unicode spaces as letters
QUOTES = "'\""
ESCAPED = SPACES + QUOTES + "\\&;|<>"  # characters that need a backslash in an unquoted word


@dataclass(frozen=True)
class Typed:
    words: tuple[str, ...]  # complete words before the unfinished one
    word: str  # the unfinished word at the cursor, without quotes
    quote: str  # the quote that is still open, or ""


def typed(line: str) -> Typed:
    """Split `line`, the text up to the cursor, into complete words and the unfinished last word."""
    words: list[str] = []
    word, quote, is_open, is_escaped = "", "", False, False
    for letter in line:
        if is_escaped:
            # Within double quotes, a backslash escapes only the quote and another backslash.
            word += letter if not quote or letter in {quote, "\\"} else f"\\{letter}"
            is_escaped = False
        elif letter == ESCAPE and quote != "'":
            is_escaped = is_open = True
        elif quote:
            word, quote = (word, "") if letter == quote else (word + letter, quote)
        elif letter in QUOTES:
            quote, is_open = letter, True
        elif letter in SPACES:
            words += [word] if is_open else []
            word, is_open = "", False
        else:
            word, is_open = word + letter, True
    return Typed(tuple(words), word, quote)


def continued(rest: str, quote: str) -> str:
    """Escape `rest`, which completes the unfinished word. `quote`: the quote that is still open, or ""."""
    if not ESCAPE:  # only quotes can protect a letter
        if quote:
            return rest.replace(quote, f"{quote}{_quoted(quote)}{quote}")
        return _quoted(rest) if set(rest) & set(ESCAPED) - {"\\"} else rest
    if quote == "'":
        return rest.replace("'", "'\\''")
    special = '"\\' if quote else ESCAPED
    return "".join(f"\\{letter}" if letter in special else letter for letter in rest)


def _quoted(text: str) -> str:
    return '"{}"'.format(text.replace('"', '"\'"\'"'))
