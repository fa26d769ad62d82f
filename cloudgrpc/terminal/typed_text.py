"""Read the text that a command gets as an argument, in a file or on standard input, in any ordinary encoding."""

from __future__ import annotations

import codecs
import os
import sys
from pathlib import Path

from cloudgrpc.errors import InvalidField, LocalFile
from cloudgrpc.text import text_files
from cloudgrpc.text.reasons import system_reason

MAX_BYTES = 2 << 20

# PDF, RTF, and the new and old formats of office programs begin with these bytes.
DOCUMENTS = (b"%PDF-", b"{\\rtf", b"PK\x03\x04", b"\xd0\xcf\x11\xe0")


def from_argument(word: str, field: str) -> str:
    """Return an argument as text, even if `"$(cat FILE)"` has put bytes of Windows-1252 into it.

    Raises: InvalidField.
    """
    if not any("\udc80" <= letter <= "\udcff" for letter in word):
        return word
    content = os.fsencode(word)
    # The shell has dropped the zero bytes of UTF-16, so the text cannot be restored.
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise InvalidField(
            field=field, reason=f"is UTF-16 text, which can't be passed as an argument; {text_files.ADVICE}"
        )
    return _decoded(content, field)


def from_file(name: str, field: str) -> str:
    """Return the text of a file, or of standard input for "-". Raises: InvalidField, LocalFile."""
    if name == "-":
        return _decoded(sys.stdin.buffer.read(MAX_BYTES + 1), field)
    try:
        with Path(name).open("rb") as file:
            return _decoded(file.read(MAX_BYTES + 1), field)
    except OSError as error:
        raise LocalFile(path=name, reason=system_reason(error)) from error


def _decoded(content: bytes, field: str) -> str:
    if content.startswith(DOCUMENTS):
        raise InvalidField(field=field, reason="is a formatted document; save it as plain text or CSV")
    if len(content) > MAX_BYTES:
        raise InvalidField(field=field, reason=f"must be at most {MAX_BYTES >> 20} MB")
    try:
        return text_files.decode(content)
    except ValueError as error:
        raise InvalidField(field=field, reason=f"can't be read: {error}") from error
