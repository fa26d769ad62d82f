"""Tests that zip archives of any shape can be read, including sequentially as a stream."""

from __future__ import annotations

import io
import tracemalloc
import zipfile
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.files.zip_format import BLOCK_BYTES, UNIX, ZipEntry, ZipWriter
from support.clients.file_transfers import MIB, content
from support.files.unzippers import verify_with_all_unzippers

if TYPE_CHECKING:
    from pathlib import Path

SIZES_NEAR_BLOCK_EDGES = st.builds(
    lambda blocks, more: max(0, blocks * BLOCK_BYTES + more), st.integers(0, 3), st.integers(-2, 2)
)


def entry(path: str) -> ZipEntry:
    return ZipEntry(path, 10**9, UNIX, 0o100644 << 16)


@given(SIZES_NEAR_BLOCK_EDGES, st.lists(SIZES_NEAR_BLOCK_EDGES, max_size=4))
def test_file_can_be_written_in_pieces_of_any_size(size: int, cuts: list[int]) -> None:
    data, writer, cuts = content(size), ZipWriter(0), [0, *sorted(cuts), size + 4 * BLOCK_BYTES]
    written = writer.begin(entry("a"), size)
    for number in range(1, len(cuts)):
        written += writer.add(memoryview(data[cuts[number - 1] : cuts[number]]))
    written += writer.end() + writer.add_entry(entry("b"), b"after") + b"".join(writer.finish(7))
    with zipfile.ZipFile(io.BytesIO(written)) as archive:
        assert (archive.read("a"), archive.read("b")) == (data, b"after")


def test_long_paths_use_little_memory() -> None:
    folder, writer = content(2000).hex(), ZipWriter(0)
    tracemalloc.start()
    try:
        for number in range(2000):
            writer.add_entry(entry(f"{folder}/{number}"), b"")
        listed_bytes = sum(map(len, writer.finish(BLOCK_BYTES)))
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < listed_bytes / 8


@pytest.mark.slow
def test_archive_with_more_than_65535_entries_is_readable(tmp_path: Path) -> None:
    writer, names = ZipWriter(0), [str(number) for number in range(1 << 16)]
    written = [writer.begin(entry("empty"), 0), writer.end(), *(writer.add_entry(entry(name), b"") for name in names)]
    (tmp_path / "a.zip").write_bytes(b"".join([*written, *writer.finish(MIB)]))
    assert list(verify_with_all_unzippers(tmp_path / "a.zip")) == ["empty", *names]


@pytest.mark.soak
@pytest.mark.on_disk
@pytest.mark.timeout(900)
@pytest.mark.parametrize("size", [3 << 30, 4_294_639_625, 1 << 32], ids=["32 bits", "at the limit", "64 bits"])
def test_huge_file_and_following_entries_are_readable(tmp_path: Path, size: int) -> None:
    writer, zeros, path = ZipWriter(0), memoryview(bytes(MIB)), tmp_path / "a.zip"
    with path.open("wb") as file:
        file.write(writer.begin(entry("long"), size))
        file.writelines(writer.add(zeros[: size - start]) for start in range(0, size, MIB))
        file.writelines([writer.end(), writer.add_entry(entry("short"), b"1"), writer.begin(entry("last"), MIB)])
        file.writelines([writer.add(zeros), writer.end(), *writer.finish(MIB)])
    try:
        assert verify_with_all_unzippers(path) == {"long": size, "short": 1, "last": MIB}
    finally:
        path.unlink()
