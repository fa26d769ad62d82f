"""Test the stub that replaces x265 in the executable, on a copy of the installed pillow-heif."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

import x265
from support import media_files
from support.heic_libraries import INSTALLED, copy_libraries, decode
from support.installed import installed

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = [pytest.mark.quick, pytest.mark.skipif(not x265.is_replaceable(), reason="this system keeps x265")]


@pytest.fixture
def copy(tmp_path: Path) -> Path:
    installed("ld")
    return copy_libraries(INSTALLED, tmp_path)


def replace_x265(copy: Path) -> Path:
    (original,) = copy.rglob("libx265*")
    others = [path for path in copy.rglob("*.so*") if path != original]
    return x265.make_stub(original, others, copy).replace(original)


def test_a_heic_photo_has_the_same_pixels_without_x265(copy: Path) -> None:
    photo = media_files.heic()
    before = decode(copy, photo)
    replace_x265(copy)
    after = decode(copy, photo)
    assert after.pixels_digest == before.pixels_digest
    assert after.encoder_name != before.encoder_name


def test_the_stub_does_not_hide_the_cpp_runtime_of_libde265(copy: Path) -> None:
    """Otherwise a function that should throw on overflow would return instead."""
    assert b"__throw_" not in replace_x265(copy).read_bytes()


def test_the_build_stops_if_libheif_imports_more_from_x265(copy: Path) -> None:
    (libheif,) = copy.rglob("libheif*")
    # x265 exports both functions, and their names are the same length.
    later_libheif = re.sub(rb"x265_api_get_\d{3}\0", b"x265_param_alloc\0", libheif.read_bytes())
    libheif.write_bytes(later_libheif)
    with pytest.raises(SystemExit, match="libheif now imports x265_param_alloc from x265"):
        replace_x265(copy)
