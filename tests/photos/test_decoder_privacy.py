"""Test that the decoder can't reach the gateway's secrets, and leaks neither plaintext nor locations."""

from __future__ import annotations

import asyncio
import io
import os
import re
import resource
import subprocess
import sys
import sysconfig
import textwrap
from pathlib import Path

import psutil
import pytest
from PIL import ExifTags, Image

from cloudgrpc.gateway.decoder import confinement, transcoding
from cloudgrpc.gateway.decoder.messages import Conversion, ScanRequest
from cloudgrpc.gateway.decoder.process import Decoder, iter_pieces
from support.files.media_files import DOUALA, heic, jpeg, video
from support.processes.installed_programs import installed
from support.processes.program import ROOT

pytestmark = pytest.mark.quick

needs_landlock = pytest.mark.skipif(not confinement.can_hide_files(), reason="needs Linux with Landlock")


def convert(data, target, before_sending=lambda: None):
    """Convert a file in a real decoder. `before_sending` runs while its child process is waiting for the file."""
    output = bytearray()

    async def content():
        before_sending()
        yield data

    async def take(piece):
        output.extend(piece)

    async def run():
        decoder = Decoder()
        try:
            return await decoder.convert(Conversion(len(data), target, 1 << 20), content(), take)
        finally:
            await decoder.close()

    assert asyncio.run(run())
    return bytes(output)


def count_syscall_filters(process):
    status = Path(f"/proc/{process.pid}/status").read_text(encoding="utf-8")
    return int(re.search(r"Seccomp_filters:\s*(\d+)", status)[1])


@needs_landlock
@pytest.mark.lengthy
def test_decoder_is_confined_and_has_no_settings_before_it_receives_a_file(monkeypatch):
    monkeypatch.setenv("CLOUDGRPC_ADMIN_KEY", "made up")
    others = set(psutil.Process().children())

    def check_child():
        (worker,) = set(psutil.Process().children()) - others
        (child,) = worker.children()
        assert count_syscall_filters(child) > count_syscall_filters(worker)
        assert "CLOUDGRPC_ADMIN_KEY" not in list(child.environ())
        assert child.rlimit(resource.RLIMIT_CORE) == (0, 0)
        # The worker's stdin delivers other people's files, and its stderr is the gateway's log.
        assert {Path(f"/proc/{child.pid}/fd/{number}").readlink() for number in range(3)} == {Path(os.devnull)}

    convert(jpeg(), "jpeg", check_child)


@pytest.mark.parametrize(
    "folder", ["/etc/cloudgrpc", "/var/lib/cloudgrpc", "/data", "/home", "/run", "/proc", "/dev/shm"]
)
def test_sandbox_allows_no_folder_with_settings_keys_or_other_files(folder):
    allowed = map(Path, confinement.READABLE_PATHS)
    assert not [path for path in allowed if path.is_relative_to(folder) or Path(folder).is_relative_to(path)]


@pytest.mark.lengthy
@needs_landlock
@pytest.mark.lengthy
def test_sandbox_decodes_with_packages_outside_pythons_own_folder(tmp_path):
    """That's where `pip install --user` puts them."""
    script = (
        "from cloudgrpc import config; from cloudgrpc.host.doctor import checks_previews;"
        "print(next(checks_previews.run_checks(config.Config())))"
    )
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(ROOT), sysconfig.get_path("platlib")])}
    command = [Path(sys.executable).resolve(), "-c", script]
    result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
    assert "available for images" in result.stdout


def test_photo_converted_to_jpeg_has_no_location():
    with Image.open(io.BytesIO(convert(heic(position=DOUALA), "jpeg"))) as photo:
        assert not photo.getexif().get_ifd(ExifTags.IFD.GPSInfo)


@pytest.mark.lengthy
def test_video_copy_has_no_location(tmp_path):
    def has_location(data):
        (tmp_path / "film.mp4").write_bytes(data)
        command = [installed("ffprobe"), "-v", "error", "-show_entries", "format_tags:stream_tags", "film.mp4"]
        return b"location" in subprocess.check_output(command, cwd=tmp_path)

    installed("ffmpeg")
    original = video(position=DOUALA)
    assert has_location(original)
    assert not has_location(convert(original, "video"))


def test_each_video_is_buffered_with_its_own_key():
    buffers = io.BytesIO(), io.BytesIO()
    for buffer in buffers:
        transcoding._store_encrypted(io.BytesIO(bytes(64)), buffer, 64)
    assert len({buffer.getvalue()[start : start + 16] for buffer in buffers for start in range(0, 64, 16)}) == 8


@needs_landlock
def test_confined_process_cannot_use_other_files_sockets_or_much_memory(tmp_path):
    (tmp_path / "key").write_text("made up")
    (tmp_path / "scratch").mkdir()
    program = """
        import os, socket
        from cloudgrpc.gateway.decoder.confinement import confine
        confine([], "scratch")
        open("scratch/out", "w").close()
        for attempt in (
            lambda: open("key"), lambda: open("new", "w"), lambda: os.remove("key"), lambda: os.chmod("key", 0o777),
            socket.socket, lambda: os.kill(os.getpid(), 0), lambda: bytearray(1 << 30),
        ):
            try:
                attempt()
                print("allowed")
            except (PermissionError, MemoryError):
                print("refused")
    """
    environment = {**os.environ, "PYTHONPATH": str(Path(confinement.__file__).parents[3])}
    command = [sys.executable, "-c", textwrap.dedent(program)]
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True).split() == ["refused"] * 7


@pytest.mark.lengthy
def test_tesseract_cannot_write_even_in_the_scratch_folder(tmp_path, monkeypatch):
    script = r"""#!/bin/sh
        [ "$1" = --list-langs ] && printf 'eng\nfra\nosd\n' && exit
        trap '' XFSZ
        (printf x > page)
        [ -s page ] && outcome=written || outcome=refused
        printf 'conf\ttext\n96\t%s' $outcome
    """
    (tmp_path / "tesseract").write_text(script)
    (tmp_path / "tesseract").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    photo = jpeg(size=(160, 120))

    async def read():
        decoder = Decoder(is_for_ocr=True)
        try:
            return await decoder.read_text(ScanRequest(len(photo), 100, 0), iter_pieces(photo))
        finally:
            await decoder.close()

    assert asyncio.run(read()).text == "refused"
