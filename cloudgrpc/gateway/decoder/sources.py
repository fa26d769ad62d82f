"""Open a file as a single image, detecting its format from its contents rather than its name."""

from __future__ import annotations

import contextlib
import io
import itertools
import json
import math
import re
import subprocess
import warnings
from dataclasses import dataclass
from typing import Any, BinaryIO

import pillow_heif
import pypdfium2  # type: ignore[import-untyped]
from PIL import ExifTags, Image, ImageFile

from cloudgrpc.gateway.decoder import tags
from cloudgrpc.gateway.decoder.rendering import PREVIEW_PIXELS, DecodedPicture, preview_size

# EPS is excluded because Pillow would run Ghostscript to read it.
FORMATS = ("JPEG", "PNG", "WEBP", "GIF", "AVIF", "BMP", "TIFF")

# The maximum number of pixels to decode.
MAX_PIXELS = 64_000_000

# JPEGs can be larger because they can be decoded at an eighth of their width.
MAX_JPEG_PIXELS = 256_000_000

# The fraction a preview's sides may shrink to so that a JPEG can be decoded at the next smaller scale (1/2, 1/4 or
# 1/8). With this value, a 12-megapixel photo is decoded at 1000 by 750 pixels, at half the cost.
MIN_SIDE_RATIO = 0.69

# We force a specific demuxer, because others such as hls and concat open files and URLs named in their input.
CONTAINERS = {
    "mov": rb"....(ftyp|moov|mdat|wide|free|skip)",
    "matroska": rb"\x1a\x45\xdf\xa3",
    "avi": rb"RIFF....AVI ",
    "mpegts": rb"(....G.{187}){2}|(G[^I].{186}){2}",
}
# HDR looks washed out after a plain conversion. The tone map makes HDR white (203 nits) our white, and compresses
# anything brighter.
HDR_TRANSFERS = ("arib-std-b67", "smpte2084")
TONE_MAP = "zscale=t=linear:npl=203,format=gbrpf32le,zscale=p=bt709,tonemap=mobius:desat=0,zscale=t=bt709:m=bt709:r=tv"

# Some Android phones set their colour tags to a value the standard reserves, and ffmpeg 7.1 rejects those videos. This
# maps ffprobe's names for the three tags to their names in ffmpeg's bitstream filters.
COLOUR_TAGS = {
    "color_primaries": "colour_primaries",
    "color_transfer": "transfer_characteristics",
    "color_space": "matrix_coefficients",
}

# The code for BT.709 in all three tags (ITU-T H.273). BT.709 is what phones record in.
BT709 = 1

# How far into a raw photo to search for embedded JPEGs.
EMBEDDED_SEARCH_BYTES = 64 << 20

# The timestamp of a video's preview frame. The very first frame is often black.
PREVIEW_FRAME_S = 1.0


Image.init()
pillow_heif.options.DECODE_THREADS = 1
pillow_heif.options.DEPTH_IMAGES = False
pillow_heif.options.AUX_IMAGES = False

# Pillow only warns at this limit, and rejects an image at twice as many pixels.
Image.MAX_IMAGE_PIXELS = MAX_JPEG_PIXELS // 2


# Browsers display truncated images too.
ImageFile.LOAD_TRUNCATED_IMAGES = True

warnings.simplefilter("ignore")


class ProgramMissing(Exception):
    """The external program for this format isn't installed."""


@dataclass(frozen=True)
class Video:
    # ffmpeg's input options for the video, including its path.
    options: list[str]
    seconds: float
    # The video's display size.
    size: tuple[int, int]
    is_hdr: bool
    # The bitstream filter that fixes the colour tags before decoding, or "" if they don't need fixing.
    colour_repair: str
    # An index among the audio tracks only, or None if ffmpeg can't decode any of them.
    sound_track: int | None

    def attempts(self, size: tuple[int, int]) -> list[tuple[list[str], str]]:
        """Return the (input options, filter chain) pairs to try, in order, to get frames of the given size.

        Not every ffmpeg build has the HDR filters. Before version 7, ffmpeg doesn't support bitstream filters on its
        input, but it doesn't need one either, because it accepts reserved colour tags.
        """
        inputs = [self.options]
        if self.colour_repair:
            inputs.insert(0, ["-bsf:V:0", self.colour_repair, *self.options])
        scale = "scale={}:{}".format(*size)
        filters = [f"{scale},{TONE_MAP},format=yuv444p", scale] if self.is_hdr else [scale]
        return list(itertools.product(inputs, filters))


def read(file: BinaryIO, installed: dict[str, list[str]]) -> DecodedPicture:
    """Decode a file as a single image: a photo, the first page of a PDF, or a video frame.

    `installed` maps each format to the paths of its external programs. If Pillow can't decode the file, it's searched
    for an embedded JPEG, since raw photos contain one. Raises: ProgramMissing, or any error if the file can't be
    decoded.
    """

    def require_programs(kind: str) -> list[str]:
        if not installed[kind]:
            raise ProgramMissing(kind)
        return installed[kind]

    head = file.read(512)
    file.seek(0)
    if b"%PDF-" in head[:64]:
        return render_page(file, 1)
    # AVIF files, and Canon's raw format ("crx").
    if re.match(rb"....ftyp(avi[fs]|m[is]f1.{0,48}avif|crx )", head, re.DOTALL):
        return _read_image_or_embedded(file)
    if re.match(rb"....ftyp(he[iv].|m[is]f1)", head, re.DOTALL):
        return decode_heic(file)
    if _detect_container(head):
        return _read_video_frame(file, head, *require_programs("video"))
    return _read_image_or_embedded(file)


def _read_image_or_embedded(file: BinaryIO) -> DecodedPicture:
    with contextlib.suppress(Exception):
        return _read_image(file)
    return _read_embedded_jpeg(file)


def _read_embedded_jpeg(file: BinaryIO) -> DecodedPicture:
    """Decode the largest JPEG embedded in a file that can't be decoded directly, such as a raw photo.

    The outer file's EXIF orientation takes precedence over the JPEG's. The result's size is (0, 0) because the
    original's size is unknown. A JPEG at offset 0 is skipped, since that's the file itself. Raises: EOFError if no JPEG
    can be decoded.
    """
    file.seek(0)
    data = file.read(EMBEDDED_SEARCH_BYTES)
    candidates = []
    orientation = 0
    for offset in filter(None, tags.find_offsets(data, b"\xff\xd8\xff")):
        with contextlib.suppress(Exception):
            candidates.append((math.prod(Image.open(io.BytesIO(data[offset:]), formats=["JPEG"]).size), offset))
    with contextlib.suppress(Exception):
        (exif := Image.Exif()).load(data[data.find(b"Exif\0\0", 0, 64) + 6 :] if data[0] == 0xFF else data)
        orientation = range(9).index(exif[ExifTags.Base.Orientation])
    for _, offset in sorted(candidates, reverse=True):
        with contextlib.suppress(Exception):
            source = _read_image(io.BytesIO(data[offset:]))
            return DecodedPicture(source.image, (0, 0), orientation=orientation or source.orientation)
    raise EOFError


def _read_image(file: BinaryIO) -> DecodedPicture:
    """Decode an image with Pillow, and return it with the original's upright size, dates and orientation.

    `draft` decodes a JPEG at a fraction of its size, which is faster and may bring it under `MAX_PIXELS`. EXIF
    orientations 5 and above swap width and height.
    """
    image = Image.open(file, formats=FORMATS)
    # A TIFF with SubIFDs is a raw photo, and Pillow would only see its thumbnail.
    if image.format == "TIFF" and ExifTags.Base.SubIFDs in image.getexif():
        with contextlib.suppress(EOFError):
            return _read_embedded_jpeg(file)
    (width, height) = image.size
    target = preview_size(image.size)
    image.draft(None, (math.ceil(target[0] * MIN_SIDE_RATIO), math.ceil(target[1] * MIN_SIDE_RATIO)))
    if image.width * image.height > MAX_PIXELS:
        raise Image.DecompressionBombError
    image.load()
    # Pillow has already rotated TIFFs upright.
    if image.format == "TIFF":
        width, height = image.size
    orientation, taken = _read_exif(image)
    return DecodedPicture(image, (height, width) if orientation >= 5 else (width, height), taken, orientation)


def _read_exif(image: Image.Image) -> tuple[int, tuple[str, ...]]:
    """Return the EXIF orientation and dates. Corrupt tags are ignored so that the image is still usable."""
    orientation = 1
    taken: tuple[str, ...] = ()
    with contextlib.suppress(Exception):
        exif = image.getexif()
        if (value := exif.get(ExifTags.Base.Orientation, 1)) in range(1, 9):
            orientation = int(value)
        taken = tags.read_exif_dates(exif)
    return orientation, taken


def decode_heic(file: BinaryIO, *, is_wary: bool = False) -> DecodedPicture:
    """Decode a HEIC photo, falling back to an embedded thumbnail. libheif rotates both upright.

    If `is_wary` is set, decoding this file has crashed before, so only the thumbnails are tried. The result always
    reports the size of the full photo. Raises: EOFError if nothing can be decoded.
    """
    heif = pillow_heif.open_heif(file)
    photo: Any = heif[heif.primary_index]
    thumbnails = map(photo.get_thumbnail, range(len(photo.info["thumbnails"])))
    for candidate in itertools.chain([] if is_wary else [photo], thumbnails):
        with contextlib.suppress(Exception):
            if math.prod(candidate.size) <= MAX_PIXELS:
                image = candidate.to_pillow()
                image.info = photo.info
                return DecodedPicture(image, photo.size)
    raise EOFError


def render_page(file: BinaryIO, number: int, pixels: int = PREVIEW_PIXELS) -> DecodedPicture:
    """Render a page of a PDF with about this many pixels. Pages are counted from 1."""
    document = pypdfium2.PdfDocument(file)
    # Without this, the fields of a completed form would be blank.
    document.init_forms()
    page = document[number - 1]
    width, height = page.get_size()
    scale = min(math.sqrt(pixels / (width * height)), 4096 / max(width, height))
    image = page.render(scale=scale).to_pil()
    return DecodedPicture(image, image.size, is_page=True)


def probe(file: BinaryIO, ffprobe: str, head: bytes, key: str = "") -> Video:
    """Run ffprobe and return a video's duration, size and HDR status, plus the options ffmpeg needs to read it.

    `head` is the start of the video in plaintext, and determines the only demuxer allowed. `key` is the AES key in hex
    if `file` is encrypted. The protocol whitelist stops a crafted video from opening URLs. Raises: any error if the
    file isn't a video.
    """
    protocol_args = f"crypto,file -key {key} -iv {bytes(16).hex()} -i crypto:" if key else "file -i "
    options = f"-v quiet -f {_detect_container(head)} -threads 1 -max_pixels {MAX_PIXELS}".split()
    options += f"-protocol_whitelist {protocol_args}{fd_path(file)}".split()
    info = json.loads(_run_program(file, ffprobe, *options, "-show_streams", "-show_format", "-of", "json"))
    streams = info["streams"]
    # The stream that ffmpeg calls V:0, which excludes cover art.
    video_stream = next(
        stream
        for stream in streams
        if stream.get("codec_type") == "video" and not stream["disposition"]["attached_pic"]
    )
    return Video(
        options=options,
        seconds=float(info["format"].get("duration", 0)),
        size=_get_display_size(video_stream),
        is_hdr=video_stream.get("color_transfer") in HDR_TRANSFERS,
        colour_repair=_build_colour_repair_filter(video_stream),
        sound_track=_find_audio_track(streams),
    )


def _build_colour_repair_filter(stream: dict[str, Any]) -> str:
    """Return a bitstream filter that changes reserved H.264 or HEVC colour tags to BT.709, or "" if not needed.

    A video filter such as `setparams` would be too late, because ffmpeg checks the tags before running video filters.
    """
    codec = stream.get("codec_name")
    corrections = [f"{name}={BT709}" for tag, name in COLOUR_TAGS.items() if stream.get(tag) == "reserved"]
    if not corrections or codec not in {"h264", "hevc"}:
        return ""
    return f"{codec}_metadata={':'.join(corrections)}"


def _find_audio_track(streams: list[dict[str, Any]]) -> int | None:
    """Return the index, among the audio tracks, of the first one that ffmpeg can decode.

    Newer iPhones may put spatial audio (APAC) before the usual AAC track, and ffmpeg has no decoder for APAC.
    """
    tracks = [stream for stream in streams if stream.get("codec_type") == "audio"]
    # The sample format comes from the decoder, so ffprobe omits it if there's no decoder.
    return next((position for position, track in enumerate(tracks) if "sample_fmt" in track), None)


def _detect_container(head: bytes) -> str:
    return next((name for name, pattern in CONTAINERS.items() if re.match(pattern, head, re.DOTALL)), "")


def _read_video_frame(file: BinaryIO, head: bytes, ffprobe: str, ffmpeg: str) -> DecodedPicture:
    """Return one frame of a video at preview size. Raises: EOFError if ffmpeg doesn't produce a frame.

    The frame is taken at `PREVIEW_FRAME_S` because the first frame is often black, falling back to the start. For HDR,
    both are retried without tone mapping, which not every ffmpeg build supports.
    """
    video = probe(file, ffprobe, head)
    seconds = video.seconds
    size = video.size
    attempts = video.attempts(preview_size(video.size))
    for (options, filters), start_s in itertools.product(attempts, (min(PREVIEW_FRAME_S, seconds / 2), 0)):
        output = f"-map 0:V:0 -frames:v 1 -filter_threads 1 -vf {filters} -threads 1 -pix_fmt rgb24 -c:v ppm"
        with contextlib.suppress(subprocess.CalledProcessError):
            # Use the keyframe before that timestamp, so no other frames need decoding.
            seek = ["-noaccurate_seek", "-ss", f"{start_s:.3f}"] if start_s else []
            if frame := _run_program(file, ffmpeg, *seek, *options, *output.split(), "-f", "image2pipe", "-"):
                return DecodedPicture(
                    Image.open(io.BytesIO(frame), formats=["PPM"]), size, duration_ms=round(seconds * 1000)
                )
    raise EOFError


def _get_display_size(stream: dict[str, Any]) -> tuple[int, int]:
    numerator, _, denominator = stream.get("sample_aspect_ratio", "1:1").partition(":")
    width = round(stream["width"] * ((int(numerator) or 1) / (int(denominator) or 1)))
    height = stream["height"]
    is_rotated = any(round(data.get("rotation", 0)) % 180 == 90 for data in stream.get("side_data_list", []))
    return (height, width) if is_rotated else (width, height)


def fd_path(file: BinaryIO) -> str:
    return f"/dev/fd/{file.fileno()}"


def _run_program(file: BinaryIO, *words: str) -> bytes:
    # On macOS, the subprocess shares its file offset with this process.
    file.seek(0)
    return subprocess.check_output(words, pass_fds=[file.fileno()])  # noqa: S603 - no word comes from the file
