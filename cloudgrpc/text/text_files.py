"""Read the text files that people write, however their editor saved them."""

from __future__ import annotations

import codecs
import io
import re
from contextlib import suppress
from typing import TYPE_CHECKING, TextIO

if TYPE_CHECKING:
    from pathlib import Path

BOM = "\ufeff"
# By the byte-order mark, or by the zeros of a first letter in ASCII. UTF-32 is first, because it begins like UTF-16.
WIDE = (
    (rb"\xff\xfe\0\0|[^\0]\0\0\0", "utf-32-le"),
    (rb"\0\0\xfe\xff|\0\0\0[^\0]", "utf-32-be"),
    (rb"\xff\xfe|[^\0]\0", "utf-16-le"),
    (rb"\xfe\xff|\0[^\0]", "utf-16-be"),
)
# Windows-1252 would misread these: whole words of another script, and the accented letters of DOS and old Macs.
NOT_WESTERN = rb"[\x80-\xff]{4}|[\x81-\x83\x87-\x8a\x8d-\x90\x9d]"
ADVICE = "save the file as UTF-8"


def read(path: Path) -> str:
    """Return the text of a file as `decode` does. Raises: OSError, ValueError."""
    return decode(path.read_bytes())


def decode(content: bytes) -> str:
    """Return text in UTF-8, UTF-16, UTF-32 or Windows-1252, with line feeds and without byte-order marks.

    Raises: ValueError with the number of a line in another encoding. It never quotes the line, which may be a secret.
    """
    if encoding := wide_encoding(content):
        try:
            content = content.decode(encoding).encode()
        except UnicodeError:
            raise ValueError(f"isn't valid {encoding[:6].upper()}; {ADVICE}") from None
    # The command `copy` of Windows ends files with Ctrl-Z.
    lines = re.split(rb"\r\r\n|\r\n?|\n", content.removesuffix(b"\x1a"))
    # Each line on its own, because another program may have appended to the file.
    return "\n".join(_line(line.removeprefix(codecs.BOM_UTF8), number) for number, line in enumerate(lines, 1))


def decode_digest_key(content: bytes) -> str:
    """Return the text with its byte-order mark if it is UTF-8. Existing sessions were digested with that mark."""
    with suppress(UnicodeDecodeError):
        return content.decode()
    return decode(content)


def decode_leniently(content: bytes) -> str:
    """Return the text with replacement characters for what cannot be read, for callers that check it themselves."""
    return content.decode(wide_encoding(content) or "utf-8", errors="replace").removeprefix(BOM)


def adapted(stream: TextIO) -> TextIO:
    """Set a stream that was not read yet, such as standard input, to the encoding of its first bytes, and return it.

    UTF-16 and UTF-32 are recognised, and a byte-order mark is skipped. Without either sign, the encoding stays. All
    kinds of line ends are accepted, and undecodable bytes raise no error.
    """
    if isinstance(stream, io.TextIOWrapper) and isinstance(stream.buffer, io.BufferedReader):
        start = stream.buffer.peek()
        encoding = "utf-8" if start.startswith(codecs.BOM_UTF8) else wide_encoding(start)
        mark = BOM.encode(encoding) if encoding else b""
        if mark and start.startswith(mark):
            stream.buffer.read(len(mark))
        stream.reconfigure(encoding=encoding or None, errors="surrogateescape", newline=None)
    return stream


def wide_encoding(start: bytes) -> str:
    """Return the form of UTF-16 or UTF-32 that a file begins in, or "" for other encodings."""
    return next((encoding for pattern, encoding in WIDE if re.match(pattern, start)), "")


def _line(line: bytes, number: int) -> str:
    if b"\0" not in line:
        with suppress(UnicodeDecodeError):
            return line.decode()
        if line.lstrip().startswith(b"#") or not re.search(NOT_WESTERN, line):
            return line.decode("cp1252", errors="replace")
    raise ValueError(f"line {number} isn't valid UTF-8; {ADVICE}")
