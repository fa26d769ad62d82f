"""Limit what the index stores for a file. The index counts towards no quota, so it must not outgrow the files."""

from __future__ import annotations

from typing import NamedTuple

from cloudgrpc.core.search.readable_files import MAX_LETTERS, Gap
from cloudgrpc.core.search.word_lists import PAGE_BREAK, build_word_list, pack_text, unpack_text

# A compressed workbook of distinct values needs up to about three times its own size.
MAX_SIZE_RATIO = 4
# The allowance for a tiny file, whose rows are padded to this size anyway.
MIN_ALLOWANCE_BYTES = 400


class TextRows(NamedTuple):
    words: bytes
    text: bytes
    gap: Gap


def build_rows(text: str, has_pages: bool, size_bytes: int, gap: Gap = "") -> TextRows:
    """Return the word list and the packed text, keeping only the text's beginning if they'd be too large."""
    allowance_bytes = max(MIN_ALLOWANCE_BYTES, MAX_SIZE_RATIO * size_bytes)
    if len(text) > MAX_LETTERS:
        text, gap = text[:MAX_LETTERS], "too_long"
    while words := build_word_list(text):
        packed = pack_text(text, has_pages)
        if len(words) + len(packed) <= allowance_bytes:
            return TextRows(words, packed, gap)
        text, gap = text[: len(text) // 2], "too_long"
    return TextRows(b"", b"", gap)


def add_page(packed: bytes, number: int, text: str, size_bytes: int, gap: Gap = "") -> TextRows:
    """Return a file's rows after adding what OCR found on a page. `number` is counted from 1, or is 0 for a photo."""
    pages = unpack_text(packed).text.split(PAGE_BREAK)
    pages += [""] * (number - len(pages))
    index = max(0, number - 1)
    pages[index] = f"{pages[index]} {text.replace(PAGE_BREAK, ' ')}".strip()
    return build_rows(PAGE_BREAK.join(pages), number > 0, size_bytes, gap)
