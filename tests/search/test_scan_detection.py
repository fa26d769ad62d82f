"""Test which PDF pages and photos are chosen for OCR."""

from __future__ import annotations

import io

import pytest
from PIL import Image

from cloudgrpc.core.photos.media import PREVIEW_BYTES, THUMBNAIL_BYTES
from cloudgrpc.core.search.readable_files import MAX_LETTERS, MAX_SCANNED_PAGES
from cloudgrpc.gateway.decoder import rendering, searchable_text, sources
from cloudgrpc.gateway.decoder.messages import TextRequest
from support.files.printed_pages import RECEIPT, build_pdf, photograph
from support.processes.program import ROOT

pytestmark = pytest.mark.quick


def list_scanned_pages(content, *, is_photo=False):
    if is_photo:
        _, content = rendering.render(sources.read(io.BytesIO(content), {}), THUMBNAIL_BYTES, PREVIEW_BYTES)
    request = TextRequest(len(content), MAX_LETTERS, is_photo)
    return searchable_text.read_text(io.BytesIO(content), request).scanned_pages


def test_pdf_page_needs_ocr_if_it_has_a_picture_and_at_most_a_stamp():
    scan = photograph(height=200)
    signature = (
        "Digitally signed by Marie Mbarga, Direction Générale des Impôts, on 12 May 2026 at 10:42, reference 7F3A-99C1"
    )
    pages = ["Title", scan, "", (scan, "Scanned with a free app"), (scan, RECEIPT * 3), (scan, signature)]
    assert list_scanned_pages(build_pdf(pages)) == (2, 4, 6)


def test_pdf_page_needs_ocr_if_its_text_has_no_words():
    shifted = "".join(chr(ord(letter) - 29) if "a" <= letter <= "z" else letter for letter in RECEIPT)
    pages = [RECEIPT, shifted, "!#$% &'(! )#+" * 9, "12/05 150 000 FCFA\n" * 20, "Nom " + "." * 90]
    assert list_scanned_pages(build_pdf(pages)) == (2, 3)


def test_long_scan_stops_at_page_limit():
    pages = ["Title", *[photograph(height=200)] * 30]
    content = build_pdf(pages)
    document = searchable_text.read_text(io.BytesIO(content), TextRequest(len(content), MAX_LETTERS))
    assert document.gap == "pages"
    assert document.scanned_pages == tuple(range(2, 2 + MAX_SCANNED_PAGES))


@pytest.mark.parametrize("conditions", [{}, {"tilt": 9}, {"tilt": -15, "turn": 90}, {"is_dim": True}], ids=str)
def test_photographed_paper_needs_ocr(conditions):
    assert list_scanned_pages(photograph(**conditions), is_photo=True)


def test_tilted_page_of_small_print_needs_ocr():
    line = RECEIPT.replace("\n", " ")
    text = "\n".join(line[start : start + 110] for start in range(40))
    assert list_scanned_pages(photograph(text, points=7, tilt=14, font="Times-Roman"), is_photo=True)


def test_ordinary_photos_and_blank_pages_need_no_ocr():
    photos = {"blank": photograph("")}
    for path in (ROOT / "docs/pictures/photos").glob("*.webp"):
        file = io.BytesIO()
        Image.open(path).resize((800, 600)).save(file, "JPEG")
        photos[path.stem] = file.getvalue()
    assert len(photos) > 10
    assert [name for name, photo in photos.items() if list_scanned_pages(photo, is_photo=True)] == []
