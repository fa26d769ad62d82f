"""Which files are read for content search, and how much of each is kept."""

from __future__ import annotations

from typing import Literal

from cloudgrpc.core.search.page_text import MAX_STAMP_LETTERS

# Raise this when the readers find more than before, and say in `rereading` which files that affects.
READER_VERSION = 4

# Why a file wasn't fully read, or "" if it was. The proto's `PartlyReadFile` explains each reason.
Gap = Literal[
    "", "too_large", "too_long", "protected", "format", "unreadable", "embedded", "pages", "no_ocr", "outdated"
]

# About 800 pages. A longer file keeps its beginning.
MAX_LETTERS = 2_000_000

# OCR takes about ten CPU seconds for a page, so an account's budget is under an hour a day.
MAX_SCANNED_PAGES = 20
SCANNED_PAGES_PER_DAY = 300

# The decoder keeps the whole file in memory. Pictures make a document large even if it has little text.
MAX_DOCUMENT_BYTES = 50 << 20
# A larger workbook or text file is nearly always exported data, and only a small part of it would be kept.
MAX_WORKBOOK_BYTES = 20 << 20
MAX_TEXT_BYTES = 10 << 20

# A scanned page is larger than this, and most logos are smaller.
MIN_SCAN_BYTES = 100_000

TEXT_EXTENSIONS = ("txt", "text", "md", "markdown", "rst", "tex", "csv", "tsv")

# The only rule for which documents are fetched. The reader is then chosen by the file's first bytes.
MAX_BYTES_BY_EXTENSION: dict[str, int] = {
    **dict.fromkeys(("pdf", "epub"), MAX_DOCUMENT_BYTES),
    **dict.fromkeys(("doc", "rtf", "docx", "docm", "dotx", "odt", "ott", "odg"), MAX_DOCUMENT_BYTES),
    **dict.fromkeys(("pptx", "pptm", "ppsx", "potx", "odp", "otp"), MAX_DOCUMENT_BYTES),
    **dict.fromkeys(("xlsx", "xlsm", "xltx", "xls", "ods", "ots"), MAX_WORKBOOK_BYTES),
    **dict.fromkeys(TEXT_EXTENSIONS, MAX_TEXT_BYTES),
}

# Documents that users would expect to be searched, but that have no reader.
UNSUPPORTED_EXTENSIONS = (
    *("ppt", "pps", "xlsb", "wps", "wpd", "sxw", "sxc", "xps", "oxps", "djvu", "pages", "numbers"),
    *("eml", "msg", "html", "htm", "mht", "mhtml"),
)
# Pictures that may have more pages than their preview shows.
TIFF_EXTENSIONS = ("tif", "tiff")


def get_extension(name: str) -> str:
    _, dot, extension = name.rpartition(".")
    return extension.lower() if dot else ""


def may_be_pasted_scan(text: str, picture_bytes: int) -> bool:
    """Return whether a document's content is probably in its pictures, which are only read in a PDF."""
    return picture_bytes > MIN_SCAN_BYTES and len(text) <= MAX_STAMP_LETTERS


def explain_skipped(name: str) -> Gap:
    """Return the gap of a file that isn't fetched at all, or "" if it isn't a document."""
    extension = get_extension(name)
    if extension in MAX_BYTES_BY_EXTENSION:
        return "too_large"
    return "format" if extension in UNSUPPORTED_EXTENSIONS else ""
