"""Test the stub that replaces x265 in the executable, on a copy of the installed pillow-heif."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

import x265
from support.files import media_files
from support.files.heic_libraries import INSTALLED, copy_libraries, decode
from support.processes.installed_programs import installed

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = [pytest.mark.quick, pytest.mark.skipif(not x265.is_replaceable(), reason="this system keeps x265")]


@pytest.fixture
def library_copy(tmp_path: Path) -> Path:
    installed("ld")
    return copy_libraries(INSTALLED, tmp_path)


def replace_x265(copy: Path) -> Path:
    (original,) = copy.rglob("libx265*")
    others = [path for path in copy.rglob("*.so*") if path != original]
    return x265.make_stub(original, others, copy).replace(original)


def test_heic_photo_decodes_to_same_pixels_without_x265(library_copy: Path) -> None:
    photo = media_files.heic()
    before = decode(library_copy, photo)
    replace_x265(library_copy)
    after = decode(library_copy, photo)
    assert after.pixels_digest == before.pixels_digest
    assert after.encoder_name != before.encoder_name


def test_x265_stub_does_not_shadow_libde265_cpp_runtime(library_copy: Path) -> None:
    """Otherwise a function that should throw on overflow would return instead."""
    assert b"__throw_" not in replace_x265(library_copy).read_bytes()


def test_build_fails_if_libheif_imports_more_from_x265(library_copy: Path) -> None:
    (libheif,) = library_copy.rglob("libheif*")
    # Simulate a later libheif by replacing one imported function with another that x265 exports. The names are the same
    # length, so the binary stays valid.
    later_libheif = re.sub(rb"x265_api_get_\d{3}\0", b"x265_param_alloc\0", libheif.read_bytes())
    libheif.write_bytes(later_libheif)
    with pytest.raises(SystemExit, match="libheif now imports x265_param_alloc from x265"):
        replace_x265(library_copy)
