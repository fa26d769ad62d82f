"""Render a decoded image as a thumbnail and a preview: upright, sRGB, without metadata, within size limits."""

from __future__ import annotations

import contextlib
import io
import math
from dataclasses import dataclass

from PIL import Image, ImageCms

THUMBNAIL_SIDE = 256

# Large enough for a portrait photo to fill a phone's width, and for panoramas and screenshots to stay legible.
PREVIEW_PIXELS = 1440 * 1080

MAX_PREVIEW_SIDE = 4096
# JPEG quality -> a slight underestimate of its typical file size relative to the first quality. Below these qualities,
# reducing the resolution looks better.
QUALITIES = {72: 1.0, 58: 0.7, 45: 0.55, 32: 0.4}

# Keyed by the value of the EXIF Orientation tag.
ORIENTATION_TRANSFORMS = {
    2: Image.Transpose.FLIP_LEFT_RIGHT,
    3: Image.Transpose.ROTATE_180,
    4: Image.Transpose.FLIP_TOP_BOTTOM,
    5: Image.Transpose.TRANSPOSE,
    6: Image.Transpose.ROTATE_270,
    7: Image.Transpose.TRANSVERSE,
    8: Image.Transpose.ROTATE_90,
}


@dataclass(frozen=True)
class DecodedPicture:
    # May be smaller than the original, and hasn't been rotated upright yet.
    image: Image.Image
    # The original's display size.
    size: tuple[int, int]
    taken: tuple[str, ...] = ()
    orientation: int = 1
    duration_ms: int = 0
    is_page: bool = False


def preview_size(size: tuple[int, int]) -> tuple[int, int]:
    """Return the preview size for an image of the given size."""
    return _scale_size(size, min(1, math.sqrt(PREVIEW_PIXELS / math.prod(size)), MAX_PREVIEW_SIDE / max(size)))


def render(source: DecodedPicture, thumbnail_bytes: int, preview_bytes: int) -> tuple[bytes, bytes]:
    """Return an image's square thumbnail and its preview, as JPEGs within the given byte limits.

    The image is scaled down to the preview size first, which makes colour conversion and rotation cheaper.
    """
    preview = _to_scalable_mode(source.image).resize(
        preview_size(source.image.size), Image.Resampling.HAMMING, reducing_gap=2
    )
    preview = _to_srgb(preview, source.image.info.get("icc_profile"))
    if source.orientation in ORIENTATION_TRANSFORMS:
        preview = preview.transpose(ORIENTATION_TRANSFORMS[source.orientation])
    side = min(preview.size)
    # Crop the thumbnail from the centre of an image, or from the top of a document page.
    left = (preview.width - side) // 2
    top = 0 if source.is_page else (preview.height - side) // 2
    size = min(THUMBNAIL_SIDE, side)
    square = preview.resize(
        (size, size), Image.Resampling.BICUBIC, (left, top, left + side, top + side), reducing_gap=2
    )
    return encode_jpeg(square, thumbnail_bytes), encode_jpeg(preview, preview_bytes)


def _to_scalable_mode(image: Image.Image) -> Image.Image:
    """Return the image in a mode that supports scaling with a resampling filter."""
    # These modes are 16-bit greyscale, which `convert` would clip instead of scaling.
    if image.mode.startswith("I"):
        return image.convert("I").point(lambda value: value / 256).convert("L")
    if image.has_transparency_data:
        return image if image.mode == "RGBA" else image.convert("RGBA")
    return image if image.mode in {"RGB", "L", "CMYK"} else image.convert("RGB")


def _to_srgb(image: Image.Image, profile: bytes | None) -> Image.Image:
    """Convert an image to RGB in the sRGB colour space, with transparent areas on a white background.

    `profile` is the image's ICC profile. Previews don't embed a profile, so other colour spaces must be converted. A
    corrupt profile is ignored.
    """
    # Transparent areas would turn black in a JPEG.
    if image.mode == "RGBA":
        image = Image.alpha_composite(Image.new("RGBA", image.size, "white"), image).convert("RGB")
    if profile and b"sRGB" not in profile:
        with contextlib.suppress(ImageCms.PyCMSError):
            srgb = ImageCms.createProfile("sRGB")
            image = ImageCms.profileToProfile(image, io.BytesIO(profile), srgb, outputMode="RGB") or image
    return image if image.mode == "RGB" else image.convert("RGB")


def encode_jpeg(image: Image.Image, max_bytes: int) -> bytes:
    """Encode an image as JPEG at the best quality that fits in `max_bytes`, shrinking the image if none fits.

    `QUALITIES` gives each quality's expected size relative to the first. A quality is skipped if the previous attempt
    shows it can't fit. Raises: OverflowError if even a single pixel doesn't fit.
    """
    while True:
        # Pillow would copy a comment from `info`, which could reveal the location.
        image.info = {}
        # The estimated file size at the highest quality.
        best_bytes = 0.0
        for quality, size_ratio in QUALITIES.items():
            if best_bytes * size_ratio <= max_bytes:
                file = io.BytesIO()
                image.save(file, "JPEG", quality=quality, optimize=True)
                if file.tell() <= max_bytes:
                    return file.getvalue()
                best_bytes = file.tell() / size_ratio
        if image.size == (1, 1):
            raise OverflowError
        factor = min(0.8, math.sqrt(max_bytes / (best_bytes * min(QUALITIES.values()))))
        image = image.resize(_scale_size(image.size, factor), Image.Resampling.BICUBIC)


def _scale_size(size: tuple[int, int], factor: float) -> tuple[int, int]:
    return max(1, int(size[0] * factor + 0.01)), max(1, int(size[1] * factor + 0.01))
