"""Decode recovery kits and the digest key as releases up to 0.10.0 did.

Those releases also accepted settings and secrets in Windows-1252, UTF-32, and UTF-16 without a byte-order mark. An
admin can save a file again as UTF-8, but can't edit a kit. Stored digests depend on exactly how the digest key is read.
"""

from __future__ import annotations

import codecs
import re
from contextlib import suppress

from cloudgrpc.base.text import text_files

# Detected by a byte-order mark, or by the null bytes in an initial ASCII character. UTF-32 is checked first, because it
# starts like UTF-16.
WIDE_ENCODINGS = (
    (rb"\xff\xfe\0\0|[^\0]\0\0\0", "utf-32-le"),
    (rb"\0\0\xfe\xff|\0\0\0[^\0]", "utf-32-be"),
    (rb"\xff\xfe|[^\0]\0", "utf-16-le"),
    (rb"\xfe\xff|\0[^\0]", "utf-16-be"),
)
# Bytes that Windows-1252 would misread: whole words in another script, and accented letters from DOS and old Macs.
NON_WESTERN_BYTES = rb"[\x80-\xff]{4}|[\x81-\x83\x87-\x8a\x8d-\x90\x9d]"
# The files in a kit that `text_files.decode` reads once they've been restored.
KIT_TEXT_FILES = ("config.toml", ".env", "secrets/cluster.key", "secrets/master.key", "secrets/admin.key")


def convert_kit(files: dict[str, bytes]) -> dict[str, bytes]:
    """Return a kit's files, with those that only an earlier release can read converted to UTF-8."""
    return {name: _convert(content) if name in KIT_TEXT_FILES else content for name, content in files.items()}


def decode_digest_key(content: bytes) -> str:
    """Decode a digest key, keeping any UTF-8 byte-order mark. Raises: NotUnicodeError."""
    with suppress(UnicodeDecodeError):
        return content.decode()
    return decode(content)


def decode_leniently(content: bytes) -> str:
    """Decode a file that may be damaged, using replacement characters for invalid bytes."""
    return content.decode(_detect_wide_encoding(content) or "utf-8", errors="replace").removeprefix(text_files.BOM)


def decode(content: bytes) -> str:
    """Decode UTF-8, UTF-16, UTF-32 or Windows-1252, one line at a time. Raises: NotUnicodeError."""
    if encoding := _detect_wide_encoding(content):
        try:
            content = content.decode(encoding).encode()
        except UnicodeError:
            raise text_files.NotUnicodeError(line=1) from None
    lines = re.split(rb"\r\r\n|\r\n?|\n", content.removesuffix(b"\x1a"))
    return "\n".join(_decode_line(line.removeprefix(codecs.BOM_UTF8), number) for number, line in enumerate(lines, 1))


def _convert(content: bytes) -> bytes:
    # Other files keep their exact bytes, because a recovery compares them with those on the disk.
    try:
        text_files.decode(content)
    except text_files.NotUnicodeError:
        with suppress(text_files.NotUnicodeError):
            return decode(content).encode()
    return content


def _detect_wide_encoding(start: bytes) -> str:
    return next((encoding for pattern, encoding in WIDE_ENCODINGS if re.match(pattern, start)), "")


def _decode_line(line: bytes, number: int) -> str:
    if b"\0" not in line:
        with suppress(UnicodeDecodeError):
            return line.decode()
        if line.lstrip().startswith(b"#") or not re.search(NON_WESTERN_BYTES, line):
            return line.decode("cp1252", errors="replace")
    raise text_files.NotUnicodeError(number)
