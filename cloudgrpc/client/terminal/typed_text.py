"""Read a command's text input from an argument, a file or standard input, in any common encoding."""

from __future__ import annotations

import codecs
import os
import sys
from pathlib import Path

from cloudgrpc.base.text import text_files
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.errors import InvalidField, LocalFile

MAX_BYTES = 2 << 20

# Magic bytes for PDF, RTF, and new and old office document formats.
DOCUMENT_SIGNATURES = (b"%PDF-", b"{\\rtf", b"PK\x03\x04", b"\xd0\xcf\x11\xe0")


def from_argument(arg: str, field: str) -> str:
    """Decode an argument as text, even if it contains Windows-1252 bytes from `"$(cat FILE)"`.

    Raises: InvalidField.
    """
    if not any("\udc80" <= char <= "\udcff" for char in arg):
        return arg
    content = os.fsencode(arg)
    # The shell has dropped the null bytes from the UTF-16 text, so it can't be recovered.
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise InvalidField(
            field=field, reason="is UTF-16 text, which can't be passed as an argument; save the file as UTF-8"
        )
    return _decode(content, field)


def from_file(name: str, field: str) -> str:
    """Return the text of a file, or of standard input for "-". Raises: InvalidField, LocalFile."""
    if name == "-":
        return _decode(sys.stdin.buffer.read(MAX_BYTES + 1), field)
    try:
        with Path(name).open("rb") as file:
            return _decode(file.read(MAX_BYTES + 1), field)
    except OSError as error:
        raise LocalFile(path=name, reason=describe_os_error(error)) from error


def _decode(content: bytes, field: str) -> str:
    if content.startswith(DOCUMENT_SIGNATURES):
        raise InvalidField(field=field, reason="is a formatted document; save it as plain text or CSV")
    if len(content) > MAX_BYTES:
        raise InvalidField(field=field, reason=f"must be at most {MAX_BYTES >> 20} MB")
    try:
        return text_files.decode_export(content)
    except text_files.NotUnicodeError as error:
        raise InvalidField(field=field, reason=f"can't be read: {error}") from error
