"""Find the system's programs for the formats that the bundled libraries do not read."""

from __future__ import annotations

import shutil
import sys
import zlib
from importlib.util import find_spec
from pathlib import Path

import cloudgrpc
from cloudgrpc.system.memory import usable_bytes

# By format: the programs that it needs, each with its names in order of preference.
NEEDED = {
    "video": (("ffprobe",), ("ffmpeg",)),
}


def find(kind: str) -> list[str]:
    """Return the paths of a format's programs, or none if one is missing."""
    found = [next(filter(None, map(shutil.which, names)), "") for names in NEEDED[kind]]
    return found if all(found) else []


def formats() -> list[str]:
    """Return the formats whose programs are installed."""
    return [kind for kind in NEEDED if find(kind)]


def fingerprint() -> str:
    """Return a word that changes when this program, a library for pictures or ffmpeg is new, or the memory changes."""
    libraries = [spec.origin for name in ("PIL", "pillow_heif", "pypdfium2") if (spec := find_spec(name))]
    paths = [Path(path) for path in (sys.executable, *libraries, *find("video")) if path]
    dates = [path.stat().st_mtime_ns for path in paths if path.exists()]
    return f"{zlib.crc32(repr((cloudgrpc.__version__, dates, round(usable_bytes() / (1 << 30)))).encode()):x}"
