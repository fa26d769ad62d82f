"""Turn the bytes of a user's file into text, with one library call for each kind of file."""

from __future__ import annotations

import codecs
import io
import re
from contextlib import suppress
from typing import TYPE_CHECKING, Literal, TextIO

lazy import webencodings  # type: ignore[import-untyped]
lazy from bs4.dammit import EncodingDetector, UnicodeDammit

from cloudgrpc.base.languages import Phrase, TranslatableText

if TYPE_CHECKING:
    from pathlib import Path

BOM = "\ufeff"
MAX_BOM_BYTES = 3
# Joining two files leaves the second one's byte-order mark at the start of a line.
LINE_BREAK = re.compile(f"(?:\r\r\n|\r\n?|\n){BOM}?")
# The Windows `copy` command appends this to files.
CTRL_Z = "\x1a"
# An unassigned character.
ASCII_CRLF_AS_UTF_16 = "\u0a0d"
# Latin-1 accepts any bytes, so the library never has to guess. Its guesses garble short French texts.
LEGACY_ENCODINGS = ("windows-1252", "latin-1")
EMPTY_FILES = frozenset({b"", codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF32_LE})
# In Windows-1252, an accented letter and then a symbol or a no-break space, as in "«CAFÉ»", happens to be valid UTF-8.
# The bytes that start UTF-8's own French letters, punctuation and byte-order mark don't count as accented letters.
LEGACY_PUNCTUATION = re.compile("(?<=[Ç-áã-ï])(?!»¿)[\u00a0«»“”\u2018\u2019…\u2013—•·°²®€]".encode("windows-1252"))

UNREADABLE_SECRET = TranslatableText("the file is damaged or isn't Unicode text; if you edited it, save it as UTF-8")

type InvalidBytes = Literal["strict", "replace"]


class NotUnicodeError(ValueError):
    """A file has invalid bytes or NUL. The reason never quotes the line, which may contain a secret."""

    def __init__(self, line: int) -> None:
        self.reason = Phrase("line {line} isn't valid UTF-8; save the file as UTF-8", line=line)
        super().__init__(self.reason)


def read(path: Path, errors: InvalidBytes = "strict") -> str:
    """Read a file and decode it with `decode`. Raises: OSError, NotUnicodeError."""
    return decode(path.read_bytes(), errors)


def decode(content: bytes, errors: InvalidBytes = "strict") -> str:
    """Decode settings, a secret or an ignore file: UTF-8, or UTF-16 with a byte-order mark. Raises: NotUnicodeError."""
    try:
        text, _ = webencodings.decode(content, "utf-8", errors=errors)
    except UnicodeDecodeError as error:
        raise NotUnicodeError(error.object.count(b"\n", 0, error.start) + 1) from None
    return _normalise_lines(text, content)


def decode_export(content: bytes) -> str:
    """Decode a list, a statement or other text that Excel or Word may have saved.

    Raises: NotUnicodeError for NUL, or for invalid bytes in a Unicode file, which would change an address or a name.
    """
    # The library falls back to Windows-1252 for the whole file, even if some of it is Unicode.
    document = _open_document(content)
    if document.original_encoding in LEGACY_ENCODINGS and _has_unicode(content):
        return decode(content)
    return _normalise_lines(document.unicode_markup or "", content)


def decode_any(content: bytes) -> str:
    """Decode Unicode or Windows-1252 text for search or a preview, without ever failing.

    Pass the start of a longer file through `drop_cut_character` first.
    """
    return _open_document(content).unicode_markup or ""


def drop_cut_character(start: bytes) -> bytes:
    """Make the start of a file end between two characters, or it would no longer be valid Unicode."""
    body, marked_encoding = EncodingDetector.strip_byte_order_mark(start)
    decoder = codecs.getincrementaldecoder(marked_encoding or "utf-8")(errors="ignore")
    decoder.decode(body)
    unfinished, _ = decoder.getstate()
    return start.removesuffix(unfinished)


def configure_stream(stream: TextIO) -> TextIO:
    """Make a redirected stream, such as standard input, follow its byte-order mark, and return the stream.

    The mark stays in the first line. All line endings are accepted, and undecodable bytes don't raise an error.
    """
    if isinstance(stream, io.TextIOWrapper) and isinstance(stream.buffer, io.BufferedReader):
        # A stream that has already been read can't be reconfigured, and keeps its encoding.
        with suppress(io.UnsupportedOperation):
            stream.reconfigure(newline=None)
            current = webencodings.Encoding(stream.encoding, codecs.lookup(stream.encoding))
            _, encoding = webencodings.decode(stream.buffer.peek()[:MAX_BOM_BYTES], current)
            stream.reconfigure(encoding=encoding.codec_info.name, errors="surrogateescape")
    return stream


def read_line(stream: TextIO, limit: int = -1) -> str:
    """Read a password or a code from a redirected stream."""
    return configure_stream(stream).readline(limit).removeprefix(BOM)


def _open_document(content: bytes) -> UnicodeDammit:
    # The library warns about an empty file, and takes a UTF-16 mark with nothing after it for two letters.
    return UnicodeDammit("" if content in EMPTY_FILES else content, user_encodings=("utf-8", *LEGACY_ENCODINGS))  # type: ignore[arg-type]


def _has_unicode(content: bytes) -> bool:
    """Return whether a file has a byte-order mark, or any character in UTF-8 besides ASCII."""
    _, marked_encoding = EncodingDetector.strip_byte_order_mark(content)
    return bool(marked_encoding) or not LEGACY_PUNCTUATION.sub(b" ", content).decode(errors="ignore").isascii()


def _normalise_lines(text: str, content: bytes) -> str:
    text = LINE_BREAK.sub("\n", text.removesuffix(CTRL_Z))
    # NUL is valid Unicode, but it means UTF-16 without a byte-order mark, or a file that isn't text.
    if "\0" in text:
        raise NotUnicodeError(text.count("\n", 0, text.index("\0")) + 1)
    # PowerShell 5 creates UTF-16 files, and other shells append ASCII to them. That's valid UTF-16 too, but the added
    # lines would be silently lost. Their line breaks give them away.
    if content.startswith(codecs.BOM_UTF16_LE) and (content.endswith(b"\n") or ASCII_CRLF_AS_UTF_16 in text):
        raise NotUnicodeError(text.partition(ASCII_CRLF_AS_UTF_16)[0].count("\n") + 1)
    return text
