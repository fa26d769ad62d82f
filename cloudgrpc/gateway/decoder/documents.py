"""Read a PDF's layout, or the text of a PDF or workbook such as a mobile money statement."""

from __future__ import annotations

import csv
import io
import re
import zipfile
from typing import TYPE_CHECKING, BinaryIO

import pypdfium2  # type: ignore[import-untyped]
import python_calamine

from cloudgrpc.gateway.decoder.messages import PDF_SIGNATURE, ExtractedText, PdfLayout

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.decoder.messages import Extraction

# Shorter runs of empty rows are kept, so that line numbers match the sheet's row numbers.
MAX_EMPTY_ROWS = 20

# An encrypted .xlsx is a container with a stream of this name.
ENCRYPTED_XLSX = "EncryptedPackage".encode("utf-16-le")
# An encrypted .xls has a FilePass record after its first record and an optional WriteProtect record.
ENCRYPTED_XLS = re.compile(rb"\x09\x08\x10\x00.{16}(\x86\x00\x00\x00)?\x2f\x00", re.DOTALL)
MAX_MANIFEST_BYTES = 1 << 16


def read_layout(file: BinaryIO) -> PdfLayout:
    document = pypdfium2.PdfDocument(file)
    width, height = document.get_page_size(0)
    return PdfLayout(len(document), round(width), round(height))


def extract(file: BinaryIO, request: Extraction) -> ExtractedText:
    """Return a file's text, or the reason it couldn't be extracted. Workbook cells are separated by tabs."""
    is_pdf = file.read(len(PDF_SIGNATURE)) == PDF_SIGNATURE
    file.seek(0)
    text = io.StringIO()
    try:
        for piece in _read_pdf_pages(file, request.password) if is_pdf else _read_workbook_rows(file):
            text.write(piece)
            if text.tell() > request.max_letters:
                return ExtractedText(problem="too_long")
    except pypdfium2.PdfiumError as error:
        return ExtractedText(problem="locked" if error.err_code == pypdfium2.raw.FPDF_ERR_PASSWORD else "unreadable")
    except python_calamine.CalamineError:
        return ExtractedText(problem="encrypted_workbook" if is_encrypted(file) else "unreadable")
    return ExtractedText(text.getvalue())


def _read_pdf_pages(file: BinaryIO, password: str) -> Iterator[str]:
    try:
        document = pypdfium2.PdfDocument(file)
    except pypdfium2.PdfiumError:
        # Try the password second: a file that doesn't need one may reject a password meant for another file.
        document = pypdfium2.PdfDocument(file, password=password)
    for page in document:
        # `get_text_bounded` would drop the line breaks on a rotated page, and merge its rows.
        lines = page.get_textpage().get_text_range().splitlines()
        page.close()
        yield "\n".join(lines) + "\n\n"


def _read_workbook_rows(file: BinaryIO) -> Iterator[str]:
    """Yield one line per row, and a form feed after each sheet since the next sheet has different columns."""
    workbook = python_calamine.CalamineWorkbook.from_filelike(file)
    for name in workbook.sheet_names:
        for row in _read_used_cells(workbook.get_sheet_by_name(name)):
            line = io.StringIO()
            csv.writer(line, delimiter="\t", lineterminator="\n").writerow(map(format_cell, row))
            yield line.getvalue()
        yield "\f\n"


def _read_used_cells(sheet: python_calamine.CalamineSheet) -> Iterator[list[object]]:
    """Yield a sheet's rows without empty columns or long runs of empty rows, which a distant stray cell can create."""
    if sheet.start is None:
        return
    rows: list[dict[int, object]] = []
    empty_count = 0
    for row in sheet.iter_rows():
        is_empty = row.count("") == len(row)
        empty_count = empty_count + 1 if is_empty else 0
        if empty_count <= MAX_EMPTY_ROWS:
            rows.append({column: value for column, value in enumerate(row) if value != ""})
    columns = sorted({column for cells in rows for column in cells})
    for cells in rows:
        yield [cells.get(column, "") for column in columns]


def is_encrypted(file: BinaryIO) -> bool:
    """Return whether an office file needs a password. Calamine only says so for a file that it opens by name."""
    file.seek(0)
    content = file.read()
    try:
        with zipfile.ZipFile(io.BytesIO(content)) as archive, archive.open("META-INF/manifest.xml") as manifest:
            return b":encryption-data" in manifest.read(MAX_MANIFEST_BYTES)
    except zipfile.BadZipFile, KeyError:
        return ENCRYPTED_XLSX in content or bool(ENCRYPTED_XLS.search(content))


def format_cell(value: object) -> str:
    if isinstance(value, float):
        # The number may be an ID, so keep all its digits. Avoid three decimal places, which could be misread as
        # thousands.
        return str(int(value)) if value.is_integer() else f"{value:.4f}".removesuffix("00")
    return " ".join(str(value).split())
