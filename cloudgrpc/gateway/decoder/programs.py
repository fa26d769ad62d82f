"""Find the external programs for formats that the bundled libraries can't read."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import zlib
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path

import cloudgrpc
from cloudgrpc.common.system.memory import read_usable_bytes

# The programs each format requires. Each program is a tuple of its possible names, in order of preference.
REQUIRED_BY_FORMAT = {
    "video": (("ffprobe",), ("ffmpeg",)),
}

OCR_LANGUAGES = ("fra", "eng")
# Tesseract lists its data for detecting a page's orientation as a language.
ORIENTATION_DATA = "osd"
# Before version 5, tesseract doesn't say where its language files are.
USUAL_DATA_FOLDERS = ("/usr/share/tesseract-ocr", "/usr/share/tesseract", "/usr/share/tessdata")
LIST_LANGUAGES_TIMEOUT_S = 30


@dataclass(frozen=True)
class Tesseract:
    path: str
    # Where its language files may be.
    data_folders: tuple[str, ...]
    # Scans are only read once this is empty, because they aren't read a second time.
    missing_languages: tuple[str, ...]


def find_tesseract() -> Tesseract | None:
    """Ask the OCR program for its languages. Return None if it isn't installed or doesn't start."""
    path = shutil.which("tesseract")
    if path is None:
        return None
    try:
        # The decoder doesn't inherit variables such as TESSDATA_PREFIX either.
        listing = subprocess.run(  # noqa: S603 - fixed arguments
            [path, "--list-langs"], env={}, capture_output=True, text=True, timeout=LIST_LANGUAGES_TIMEOUT_S, check=True
        ).stdout
    except OSError, subprocess.SubprocessError:
        return None
    folder = re.search(r'"(/.+)"', listing)
    missing = tuple(name for name in (*OCR_LANGUAGES, ORIENTATION_DATA) if name not in listing.splitlines())
    return Tesseract(path, (folder[1],) if folder else USUAL_DATA_FOLDERS, missing)


def find(kind: str) -> list[str]:
    """Return the paths of a format's programs, or an empty list if any is missing."""
    paths = [next(filter(None, map(shutil.which, names)), "") for names in REQUIRED_BY_FORMAT[kind]]
    return paths if all(paths) else []


def list_supported_formats() -> list[str]:
    """Return the formats whose programs are installed."""
    return [kind for kind in REQUIRED_BY_FORMAT if find(kind)]


def compute_fingerprint() -> str:
    """Return a hash that changes when CloudGrpc, an image library, ffmpeg or the amount of memory changes."""
    libraries = [spec.origin for name in ("PIL", "pillow_heif", "pypdfium2") if (spec := find_spec(name))]
    paths = [Path(path) for path in (sys.executable, *libraries, *find("video")) if path]
    mtimes = [path.stat().st_mtime_ns for path in paths if path.exists()]
    return f"{zlib.crc32(repr((cloudgrpc.__version__, mtimes, round(read_usable_bytes() / (1 << 30)))).encode()):x}"
