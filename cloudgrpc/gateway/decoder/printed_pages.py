"""Recognise a photographed paper, and clean it up for OCR, with flat-field correction and projection profiles."""

from __future__ import annotations

import itertools
import math
import re
from typing import BinaryIO

from PIL import Image, ImageChops, ImageFilter, ImageMath

# The size at which rows are looked for. The rows of a full page are then about seven pixels apart.
# A 12-megapixel photo's preview can be decoded directly at this size.
ANALYSIS_PIXELS = 187_500
# Icons and thumbnails have no legible text.
MIN_LEGIBLE_PIXELS = 100_000
# The size at which the lighting is estimated. Strokes are then thinner than the filter that removes them.
LIGHTING_PIXELS = 5_000
# The least contrast that counts as full ink, out of 255. It keeps a blank page's noise from being amplified.
MIN_INK_CONTRAST = 50

# Rows are counted in narrow strips, so that a curved page, or a small receipt on a table, has them too.
STRIP_WIDTH = 64
# A tilt is undone by shifting slices of this width, which is much faster than rotating.
SLICE_WIDTH = 8
# Tilts of up to about 20 degrees, in steps of 4.
SLOPES = tuple(step * 0.07 for step in range(-5, 6))
# A strip's lines of pixels are blank (" "), or crossed by few ("."), faint ("+") or many ("#") strokes.
_LINE_CLASSES = (b" " * 4 + b"." * 12 + b"+" * 10).ljust(256, b"#")
# Captures a row's first lines, where its strokes must begin.
_ROW = re.compile(rb" (?=\.{0,8}[+#])(?=[^ ]{3,40} )([^ ]{3,9})")
# Six short lines on a page give about 12. Of about 90 other pictures, those without any text gave at most 8.
MIN_ROWS = 9
# Small print blurs into faint rows. A contract on a desk gave 27 of those, and the same other pictures up to 20.
FAINT_ROW_WEIGHT = 0.4


def shows_print(preview: BinaryIO) -> bool:
    """Return whether a JPEG has dark strokes in rows, with an even background between them."""
    image = Image.open(preview, formats=["JPEG"])
    if image.width * image.height < MIN_LEGIBLE_PIXELS:
        return False
    image.draft("L", _get_scaled_size(image, ANALYSIS_PIXELS))
    ink = _extract_ink(scale_to(image.convert("L"), ANALYSIS_PIXELS))
    return any(_count_rows(ink.rotate(turn, expand=True)) >= MIN_ROWS for turn in (0, 90))


def clean_up(image: Image.Image) -> Image.Image:
    """Return a greyscale page as black on white, with level rows. It may still be upside down."""
    small = _extract_ink(scale_to(image, ANALYSIS_PIXELS))
    views = {turn: small.rotate(turn, expand=True) for turn in (0, 90)}
    turn = max(views, key=lambda turn: _count_rows(views[turn]))
    strokes = _find_strokes(views[turn])
    rough = max(sorted(range(-30, 31), key=abs), key=lambda tilt: _measure_sharpness(strokes, tilt))
    tilt = max((rough + step / 4 for step in (0, -1, 1, -2, 2)), key=lambda tilt: _measure_sharpness(strokes, tilt))
    # In a dim photo, thin strokes are as faint as the noise, and tesseract is better at telling them apart.
    ink = _extract_ink(image, noise_share=0)
    return ImageChops.invert(ink.rotate(turn + tilt, Image.Resampling.BICUBIC, expand=True))


def scale_to(image: Image.Image, pixels: int, resampling: Image.Resampling = Image.Resampling.BILINEAR) -> Image.Image:
    return image.resize(_get_scaled_size(image, pixels), resampling)


def _get_scaled_size(image: Image.Image, pixels: int) -> tuple[int, int]:
    factor = math.sqrt(pixels / (image.width * image.height))
    return math.ceil(image.width * factor), math.ceil(image.height * factor)


def _extract_ink(image: Image.Image, noise_share: float = 0.125) -> Image.Image:
    """Return how much darker each pixel is than the paper around it, whatever the lighting."""
    background = scale_to(image, LIGHTING_PIXELS, Image.Resampling.BOX)
    background = background.filter(ImageFilter.MaxFilter(5)).filter(ImageFilter.MinFilter(5))
    # Dividing by a dark table's own brightness would turn its grain into ink.
    floor = max(1, _get_percentile(background, 0.98) // 2)
    background = background.resize(image.size, Image.Resampling.BILINEAR)
    ink: Image.Image = ImageMath.lambda_eval(
        lambda images: images["darkness"] * 255 / images["light"],
        darkness=ImageChops.subtract(background, image),
        light=background.point(lambda value: max(value, floor)),
    ).convert("L")
    full = max(MIN_INK_CONTRAST, _get_percentile(ink, 0.998))
    noise = int(full * noise_share)
    return ink.point(lambda value: min(255, max(0, value - noise) * 255 // (full - noise)))


def _get_percentile(image: Image.Image, share: float) -> int:
    wanted = share * image.width * image.height
    return sum(count < wanted for count in itertools.accumulate(image.histogram()))


def _find_strokes(ink: Image.Image) -> Image.Image:
    """Keep the upright edges, which letters have and ruled lines, waves and shelves don't."""
    return ImageChops.difference(ink, ImageChops.offset(ink, 1, 0))


def _count_rows(ink: Image.Image) -> float:
    """Return the number of rows in all the strips, at the tilt that gives the most."""
    slices = _find_strokes(ink).reduce((SLICE_WIDTH, 1))
    counts = []
    for slope in SLOPES:
        shear = (1, 0, 0, slope * SLICE_WIDTH, 1, -slope * ink.width / 2)
        strips = slices.transform(slices.size, Image.Transform.AFFINE, shear).reduce((STRIP_WIDTH // SLICE_WIDTH, 1))
        lines = strips.transpose(Image.Transpose.TRANSPOSE).tobytes().translate(_LINE_CLASSES)
        rows = _ROW.findall(lines)
        counts.append(max(sum(b"#" in row for row in rows), len(rows) * FAINT_ROW_WEIGHT))
    return max(counts)


def _measure_sharpness(strokes: Image.Image, tilt: float) -> int:
    """Return how abruptly rows begin and end after rotating by `tilt` degrees. It's highest when they're level."""
    profile = strokes.rotate(tilt).reduce((strokes.width, 1)).tobytes()
    return sum((above - below) ** 2 for above, below in zip(profile, profile[2:], strict=False))
