"""Read the words on one scanned or photographed page with tesseract. The page and its words only pass through pipes."""

from __future__ import annotations

import contextlib
import io
import math
import re
import subprocess
from typing import TYPE_CHECKING, BinaryIO, NamedTuple

from PIL import Image

from cloudgrpc.gateway.decoder import printed_pages, programs, sources
from cloudgrpc.gateway.decoder.messages import DocumentText

if TYPE_CHECKING:
    from cloudgrpc.gateway.decoder.messages import ScanRequest

# About 200 dpi for an A4 page. Tesseract's memory grows with this.
PAGE_PIXELS = 4_000_000
# Enlarging a picture helps with small print, up to three times its width.
MAX_ENLARGEMENT = 9

# Tesseract's page segmentation modes: find the orientation and the columns, or read everything as one block.
AUTOMATIC_LAYOUT = 1
SINGLE_BLOCK = 6
# Tesseract's confidence in a word, out of 100, above which it's nearly always right.
SURE_CONFIDENCE = 75
# Tesseract needs many words to find a page's orientation and layout, and can take a receipt's column of prices for
# vertical text. A page with fewer sure words than this is also read as one block.
FULL_PAGE_WORDS = 150
# The block is read again at each of these angles, unless that many sure words have been found.
RETRIES = {180: 10, 90: 3, 270: 3}
_WORD = re.compile(r"\w{3}")
_SPLIT_WORD = re.compile(r"(\w+)-\n([^\W\d]+)")


class Reading(NamedTuple):
    sure_words: int
    text: str


def read_page(file: BinaryIO, request: ScanRequest, tesseract: str) -> DocumentText:
    """Return the text of a photo or of one page of a PDF. Raises: any error if it's damaged or tesseract fails."""
    if not request.size_bytes:
        return DocumentText(_recognise(Image.new("L", (100, 100), "white"), tesseract, AUTOMATIC_LAYOUT).text)
    page = printed_pages.clean_up(_open_page(file, request.page))
    automatic = _recognise(page, tesseract, AUTOMATIC_LAYOUT)
    readings = [automatic]
    if automatic.sure_words < FULL_PAGE_WORDS:
        # This also reads the background, so a patterned one could use up tesseract's CPU time.
        with contextlib.suppress(subprocess.CalledProcessError):
            # First, so that a snippet shows an item beside its price.
            readings.insert(0, _read_as_block(page, tesseract, expected_words=automatic.sure_words // 2))
    # Each layout finds words that the other misses, but a much worse reading is only noise.
    texts = [reading.text for reading in readings if reading.sure_words > max(readings).sure_words / 2]
    return DocumentText("\n".join(dict.fromkeys(texts))[: request.max_letters])


def _read_as_block(page: Image.Image, tesseract: str, *, expected_words: int) -> Reading:
    best = _recognise(page, tesseract, SINGLE_BLOCK)
    for turn, enough_words in RETRIES.items():
        if best.sure_words < max(enough_words, expected_words):
            rotated = _recognise(page.rotate(turn, expand=True), tesseract, SINGLE_BLOCK)
            best = max(best, rotated, key=lambda reading: reading.sure_words)
    return best


def _open_page(file: BinaryIO, number: int) -> Image.Image:
    if number:
        return sources.render_page(file, number, PAGE_PIXELS).image.convert("L")
    image = Image.open(file, formats=["JPEG"]).convert("L")
    return printed_pages.scale_to(
        image, min(PAGE_PIXELS, MAX_ENLARGEMENT * math.prod(image.size)), Image.Resampling.LANCZOS
    )


def _recognise(page: Image.Image, tesseract: str, mode: int) -> Reading:
    picture = io.BytesIO()
    page.save(picture, "PPM")
    options = f"-l {'+'.join(programs.OCR_LANGUAGES)} --psm {mode} -c tessedit_create_tsv=1 -c tessedit_do_invert=0"
    table = subprocess.check_output(  # noqa: S603 - no word comes from the file
        [tesseract, "stdin", "stdout", *options.split()], input=picture.getvalue(), env={"OMP_THREAD_LIMIT": "1"}
    )
    text = ""
    sure_words = 0
    for row in table.decode(errors="ignore").splitlines()[1:]:
        # A row without a word starts a block, a paragraph or a line.
        *_, confidence, word = row.split("\t")
        text += f"{word} " if word else "\n"
        sure_words += float(confidence) >= SURE_CONFIDENCE and bool(_WORD.search(word))
    text = re.sub(r"\s*\n\s*", "\n", text).strip()
    # A hyphen at the end of a line may or may not belong to the word, so keep both spellings.
    return Reading(sure_words, _SPLIT_WORD.sub(r"\1\2 \1-\2", text))
