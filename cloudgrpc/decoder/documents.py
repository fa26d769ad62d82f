"""Extract the text from a PDF or workbook, such as a mobile money statement."""

from __future__ import annotations

import csv
import io
from typing import TYPE_CHECKING, BinaryIO

import pypdfium2  # type: ignore[import-untyped]
import python_calamine

from cloudgrpc.decoder.messages import PDF_SIGNATURE, ExtractedText

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.decoder.messages import Extraction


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
        return ExtractedText(problem="unreadable")
    return ExtractedText(text.getvalue())


def _read_pdf_pages(file: BinaryIO, password: str) -> Iterator[str]:
    try:
        document = pypdfium2.PdfDocument(file)
    except pypdfium2.PdfiumError:
        # Try the password second: a file that doesn't need one may reject a password meant for another file.
        document = pypdfium2.PdfDocument(file, password=password)
    for page in document:
        lines = page.get_textpage().get_text_bounded().splitlines()
        page.close()
        yield "\n".join(lines) + "\n\n"


def _read_workbook_rows(file: BinaryIO) -> Iterator[str]:
    """Yield one line per row, and a form feed after each sheet since the next sheet has different columns."""
    workbook = python_calamine.CalamineWorkbook.from_filelike(file)
    for name in workbook.sheet_names:
        for row in workbook.get_sheet_by_name(name).to_python(skip_empty_area=False):
            line = io.StringIO()
            csv.writer(line, delimiter="\t", lineterminator="\n").writerow(map(_cell_text, row))
            yield line.getvalue()
        yield "\f\n"


def _cell_text(value: object) -> str:
    if isinstance(value, float):
        # The number may be an ID, so keep all its digits. Avoid three decimal places, which could be misread as
        # thousands.
        return str(int(value)) if value.is_integer() else f"{value:.4f}".removesuffix("00")
    return " ".join(str(value).split())
