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
from support.unzippers import lengths_by_all

if TYPE_CHECKING:
    from pathlib import Path

NEAR_BLOCKS = st.builds(lambda blocks, more: max(0, blocks * BLOCK_BYTES + more), st.integers(0, 3), st.integers(-2, 2))


def entry(path: str) -> ZipEntry:
    return ZipEntry(path, 10**9, UNIX, 0o100644 << 16)


@given(NEAR_BLOCKS, st.lists(NEAR_BLOCKS, max_size=4))
def test_a_file_may_come_in_any_pieces(size: int, cuts: list[int]) -> None:
    data, writer, cuts = content(size), ZipWriter(0), [0, *sorted(cuts), size + 4 * BLOCK_BYTES]
    written = writer.begin(entry("a"), size)
    for number in range(1, len(cuts)):
        written += writer.add(memoryview(data[cuts[number - 1] : cuts[number]]))
    written += writer.end() + writer.add_entry(entry("b"), b"after") + b"".join(writer.finish(7))
    with zipfile.ZipFile(io.BytesIO(written)) as archive:
        assert (archive.read("a"), archive.read("b")) == (data, b"after")


def test_long_paths_do_not_fill_the_memory() -> None:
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
def test_more_entries_than_16_bits_count_are_read(tmp_path: Path) -> None:
    writer, names = ZipWriter(0), [str(number) for number in range(1 << 16)]
    written = [writer.begin(entry("empty"), 0), writer.end(), *(writer.add_entry(entry(name), b"") for name in names)]
    (tmp_path / "a.zip").write_bytes(b"".join([*written, *writer.finish(MIB)]))
    assert list(lengths_by_all(tmp_path / "a.zip")) == ["empty", *names]


@pytest.mark.soak
@pytest.mark.on_disk
@pytest.mark.timeout(900)
@pytest.mark.parametrize("size", [3 << 30, 4_294_639_625, 1 << 32], ids=["32 bits", "at the limit", "64 bits"])
def test_a_long_file_and_those_after_it_are_read(tmp_path: Path, size: int) -> None:
    writer, zeros, path = ZipWriter(0), memoryview(bytes(MIB)), tmp_path / "a.zip"
    with path.open("wb") as file:
        file.write(writer.begin(entry("long"), size))
        file.writelines(writer.add(zeros[: size - start]) for start in range(0, size, MIB))
        file.writelines([writer.end(), writer.add_entry(entry("short"), b"1"), writer.begin(entry("last"), MIB)])
        file.writelines([writer.add(zeros), writer.end(), *writer.finish(MIB)])
    try:
        assert lengths_by_all(path) == {"long": size, "short": 1, "last": MIB}
    finally:
        path.unlink()
