"""Handle the invisible characters in text that users type or paste."""

from __future__ import annotations

import unicodedata

SPACES = "\u00a0\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f\u205f\u3000"
# Common in Hebrew and Arabic text. U+202E is excluded because it reverses text, making `gpj.exe` look like `exe.jpg`.
DIRECTION_MARKS = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u2066\u2067\u2068\u2069"

# Composed emoji and several scripts need these characters.
JOINERS = "\u200c\u200d"

# The maximum number of characters of external text to quote in a log line.
MAX_LOG_CHARS = 500

_VISIBLE_FORM = str.maketrans(SPACES, " " * len(SPACES), DIRECTION_MARKS)

# Characters left behind by word processors: soft hyphens, zero-width spaces, and special line and page breaks. Word's
# bullets are private-use characters from the Symbol and Wingdings fonts.
_PLAIN_TEXT = str.maketrans(
    dict.fromkeys("\u00ad\u001f\u180e\u200b\u2060\u2061\u2062\u2063\u2064\ufeff\ufffc", "")
    | dict.fromkeys("\r\v\f\x85\u2028\u2029", "\n")
    | dict.fromkeys("\uf0a7\uf0b7\uf0d8\uf0fc", "\N{BULLET}")
    | {"\u001e": "-", "\u1680": " "}
)


def normalise_invisible(text: str) -> str:
    """Return the text as a reader would type it: with plain spaces, and without direction marks."""
    return text if text.isascii() else text.translate(_VISIBLE_FORM)


def clean_text(text: str) -> str:
    """Normalise line endings in pasted text, and remove invisible layout characters."""
    return text.replace("\r\n", "\n").translate(_PLAIN_TEXT)


def trim(text: str) -> str:
    """Remove the whitespace and invisible characters around a pasted value, such as a URL."""
    blanks = {char for char in text if char.isspace() or unicodedata.category(char) == "Cf"}
    return text.strip("".join(blanks))


def is_displayable(char: str) -> bool:
    """Return whether a character is safe to print in a terminal, including emoji too new for this Python."""
    is_flag_tag = "\U000e0020" <= char <= "\U000e007f"
    return char.isprintable() or char in JOINERS or "\U0001f000" <= char <= "\U0001faff" or is_flag_tag


def is_one_line(text: str) -> bool:
    """Return whether the text has no control characters, making it suitable for a name or label."""
    return all(map(is_displayable, normalise_invisible(text)))


def clean_number(text: str) -> str:
    """Normalise spaces and hyphens in a pasted number, date or size, and remove invisible characters."""
    visible = (char for char in normalise_invisible(text) if unicodedata.category(char) != "Cf")
    return "".join(map(_normalise_char, visible)).strip()


def _normalise_char(char: str) -> str:
    if unicodedata.category(char) == "Pd" or char == "\N{MINUS SIGN}":
        return "-"
    return unicodedata.normalize("NFKC", char) if unicodedata.east_asian_width(char) == "F" else char


def sanitise_for_log(words: str, secrets: list[str]) -> str:
    """Return the text as one short line with secrets redacted.

    The text may quote another server, which can send anything.
    """
    # Redact the longest secret first, because it may contain a shorter one.
    for secret in sorted(filter(None, secrets), key=len, reverse=True):
        words = words.replace(secret, "…")
    visible = "".join(char if char.isprintable() else " " for char in words)
    return " ".join(visible.split())[:MAX_LOG_CHARS]
