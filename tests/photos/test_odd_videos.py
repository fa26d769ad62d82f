"""Test that videos with real phones' quirks get a thumbnail and a small copy, with Debian's ffmpeg and newer ones."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
from pathlib import Path

import pytest

from cloudgrpc.gateway.decoder.messages import Conversion, Request
from cloudgrpc.gateway.decoder.process import Decoder
from support.files.media_files import is_upright, video
from support.processes.installed_programs import NEWER_FFMPEGS, installed

pytestmark = pytest.mark.slow

MAX_BYTES = 1 << 20


@pytest.fixture(params=["", *NEWER_FFMPEGS], ids=lambda path: Path(path).parent.parent.name or "system")
def decode(request, tmp_path, monkeypatch):
    """Return a function that creates a video's thumbnail and small copy with one version of ffmpeg.

    The function returns the thumbnail and the codecs of the copy's streams.
    """
    system_ffmpeg = installed("ffmpeg")
    ffmpeg = Path(request.param or system_ffmpeg)
    if not ffmpeg.exists() and "TEST_FFMPEG" not in os.environ:
        pytest.skip("needs a newer ffmpeg in TEST_FFMPEG, which .ci/run --release installs")
    assert ffmpeg.exists()

    def run(clip):
        # The decoder's worker looks up programs in PATH. The test's input videos are always made with the system
        # ffmpeg.
        with monkeypatch.context() as environment:
            environment.setenv("PATH", str(ffmpeg.parent), prepend=os.pathsep)
            thumbnail, copy = asyncio.run(make_thumbnail_and_copy(clip, tmp_path))
        return thumbnail, probe_codecs(copy) if copy else []

    return run


async def make_thumbnail_and_copy(clip, folder):
    pieces = []

    async def content():
        yield clip

    async def take(piece):
        pieces.append(piece)

    decoder = Decoder(folder)
    try:
        result = await decoder.decode(Request(len(clip), [(0, len(clip))], MAX_BYTES, MAX_BYTES), content())
        await decoder.convert(Conversion(len(clip), "video", MAX_BYTES), content(), take)
    finally:
        await decoder.close()
    return result.thumbnail, b"".join(pieces)


def probe_codecs(clip):
    info = json.loads(
        subprocess.check_output(["ffprobe", "-v", "error", "-show_streams", "-of", "json", "-"], input=clip)
    )
    return [stream["codec_name"] for stream in info["streams"]]


def remux(clip, folder, options):
    """Remux the video with the given ffmpeg options, without decoding its video stream."""
    (folder / "before.mp4").write_bytes(clip)
    command = ["ffmpeg", "-v", "error", "-y", "-i", "before.mp4", *options.split(), "-c:v", "copy", "after.mp4"]
    subprocess.run(command, cwd=folder, check=True)
    return (folder / "after.mp4").read_bytes()


@pytest.mark.parametrize(
    ("codec", "tags"),
    [
        ("h264", "matrix_coefficients=3"),
        ("hevc", "matrix_coefficients=3"),
        ("h264", "colour_primaries=0:transfer_characteristics=0:matrix_coefficients=3"),
    ],
)
def test_video_with_reserved_colour_tags_gets_thumbnail_and_copy(decode, tmp_path, codec, tags):
    clip = remux(video(seconds=1, is_hevc=codec == "hevc"), tmp_path, f"-bsf:v {codec}_metadata={tags}")
    thumbnail, codecs = decode(clip)
    assert thumbnail
    assert is_upright(thumbnail)
    assert codecs == ["h264"]


@pytest.mark.parametrize(("track_count", "expected"), [(2, ["h264", "aac"]), (1, ["h264"])])
def test_video_copy_skips_iphone_spatial_audio(decode, tmp_path, track_count, expected):
    sounds = "-map 1:a " * track_count
    clip = remux(video(seconds=1), tmp_path, f"-f lavfi -i sine=duration=1 -map 0:v {sounds} -c:a aac")
    # There is no free APAC encoder, so relabel the first audio track as APAC and hide its real codec's description.
    spatial = clip.replace(b"mp4a", b"apac", 1).replace(b"esds", b"dapa", 1)
    assert decode(spatial)[1] == expected
