"""Transcode images to JPEG and videos to H.264 in MP4, since every phone can display these formats.

The output has none of the original's metadata that could reveal its location. This code runs in the decoder's sandboxed
child process.
"""

from __future__ import annotations

import io
import math
import secrets
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from PIL import ExifTags, Image

from cloudgrpc.common.system import memory_files
from cloudgrpc.core.photos import video_copies as bounds
from cloudgrpc.gateway.decoder import rendering, sources

if TYPE_CHECKING:
    from cloudgrpc.gateway.decoder.messages import Conversion

# The size of a typical iPhone photo. Larger images are scaled down.
MAX_JPEG_PIXELS = 5712 * 4284

JPEG_QUALITY = 85
PIECE_BYTES = 1 << 20
AES_BLOCK_BYTES = 16


def to_jpeg(source: rendering.DecodedPicture) -> BinaryIO:
    """Convert an image to JPEG, keeping only the capture time, orientation and colour profile as metadata."""
    exif = _build_safe_exif(source)
    colour_profile = source.image.info.get("icc_profile")

    # `reduce` divides both sides by an integer, which divides the pixel count by its square.
    divisor = math.ceil(math.sqrt(math.prod(source.image.size) / MAX_JPEG_PIXELS))
    image = source.image.reduce(divisor).convert("RGB")

    # Pillow would copy other metadata from `info` into the file, which could reveal the location.
    image.info = {}
    result = io.BytesIO()
    image.save(result, "JPEG", quality=JPEG_QUALITY, exif=exif, icc_profile=colour_profile)
    return result


def _build_safe_exif(source: rendering.DecodedPicture) -> Image.Exif:
    exif = Image.Exif()
    original_tags = source.image.getexif().get_ifd(ExifTags.IFD.Exif)
    if taken := original_tags.get(ExifTags.Base.DateTimeOriginal):
        exif.get_ifd(ExifTags.IFD.Exif)[ExifTags.Base.DateTimeOriginal] = taken
    exif[ExifTags.Base.Orientation] = source.orientation
    return exif


def transcode_video(stream: BinaryIO, file: BinaryIO, request: Conversion, ffprobe: str, ffmpeg: str) -> BinaryIO:
    """Transcode the video read from `stream` into a small copy.

    ffmpeg needs a seekable input, so the video is first written to the scratch file `file`. Raises: any error if the
    video can't be converted.
    """
    head, key = _store_encrypted(stream, file, request.size_bytes)
    original = sources.probe(file, ffprobe, head, key)

    descriptors = [file.fileno()]
    target = "copy.mp4"
    # On Linux, write the output to an in-memory file, because a container's scratch folder is small.
    if memory_files.IS_SUPPORTED:
        memory_file = memory_files.create("copy")
        descriptors.append(memory_file)
        target = f"/dev/fd/{memory_file}"

    output_options = _build_output_options(request.max_bytes, original.sound_track)
    for input_options, filters in original.attempts(_compute_output_size(original.size)):
        file.seek(0)
        command = [ffmpeg, *input_options, "-vf", f"{filters},setsar=1", *output_options, target]
        status = subprocess.call(command, pass_fds=descriptors)  # noqa: S603 - no word comes from the file
        if status == 0:
            return Path(target).open("rb")
        # A negative status means ffmpeg was killed by a signal after running out of time.
        if status < 0:
            break
    raise EOFError


def _compute_output_size(original_size: tuple[int, int]) -> tuple[int, int]:
    """Scale a size down to the output's pixel limit, with both sides even as yuv420p requires."""
    factor = min(1, math.sqrt(bounds.MAX_PIXELS / math.prod(original_size)))
    width, height = (max(2, round(side * factor / 2) * 2) for side in original_size)
    return width, height


def _build_output_options(max_bytes: int, sound_track: int | None) -> list[str]:
    sound = "" if sound_track is None else f"-map 0:a:{sound_track}"
    groups = [
        # Keep the first video stream and one audio track (if any can be decoded), and drop all metadata.
        f"-map 0:V:0 {sound} -map_metadata -1 -map_chapters -1",
        "-filter_threads 1 -threads 1",
        "-fpsmax 30 -pix_fmt yuv420p",
        # No B-frames and few keyframes keep the index short. Players have to load the index first.
        "-c:v libx264 -preset veryfast -profile:v main -bf 0 -g 90 -a53cc 0",
        # A one-second buffer keeps every second close to the target bitrate, so the video plays on a slow connection.
        f"-crf 26 -maxrate {bounds.VIDEO_BITS_S} -bufsize {bounds.VIDEO_BITS_S}",
        f"-c:a aac -ac 2 -ar 32000 -b:a {bounds.AUDIO_BITS_S}",
        # "faststart" puts the index first, so playback can start while the video is still loading.
        f"-chunk_duration 500000 -movflags +faststart -fs {max_bytes} -f mp4 -y",
    ]
    return " ".join(groups).split()


def _store_encrypted(stream: BinaryIO, file: BinaryIO, size_bytes: int) -> tuple[bytes, str]:
    """Copy a video into `file`, encrypted so no plaintext reaches the disk. Return its first bytes and the key.

    The cipher is AES-128-CBC because ffmpeg can read and seek in it. The key is only used once, so a zero
    initialisation vector is safe. Raises: EOFError if the stream ends early.
    """
    key = secrets.token_bytes(16)
    encryptor = Cipher(algorithms.AES(key), modes.CBC(bytes(AES_BLOCK_BYTES))).encryptor()
    head = b""
    for offset in range(0, size_bytes, PIECE_BYTES):
        length = min(PIECE_BYTES, size_bytes - offset)
        piece = stream.read(length)
        if len(piece) < length:
            raise EOFError
        if offset == 0:
            head = piece
        file.write(encryptor.update(piece))

    # PKCS #7 padding: fill the last block with bytes whose value is the padding length.
    padding_bytes = AES_BLOCK_BYTES - size_bytes % AES_BLOCK_BYTES
    file.write(encryptor.update(bytes([padding_bytes]) * padding_bytes))
    file.flush()
    return head, key.hex()
