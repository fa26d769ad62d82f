"""Simulate phone photos and scans of printed pages."""

from __future__ import annotations

import io
import os
import random
import shutil
from typing import TYPE_CHECKING

import pypdfium2
import pytest
from PIL import Image, ImageChops, ImageFilter

from cloudgrpc.base.text.collation import fold
from cloudgrpc.core.search.word_lists import split_words

if TYPE_CHECKING:
    from collections.abc import Sequence

needs_tesseract = pytest.mark.skipif(
    not shutil.which("tesseract") and not os.environ.get("CI"), reason="tesseract isn't installed"
)

A4 = (595, 842)
RECEIPT = """Quincaillerie du Marché Central
Reçu numéro 4817, payé en espèces
Douze sacs de ciment et une brouette
Peinture blanche pour la façade
Delivery is included in the price
Please keep this receipt for the warranty"""


def build_pdf(
    pages: Sequence[str | bytes | tuple[bytes, str]], points: int = 14, font: str = "Helvetica", spacing: float = 1.35
) -> bytes:
    """Return a PDF whose pages are each a text, a JPEG, or a JPEG with a text on top."""
    pdfium = pypdfium2.raw
    document = pypdfium2.PdfDocument.new()
    for content in pages:
        page = document.new_page(*A4)
        for part in content if isinstance(content, tuple) else [content]:
            if isinstance(part, bytes):
                image = pypdfium2.PdfImage.new(document)
                image.load_jpeg(io.BytesIO(part), inline=True)
                width, height = image.get_px_size()
                image.set_matrix(pypdfium2.PdfMatrix().scale(A4[0], A4[0] * height / width))
                page.insert_obj(image)
                continue
            for number, line in enumerate(part.splitlines()):
                text = pdfium.FPDFPageObj_NewTextObj(document, font.encode(), points)
                pdfium.FPDFText_SetText(text, (pdfium.FPDF_WCHAR * (len(line) + 1))(*map(ord, line or " ")))
                pdfium.FPDFPageObj_Transform(text, 1, 0, 0, 1, 60, A4[1] - 70 - number * points * spacing)
                pdfium.FPDFPage_InsertObject(page, text)
        page.gen_content()
    file = io.BytesIO()
    document.save(file)
    return file.getvalue()


def photograph(
    text: str = RECEIPT,
    *,
    tilt: float = 0,
    turn: int = 0,
    is_dim: bool = False,
    points: int = 14,
    font: str = "Helvetica",
    spacing: float = 1.35,
    height: int = 1600,
) -> bytes:
    """Return a JPEG of a page on a table, with uneven light, blur and noise. `turn` rotates the whole photo."""
    size = (height * 3 // 4, height)
    pdf = build_pdf([text], points, font, spacing)
    page = pypdfium2.PdfDocument(pdf)[0].render(scale=0.9 * height / A4[1]).to_pil()
    photo = Image.new("L", size, 90)
    photo.paste(page, ((size[0] - page.width) // 2, (height - page.height) // 2))
    photo = photo.rotate(tilt, Image.Resampling.BICUBIC, fillcolor=90).filter(ImageFilter.GaussianBlur(height / 2500))
    corners = [90, 60, 65, 35] if is_dim else [235, 205, 200, 150]
    light = Image.frombytes("L", (2, 2), bytes(corners)).resize(size, Image.Resampling.BILINEAR)
    noise = Image.frombytes("L", size, random.Random(0).randbytes(size[0] * height)).point(lambda value: value // 20)
    photo = ImageChops.add(ImageChops.multiply(photo, light), noise)
    file = io.BytesIO()
    photo.rotate(turn, expand=True).convert("RGB").save(file, "JPEG", quality=85)
    return file.getvalue()


def list_words(text: str) -> set[str]:
    """Return the distinct words that someone might search for, as the index stores them."""
    return {word for word in split_words(fold(text)) if len(word) > 3}
