"""Read a file's text for content search, choosing the reader by the file's first bytes."""

from __future__ import annotations

import ctypes
import io
import re
import time
import unicodedata
import zipfile
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, BinaryIO

import pypdfium2  # type: ignore[import-untyped]
import python_calamine
from PIL import ExifTags, Image, ImageSequence

from cloudgrpc.base.text import text_files
from cloudgrpc.core.search import page_text
from cloudgrpc.core.search.readable_files import MAX_SCANNED_PAGES, Gap, may_be_pasted_scan
from cloudgrpc.gateway.decoder import documents, office_text, printed_pages, rtf_text, sheet_text, web_page_text
from cloudgrpc.gateway.decoder.messages import CPU_LIMIT_S, PAGE_BREAK, PDF_SIGNATURE, DocumentText
from cloudgrpc.gateway.decoder.zipped_xml import XmlArchive

try:
    import office_oxide
except ImportError, OSError:
    HAS_DOC_READER = False
else:
    HAS_DOC_READER = True

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.decoder.messages import TextRequest

ZIP_SIGNATURE = b"PK\x03\x04"
# The container of .doc and .xls files, and of any Office file that has a password.
COMPOUND_FILE_SIGNATURE = b"\xd0\xcf\x11\xe0"
# The names of a compound file's streams for Word's text and for an embedded object.
WORD_STREAM = "WordDocument".encode("utf-16-le")
OBJECT_STREAM = "\x03ObjInfo".encode("utf-16-le")
RTF_SIGNATURE = b"{\\rtf"
TIFF_SIGNATURES = (b"II*\0", b"MM\0*", b"II+\0", b"MM\0+")
# PDF viewers accept other bytes before the header, which some websites add by mistake.
HEAD_BYTES = 1024
LATE_PDF_HEADER = re.compile(rb"%PDF-\d\.\d *[\r\n]")
MAX_LETTER_BYTES = 4
# These are 8% of random bytes. NUL isn't among them, because exports use it for padding. A single character
# between two NULs is UTF-16 without a byte-order mark.
BINARY_CHARACTER = re.compile("[\x01-\x08\x0e-\x19]|\x00[^\x00](?=\x00)")
MAX_BINARY_SHARE = 0.04

# Stop well before the sandbox's limit, so that a slow file keeps the text read so far.
READING_CPU_S = CPU_LIMIT_S / 2

# Soft hyphens and zero-width characters are inside words, as is PDFium's mark for a word split across two lines.
INSIDE_WORDS = re.compile("\u00ad[\r\n]*|[\x02\u200b\u2060\ufeff\ufffe]")
# Control characters, halves of surrogate pairs, and the private characters of symbol fonts.
NOT_TEXT = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\ud800-\uf8ff\ufffd\uffff]")
LIGATURE = re.compile("[\ufb00-\ufb06]")
WHITE_SPACE = re.compile(r"\s{2,}")

# Some fonts draw an accent separately: TeX's before its letter, and others after it. Search ignores accents, so it
# does no harm if one between two vowels goes to the wrong one.
COMBINING_ACCENTS = {"\u00b4": "\u0301", "`": "\u0300", "\u02c6": "\u0302", "\u00a8": "\u0308", "\u00b8": "\u0327"}
ACCENT_BEFORE = re.compile(
    r"(?P<accent>[\u00b4\u02c6\u00a8]|(?<=\w)`|\u00b8(?=[cC]))(?P<letter>[aeiouAEIOU\u0131]|(?<=\u00b8).)"
)
ACCENT_AFTER = re.compile(
    r"(?P<letter>[aeiouAEIOU\u0131]|[cC](?=\u00b8))(?P<accent>[\u00b4\u02c6\u00a8\u00b8]|`(?=\w))"
)


@dataclass
class _Findings:
    """What a reader notices besides the text."""

    gap: Gap = ""
    scanned_pages: list[int] = field(default_factory=list)
    # The size of the pictures in a document other than a PDF, which OCR doesn't read.
    picture_bytes: int = 0


def read_text(file: BinaryIO, request: TextRequest) -> DocumentText:
    """Return the beginning of a file's text, and why any is missing. Damage only loses the text after it."""
    if request.is_photo:
        return DocumentText(scanned_pages=(0,) if printed_pages.shows_print(file) else ())
    findings = _Findings()
    head = file.read(HEAD_BYTES)
    file.seek(0)
    if head.startswith(TIFF_SIGNATURES):
        return DocumentText(gap="pages" if _has_second_page(file) else "")
    has_pages = False
    if head.startswith(ZIP_SIGNATURE):
        pieces = _read_archive(file, request.max_letters, findings)
    elif head.startswith(COMPOUND_FILE_SIGNATURE):
        pieces = _read_compound_file(file, findings)
    elif head.startswith(RTF_SIGNATURE):
        pieces = _read_rtf(file, findings)
    elif head.startswith(PDF_SIGNATURE) or LATE_PDF_HEADER.search(head):
        pieces = _read_pdf(file, findings)
        has_pages = True
    else:
        pieces = _read_plain_text(file, request, findings)

    text = _collect(pieces, request.max_letters, findings, has_pages=has_pages)
    if not findings.gap and may_be_pasted_scan(text, findings.picture_bytes):
        findings.gap = "embedded"
    if text or findings.scanned_pages:
        return DocumentText(text, has_pages, findings.gap, tuple(findings.scanned_pages))
    with suppress(Exception):
        if findings.gap and documents.is_encrypted(file):
            findings.gap = "protected"
    return DocumentText(gap=findings.gap)


def _collect(pieces: Iterator[str], max_letters: int, findings: _Findings, *, has_pages: bool) -> str:
    text = io.StringIO()
    deadline = time.process_time() + READING_CPU_S
    try:
        for piece in pieces:
            text.write(_clean(piece) + PAGE_BREAK if has_pages else _clean(piece))
            if text.tell() > max_letters or time.process_time() > deadline:
                findings.gap = "too_long"
                break
    except Exception as error:  # noqa: BLE001 - broken files raise errors of every kind
        findings.gap = "protected" if _is_password_error(error) else "unreadable"
    return text.getvalue()[:max_letters].rstrip()


def _is_password_error(error: Exception) -> bool:
    if isinstance(error, pypdfium2.PdfiumError):
        return error.err_code in {pypdfium2.raw.FPDF_ERR_PASSWORD, pypdfium2.raw.FPDF_ERR_SECURITY}
    # This library has one class for all its errors.
    return HAS_DOC_READER and isinstance(error, office_oxide.OfficeOxideError) and "encrypt" in str(error).lower()


def _has_second_page(file: BinaryIO) -> bool:
    with suppress(Exception):
        frames = ImageSequence.Iterator(Image.open(file, formats=["TIFF"]))
        # The lowest bit marks a smaller copy of another frame.
        return any(frame.tell() and not frame.getexif().get(ExifTags.Base.NewSubfileType, 0) & 1 for frame in frames)
    return False


def _clean(text: str) -> str:
    text = INSIDE_WORDS.sub("", text)
    text = NOT_TEXT.sub(" ", text)
    text = LIGATURE.sub(lambda match: unicodedata.normalize("NFKC", match[0]), text)
    return WHITE_SPACE.sub(lambda match: "\n" if "\n" in match[0] else " ", text)


def _read_archive(file: BinaryIO, max_letters: int, findings: _Findings) -> Iterator[str]:
    with zipfile.ZipFile(file) as zipped:
        archive = XmlArchive(zipped)
        yield from office_text.read_archive(archive, max_letters)
        findings.gap = archive.gap or ("embedded" if office_text.has_embedded_parts(archive) else "")
        findings.picture_bytes = office_text.measure_pictures(zipped)


def _read_rtf(file: BinaryIO, findings: _Findings) -> Iterator[str]:
    content = rtf_text.PICTURE_DATA.sub(b"", file.read())
    findings.picture_bytes = (file.tell() - len(content)) // 2
    if b"\\objdata" in content:
        findings.gap = "embedded"
    yield rtf_text.read_rtf(content)


def _read_compound_file(file: BinaryIO, findings: _Findings) -> Iterator[str]:
    content = file.read()
    file.seek(0)
    # Neither library lists pictures, but they're what makes a file with little text large.
    findings.picture_bytes = len(content)
    if WORD_STREAM in content and not HAS_DOC_READER:
        findings.gap = "format"
        with suppress(python_calamine.CalamineError):
            yield from _read_old_workbook(file)
            findings.gap = "embedded"
        return
    if WORD_STREAM in content:
        findings.gap = "embedded" if OBJECT_STREAM in content else ""
        try:
            yield office_oxide.Document.from_bytes(content, "doc").plain_text()
        except office_oxide.OfficeOxideError as error:
            if _is_password_error(error):
                raise
            # It may be a workbook that has a Word file inside it.
            findings.gap = "embedded"
        else:
            return
    yield from _read_old_workbook(file)


def _read_old_workbook(file: BinaryIO) -> Iterator[str]:
    workbook = python_calamine.CalamineWorkbook.from_filelike(file)
    for name in workbook.sheet_names:
        yield name + "\n"
        sheet = workbook.get_sheet_by_name(name)
        if sheet.start is None:
            continue
        for row in sheet.iter_rows():
            if cells := [_format_old_cell(value) for value in row if value != ""]:
                yield " ".join(cells) + "\n"


def _format_old_cell(value: object) -> str:
    return sheet_text.format_number(value) if isinstance(value, float) else documents.format_cell(value)


def _read_plain_text(file: BinaryIO, request: TextRequest, findings: _Findings) -> Iterator[str]:
    content = file.read(request.max_letters * MAX_LETTER_BYTES)
    is_cut = bool(file.read(1))
    text = text_files.decode_any(text_files.drop_cut_character(content) if is_cut else content)
    if len(BINARY_CHARACTER.findall(text)) > len(text) * MAX_BINARY_SHARE:
        raise ValueError("not a text file")
    if is_cut:
        findings.gap = "too_long"
    if not request.is_plain_text and web_page_text.is_web_page(text):
        findings.picture_bytes = web_page_text.measure_pictures(text)
        yield from web_page_text.read_web_page(content, text)
    else:
        yield text


def _read_pdf(file: BinaryIO, findings: _Findings) -> Iterator[str]:
    """Yield the text of each page, which is empty for a damaged page, and add the scans to `findings`."""
    document = pypdfium2.PdfDocument(file)
    for index in range(len(document)):
        try:
            page = document[index]
            printed = page.get_textpage().get_text_range()
            text = "\n".join([printed, *_read_annotations(page)])
            if _is_scan(page, printed.strip()):
                if len(findings.scanned_pages) < MAX_SCANNED_PAGES:
                    findings.scanned_pages.append(index + 1)
                else:
                    findings.gap = "pages"
            page.close()
        except pypdfium2.PdfiumError:
            text = ""
            findings.gap = "unreadable"
        text = ACCENT_BEFORE.sub(_attach_accent, text)
        yield ACCENT_AFTER.sub(_attach_accent, text)


def _is_scan(page: pypdfium2.PdfPage, text: str) -> bool:
    if not text:
        # Some printer drivers draw letters as shapes, so anything but a blank page counts.
        return bool(pypdfium2.raw.FPDFPage_CountObjects(page))
    if page_text.is_gibberish(text):
        return True
    if len(text) > page_text.MAX_STAMP_LETTERS:
        return False
    bounds = (image.get_bounds() for image in page.get_objects([pypdfium2.raw.FPDF_PAGEOBJ_IMAGE]))
    area = sum((right - left) * (top - bottom) for left, bottom, right, top in bounds)
    return page_text.is_stamped_scan(text, area / max(1, page.get_width() * page.get_height()))


def _read_annotations(page: pypdfium2.PdfPage) -> Iterator[str]:
    """Yield a page's comments and what was typed into its form fields."""
    pdfium = pypdfium2.raw
    for index in range(pdfium.FPDFPage_GetAnnotCount(page)):
        annotation = pdfium.FPDFPage_GetAnnot(page, index)
        is_field = pdfium.FPDFAnnot_GetSubtype(annotation) == pdfium.FPDF_ANNOT_WIDGET
        key = b"V" if is_field else b"Contents"
        # A checkbox's value is a name such as "Off", not a string.
        if pdfium.FPDFAnnot_GetValueType(annotation, key) == pdfium.FPDF_OBJECT_STRING:
            size_bytes = pdfium.FPDFAnnot_GetStringValue(annotation, key, None, 0)
            buffer = (ctypes.c_ushort * (size_bytes // 2))()
            pdfium.FPDFAnnot_GetStringValue(annotation, key, buffer, size_bytes)
            yield bytes(buffer).decode("utf-16-le", errors="ignore")
        pdfium.FPDFPage_CloseAnnot(annotation)


def _attach_accent(match: re.Match[str]) -> str:
    accent = COMBINING_ACCENTS[match["accent"]]
    letter = match["letter"].replace("\u0131", "i")
    return unicodedata.normalize("NFC", letter + accent)
