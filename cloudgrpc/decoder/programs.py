"""Find the external programs for formats that the bundled libraries can't read."""

from __future__ import annotations

import shutil
import sys
import zlib
from importlib.util import find_spec
from pathlib import Path

import cloudgrpc
from cloudgrpc.system.memory import usable_bytes

# The programs each format requires. Each program is a tuple of its possible names, in order of preference.
REQUIRED_BY_FORMAT = {
    "video": (("ffprobe",), ("ffmpeg",)),
}


def find(kind: str) -> list[str]:
    """Return the paths of a format's programs, or an empty list if any is missing."""
    paths = [next(filter(None, map(shutil.which, names)), "") for names in REQUIRED_BY_FORMAT[kind]]
    return paths if all(paths) else []


def supported_formats() -> list[str]:
    """Return the formats whose programs are installed."""
    return [kind for kind in REQUIRED_BY_FORMAT if find(kind)]


def fingerprint() -> str:
    """Return a hash that changes when CloudGrpc, an image library, ffmpeg or the amount of memory changes."""
    libraries = [spec.origin for name in ("PIL", "pillow_heif", "pypdfium2") if (spec := find_spec(name))]
    paths = [Path(path) for path in (sys.executable, *libraries, *find("video")) if path]
    mtimes = [path.stat().st_mtime_ns for path in paths if path.exists()]
    return f"{zlib.crc32(repr((cloudgrpc.__version__, mtimes, round(usable_bytes() / (1 << 30)))).encode()):x}"
