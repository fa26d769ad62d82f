"""Test that the build and `doctor` notice when the system has patched a library that the executable bundles."""

from __future__ import annotations

import os
import time

import pytest

import system_libraries
from cloudgrpc.host.doctor.checks_build import check_build

pytestmark = pytest.mark.quick


def install(library, content, age_days):
    library.write_bytes(content)
    released_s = time.time() - age_days * 86400
    os.utime(library, (released_s, released_s))


@pytest.mark.parametrize(
    ("built_age_days", "content", "age_days", "words"),
    [
        (30, b"first", 1, "no newer libraries found on this system"),
        (30, b"mended", 1, "outdated: the system has newer versions of libssl.so.3"),
        (30, b"earlier", 60, "no newer libraries found on this system"),
        (400, b"first", 400, "outdated: the bundled libraries are over a year old"),
    ],
)
def test_changed_library_needs_rebuild_and_doctor_reports_outdated_build(
    tmp_path, built_age_days, content, age_days, words
):
    library = tmp_path / "libssl.so.3"
    record = tmp_path / "record.json"
    install(library, b"first", built_age_days)
    system_libraries.write([str(library)], record)
    install(library, content, age_days)
    is_fresh = system_libraries.current_digest(record) == system_libraries.recorded_digest(record)
    assert is_fresh == (content == b"first")
    assert [finding.words for finding in check_build(record)] == [words]


def test_doctor_shortens_long_list_of_outdated_libraries(tmp_path):
    libraries = [tmp_path / f"lib{number}.so" for number in range(9)]
    record = tmp_path / "record.json"
    for library in libraries:
        install(library, b"first", 30)
    system_libraries.write([str(library) for library in libraries], record)
    for library in libraries:
        install(library, b"patched", 1)
    (finding,) = check_build(record)
    assert finding.words.endswith("of lib0.so, lib1.so, lib2.so, lib3.so, …")
