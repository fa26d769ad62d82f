"""Write a file in a format that every phone shows, without its position."""

from __future__ import annotations

import io
import math
import os
import secrets
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from PIL import ExifTags, Image

from cloudgrpc.core.photos import video_copies as bounds
from cloudgrpc.decoder import rendering, sources

if TYPE_CHECKING:
    from cloudgrpc.decoder.messages import Conversion

JPEG_PIXELS = 5712 * 4284  # of an iPhone's usual photo
PIECE_BYTES = 1 << 20


def jpeg(source: rendering.Source) -> BinaryIO:
    image = source.image
    exif = Image.Exif()
    result = io.BytesIO()
    if taken := image.getexif().get_ifd(ExifTags.IFD.Exif).get(ExifTags.Base.DateTimeOriginal):
        exif.get_ifd(ExifTags.IFD.Exif)[ExifTags.Base.DateTimeOriginal] = taken
    exif[ExifTags.Base.Orientation] = source.orientation
    profile = image.info.get("icc_profile")
    image = image.reduce(math.ceil(math.sqrt(math.prod(image.size) / JPEG_PIXELS))).convert("RGB")
    image.info = {}  # Pillow would copy tags that name the place
    image.save(result, "JPEG", quality=85, exif=exif, icc_profile=profile)
    return result


def video(stream: BinaryIO, file: BinaryIO, request: Conversion, ffprobe: str, ffmpeg: str) -> BinaryIO:
    """Convert what arrives on `stream`. It waits in `file`. Raises: any error for what cannot be converted."""
    original = sources.probe(file, ffprobe, *_encrypt(stream, file, request.size_bytes))
    factor = min(1, math.sqrt(bounds.PIXELS / math.prod(original.size)))
    width, height = (max(2, round(side * factor / 2) * 2) for side in original.size)
    # A small buffer keeps every second near the rate. Without B-frames and with long runs, the index stays short.
    output = f"""
        -map 0:V:0 -map 0:a:0? -map_metadata -1 -map_chapters -1 -filter_threads 1 -threads 1
        -fpsmax 30 -pix_fmt yuv420p
        -c:v libx264 -preset veryfast -profile:v main -bf 0 -g 90 -a53cc 0
        -crf 26 -maxrate {bounds.VIDEO_BITS_S} -bufsize {bounds.VIDEO_BITS_S}
        -c:a aac -ac 2 -ar 32000 -b:a {bounds.SOUND_BITS_S}
        -chunk_duration 500000 -movflags +faststart -fs {request.max_bytes} -f mp4 -y
    """
    shared = [file.fileno()]
    if hasattr(os, "memfd_create"):  # the scratch folder of a container is small
        shared.append(os.memfd_create("copy"))
    target = f"/dev/fd/{shared[1]}" if shared[1:] else "copy.mp4"
    for filters in original.filters((width, height)):
        file.seek(0)
        words = [ffmpeg, *original.options, "-vf", f"{filters},setsar=1", *output.split(), target]
        status = subprocess.call(words, pass_fds=shared)  # noqa: S603 - no word comes from the file
        if status == 0:
            return Path(target).open("rb")
        if status < 0:  # its time is up
            break
    raise EOFError


def _encrypt(stream: BinaryIO, file: BinaryIO, size_bytes: int) -> tuple[bytes, str]:
    """Write a video to the disk in a cipher within which ffmpeg can seek. Return its beginning, and the key."""
    key = secrets.token_bytes(16)
    encryptor = Cipher(algorithms.AES(key), modes.CBC(bytes(16))).encryptor()
    head = b""
    for offset in range(0, size_bytes, PIECE_BYTES):
        length = min(PIECE_BYTES, size_bytes - offset)
        if len(piece := stream.read(length)) < length:
            raise EOFError
        head = head or piece
        file.write(encryptor.update(piece))
    padding = 16 - size_bytes % 16
    file.write(encryptor.update(bytes([padding]) * padding))
    file.flush()
    return head, key.hex()
