"""Decide which files an improved reader has to read again, and keep what OCR has already found in them."""

from __future__ import annotations

import re
from itertools import zip_longest
from typing import TYPE_CHECKING

from cloudgrpc.core.search.page_text import MAX_STAMP_LETTERS, is_gibberish
from cloudgrpc.core.search.readable_files import (
    MAX_BYTES_BY_EXTENSION,
    MAX_DOCUMENT_BYTES,
    MAX_SCANNED_PAGES,
    TEXT_EXTENSIONS,
    TIFF_EXTENSIONS,
    get_extension,
    may_be_pasted_scan,
)
from cloudgrpc.core.search.row_limits import MAX_SIZE_RATIO, MIN_ALLOWANCE_BYTES
from cloudgrpc.core.search.word_lists import PAGE_BREAK, StoredText, pack_text, unpack_text

if TYPE_CHECKING:
    from collections.abc import Sequence

# Reader 1 kept 200,000 letters, counted before repeated spaces were removed.
_LONG_TEXT_LETTERS = 150_000
# It read this much of a text file. A workbook of that size may have reached its limit for XML.
_LONG_DATA_BYTES = 800_000
# Only the file itself shows whether it has embedded parts or more pages.
_UNCHECKED_EXTENSIONS = ("docx", "docm", "dotx", *TIFF_EXTENSIONS)

# Reader 2 read every other type as the current one does.
CHANGED_SINCE_READER_2 = tuple(sorted(MAX_BYTES_BY_EXTENSION.keys() - {"pdf"}))
# Readers before 4 took a Windows-1252 accented letter for UTF-8 if punctuation or a no-break space followed it, as at
# the end of a French quotation. These are the bytes of the character that they stored instead.
_MISREAD_ACCENT = re.compile(rb"[A-Za-z ](?:[\xc7-\xdc]|[\xe0\xe7-\xef])[\x85\x92\x94\xa0\xbb]")
_FIRST_COMPLETE_OFFICE_READER = 3
# Either may be an RTF file, and only the file itself shows whether it has text boxes, comments or notes.
_RTF_EXTENSIONS = ("rtf", "doc")
_EXCEL_EXTENSIONS = ("xlsx", "xlsm", "xltx", "xls")
_FRACTION = re.compile(r"\d\.\d")
_MARKUP = re.compile(r"</\w|MIME-Version:")


def is_affected(name: str, size_bytes: int, words: bytes, packed: bytes, reader_version: int) -> bool:
    """Return whether the older reader that stored these rows may have missed part of the file."""
    extension = get_extension(name)
    if reader_version == 1 and _affects_reader_1(extension, size_bytes, words, packed):
        return True
    if extension not in CHANGED_SINCE_READER_2:
        return False
    text = unpack_text(packed).text
    if _MISREAD_ACCENT.search(text.encode()):
        return True
    if reader_version >= _FIRST_COMPLETE_OFFICE_READER or extension in TEXT_EXTENSIONS:
        return False
    has_fractions = extension in _EXCEL_EXTENSIONS and _FRACTION.search(text)
    is_misread = extension in _RTF_EXTENSIONS or has_fractions or _MARKUP.search(text)
    return bool(is_misread) or may_be_pasted_scan(text, size_bytes)


def _affects_reader_1(extension: str, size_bytes: int, words: bytes, packed: bytes) -> bool:
    if not words or extension in _UNCHECKED_EXTENSIONS:
        return True
    text, has_pages = unpack_text(packed)
    is_data = MAX_BYTES_BY_EXTENSION.get(extension) != MAX_DOCUMENT_BYTES
    may_be_halved = 2 * (len(words) + len(packed)) > max(MIN_ALLOWANCE_BYTES, MAX_SIZE_RATIO * size_bytes)
    if len(text) > _LONG_TEXT_LETTERS or may_be_halved or (is_data and size_bytes > _LONG_DATA_BYTES):
        return True
    pages = text.split(PAGE_BREAK) if has_pages else []
    return len(pages) >= MAX_SCANNED_PAGES or any(
        len(page) <= MAX_STAMP_LETTERS or is_gibberish(page) for page in pages
    )


def keep_earlier_text(fresh: StoredText, scanned_pages: Sequence[int], packed: bytes) -> tuple[StoredText, list[int]]:
    """Merge a new reading with the same version's stored text. Return it, and the pages that still need OCR.

    OCR adds to a page's own text, so a stored page that's longer than the new one has been through it.
    """
    # Only PDFs and photos go through OCR. Other text may have become shorter because its markup is now left out.
    if not packed or (fresh.text and not fresh.has_pages):
        return fresh, list(scanned_pages)
    earlier = unpack_text(packed)
    normalised = unpack_text(pack_text(*fresh)).text
    pairs = list(zip_longest(normalised.split(PAGE_BREAK), earlier.text.split(PAGE_BREAK), fillvalue=""))
    kept = {number for number, (new, old) in enumerate(pairs, 1) if len(old.strip()) > len(new.strip())}
    text = PAGE_BREAK.join(old if number in kept else new for number, (new, old) in enumerate(pairs, 1))
    # A photo is page 0.
    waiting = [number for number in scanned_pages if max(number, 1) not in kept]
    return StoredText(text, fresh.has_pages or earlier.has_pages), waiting
