"""Decode a HEIC photo with a copy of the native libraries of pillow-heif, such as those in the executable."""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path
from typing import NamedTuple

import pillow_heif

from support.processes.program import run_to_end

INSTALLED = Path(pillow_heif.__file__).parents[1]

DECODE_SCRIPT = """
import hashlib, pillow_heif
print(hashlib.sha256(pillow_heif.open_heif("photo.heic").data).hexdigest())
print(pillow_heif.libheif_info()["HEIF"])
"""


class DecodedHeic(NamedTuple):
    pixels_digest: str
    encoder_name: str


def copy_libraries(source: Path, folder: Path) -> Path:
    """Copy pillow-heif's native libraries from the package folder `source` to `folder`, and return `folder`."""
    (extension,) = source.glob("_pillow_heif*.so")
    shutil.copytree(source / "pillow_heif.libs", folder / "pillow_heif.libs")
    shutil.copy(extension, folder)
    return folder


def decode(folder: Path, photo: bytes) -> DecodedHeic:
    """Decode the photo in a new process that loads the libraries in this folder."""
    (folder / "photo.heic").write_bytes(photo)
    # LD_BIND_NOW makes a missing function fail at load time, rather than only when it's called.
    environment = {**os.environ, "PYTHONPATH": str(folder), "LD_BIND_NOW": "1"}
    result = run_to_end([sys.executable, "-c", DECODE_SCRIPT], cwd=folder, env=environment, text=True)
    assert result.returncode == 0, result.stderr
    return DecodedHeic(*result.stdout.splitlines())
